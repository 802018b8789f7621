use super::{Address, Endpoint};

#[test]
fn a_cluster_url_names_several_servers_and_one_login() {
    let parsed =
        Endpoint::parse("rediss-cluster://me:a%2Fb@one:7000?node=two:7001&node=[::1]:7002");
    let endpoint = parsed.expect("a valid URL");
    let servers: Vec<String> = endpoint.servers.iter().map(Address::to_string).collect();
    assert_eq!(servers, ["one:7000", "two:7001", "::1:7002"]);
    assert!(endpoint.clustered && endpoint.tls);
    assert_eq!(endpoint.login.username.as_deref(), Some("me"));
    assert_eq!(endpoint.login.password.as_deref(), Some("a/b"));
}

#[test]
fn a_url_of_one_server_has_a_default_port_and_may_name_a_database() {
    let endpoint = Endpoint::parse("redis://:secret@host/3").expect("a valid URL");
    assert_eq!(
        endpoint.servers,
        [Address {
            host: "host".into(),
            port: 6379
        }]
    );
    assert_eq!(
        (endpoint.login.database, endpoint.login.username.as_deref()),
        (Some(3), None)
    );
    assert_eq!(
        Endpoint::parse("redis://host")
            .expect("a valid URL")
            .login
            .database,
        None
    );
}

#[test]
fn a_wrong_url_is_explained_without_its_password() {
    for url in [
        "http://:s3cret@host",
        "redis://:s3cret@host/x",
        "redis-cluster://:s3cret@host?node=s",
        "redis://",
    ] {
        let reason = Endpoint::parse(url).err().expect(url);
        assert!(
            !reason.is_empty() && !reason.contains("s3cret"),
            "{url}: {reason}"
        );
    }
}
