//! `contest dashboard`, against `marea up` with the sample contests. `.ci/dashboards` runs the printed queries.

use serde_json::Value;

use crate::program::{Up, ok};

#[test]
fn a_dashboard_is_json_without_variables() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let printed = ok(up.run(&["contest", "dashboard", "bands"]));
    let dashboard: Value = serde_json::from_str(&printed).expect("JSON");
    assert_eq!(dashboard["title"], "Best band (bands)");
    assert_eq!(
        dashboard["panels"][1]["targets"][0]["url"],
        "/contests/bands/standings?tally=bands&top=20"
    );
    assert!(
        dashboard.get("templating").is_none() && !printed.contains('$'),
        "{printed}"
    );
    assert_eq!(
        ok(up.run(&["contest", "dashboard", "bands", "-o", "json"])),
        printed
    );
    assert_eq!(
        ok(up.run(&["contest", "dashboard", "bands", "-o", "name"])).trim_end(),
        "marea-contest-bands"
    );
}
