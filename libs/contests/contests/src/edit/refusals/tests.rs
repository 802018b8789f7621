use super::*;

fn parse(keys: &str, rules: &str) -> Definition {
    let file = format!(
        "name: c\ntitle: C\nkind: votes\nfields: {{pie: {{type: string, {keys}}}, mail: {{type: string}}}}\n\
         tallies: {{t: {{by: [pie]}}}}\n{rules}"
    );
    Definition::parse(&file).unwrap()
}

fn describe_harm(file: &str, current: &str) -> String {
    let problems = parse(file, "").list_harm_to_round(&parse(current, ""));
    problems
        .into_iter()
        .map(|problem| problem.message)
        .collect()
}

#[test]
fn both_suggested_lines_make_the_file_acceptable() {
    for (current, file, renamed) in [
        (
            "values: [Aple, Plum]",
            "values: [Apple, Plum]",
            "{Aple: Apple}",
        ),
        (
            "values: ['No', '1: a']",
            "values: [Nope, Two]",
            r#"{"No": Nope, "1: a": Two}"#,
        ),
        (
            "values: [B, Plum], renamed: {A: B}",
            "values: [C, Plum]",
            "{B: C, A: C}",
        ),
    ] {
        let message = describe_harm(file, current);
        assert!(
            message.contains(&format!("`renamed: {renamed}`")),
            "{message}"
        );

        let lines = message.split('`').filter(|part| part.starts_with("re"));
        assert_eq!(lines.clone().count(), 2);
        for line in lines {
            assert_eq!(describe_harm(&format!("{file}, {line}"), current), "");
        }
    }
}

#[test]
fn a_removed_choice_cannot_become_a_row_without_being_a_choice() {
    let current = "values: [Apple], removed: [Plum]";
    assert!(describe_harm("values: [Apple]", current).contains("`removed: [Plum]`"));
    assert_eq!(describe_harm("values: [Apple, Plum]", current), "");
    assert!(describe_harm("values: [Apple]", "removed: [turnip]").contains("would return"));
}

#[test]
fn choices_can_be_added_and_reordered_and_the_list_can_go() {
    for file in ["values: [Plum, Fig, Apple]", "optional: true"] {
        assert_eq!(describe_harm(file, "values: [Apple, Plum]"), "");
    }
}

#[test]
fn a_limit_per_voter_can_only_be_raised() {
    let limit = |ballots| {
        parse(
            "optional: false",
            &format!("voters: {{max_ballots: {ballots}}}"),
        )
    };
    let unlimited = parse("optional: false", "");
    assert_eq!(limit(1).list_harm_to_round(&unlimited).len(), 1);
    assert_eq!(limit(1).list_harm_to_round(&limit(2)).len(), 1);
    assert!(limit(3).list_harm_to_round(&limit(2)).is_empty());
}

#[test]
fn hidden_fields_and_voters_stay_hidden() {
    let hide = |names| parse("optional: false", &format!("hidden: [{names}]"));
    assert_eq!(
        hide("voter")
            .list_harm_to_voters(&hide("mail, voter"))
            .len(),
        1
    );
    assert_eq!(
        hide("mail").list_harm_to_voters(&hide("mail, voter")).len(),
        1
    );
    assert!(
        hide("mail, voter")
            .list_harm_to_voters(&hide("mail"))
            .is_empty()
    );
}

#[test]
fn only_a_schedule_that_ends_in_the_future_reopens_a_round() {
    let until = |year| {
        parse(
            "optional: false",
            &format!("open: {{to: {year}-01-01T00:00:00Z}}"),
        )
    };
    let now = "2030-06-01T00:00:00Z".parse().unwrap();
    assert!(until(2031).reopens_round(&until(2029), &Gate::default(), now));
    assert!(!until(2030).reopens_round(&until(2029), &Gate::default(), now));
}

#[test]
fn a_stored_contest_that_ranks_a_hidden_field_can_show_it() {
    let file = "name: a\ntitle: A\nkind: votes\nfields: {song: {type: string}}\ntallies: {songs: {by: [song]}}\n";
    let stored = Definition::parse_canonical_json(&format!("{file}hidden: [song]")).unwrap();
    assert!(
        Definition::parse(file)
            .unwrap()
            .list_harm_to_voters(&stored)
            .is_empty()
    );
}
