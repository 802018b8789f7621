use super::*;

#[test]
fn an_error_is_temporary_if_the_same_request_may_succeed_later() {
    let refuse = |status| {
        let body = ProblemDetails {
            status,
            ..ProblemDetails::default()
        };
        Error::Refused(Box::new(Refusal {
            body,
            ..Refusal::default()
        }))
    };
    for status in [408, 429, 500, 502, 503, 504] {
        assert!(refuse(status).is_temporary(), "{status}");
    }
    for status in [400, 401, 403, 404, 409, 413, 422] {
        assert!(!refuse(status).is_temporary(), "{status}");
    }
    let (server, path, reason) = (String::new(), String::new(), String::new());
    assert!(
        Error::Unreachable {
            server,
            reason: reason.clone()
        }
        .is_temporary()
    );
    assert!(Error::Unexpected { path, reason }.is_temporary());
    assert!(
        !Error::Name {
            name: "..".to_owned()
        }
        .is_temporary()
            && !Error::Token.is_temporary()
    );
}
