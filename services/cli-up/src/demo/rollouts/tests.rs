use version_board::{
    BoardClock, EnvironmentView, RowInput, ServiceHistory, ServiceSummary, build_row,
};

use super::*;

#[test]
fn a_new_demo_shows_a_version_in_every_environment_and_what_would_go_live() {
    let now = Timestamp::now();
    let environments = ["dev", "pre", "pro"].map(|name| name.parse::<Name>().expect("a name"));
    let mut history = ServiceHistory::default();
    for report in list_reports(&environments, EARLIER_VERSIONS + 1, true, now) {
        report
            .check(now)
            .expect("a valid report")
            .add_to(&mut history);
    }
    let (name, summary) = (NAME.parse().expect("a name"), ServiceSummary::new(&history));
    let views = environments.iter().map(|name| EnvironmentView {
        name,
        is_watched: false,
        workloads: vec![],
    });
    let (environments, deadline) = (views.collect(), SignedDuration::from_mins(10));
    let input = RowInput {
        name: &name,
        summary: &summary,
        environments,
        deadline,
    };
    let row = build_row(&input, &mut BoardClock::new(now)).expect("a row");
    let cells: Vec<_> = row.cells.values().collect();
    assert_eq!(
        cells
            .iter()
            .map(|cell| cell.version.as_str())
            .collect::<Vec<_>>(),
        ["1.9.0", "1.7.0", "1.5.0"]
    );
    let behind = cells[2].behind.as_ref().expect("pro is behind");
    assert_eq!((behind.releases, behind.days), (4, 3));
    let changes = "https://git.example.org/shop/checkout/compare/1.5.0...1.9.0";
    assert_eq!(behind.changes.as_deref(), Some(changes));
}

#[test]
fn the_demo_reports_only_to_the_default_environments() {
    let environments = ["dev", "qa", "pro"].map(str::to_owned).to_vec();
    let settings = versions::Config {
        environments,
        ..versions::Config::default()
    };
    let names = list_environments(&settings);
    assert_eq!(
        names.iter().map(Name::as_str).collect::<Vec<_>>(),
        ["dev", "pro"]
    );
    assert_eq!(list_environments(&versions::Config::default()).len(), 3);
}
