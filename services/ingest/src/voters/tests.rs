use super::*;

fn find(peer: &str, forwarded: &[&str]) -> String {
    let headers = forwarded.iter().map(|value| {
        (
            http::HeaderName::from_static("x-forwarded-for"),
            value.parse().unwrap(),
        )
    });
    find_client(
        Peer(peer.parse().ok()),
        &headers.collect(),
        &["10.0.0.0/8".parse().unwrap()],
    )
    .to_string()
}

#[test]
fn only_trusted_proxies_name_the_client() {
    assert_eq!(find("192.0.2.1", &["198.51.100.7"]), "192.0.2.1");
    assert_eq!(
        find("10.0.0.1", &["203.0.113.9, 198.51.100.7"]),
        "198.51.100.7"
    );
    assert_eq!(find("10.0.0.1", &["198.51.100.7", "10.0.0.2"]), "10.0.0.2");
    assert_eq!(
        find("::ffff:10.0.0.1", &["198.51.100.7, nonsense"]),
        "10.0.0.1"
    );
}

#[test]
fn the_addresses_of_one_ipv6_network_are_one_client() {
    assert_eq!(find("2001:db8:1:2:aaaa::1", &[]), "2001:db8:1:2::");
}
