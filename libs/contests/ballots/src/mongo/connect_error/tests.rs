use mongodb::bson::{deserialize_from_document, doc};

use super::*;

fn command_error(code: i32, name: &str, message: &str) -> Error {
    let answer = doc! { "ok": 0.0, "code": code, "codeName": name, "errmsg": message };
    ErrorKind::Command(deserialize_from_document(answer).expect("an error of a server")).into()
}

#[test]
fn an_error_of_the_server_is_reported_in_its_own_words() {
    let message = "createIndexes: the option 'sparse' is not supported";
    let refused = ConnectError::from(command_error(238, "NotImplemented", message));
    assert!(matches!(refused, ConnectError::Refused(_)), "{refused}");
    let said = refused.to_string();
    assert!(
        said.contains("NotImplemented") && said.contains(message),
        "{said}"
    );
}

#[test]
fn an_election_is_a_temporary_failure() {
    let failure = ConnectError::from(command_error(
        189,
        "PrimarySteppedDown",
        "an election is running",
    ));
    assert!(matches!(failure, ConnectError::Unreachable(_)), "{failure}");
}
