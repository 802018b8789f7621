use super::*;

fn header(name: &'static str, value: &str) -> HeaderMap {
    HeaderMap::from_iter([(
        header::HeaderName::from_static(name),
        value.parse().expect("value"),
    )])
}

#[test]
fn a_deadline_is_a_duration_of_up_to_a_day() {
    for (text, expected) in [
        ("10m", 600),
        ("90s", 90),
        ("1h30m", 5400),
        ("10h", 36_000),
        ("20h", 72_000),
        ("1440m", 86_400),
        ("24h", 86_400),
    ] {
        assert_eq!(parse_deadline(text).ok(), Some(expected), "{text}");
    }
    for bad in ["", "0s", "-1m", "25h", "2d", "soon", "500ms"] {
        assert!(parse_deadline(bad).is_err(), "{bad}");
    }
}

#[test]
fn if_match_accepts_a_revision_number() {
    assert_eq!(read_if_match(&HeaderMap::new()).ok(), Some(None));
    for (text, expected) in [("3", Some(3)), ("\"3\"", Some(3)), ("*", None)] {
        assert_eq!(
            read_if_match(&header("if-match", text)).ok(),
            Some(expected),
            "{text}"
        );
    }
    for bad in ["", "x", "+3", "\"3", "W/\"3\"", "99999999999"] {
        assert!(read_if_match(&header("if-match", bad)).is_err(), "{bad}");
    }
}

#[test]
fn an_invalid_idempotency_key_is_rejected() {
    assert_eq!(
        read_idempotency_key(&header("idempotency-key", "a-1")).ok(),
        Some(Some("a-1"))
    );
    for bad in [String::new(), "x".repeat(256), "a b".into()] {
        assert!(read_idempotency_key(&header("idempotency-key", &bad)).is_err());
    }
}

#[test]
fn a_repeated_header_is_rejected() {
    let twice = |name: &'static str| {
        let mut headers = header(name, "1");
        headers.append(name, "2".parse().expect("value"));
        headers
    };
    assert!(read_idempotency_key(&twice("idempotency-key")).is_err());
    assert!(read_if_match(&twice("if-match")).is_err());
}

#[test]
fn an_unknown_target_is_rejected() {
    let known = ["eu".to_owned()];
    let target = |name: &str| parse_options(OnFailure::Keep, None, Some(name), &known);
    assert_eq!(target("eu").ok().map(|o| o.target), Some("eu".to_owned()));
    assert!(target("us").is_err());
}

#[test]
fn stable_for_is_between_zero_and_an_hour() {
    let parsed = ["0s", "90s", "1h", "61m", "-1s", "soon"].map(|text| parse_stable_for(text).ok());
    assert_eq!(parsed, [Some(0), Some(90), Some(3_600), None, None, None]);
}
