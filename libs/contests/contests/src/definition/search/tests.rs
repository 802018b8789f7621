use super::*;
use crate::Definition;

/// Returns the logged texts that a search in a field with these keys finds.
fn search<'t>(keys: &str, wanted: &str, logged: &[&'t str]) -> Vec<&'t str> {
    let file = format!(
        "{{name: a, title: A, kind: votes, fields: {{f: {{type: string, {keys}}}}}, tallies: {{t: {{by: [f]}}}}}}"
    );
    let definition = Definition::parse(&file).expect("a contest");
    let filter = FieldFilter::parse(&definition.fields[0], wanted).expect("a text");

    let mut found = logged.to_vec();
    found.retain(|text| filter.matches(&FieldValue::Text((*text).into())));
    if let Some(values) = filter.list_values() {
        let mut listed = logged.to_vec();
        listed.retain(|text| values.contains(&ExpectedValue::Text((*text).to_owned())));
        assert_eq!(listed, found, "an index must find the same");
    }
    found
}

#[test]
fn a_renamed_choice_is_found_under_each_of_its_names() {
    for keys in [
        "values: [Sunrise, Luna], renamed: {Sol: Sunrise}",
        "renamed: {Sol: Sunrise}",
    ] {
        for wanted in ["Sunrise", "Sol"] {
            let found = search(keys, wanted, &["Sol", "Luna", "Sunrise"]);
            assert_eq!(found, ["Sol", "Sunrise"], "{keys}");
        }
    }
}

#[test]
fn spellings_are_found_if_they_share_a_row() {
    let logged = ["Luna Roja", "lunaroja", "Luna"];
    assert_eq!(
        search("ignore_case: true", "LUNA ROJA", &logged),
        ["Luna Roja", "lunaroja"]
    );
    assert_eq!(
        search("optional: true", "Luna Roja", &logged),
        ["Luna Roja"]
    );
    assert_eq!(
        search("values: [Más, Sol]", "mas", &["Más", "Sol"]),
        ["Más"]
    );
}

#[test]
fn a_choice_is_found_among_several() {
    let keys = "values: [Mon, Tue, Monday], max_choices: 3, renamed: {Tu: Tue}";
    let logged = ["Mon;Tu", "Monday", "Tue", "Mon"];
    assert_eq!(search(keys, "Mon", &logged), ["Mon;Tu", "Mon"]);
    assert_eq!(search(keys, "Tue", &logged), ["Mon;Tu", "Tue"]);
    assert_eq!(search(keys, "Tue; Mon", &logged), ["Mon;Tu"]);
}
