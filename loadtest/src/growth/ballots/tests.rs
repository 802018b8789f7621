use super::{add_ids, read_request_id};

const REQUEST: &str = "01890a5d-ac96-774b-bcce-b302099a8057";

#[test]
fn ballots_that_may_count_are_repeated_with_their_ids() {
    let several =
        format!(r#"{{"status":503,"ids":{{"first":"{REQUEST}.0","last":"{REQUEST}.1"}}}}"#);
    assert_eq!(read_request_id(&several).as_deref(), Some(REQUEST));
    let one = format!(r#"{{"status":503,"ids":["{REQUEST}.0"]}}"#);
    assert_eq!(read_request_id(&one).as_deref(), Some(REQUEST));
    let repeated = add_ids("{\"name\":\"One\"}\n{\"name\":\"{\"}", REQUEST);
    let expected = format!(
        "{{\"id\":\"{REQUEST}.0\",\"name\":\"One\"}}\n{{\"id\":\"{REQUEST}.1\",\"name\":\"{{\"}}"
    );
    assert_eq!(repeated, expected);
}

#[test]
fn ballots_that_were_not_accepted_get_no_ids() {
    assert_eq!(read_request_id(r#"{"status":503,"errors":[]}"#), None);
}
