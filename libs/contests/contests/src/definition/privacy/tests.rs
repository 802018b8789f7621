use super::*;
use crate::{
    Standings,
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus},
};

fn write_file(tallies: &str, rest: &str) -> String {
    let fields =
        "{team: {type: string}, mail: {type: string}, age: {type: integer, min: 0, max: 99}}";
    format!(
        "{{name: quiz, title: Quiz, kind: votes, fields: {fields}, tallies: {{{tallies}}}, {rest}}}"
    )
}

#[test]
fn a_new_file_cannot_rank_a_hidden_field() {
    for tally in [
        "by: [mail]",
        "by: [team, mail]",
        "by: [team], best: age",
        "by: [team], where: {age: 17}",
    ] {
        let file = write_file(&format!("all: {{{tally}}}"), "hidden: [mail, age]");
        let problems = Definition::parse(&file).expect_err(tally);
        assert!(
            problems[0].message.contains("the tally `all` would show"),
            "{problems:?}"
        );
    }

    let harmless = write_file("all: {by: [team]}", "hidden: [mail, age]");
    assert!(Definition::parse(&harmless).is_ok());
}

#[test]
fn a_stored_contest_opens_and_withholds_only_the_rankings_of_hidden_fields() {
    let tallies = "teams: {by: [team]}, mails: {by: [mail]}, ages: {by: [team], sum: age}, \
                   tied: {by: [team], then: [ages]}";
    let stored = write_file(tallies, "hidden: [mail, age]");
    let definition = Definition::parse_canonical_json(&stored).expect("stored contests open");

    let standings = Standings::rank(
        &definition,
        &Counts::default(),
        StandingsStatus::new(ContestState::Open),
        StandingsFilter::default(),
    );
    assert_eq!(Vec::from_iter(standings.tallies.keys()), ["teams"]);
    assert_eq!(standings.withheld, ["mails", "ages", "tied"]);
    assert!(standings.format_warnings().is_some());
}

#[test]
fn readers_are_names_of_tenants_and_survive_storing() {
    let parse = |readers: &str| {
        let access = format!("access: {{readers: {readers}}}");
        Definition::parse(&write_file("all: {by: [team]}", &access))
    };

    let definition = parse("[lab, grafana, lab]").expect("valid");
    assert_eq!(definition.readers, ["grafana", "lab"]);
    assert_eq!(
        Definition::parse_canonical_json(definition.canonical_json()),
        Ok(definition)
    );

    let too_many = format!("{:?}", Vec::from_iter((0..33).map(|n| format!("t{n}"))));
    for invalid in ["['*']", "[Grafana]", "grafana", &too_many] {
        assert!(parse(invalid).is_err(), "{invalid}");
    }
}
