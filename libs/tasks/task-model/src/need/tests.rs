use super::*;

#[test]
fn every_server_is_read_from_its_name() {
    for need in TaskServer::ALL {
        assert_eq!(need.to_string().parse(), Ok(need));
        assert_eq!(serde_json::to_value(need).expect("a string"), need.as_str());
    }
}

#[test]
fn an_unknown_server_is_named_with_the_known_ones() {
    let error = "kafka"
        .parse::<TaskServer>()
        .expect_err("not offered")
        .to_string();
    assert_eq!(
        error,
        "`kafka` is not a server that a task can ask for; expected rabbitmq, redis or storage"
    );
}

#[test]
fn the_secret_is_named_after_the_task() {
    let task = "01900000-0000-7000-8000-000000000001"
        .parse()
        .expect("a UUID");
    assert_eq!(
        credentials_secret_name(task),
        "marea-01900000-0000-7000-8000-000000000001-services"
    );
}
