use serde_json::json;

use super::{queues::matches_pattern, *};

#[test]
fn a_pattern_selects_queues_by_name() {
    for (pattern, name) in [
        ("votes", "votes"),
        ("votes.*", "votes.12"),
        ("*", ""),
        ("a*c*e", "abcde"),
        ("*.dead", "x.dead"),
    ] {
        assert!(matches_pattern(pattern, name), "{pattern} {name}");
    }
    for (pattern, name) in [
        ("votes", "votes.1"),
        ("votes.*", "vote"),
        ("a*bc", "ab"),
        ("ab*b", "ab"),
        ("a*c*e", "aec"),
    ] {
        assert!(!matches_pattern(pattern, name), "{pattern} {name}");
    }
}

#[test]
fn a_queue_whose_node_is_down_has_no_number() {
    let queue: Queue =
        serde_json::from_value(json!({"name": "votes", "messages_ready": ""})).unwrap();
    for measure in ["", "ready", "unacknowledged"] {
        assert!(
            QueueProperty::parse(measure).read(&queue).is_err(),
            "{measure}"
        );
    }
}

#[test]
fn the_catalog_accepts_exactly_the_known_measures() {
    let known: Vec<QueueProperty> = MEASURES
        .iter()
        .map(|measure| QueueProperty::parse(measure))
        .collect();
    assert!(
        (1..known.len()).all(|i| !known[..i].contains(&known[i])),
        "{known:?}"
    );
}
