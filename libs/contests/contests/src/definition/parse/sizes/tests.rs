use crate::Definition;

/// Returns the places of the problems of a contest with these fields and tallies.
fn list_places(fields: &str, tallies: &str) -> Vec<String> {
    let file = format!("{{name: c, title: C, kind: votes, fields: {fields}, tallies: {tallies}}}");
    let problems = Definition::parse(&file).err().unwrap_or_default();
    problems.into_iter().map(|problem| problem.field).collect()
}

fn list_names(count: usize, suffix: &str) -> String {
    let names: Vec<String> = (0..count).map(|n| format!("n{n}{suffix}")).collect();
    names.join(", ")
}

#[test]
fn a_list_or_map_that_is_far_too_long_is_one_problem() {
    let (field, tally) = ("{a: {type: string}}", "{t: {by: [a]}}");
    let names = list_names(1_000, "");
    let tallies = format!("{{{}}}", list_names(1_000, ": {by: [b]}"));

    assert_eq!(list_places(field, &tallies), ["tallies"]);
    assert_eq!(
        list_places(field, &format!("{{t: {{by: [{names}]}}}}")),
        ["tallies.t.by"]
    );
    assert_eq!(
        list_places(&format!("{{a: {{{names}}}}}"), tally),
        ["fields.a"]
    );
    let values = format!("{{a: {{type: string, values: [{names}, {names}]}}}}");
    assert_eq!(list_places(&values, tally), ["fields.a.values"]);
}

#[test]
fn the_longest_valid_lists_pass() {
    let (values, renamed) = (list_names(256, ""), list_names(300, "x: n0"));
    let fields = format!("{{a: {{type: string, values: [{values}], renamed: {{{renamed}}}}}}}");
    let tallies = format!("{{{}}}", list_names(32, ": {by: [a]}"));
    assert!(list_places(&fields, &tallies).is_empty());
}
