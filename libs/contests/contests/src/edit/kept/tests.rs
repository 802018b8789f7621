use super::*;

fn parse(keys: &str) -> Definition {
    let file = format!(
        "{{name: c, title: C, kind: votes, fields: {{pie: {{type: string, {keys}}}}}, tallies: {{t: {{by: [pie]}}}}}}"
    );
    Definition::parse(&file).unwrap()
}

/// Applies a file to a contest in which only `Fig` was added by a command.
fn apply(file: &str, current: &str) -> Definition {
    let kept = parse(file).keep_edits(&parse(current), |choice| choice.value == "Fig");
    kept.unwrap().0
}

#[test]
fn the_original_file_changes_nothing_that_commands_have_changed() {
    for current in [
        "values: [Apple, Plum, Fig]",
        "values: [Apple, Plum, Figs], renamed: {Fig: Figs}",
        "values: [Apple], removed: [Plum]",
        "values: [Apple], removed: [Fig, Plum]",
        "values: [Apple], removed: [Plums], renamed: {Plum: Plums}",
        "values: [Apples, Plum], removed: [Figs], renamed: {Fig: Figs, Apple: Apples}",
    ] {
        assert_eq!(
            apply("values: [Apple, Plum]", current).canonical_json(),
            parse(current).canonical_json()
        );
    }
}

#[test]
fn a_file_can_still_add_rename_and_remove_choices() {
    let current = "values: [Apple, Plum, Fig]";
    for file in [
        "values: [Fig, Apple, Plum, Pear]",
        "values: [Apple, Plum, Date], renamed: {Fig: Date}",
        "values: [Apple, Plum], removed: [Fig]",
    ] {
        assert_eq!(apply(file, current), parse(file));
    }
    assert_eq!(
        apply("values: [Apple]", current),
        parse("values: [Apple, Fig]")
    );
}

#[test]
fn the_renames_of_a_file_are_added_to_those_of_commands() {
    assert_eq!(
        apply(
            "values: [Apples, Plum], renamed: {Apple: Apples}",
            "values: [Apple, Plum, Figs], renamed: {Fig: Figs}"
        ),
        parse("values: [Apples, Plum, Figs], renamed: {Fig: Figs, Apple: Apples}")
    );
    assert_eq!(
        apply("renamed: {a: b}", "renamed: {a: c, b: c, x: z}"),
        parse("renamed: {a: c, b: c, x: z}")
    );
    assert_eq!(
        apply("renamed: {b: a}", "renamed: {a: b}"),
        parse("renamed: {b: a}")
    );
}

#[test]
fn edits_stay_when_people_begin_to_type_their_answers() {
    assert_eq!(
        apply(
            "optional: false",
            "values: [Apples], removed: [Plum], renamed: {Apple: Apples}"
        ),
        parse("removed: [Plum], renamed: {Apple: Apples}")
    );
}

#[test]
fn a_file_that_lists_only_removed_choices_is_refused() {
    let current = parse("values: [Apple], removed: [Plum]");
    let problems = parse("values: [Plum]").keep_edits(&current, |_| false);
    assert!(problems.unwrap_err()[0].message.contains("add-choice"));
}

#[test]
fn renamed_and_restored_choices_are_not_new() {
    let earlier = parse("values: [Apple], removed: [Plum]");
    let edited = parse("values: [Apples, Plum, Fig], renamed: {Apple: Apples}");
    let new = Choice {
        field: "pie",
        value: "Fig",
    };
    assert_eq!(edited.list_new_choices(&earlier), [new]);
}
