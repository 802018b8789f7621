use contests::samples;

use super::*;

/// Returns the value at this JSON pointer in each element of an array.
fn collect_values(array: &Value, pointer: &str) -> Value {
    array.as_array().expect("an array").iter().map(|item| item.pointer(pointer).expect(pointer).clone()).collect()
}

#[test]
fn the_board_comes_first_and_the_other_tallies_follow_in_pairs() {
    let dashboard = build_dashboard(&samples::olympics());
    let panels = &dashboard["panels"];
    let titles = json!(["Faculty olympics", "faculties", "medals", "Lost matches", "participants"]);
    assert_eq!(collect_values(panels, "/title"), titles);
    assert_eq!(collect_values(panels, "/type"), json!(["stat", "barchart", "table", "barchart", "barchart"]));
    assert_eq!(collect_values(panels, "/id"), json!([1, 3, 2, 4, 5]));
    assert_eq!(collect_values(panels, "/gridPos/x"), json!([0, 0, 0, 12, 0]));
    assert_eq!(collect_values(panels, "/gridPos/y"), json!([0, 4, 18, 18, 32]));
    assert_eq!(collect_values(panels, "/gridPos/w"), json!([24, 24, 12, 12, 12]));
}

#[test]
fn columns_have_the_titles_of_their_fields() {
    let dashboard = build_dashboard(&samples::bands());
    let headings =
        |panel: usize| collect_values(&dashboard["panels"][panel]["fieldConfig"]["overrides"], "/properties/0/value");
    assert_eq!(headings(2), json!(["place", "Band", "album", "votes"]));
    assert_eq!(headings(3), json!(["Band", "sum of Stars"]));
}

#[test]
fn long_names_get_different_uids_that_grafana_accepts() {
    assert_eq!(build_uid("bands"), "marea-contest-bands");
    let [first, second] = ["a", "b"].map(|end| build_uid(&format!("{}{end}", "x".repeat(39))));
    assert_eq!((first.len(), second.len()), (MAX_UID_LENGTH, MAX_UID_LENGTH));
    assert_ne!(first, second);
}

#[test]
fn an_average_is_shown_with_its_decimals() {
    let text = "name: a\ntitle: A\nkind: scores\nfields: {team: {type: string}, lap: {type: decimal, decimals: 1, min: 0, max: 99}}
tallies: {laps: {by: [team], average: lap, order: ascending}}";
    let dashboard = build_dashboard(&Definition::parse(text).expect("a contest"));
    let properties = &dashboard["panels"][1]["fieldConfig"]["overrides"][1]["properties"];
    assert_eq!(collect_values(properties, "/value"), json!(["average of lap (lowest wins)", 3]));
}
