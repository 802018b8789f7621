use super::*;
use crate::{samples, standings::RowValue};

fn locate_bars(values: &[Option<i64>], order: Order) -> Vec<Option<[f64; 2]>> {
    let to_row = |units: &Option<i64>| RankingRow {
        place: units.map(|_| 1),
        value: units.map(RowValue::whole),
        ..RankingRow::default()
    };
    let rows: Vec<_> = values.iter().map(to_row).collect();
    let scale = BarScale::fit(&rows, order);
    rows.iter().map(|row| scale.locate_bar(row)).collect()
}

#[test]
fn negative_bars_point_to_the_left_and_a_row_without_a_value_has_none() {
    let bars = locate_bars(&[Some(6), Some(0), Some(-2), None], Order::Descending);
    assert_eq!(
        bars,
        [
            Some([0.25, 1.0]),
            Some([0.25, 0.25]),
            Some([0.0, 0.25]),
            None
        ]
    );
    assert_eq!(
        locate_bars(&[Some(0)], Order::Descending),
        [Some([0.0, 0.0])]
    );
}

#[test]
fn the_winner_has_the_longest_bar_if_the_lowest_value_wins() {
    for values in [[58, 62], [-5, -1], [0, 4]] {
        let bars = locate_bars(&values.map(Some), Order::Ascending);
        assert_eq!(
            bars,
            [Some([0.0, 1.0]), Some([0.0, 1.0 / 3.0])],
            "{values:?}"
        );
    }
    assert_eq!(
        locate_bars(&[Some(7), Some(7)], Order::Ascending),
        [Some([0.0, 1.0]); 2]
    );
}

fn list_charts(contest: &Definition) -> Vec<(&str, ChartKind)> {
    contest
        .list_charted_tallies()
        .into_iter()
        .map(|tally| (&*tally.name, contest.choose_chart(tally)))
        .collect()
}

#[test]
fn each_tally_gets_the_chart_that_fits_its_fields() {
    use ChartKind::*;
    let bands = [
        ("bands", Bars),
        ("albums", Bars),
        ("rank_sum", Bars),
        ("rank_counts", Distribution(1)),
    ];
    assert_eq!(list_charts(&samples::bands()), bands);
    let olympics = [
        ("faculties", Bars),
        ("medals", Stacked(1)),
        ("losers", Shares),
        ("participants", Shares),
    ];
    assert_eq!(list_charts(&samples::olympics()), olympics);
    let file = "name: a\ntitle: A\nkind: scores\nfields: {team: {type: string}}
tallies: {all: {by: []}, silver: {by: [team]}, gold: {by: [team], then: [silver]}}";
    assert_eq!(
        list_charts(&Definition::parse(file).unwrap()),
        [("all", Figure), ("gold", Table)]
    );
}

#[test]
fn a_choice_keeps_its_color_in_other_spellings_and_listed_ones_get_the_colors_in_turn() {
    let bands = samples::bands();
    assert_eq!(
        bands.choose_color(0, "LUNA  roja"),
        bands.choose_color(0, "Luna Roja")
    );
    let olympics = samples::olympics();
    assert_eq!(
        [(2, "agronomy"), (3, "swimming")]
            .map(|(field, value)| olympics.choose_color(field, value)),
        [1, 2]
    );
    let file = "name: a\ntitle: A\nkind: votes\nfields: {team: {type: string, values: [Red, blue]}}\ntallies: {a: {by: [team]}}";
    let teams = Definition::parse(file).expect("a contest");
    assert_eq!(
        ["Red", "blue"].map(|team| format_color(teams.choose_color(0, team))),
        ["#e5484d", "#2f7de1"]
    );
}
