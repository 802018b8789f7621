use super::choose_proxy;

/// Returns the URL of the proxy for a server, given these environment variables.
fn chosen(
    server: &str,
    proxy_url: Option<&str>,
    variables: &[(&str, &str)],
) -> Result<Option<String>, String> {
    let variable = |name: &str| {
        variables
            .iter()
            .find(|(set, _)| *set == name)
            .map(|(_, value)| (*value).to_owned())
    };
    let proxy = choose_proxy(&server.parse().unwrap(), proxy_url, variable)?;
    Ok(proxy.map(|proxy| proxy.uri().to_string()))
}

const SERVER: &str = "https://api.prod.example:6443/";
const PROXY: (&str, &str) = ("HTTPS_PROXY", "http://proxy.example:3128");

fn through_proxy() -> Result<Option<String>, String> {
    Ok(Some("http://proxy.example:3128/".to_owned()))
}

#[test]
fn the_variable_for_the_servers_scheme_names_the_proxy() {
    assert_eq!(chosen(SERVER, None, &[]), Ok(None));
    assert_eq!(chosen(SERVER, None, &[PROXY]), through_proxy());
    assert_eq!(
        chosen(SERVER, None, &[("https_proxy", "proxy.example:3128")]),
        through_proxy()
    );
    assert_eq!(chosen(SERVER, None, &[("HTTP_PROXY", PROXY.1)]), Ok(None));
    assert_eq!(
        chosen("http://api.prod.example", None, &[("HTTP_PROXY", PROXY.1)]),
        through_proxy()
    );
}

#[test]
fn no_proxy_is_compared_with_the_cluster_and_not_with_the_proxy() {
    let with = |list| chosen(SERVER, None, &[PROXY, ("NO_PROXY", list)]);
    for list in [
        "*",
        "prod.example",
        ".prod.example",
        "*.prod.example",
        "a,api.prod.example:6443,",
        " b , example ",
    ] {
        assert_eq!(with(list), Ok(None), "{list}");
    }
    for list in [
        "",
        "proxy.example",
        "rod.example",
        "api.prod.example:443",
        "10.0.0.0/8",
    ] {
        assert_eq!(with(list), through_proxy(), "{list}");
    }
    assert_eq!(
        chosen(
            "https://10.1.2.3",
            None,
            &[PROXY, ("no_proxy", "10.0.0.0/8")]
        ),
        Ok(None)
    );
    assert_eq!(
        chosen(
            "https://[fd00::1]:6443",
            None,
            &[PROXY, ("no_proxy", "[fd00::1]:6443")]
        ),
        Ok(None)
    );
}

#[test]
fn a_server_on_this_machine_needs_the_kubeconfigs_own_proxy() {
    assert_eq!(chosen("https://127.0.0.1:6443", None, &[PROXY]), Ok(None));
    assert_eq!(
        chosen(
            "https://127.0.0.1:6443",
            Some(PROXY.1),
            &[("NO_PROXY", "*")]
        ),
        through_proxy()
    );
}

#[test]
fn a_url_that_names_no_proxy_is_refused_with_its_origin() {
    for url in ["ftp://proxy.example", "http://"] {
        let refused = chosen(SERVER, Some(url), &[]).unwrap_err();
        assert!(
            refused.starts_with("the kubeconfig's proxy-url"),
            "{refused}"
        );
        assert!(
            chosen(SERVER, None, &[("HTTPS_PROXY", url)])
                .unwrap_err()
                .starts_with("HTTPS_PROXY")
        );
    }
}
