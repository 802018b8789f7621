use super::*;

#[derive(Debug, serde::Deserialize)]
struct Data {}

#[test]
fn an_unreadable_message_names_its_type_and_the_fault_without_names_from_the_code() {
    let fault = |body: &str| {
        let message = Message {
            id: "1".to_owned(),
            kind: "dev.marea.task.applied.v1".to_owned(),
            body: Bytes::copy_from_slice(body.as_bytes()),
            headers: BTreeMap::new(),
        };
        message
            .decode_data::<Data>()
            .expect_err("not an event")
            .to_string()
    };
    let said = "the body is not a valid message of type `dev.marea.task.applied.v1`: invalid type: integer `3`, \
                expected an object at line 1 column 1";
    assert_eq!(fault("3"), said);
    let event = Message::event(
        "task.applied",
        "1".to_owned(),
        String::new(),
        Timestamp::UNIX_EPOCH,
        &3,
    );
    let said = fault(std::str::from_utf8(&event.body).expect("JSON"));
    assert!(
        said.contains("integer `3`, expected an object at line 1"),
        "{said}"
    );
    assert!(
        fault("{}").contains("missing field `specversion`"),
        "{}",
        fault("{}")
    );
}

#[test]
fn the_limit_of_a_message_is_documented() {
    let row = format!(
        "| message between services | {} KiB |",
        MAX_MESSAGE_BYTES >> 10
    );
    assert!(
        include_str!("../../../../../docs/tasks/states.md").contains(&row),
        "states.md lacks {row}"
    );
}
