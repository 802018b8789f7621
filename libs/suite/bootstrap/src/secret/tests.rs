use super::*;

#[test]
fn a_secret_is_masked_wherever_it_is_printed() {
    let url = Secret::from("amqp://marea:hunter2@a:5672/%2f?key=hunter2,amqp://b");
    assert_eq!(url.to_string(), "amqp://marea:***@a:5672/%2f,amqp://b");
    // Commas may occur in passwords and between hosts.
    let url = Secret::from("redis://marea:hunter2,hunter2@a:6379,b:6379/0");
    assert_eq!(url.to_string(), "redis://marea:***@a:6379,b:6379/0");
    let word = Secret::from("hunter2");
    for shown in [
        format!("{word:?}"),
        word.to_string(),
        serde_json::to_string(&word).expect("text"),
    ] {
        assert!(!shown.contains("hunter2"), "{shown}");
    }
    assert_eq!(Secret::default().to_string(), "");
}

#[test]
fn the_hosts_of_urls_are_shown_without_users_and_passwords() {
    let hosts = [
        ("redis://127.0.0.1:6379", "127.0.0.1:6379"),
        ("redis-cluster://u:p@ss@a:6379?node=b:6379", "a:6379"),
        (
            "mongodb://u:p@a:27017,b:27017/marea?replicaSet=r",
            "a:27017,b:27017",
        ),
        (
            "amqp://u:p@a:5672/%2f,amqp://u:p@b:5672/%2f",
            "a:5672, b:5672",
        ),
        ("amqp://u:p@a,amqp://u:p,q@b,amqp://c", "a, b, c"),
        ("hunter2", ""),
    ];
    for (url, expected) in hosts {
        assert_eq!(Secret::from(url).hosts(), expected, "{url}");
    }
}
