use super::*;

fn parse_wait(text: &str) -> Option<Option<Duration>> {
    StatusQuery {
        wait: Some(text.to_owned()),
        ..StatusQuery::default()
    }
    .parse_wait()
    .ok()
}

#[test]
fn a_wait_is_limited_to_60_seconds() {
    assert_eq!(parse_wait("20s"), Some(Some(Duration::from_secs(20))));
    assert_eq!(parse_wait("60s"), Some(Some(Duration::from_secs(60))));
    for bad in ["61s", "2m", "-1s", "61", "", "soon"] {
        assert_eq!(parse_wait(bad), None, "{bad}");
    }
}

#[test]
fn logs_accept_only_valid_object_names() {
    let pairs = |object: &str| {
        LogQuery {
            object: Some(object.to_owned()),
            ..LogQuery::default()
        }
        .to_pairs()
        .is_ok()
    };
    assert!(pairs("Job/splitter") && pairs("Pod/a.b-1"));
    for bad in [
        "Job", "Job/", "/x", "Job/../x", "Job/x?y", "Jöb/x", "Job/x/y",
    ] {
        assert!(!pairs(bad), "{bad}");
    }
}
