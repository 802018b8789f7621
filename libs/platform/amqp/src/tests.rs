use super::parse_url;

#[test]
fn an_ipv6_address_stays_the_host() {
    let read_host = |url: &str| parse_url(url).unwrap().authority.host;
    assert_eq!(read_host("amqp://me:secret@[::1]:5673/%2f"), "::1");
    assert_eq!(read_host("amqps://broker:5671"), "broker");
    assert_eq!(read_host("amqp://127.0.0.1"), "127.0.0.1");
}
