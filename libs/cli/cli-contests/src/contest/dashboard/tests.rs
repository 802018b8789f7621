use contests::samples;

use super::*;

/// Returns the value at this JSON pointer in each element of an array.
fn collect_values(array: &Value, pointer: &str) -> Value {
    array
        .as_array()
        .expect("an array")
        .iter()
        .map(|item| item.pointer(pointer).expect(pointer).clone())
        .collect()
}

#[test]
fn the_board_comes_first_and_the_other_tallies_follow_in_pairs() {
    let dashboard = build_dashboard(&samples::olympics());
    let panels = &dashboard["panels"];
    let titles = json!([
        "Faculty olympics",
        "Matches won",
        "Medals by discipline",
        "Matches lost",
        "Matches played"
    ]);
    assert_eq!(collect_values(panels, "/title"), titles);
    assert_eq!(
        collect_values(panels, "/type"),
        json!(["stat", "barchart", "table", "barchart", "barchart"])
    );
    assert_eq!(collect_values(panels, "/id"), json!([1, 3, 2, 4, 5]));
    assert_eq!(
        collect_values(panels, "/gridPos/x"),
        json!([0, 0, 0, 12, 0])
    );
    assert_eq!(
        collect_values(panels, "/gridPos/y"),
        json!([0, 4, 18, 18, 32])
    );
    assert_eq!(
        collect_values(panels, "/gridPos/w"),
        json!([24, 24, 12, 12, 12])
    );
}

#[test]
fn columns_have_the_titles_of_their_fields() {
    let dashboard = build_dashboard(&samples::bands());
    let headings = |panel: usize| {
        collect_values(
            &dashboard["panels"][panel]["fieldConfig"]["overrides"],
            "/properties/0/value",
        )
    };
    assert_eq!(headings(2), json!(["Place", "Band", "Album", "Votes"]));
    assert_eq!(headings(3), json!(["Band", "Stars"]));
}

#[test]
fn long_names_get_different_uids_that_grafana_accepts() {
    assert_eq!(build_uid("bands"), "marea-contest-bands");
    let [first, second] = ["a", "b"].map(|end| build_uid(&format!("{}{end}", "x".repeat(39))));
    assert_eq!(
        (first.len(), second.len()),
        (MAX_UID_LENGTH, MAX_UID_LENGTH)
    );
    assert_ne!(first, second);
}

#[test]
fn an_average_is_shown_with_its_decimals() {
    let text = "name: a\ntitle: A\nkind: scores\nfields: {team: {type: string}, lap: {type: decimal, decimals: 1, min: 0, max: 99}}
tallies: {laps: {by: [team], average: lap, order: ascending}}";
    let dashboard = build_dashboard(&Definition::parse(text).expect("a contest"));
    let panel = &dashboard["panels"][1];
    assert_eq!(
        collect_values(
            &panel["fieldConfig"]["overrides"][2]["properties"],
            "/value"
        ),
        json!(["Average", 3])
    );
    // The longest bar would be the loser's.
    assert_eq!(
        [&panel["type"], &panel["title"]],
        ["table", "Laps · Average lap per team · Lowest wins"]
    );
}

#[test]
fn tallies_that_break_ties_are_columns_of_one_table() {
    let text = "name: a\ntitle: A\nkind: scores\nfields: {team: {type: string}, medal: {type: string}}\ntallies:
  gold: {by: [team], where: {medal: gold}, then: [silver]}\n  silver: {by: [team], where: {medal: silver}}";
    let panels = &build_dashboard(&Definition::parse(text).expect("a contest"))["panels"];
    assert_eq!(collect_values(panels, "/type"), json!(["stat", "table"]));
    let headings = collect_values(
        &panels[1]["fieldConfig"]["overrides"],
        "/properties/0/value",
    );
    assert_eq!(headings, json!(["Place", "Team", "Gold", "Silver"]));
}
