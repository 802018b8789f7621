use std::collections::BTreeMap;

use super::*;

#[test]
fn generated_orders_fit_a_ranked_field() {
    let festival = Definition::parse(include_str!(
        "../../../../../docs/samples/festival/festival.yaml"
    ))
    .unwrap();
    let mut lengths = std::collections::BTreeSet::new();
    let mut generator = Generator::new(&festival, 7, 0);
    for _ in 0..200 {
        let json = Value::Object(generator.draw_ballot()).to_string();
        assert!(
            festival.parse_ballot(json.as_bytes(), None).is_ok(),
            "{json}"
        );
        lengths.insert(json.matches(';').count() + 1);
    }
    assert_eq!(Vec::from_iter(lengths), [1, 2, 3, 4, 5]);
}
use crate::samples;

#[test]
fn a_seed_always_gives_the_same_lines() {
    let bands = samples::bands();
    let lines = |seed| {
        Generator::new(&bands, seed, 100)
            .take(50)
            .collect::<Vec<_>>()
    };
    assert_eq!(lines(7), lines(7));
    assert_ne!(lines(7), lines(8));
    let first = String::from_utf8(
        Generator::new(&bands, 1, 0)
            .next()
            .expect("endless")
            .to_json(),
    )
    .expect("text");
    assert_eq!(
        first,
        r#"{"album":"Sí","name":"Malacates Trébol Shop","rank":5,"year":2009}"#
    );
}

#[test]
fn contests_accept_valid_lines_and_refuse_invalid_ones() {
    let limited = Definition::parse(&format!("{}\nvoters: {{max_ballots: 1}}\n", samples::BANDS))
        .expect("sound");
    for definition in [samples::bands(), samples::olympics(), limited] {
        for line in Generator::new(&definition, 3, 300).take(2_000) {
            let (json, is_valid) = (line.to_json(), matches!(line, GeneratedLine::Ballot(_)));
            let is_accepted = definition.parse_ballot(&json, None).is_ok();
            assert_eq!(is_accepted, is_valid, "{}", String::from_utf8_lossy(&json));
        }
    }
}

#[test]
fn popular_values_are_far_more_popular() {
    let bands = samples::bands();
    let mut votes: BTreeMap<String, u32> = BTreeMap::new();
    for line in Generator::new(&bands, 5, 0).take(10_000) {
        let GeneratedLine::Ballot(ballot) = line else {
            panic!("every line is valid")
        };
        *votes.entry(ballot["name"].to_string()).or_default() += 1;
    }
    assert_eq!(votes.len(), BANDS.len());
    assert!(votes.values().max() > votes.values().min().map(|least| least * 5).as_ref());
}

#[test]
fn csv_is_quoted_only_where_needed() {
    assert_eq!(
        document::csv::csv_line(["a", "b,c", "d\"e", " f"]),
        "a,\"b,c\",\"d\"\"e\",\" f\""
    );
    let bands = samples::bands();
    let line = Generator::new(&bands, 1, 0).next().expect("endless");
    assert_eq!(
        line.to_csv(&csv_columns(&bands)),
        "Malacates Trébol Shop,Sí,2009,5".as_bytes()
    );
}
