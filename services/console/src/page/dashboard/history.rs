//! Charts of a contest's history: the first rows of its board, and the ballots counted per second.

use contests::{
    ContestKind, decimal, duration,
    standings::{MAX_HISTORY_ROWS, RankingKind, StandingsHistory},
};
use maud::{Html, html};

use super::render_panel;
use crate::page::{
    Period,
    chart::{Line, LineChart, LineStyle},
    contest_content::ContestPage,
    format_decimal, format_number,
    standings::{TitledTally, row_label},
};

#[cfg(test)]
mod tests;

/// Maximum number of lines.
const MAX_LINES: usize = 6;

/// Formats ballots per second.
pub fn format_rate(rate: f64) -> String {
    if rate > 0.0 && rate < 9.95 {
        format!("{rate:.1}")
    } else {
        format_number(rate.round() as u64)
    }
}

/// Returns the times at the edges of the charts; `None` until there are two samples.
fn find_range(history: &StandingsHistory, period: Option<Period>) -> Option<[i64; 2]> {
    let first = *history.times.first()?;
    let end = *history.times.last()?;
    (end > first).then(|| {
        [
            period.map_or(first, |period| first.max(end - period.length().as_secs())),
            end,
        ]
    })
}

/// Renders the values of the board's first rows over time. `corner` has the links to other periods.
pub fn render_course(page: &ContestPage, corner: &Html) -> Html {
    let Some((board, history)) = page.board().zip(page.history.as_ref()) else {
        return html! {};
    };
    if !page.definition.has_history() {
        return html! {};
    }

    let content = match find_range(history, page.period) {
        Some(range) => render_rows(board, history, range),
        None => html! { p.soft { "The chart begins with the next ballots." } },
    };
    render_panel("course", "Over time", corner, &content)
}

fn render_rows(board: TitledTally<'_>, history: &StandingsHistory, range: [i64; 2]) -> Html {
    let decimals = history.decimals.unwrap_or(0);
    let scale = decimal::scale(decimals) as f64;
    let is_count = matches!(
        board.ranking.kind,
        RankingKind::Count | RankingKind::Points(_) | RankingKind::Runoff { .. }
    );

    // Such a history has the whole board, so a row without a value had no ballots yet. Only in a count is that 0.
    let starts_at_zero = is_count && history.list_rows().count() < MAX_HISTORY_ROWS;
    let mut lines = Vec::new();
    for row in history.list_rows().take(MAX_LINES) {
        let values = row
            .values
            .iter()
            .map(|value| value.or(starts_at_zero.then_some(0)));
        lines.push(Line {
            name: row_label(&row.key),
            color: board.choose_color(&row.key),
            style: if matches!(board.ranking.kind, RankingKind::Best(_)) {
                LineStyle::Steps
            } else {
                LineStyle::Straight
            },
            values: values.map(|value| Some(value? as f64 / scale)).collect(),
        });
    }

    let format_units = if board.ranking.is_duration {
        duration::format
    } else {
        format_decimal
    };
    let format = |value: f64| format_units((value * scale).round() as i64, decimals);
    let latest: Vec<String> = lines
        .iter()
        .map(|line| {
            let value = line.values.last().copied().flatten();
            format!("{} {}", line.name, value.map(format).unwrap_or_default())
        })
        .collect();

    let is_descending = board.rules.order.is_descending();
    let chart = LineChart {
        summary: &format!("{} over time: {}", board.title(), latest.join(", ")),
        times: &history.times,
        range,
        lines: &lines,
        has_zero: is_descending
            && range[0] == history.times[0]
            && matches!(board.ranking.kind, RankingKind::Count | RankingKind::Sum(_)),
        is_reversed: !is_descending,
        shows_times: board.ranking.is_duration,
        min_step: 1.0 / scale,
        format: &format,
    };

    html! {
        (chart.render()) (chart.render_legend())
        @if lines.len() < board.ranking.total { p.hint { "The leading " (lines.len()) " rows." } }
    }
}

/// Renders the ballots counted per second over time.
pub(super) fn render_rate_chart(page: &ContestPage) -> Html {
    let Some(history) = &page.history else {
        return html! {};
    };
    let Some(range) = find_range(history, page.period) else {
        return html! {};
    };

    let title = if page.standings.kind == ContestKind::Votes {
        "Votes per second"
    } else {
        "Scores per second"
    };
    let values = list_rates(history);

    let chart = LineChart {
        summary: &format!(
            "{title}: at most {}",
            format_rate(values.iter().flatten().copied().fold(0.0, f64::max))
        ),
        times: &history.times,
        range,
        lines: &[Line {
            name: "per second".to_owned(),
            color: None,
            style: LineStyle::Steps,
            values,
        }],
        has_zero: true,
        is_reversed: false,
        shows_times: false,
        min_step: 0.1,
        format: &format_rate,
    };
    render_panel("rate", title, &html! {}, &chart.render())
}

/// Returns the rate from each sample to the next, and then the current one.
fn list_rates(history: &StandingsHistory) -> Vec<Option<f64>> {
    history
        .times
        .windows(2)
        .zip(history.counted.windows(2))
        .map(|(times, counted)| {
            counted[1].saturating_sub(counted[0]) as f64 / (times[1] - times[0]).max(1) as f64
        })
        .chain([history.per_second])
        .map(Some)
        .collect()
}
