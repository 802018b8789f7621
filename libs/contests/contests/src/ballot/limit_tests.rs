//! The work for an invalid ballot ends early.

use serde_json::json;

use super::*;
use crate::{Definition, samples};

fn create_poll() -> Definition {
    let fields = "{day: {type: string, values: [Mon, Tue, 'Más, tarde', '1.50'], max_choices: 2, ignore_case: true, \
                  removed: [Sun], renamed: {Monday: Mon, Sunday: Sun}}, \
                  hours: {type: integer, optional: true}}";
    let file = format!(
        "{{name: p, title: P, kind: votes, fields: {fields}, tallies: {{t: {{by: [day]}}}}}}"
    );
    Definition::parse(&file).unwrap()
}

fn list_codes(definition: &Definition, json: &str) -> Vec<&'static str> {
    match definition.parse_ballot(json.as_bytes(), None) {
        Ok(_) => vec![],
        Err(BallotError::Invalid(faults)) => faults.iter().map(|fault| fault.code).collect(),
        Err(BallotError::Json(_)) => vec!["not JSON"],
    }
}

#[test]
fn a_ballot_is_only_skipped_after_sixteen_faults() {
    let bands = samples::bands();
    let unknown: Vec<String> = (0..1_000).map(|n| format!(r#""f{n}": 1"#)).collect();
    let unknown = unknown.join(",");
    assert_eq!(
        list_codes(&bands, &format!("{{{unknown}}}")),
        ["unknown_field"; 16]
    );
    assert_eq!(list_codes(&bands, &format!("{{{unknown}")), ["not JSON"]);

    let repeated = [r#""rank": 1"#; 1_000].join(",");
    assert_eq!(
        list_codes(&bands, &format!("{{{repeated}}}")),
        ["duplicate_field"; 16]
    );
}

#[test]
fn after_a_hundred_faults_an_array_gives_one_per_ballot_and_still_finds_valid_ones() {
    let mut ballots = vec![r#"{"dai": 1, "hours": "x"}"#; 50];
    ballots.push(r#"{"day": "Mon"}"#);

    // A broken element makes the parser take another way.
    for end in ["]", ", nonsense]"] {
        let json = format!("[{}{end}", ballots.join(","));
        let parsed = create_poll()
            .parse_ballots(json.as_bytes(), None, 100)
            .unwrap();

        let [described, counted] = [33, 34].map(|at| parsed[at].as_ref().unwrap_err());
        assert_eq!((described.len(), counted.len()), (3, 1));
        assert!(described[0].message.ends_with("did you mean `day`?"));
        assert!(parsed[50].is_ok());
    }
}

#[test]
fn long_texts_are_refused_by_their_length() {
    let poll = create_poll();
    let zeros = "0".repeat(400);

    for (ballot, expected) in [
        (json!({"day": "Mon", "hours": zeros}), &[][..]),
        (
            json!({"day": "Mon", "hours": format!("{zeros}0")}),
            &["wrong_type"],
        ),
        (json!({"day": "Mon;".repeat(256)}), &[]),
        (json!({"day": "Mon;".repeat(257)}), &["too_many_choices"]),
        (
            json!({"day": "Mon,".repeat(300) + "Tue"}),
            &["too_many_choices"],
        ),
        (json!({"day": "Mon\n".repeat(5_000)}), &["too_long"]),
        (
            json!({"day": "Mon", "voter": "a\n".repeat(9_000)}),
            &["too_long"],
        ),
        (
            json!({"day": "Mon", "_".repeat(100) + "hours": 1}),
            &["unknown_field"],
        ),
    ] {
        assert_eq!(list_codes(&poll, &ballot.to_string()), expected, "{ballot}");
    }
}

#[test]
fn a_choice_is_found_in_every_spelling_unless_it_is_removed() {
    let poll = create_poll();
    let day = &poll.fields[0];
    for (sent, expected) in [
        ("MONDAY", Some("Mon")),
        ("t u\u{200b}e", Some("Tue")),
        ("Ma\u{301}s,\u{a0}tarde", Some("Más, tarde")),
        ("mas, tarde", Some("Más, tarde")),
        ("sun", None),
        ("Sunday", None),
        ("Wed", None),
    ] {
        assert_eq!(day.guess_choice(sent), expected, "{sent}");
    }
    assert_eq!(day.find_numeric_choice(1.5), Some("1.50"));
    assert_eq!(day.find_numeric_choice(2.0), None);
}
