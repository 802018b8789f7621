use cli_base::options::{ColorWhen, OutputFormat};
use serde_json::json;

use super::*;

#[test]
fn colors_do_not_make_the_heading_wider() {
    let standings: Standings = serde_json::from_value(json!({
        "contest": "bands", "title": "楽団", "kind": "votes", "revision": "00000000000000ab", "state": "closed",
        "final": true, "settled": true, "version": 7, "board": "bands", "tallies": {},
        "totals": { "batches": 1, "counted": 15, "duplicate": 0, "conflicting": 0, "over_limit": 0, "dead": 0 },
    }))
    .expect("standings");
    let ui = Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Always);
    assert!(
        format_heading(&standings, "bands", true, &ui)
            .0
            .starts_with("bands, round 1: ")
    );
    let (heading, width) = format_heading(&standings, "bands", false, &ui);
    assert_eq!(
        heading,
        "bands: 楽団 (\x1b[32mfinal\x1b[0m)  bands  15 votes"
    );
    // A terminal shows each Japanese character in two columns.
    assert_eq!(width, "bands: Band (final)  bands  15 votes".len());
}

#[test]
fn the_note_about_hidden_rows_says_how_to_see_them() {
    let notes = [(0, 0), (80, 0), (0, 5), (80, 5)]
        .map(|(beyond_top, removed)| describe_hidden_rows(beyond_top, removed));
    let expected = [
        "and 80 more (--top N)",
        "and 5 more (in a larger window)",
        "and 85 more (5 in a larger window, 80 with --top N)",
    ];
    assert_eq!(notes.into_iter().flatten().collect::<Vec<_>>(), expected);
}
