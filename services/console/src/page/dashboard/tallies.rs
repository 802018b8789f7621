//! The chart that fits a tally.

use contests::{
    chart::{BarScale, ChartKind},
    decimal,
    standings::{RankingRow, RowValue},
};
use maud::{Html, html};

use super::render_panel;
use crate::page::{
    chart::{Axis, Bar, Part, Segment, render_bars, render_columns, render_shares, render_swatch},
    format_count, format_decimal, format_number,
    medals::MedalTable,
    standings::{TitledTally, format_value, name_value, render_table, row_label},
};

/// Maximum number of rows in the chart of the board.
const MAX_BOARD_ROWS: usize = 10;
/// The same for other tallies.
const MAX_ROWS: usize = 7;
/// Index of the color of stars.
const STAR_COLOR: usize = 1;

/// Renders a tally in its frame. `corner` has the link to its table.
pub fn render_tally(tally: TitledTally<'_>, corner: &Html) -> Html {
    let is_board = tally.rules.name == tally.definition.tallies[tally.definition.board].name;
    let rows = &tally.ranking.rows;
    let shown = &rows[..rows
        .len()
        .min(if is_board { MAX_BOARD_ROWS } else { MAX_ROWS })];
    let id = format!("tally-{}", tally.rules.name);

    // These charts add up rows, so they would be wrong with only the first ones.
    let is_whole = rows.len() >= tally.ranking.total && tally.ranking.others.is_none();
    let chart = match tally.choose_chart() {
        _ if tally.ranking.missing_part.is_some() => Some(html! {}),
        _ if tally.ranking.period.is_some() && tally.ranking.size == 0 => {
            Some(html! { p.soft { "No ballots in this period." } })
        }
        ChartKind::Table => Some(render_table(tally, shown, None)),
        ChartKind::Shares if is_whole => Some(render_ring(tally)),
        ChartKind::Distribution(part) if is_whole => render_distribution(tally, part),
        ChartKind::Stacked(part) if is_whole && !tally.ranking.is_duration => {
            MedalTable::new(tally, part).map(|table| render_stacks(tally, &table))
        }
        ChartKind::Figure
        | ChartKind::Bars
        | ChartKind::Shares
        | ChartKind::Distribution(_)
        | ChartKind::Stacked(_) => None,
    };

    let content = html! {
        (tally.render_warnings())
        (chart.unwrap_or_else(|| render_ranking(tally, shown)))
        @let notes = tally.describe();
        @if !notes.is_empty() { p.hint { (notes) } }
    };
    render_panel(&id, &tally.title(), corner, &content)
}

/// Renders rows as bars.
pub fn render_ranking(tally: TitledTally<'_>, rows: &[RankingRow]) -> Html {
    let is_descending = tally.rules.order.is_descending();
    let BarScale { start, end, .. } = BarScale::fit(rows, tally.rules.order);
    let decimals = rows
        .iter()
        .find_map(|row| row.value.as_ref())
        .map_or(0, |value| value.decimals);
    let axis =
        Axis::fit([start, end], 1.0 / decimal::scale(decimals) as f64).reverse_if(!is_descending);
    let axis = axis.show_times_if(tally.ranking.is_duration);
    let base = if is_descending { axis.locate(0.0) } else { 0.0 };

    let mut bars = Vec::new();
    for row in rows {
        let name = row_label(&row.key);
        let value = format_value(row.value.as_ref());
        let scores = row.value.as_ref().and_then(|value| value.count);

        let mut segments = Vec::new();
        if let (Some(place), Some(amount)) = (row.place, &row.value) {
            segments.push(Segment {
                ends: [base, axis.locate(amount.to_float())],
                color: tally.choose_color(&row.key),
                tip: format!("{name}: {value} (place {})", format_number(place)),
            });
        }

        let later = row
            .columns
            .iter()
            .map(|value| format!("· {}", format_value(value.as_ref())));
        let detail = scores
            .map(|count| format_count(count, "score"))
            .into_iter()
            .chain(later)
            .collect::<Vec<_>>()
            .join(" ");

        bars.push(Bar {
            place: row.place,
            name,
            value,
            detail,
            segments,
        });
    }

    render_bars(&tally.title(), &bars, &axis)
}

fn render_ring(tally: TitledTally<'_>) -> Html {
    let parts: Vec<_> = tally
        .ranking
        .rows
        .iter()
        .map(|row| Part {
            name: row_label(&row.key),
            amount: row.value.as_ref().map_or(0.0, RowValue::to_float),
            value: format_value(row.value.as_ref()),
            color: tally.choose_color(&row.key),
        })
        .collect();
    render_shares(&tally.title(), &parts)
}

/// Renders how often each number of a part of the key was given. `None` if a row has a number outside of the limits.
fn render_distribution(tally: TitledTally<'_>, part: usize) -> Option<Html> {
    let field = &tally.definition.fields[tally.rules.by[part]];
    let numbers = field.list_few_values()?;

    let mut counts = vec![0; numbers.len()];
    for row in &tally.ranking.rows {
        if let Some(number) = row.key.get(part).filter(|number| !number.is_empty()) {
            counts[numbers.iter().position(|own| own == number)?] +=
                row.value.as_ref().map_or(0, |value| value.units);
        }
    }

    let star = if field.has_stars() { "\u{a0}★" } else { "" };
    let parts: Vec<_> = numbers
        .iter()
        .zip(counts)
        .map(|(number, count): (&String, i64)| Part {
            name: format!("{number}{star}"),
            amount: count as f64,
            value: format_number(count),
            color: Some(if field.has_stars() { STAR_COLOR } else { 0 }),
        })
        .collect();
    Some(render_columns(&tally.title(), &parts))
}

fn render_stacks(tally: TitledTally<'_>, table: &MedalTable<'_>) -> Html {
    let rows = &table.rows[..table.rows.len().min(MAX_ROWS)];
    let scale = decimal::scale(table.decimals) as f64;
    let axis = Axis::fit(
        rows.iter()
            .filter_map(|row| Some(row.total? as f64 / scale))
            .chain([0.0]),
        1.0 / scale,
    );
    let color = |column: &str| {
        (!column.is_empty()).then(|| tally.definition.choose_color(table.across, column))
    };

    let mut bars = Vec::new();
    for row in rows {
        let name = name_value(row.name).to_owned();
        let mut segments = Vec::new();
        let mut sum = 0_i64;
        for (column, units) in table.columns.iter().zip(&row.values) {
            let Some(units) = units.filter(|units| *units > 0) else {
                continue;
            };

            let ends =
                [sum, sum.saturating_add(units)].map(|units| axis.locate(units as f64 / scale));
            let tip = format!(
                "{name} · {}: {}",
                name_value(column),
                format_decimal(units, table.decimals)
            );
            segments.push(Segment {
                ends,
                color: color(column),
                tip,
            });
            sum = sum.saturating_add(units);
        }

        bars.push(Bar {
            name,
            value: table.format(row.total),
            segments,
            ..Bar::default()
        });
    }

    html! {
        (render_bars(&tally.title(), &bars, &axis))
        ul.legend role="list" { @for column in &table.columns { li { (render_swatch(color(column))) bdi { (name_value(column)) } } } }
    }
}
