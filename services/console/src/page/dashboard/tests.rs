use contests::{
    Definition, Standings,
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus},
};

use super::*;
use crate::page::ContestLayout;

fn render(definition: Definition, counters: &[(&str, i64)], top: Option<usize>) -> String {
    let counters = counters
        .iter()
        .map(|(name, value)| (name.replace('/', "\u{1f}"), *value))
        .collect();
    let status = StandingsStatus::new(ContestState::Open);
    let filter = StandingsFilter {
        top,
        ..<_>::default()
    };
    let mut counts = Counts {
        counters,
        ..Counts::default()
    };
    counts.totals.counted = 1;
    let standings = Standings::rank(&definition, &counts, status, filter);
    let layout = ContestLayout::Page;
    render_dashboard(&ContestPage {
        definition,
        standings,
        history: None,
        waiting: None,
        layout,
        period: None,
    })
    .into_string()
}

fn define_race(tallies: &str) -> Definition {
    let fields = "{team: {type: string, values: [a, b, c]}, points: {type: integer, min: -99, max: 99, optional: true}}";
    Definition::parse(&format!(
        "name: r\ntitle: R\nkind: scores\nfields: {fields}\ntallies: {tallies}"
    ))
    .expect("valid")
}

/// Returns the left end and the width of each bar.
fn list_bars(html: &str) -> Vec<String> {
    let describe = |rect: &str| {
        rect.split('"')
            .skip(3)
            .step_by(2)
            .take(2)
            .collect::<Vec<_>>()
            .join(" ")
    };
    html.split("<rect").skip(1).map(describe).collect()
}

#[test]
fn negative_bars_point_to_the_left_and_a_missing_value_has_none() {
    let html = render(
        define_race("{sum: {by: [team], sum: points}}"),
        &[("sum/a", -10), ("sum/b", 30)],
        None,
    );
    assert_eq!(list_bars(&html), ["25% 75%", "0% 25%"]);
    assert!(
        html.contains(r#"<li data-key="c"><span class="rank"></span>"#) && html.contains(">–<"),
        "{html}"
    );
}

#[test]
fn if_the_lowest_wins_its_bar_is_the_longest_and_equal_values_are_equally_long() {
    let race = define_race("{sum: {by: [team], sum: points, order: ascending}}");
    let html = render(race, &[("sum/a", 60), ("sum/b", 40), ("sum/c", 60)], None);
    assert_eq!(list_bars(&html), ["0% 100%", "0% 33.33%", "0% 33.33%"]);
    assert!(html.contains("Lowest wins"), "{html}");
}

#[test]
fn a_tally_that_breaks_ties_appears_only_as_a_column() {
    let race = define_race("{wins: {by: [team], then: [sum]}, sum: {by: [team], sum: points}}");
    let html = render(race, &[("wins/a", 1), ("wins/b", 1), ("sum/b", 3)], None);
    assert_eq!(
        [
            html.matches("<figure").count(),
            html.matches(">Sum</th>").count()
        ],
        [1, 1],
        "{html}"
    );
    assert!(
        html.find(r#"data-key="b""#) < html.find(r#"data-key="a""#),
        "{html}"
    );
}

#[test]
fn the_samples_get_stacks_shares_and_a_distribution() {
    let counters = [
        ("faculties/agronomy", 5),
        ("medals/agronomy/boxing", 3),
        ("medals/agronomy/swimming", 2),
        ("losers/agronomy", 1),
    ];
    let html = render(contests::samples::olympics(), &counters, None);
    for part in [
        "<h2>Matches won</h2>",
        r#"data-tip="agronomy · boxing: 3""#,
        "agronomy: 1 (100\u{a0}%)",
    ] {
        assert!(html.contains(part), "{part}: {html}");
    }
    let counters = [
        ("bands/a", 4),
        ("rank_counts/a/5", 2),
        ("rank_counts/b/5", 1),
        ("rank_counts/b/1", 1),
    ];
    let five_stars = "5\u{a0}★: 3 (75\u{a0}%)";
    assert!(render(contests::samples::bands(), &counters, None).contains(five_stars));
    // The sum of only the first rows would be wrong.
    assert!(!render(contests::samples::bands(), &counters, Some(2)).contains('★'));
}
