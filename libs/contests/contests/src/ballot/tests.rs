use super::*;
use crate::{Definition, samples};

const VOTE: &str = r#"{"name":" Alux Nahual ","album":"Leyenda","year":1989,"rank":5}"#;

/// Returns the faults of a ballot as `field code`.
fn faults(definition: &Definition, json: &str) -> Vec<String> {
    match definition.parse_ballot(json.as_bytes(), None) {
        Err(BallotError::Invalid(faults)) => faults
            .iter()
            .map(|f| format!("{} {}", f.field, f.code))
            .collect(),
        other => panic!("expected faults, not {other:?}"),
    }
}

#[test]
fn values_are_trimmed_and_in_the_order_of_the_fields() {
    let bands = samples::bands();
    let shuffled = r#"{"rank":5,"year":1989,"id":"mine","album":"Leyenda","voter":" me ","name":" Alux \u004eahual "}"#;
    let ballot = bands
        .parse_ballot(shuffled.as_bytes(), None)
        .expect("sound");
    let text = |t: &'static str| FieldValue::Text(Cow::Borrowed(t));
    assert_eq!(
        ballot.values,
        [
            text("Alux Nahual"),
            text("Leyenda"),
            FieldValue::Integer(1989),
            FieldValue::Integer(5)
        ]
    );
    assert_eq!(
        (ballot.id.as_deref(), ballot.voter.as_deref()),
        (Some("mine"), Some("me"))
    );
}

#[test]
fn texts_without_escapes_are_borrowed() {
    let ballot = samples::bands()
        .parse_ballot(VOTE.as_bytes(), Some("x"))
        .expect("sound");
    assert!(matches!(
        ballot.values[0],
        FieldValue::Text(Cow::Borrowed("Alux Nahual"))
    ));
    assert_eq!(ballot.voter.as_deref(), Some("x"));
}

#[test]
fn each_fault_names_its_field_and_a_code() {
    let bands = samples::bands();
    let cases = [
        (
            r#"{"name":"A","album":"x","year":2000,"rank":0}"#,
            "rank out_of_range",
        ),
        (
            r#"{"name":"A","album":"x","year":2000,"rank":6}"#,
            "rank out_of_range",
        ),
        (
            r#"{"name":"A","album":"x","year":99999,"rank":1}"#,
            "year out_of_range",
        ),
        (
            r#"{"name":"A","album":"x","year":2000.5,"rank":1}"#,
            "year wrong_type",
        ),
        (
            r#"{"name":"A","album":"x","year":18446744073709551616,"rank":1}"#,
            "year wrong_type",
        ),
        (
            r#"{"name":"A","album":"x","year":"2.000","rank":1}"#,
            "year wrong_type",
        ),
        (
            r#"{"name":"A","album":"x","year":2000,"rank":"four"}"#,
            "rank wrong_type",
        ),
        (
            r#"{"name":"A","album":"x","year":"","rank":1}"#,
            "year missing",
        ),
        (
            r#"{"name":"A","NAME":"B","album":"x","year":2000,"rank":1}"#,
            "name duplicate_field",
        ),
        (
            r#"{"name":true,"album":"x","year":2000,"rank":1}"#,
            "name wrong_type",
        ),
        (
            r#"{"name":7.0,"album":"x","year":2000,"rank":1}"#,
            "name wrong_type",
        ),
        (
            r#"{"name":["A"],"album":"x","year":2000,"rank":1}"#,
            "name wrong_type",
        ),
        (
            r#"{"name":{"a":{"b":1}},"album":"x","year":2000,"rank":1}"#,
            "name wrong_type",
        ),
        (
            r#"{"name":" ","album":"x","year":2000,"rank":1}"#,
            "name missing",
        ),
        (
            r#"{"name":null,"album":"x","year":2000,"rank":1}"#,
            "name missing",
        ),
        (r#"{"album":"x","year":2000,"rank":1}"#, "name missing"),
        (
            r#"{"name":"a\u0000b","album":"x","year":2000,"rank":1}"#,
            "name control_character",
        ),
        (
            r#"{"name":"A","name":"B","album":"x","year":2000,"rank":1}"#,
            "name duplicate_field",
        ),
        (
            r#"{"name":"A","album":"x","year":2000,"rank":1,"colour":1}"#,
            "colour unknown_field",
        ),
        (
            r#"{"name":"A","album":"x","year":2000,"rank":1,"id":""}"#,
            "id not_an_id",
        ),
        (
            r#"{"name":"A","album":"x","year":2000,"rank":1,"id":7.5}"#,
            "id not_an_id",
        ),
        (
            r#"{"name":"A","album":"x","year":2000,"rank":1,"voter":true}"#,
            "voter wrong_type",
        ),
        ("[]", " not_an_object"),
        ("true", " not_an_object"),
        ("7", " not_an_object"),
        ("null", " not_an_object"),
        ("\"x\"", " not_an_object"),
    ];
    for (json, expected) in cases {
        assert_eq!(faults(&bands, json), [expected], "{json}");
    }
}

#[test]
fn a_misspelled_field_gets_a_suggestion() {
    let vote = VOTE.replace("\"rank\"", "\"rnak\"");
    let Err(BallotError::Invalid(faults)) = samples::bands().parse_ballot(vote.as_bytes(), None)
    else {
        panic!("expected faults");
    };
    assert!(
        faults
            .iter()
            .any(|fault| fault.message.ends_with("; did you mean `rank`?")),
        "{faults:?}"
    );
}

#[test]
fn text_length_is_limited_in_characters() {
    let bands = samples::bands();
    let vote = |name: &str| VOTE.replace(" Alux Nahual ", name);
    assert!(
        bands
            .parse_ballot(vote(&"é".repeat(80)).as_bytes(), None)
            .is_ok()
    );
    assert_eq!(faults(&bands, &vote(&"é".repeat(81))), ["name too_long"]);
    assert_eq!(faults(&bands, &vote(&"x".repeat(1 << 20))).len(), 1);
}

#[test]
fn the_number_of_reported_faults_is_limited() {
    let fields: Vec<String> = (0..100).map(|i| format!("\"f{i}\":1")).collect();
    assert_eq!(
        faults(&samples::bands(), &format!("{{{}}}", fields.join(","))).len(),
        16
    );
}

#[test]
fn invalid_json_is_refused_with_its_position() {
    let bands = samples::bands();
    for json in [
        "",
        "{",
        "{\"name\":}",
        "{\"year\":1e999999}",
        "{} x",
        "\u{feff}{}",
        &"[".repeat(100_000),
    ] {
        let refused = bands.parse_ballots(json.as_bytes(), None, 10);
        assert!(matches!(refused, Err(BodyError::Json(_))), "{:.20}", json);
    }
    let refused = bands.parse_ballot(b"{\"name\":\"\xff\"}", None);
    assert!(matches!(
        refused,
        Err(BallotError::Json(JsonError { line: 1, .. }))
    ));
}

#[test]
fn each_ballot_of_an_array_has_its_own_result() {
    let body = format!("[{VOTE}, 7, {VOTE}, {{}}]");
    let bands = samples::bands();
    let ballots = bands.parse_ballots(body.as_bytes(), None, 4).expect("JSON");
    assert_eq!(
        ballots.iter().map(Result::is_ok).collect::<Vec<_>>(),
        [true, false, true, false]
    );
    assert_eq!(
        bands.parse_ballots(body.as_bytes(), None, 3),
        Err(BodyError::TooMany { max: 3 })
    );
    assert_eq!(
        bands
            .parse_ballots(VOTE.as_bytes(), None, 3)
            .expect("JSON")
            .len(),
        1
    );
    assert_eq!(
        bands.parse_ballots(b" [ ] ", None, 3).expect("JSON").len(),
        0
    );
}

#[test]
fn a_contest_with_a_limit_per_voter_needs_a_voter() {
    let text = format!("{}\nvoters: {{max_ballots: 1}}\n", samples::BANDS);
    let limited = Definition::parse(&text).expect("sound");
    assert_eq!(faults(&limited, VOTE), ["voter missing"]);
    assert!(limited.parse_ballot(VOTE.as_bytes(), Some("me")).is_ok());
    assert_eq!(parse_voter("  ").expect("nobody"), None);
    assert!(parse_voter(&"x".repeat(201)).is_err() && parse_voter("a\nb").is_err());
}

fn score(outcome: &str) -> String {
    format!(r#"{{"student":"S","age":20,"faculty":"agronomy","discipline":"boxing"{outcome}}}"#)
}

#[test]
fn a_retry_draws_the_same_outcome_and_outcomes_are_equally_likely() {
    let olympics = samples::olympics();
    let drawn = |id: BallotId<'_>, key: &[u8]| {
        let json = score("");
        let mut ballot = olympics.parse_ballot(json.as_bytes(), None).expect("sound");
        olympics.draw_missing_fields(key, "caller", &id, &mut ballot);
        format!("{:?}", ballot.values[4])
    };
    assert_eq!(
        drawn(BallotId::Client("a"), b"key"),
        drawn(BallotId::Client("a"), b"key")
    );
    let request = uuid::Uuid::from_u128(5);
    let text = BallotId::Indexed(request, 3).to_string();
    assert_eq!(
        drawn(BallotId::Indexed(request, 3), b"key"),
        drawn(BallotId::Client(&text), b"key")
    );
    let winners = (0..1000)
        .filter(|i| drawn(BallotId::Indexed(request, *i), b"key").contains("winner"))
        .count();
    assert!((400..600).contains(&winners), "{winners}");
    let different = (0..100).filter(|i| {
        drawn(BallotId::Indexed(request, *i), b"key")
            != drawn(BallotId::Indexed(request, *i), b"other")
    });
    assert!(different.count() > 20);
}

#[test]
fn a_given_outcome_is_not_drawn_and_decides_the_lane() {
    let olympics = samples::olympics();
    let json = score(r#","outcome":"loser""#);
    let mut ballot = olympics.parse_ballot(json.as_bytes(), None).expect("sound");
    olympics.draw_missing_fields(b"key", "", &BallotId::Client("x"), &mut ballot);
    assert_eq!(
        olympics.lanes[olympics.lane_index(&ballot.values)].key,
        "scores.olympics.boxing.loser"
    );
    let bands = samples::bands();
    assert_eq!(
        bands.lane_index(
            &bands
                .parse_ballot(VOTE.as_bytes(), None)
                .expect("sound")
                .values
        ),
        0
    );
}

#[test]
fn every_lane_is_selected_by_its_values() {
    let olympics = samples::olympics();
    for (i, lane) in olympics.lanes.iter().enumerate() {
        let json =
            score(&format!(r#","outcome":"{}""#, lane.words[1])).replace("boxing", &lane.words[0]);
        let ballot = olympics.parse_ballot(json.as_bytes(), None).expect("sound");
        assert_eq!(olympics.lane_index(&ballot.values), i);
    }
}

const TUNES: &str = "name: a\ntitle: A\nkind: votes\nfields: {tune: {type: string, max_length: 7, values: [Corazón, Luna]}, \
                     town: {type: string, max_length: 6}}\ntallies: {t: {by: [tune]}}\n";

#[test]
fn listed_values_take_the_contests_spelling_and_free_text_keeps_its_own() {
    let json = "{\"tune\": \"\u{a0}Corazo\u{301}n\u{a0}\", \"town\": \"Cobo\u{301}n \"}";
    let texts = |ballot: &Ballot<'_>| format!("{:?}", ballot.values);
    let expected = "[Text(\"Corazón\"), Text(\"Cobo\\u{301}n\")]";
    let tunes = Definition::parse(TUNES).expect("a contest");
    assert_eq!(
        texts(&tunes.parse_ballot(json.as_bytes(), None).expect("sound")),
        expected
    );
    let typed = ["Corazo\u{301}n", "Cobo\u{301}n"]
        .map(|text| FieldValue::Text(text.into()))
        .to_vec();
    assert_eq!(
        texts(&tunes.check_values("", "", typed).expect("sound")),
        expected
    );
    // If the contest's file lists decomposed values, ballots take that spelling.
    let decomposed =
        Definition::parse(&TUNES.replace("ó", "o\u{301}").replace("7,", "8,")).expect("a contest");
    let composed = r#"{"tune": "Corazón", "town": "x"}"#;
    let ballot = decomposed
        .parse_ballot(composed.as_bytes(), None)
        .expect("sound");
    assert_eq!(ballot.values[0], FieldValue::Text("Corazo\u{301}n".into()));
}

#[test]
fn a_text_may_be_short_enough_in_any_spelling() {
    let tunes = Definition::parse(TUNES).expect("a contest");
    let town = |town: &str| format!("{{\"tune\":\"Luna\",\"town\":\"{town}\"}}");
    let json = town("Cobo\u{301}na");
    let ballot = tunes.parse_ballot(json.as_bytes(), None).expect("sound");
    assert_eq!(ballot.values[1], FieldValue::Text("Cobóna".into()));
    assert_eq!(faults(&tunes, &town("Cobo\u{301}nax")), ["town too_long"]);
    assert_eq!(
        faults(&tunes, &town("x").replace("Luna", "Corazo\u{301}m")),
        ["tune not_a_value"]
    );
}

const CHOICES: &str = "
name: a
title: A
kind: votes
fields:
  word: {type: string, values: [Papa, Papá, Año, José, Sol, '1.50', 'TRUE'], renamed: {'2': Sol, Luña: Sol, Mär: Gone}, removed: [Gone, sól]}
  first_name: {type: string, title: Compañero, optional: true}
  year: {type: integer, optional: true}
  days: {type: string, values: [Mié, '7'], max_choices: 2, optional: true}
tallies: {t: {by: [word]}}
";

#[test]
fn an_exact_list_wins_over_a_choice_in_another_spelling() {
    let contest = Definition::parse(&CHOICES.replace("[Mié, '7']", "[Rock, Pop, 'Rock, pop']"))
        .expect("a contest");
    for (sent, expected) in [
        ("Rock, Pop", "Rock;Pop"),
        ("Rock, pop", "Rock, pop"),
        ("ROCK, POP", "Rock, pop"),
    ] {
        assert_eq!(
            super::choices::join_choices(&contest.fields[3], sent)
                .ok()
                .as_deref(),
            Some(expected)
        );
    }
}

#[test]
fn json_and_typed_values_are_read_by_one_rule() {
    let contest = Definition::parse(CHOICES).expect("a contest");
    let text = |text: &'static str| Some(FieldValue::Text(text.into()));
    for (field, json, expected) in [
        (0, r#""Papa""#, text("Papa")),
        (0, r#""PAPÁ""#, text("Papá")),
        (0, r#""papa""#, None),
        (0, r#""ano""#, text("Año")),
        (0, r#""jóse""#, text("José")),
        (0, r#""LUNA""#, text("Sol")),
        (0, r#""sol""#, None),
        (0, r#""mar""#, None),
        (0, "2", text("Sol")),
        (0, "3", None),
        (0, "1.5", text("1.50")),
        (0, "true", text("TRUE")),
        (1, "1349", text("1349")),
        (1, r#""one \r\n two""#, text("one two")),
        (2, r#"" +1989 ""#, Some(FieldValue::Integer(1989))),
        (2, r#""1989,0""#, Some(FieldValue::Integer(1989))),
        (2, r#""""#, Some(FieldValue::Missing)),
        (2, r#""1,989""#, None),
        (3, r#""7, mie""#, text("Mié;7")),
        (3, r#"[7, "MIE"]"#, text("Mié;7")),
    ] {
        let name = &contest.fields[field].name;
        let word = if field == 0 { "" } else { r#", "word": "Sol""# };
        let body = format!(r#"{{"{name}": {json}{word}}}"#);
        let parsed = contest
            .parse_ballot(body.as_bytes(), None)
            .ok()
            .map(|ballot| ballot.values[field].clone());
        assert_eq!(parsed, expected, "{body}");
        let mut values = vec![FieldValue::Missing; 4];
        values[0] = FieldValue::Text("Sol".into());
        values[field] = match (serde_json::from_str::<String>(json), json.parse()) {
            (Ok(text), _) => FieldValue::Text(text.into()),
            (_, Ok(number)) => FieldValue::Integer(number),
            _ => continue,
        };
        assert_eq!(
            contest
                .check_values("", "", values)
                .ok()
                .map(|ballot| ballot.values[field].clone()),
            expected
        );
    }
}

#[test]
fn a_field_is_found_in_another_letter_case_and_by_its_title() {
    let contest = Definition::parse(CHOICES).expect("a contest");
    for name in [
        "FIRST_NAME",
        "First name",
        "firstName",
        "compañero",
        "Companero",
    ] {
        assert_eq!(contest.guess_position(name), Some(1), "{name}");
    }
    assert_eq!(
        [
            contest.guess_name("first"),
            contest.guess_name(""),
            contest.guess_name("_")
        ],
        [None; 3]
    );
    let ballot = contest.parse_ballot(
        br#"{"Word": "Sol", "ID": 7, "Voter": 18446744073709551615}"#,
        None,
    );
    let ballot = ballot.expect("sound");
    assert_eq!(
        (ballot.id.as_deref(), ballot.voter.as_deref()),
        (Some("7"), Some("18446744073709551615"))
    );
}
