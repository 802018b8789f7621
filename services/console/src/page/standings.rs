//! Standings as text, bars and tables.

use contests::{
    Definition, Standings,
    gate::ContestState,
    standings::{Ranking, RankingRow},
};
use document::amounts::format_phrase;
use maud::{Markup, html};

use super::{TablePage, format_count, format_decimal, format_number, titles};

/// Maximum number of bars in the chart.
const MAX_BARS: usize = 10;

/// Renders a contest's state as a badge, in words and color.
pub(super) fn state_badge(state: ContestState, is_final: bool) -> Markup {
    let (tone, word) = match (is_final, state) {
        (true, _) => ("good", "final"),
        (false, ContestState::Open) => ("good", "open"),
        (false, ContestState::Upcoming) => ("soft", "upcoming"),
        (false, ContestState::Closed) => ("soft", "closed"),
        (false, ContestState::Withdrawn) => ("soft", "withdrawn"),
    };
    html! { span class={ "badge " (tone) } { (word) } }
}

/// Renders the notice that ballots are lost, if any are.
pub(super) fn render_loss(contest: &str, lost: u64, is_accepted: bool) -> Markup {
    let ballots = format!("{} lost", format_phrase(lost, "accepted ballot is", "accepted ballots are"));
    html! {
        @if is_accepted {
            p #loss .reason.busy data-key="loss-accepted" { (ballots) ". An organizer has accepted the loss." }
        } @else if lost > 0 {
            p #loss .reason.bad role="alert" data-key="loss" {
                (ballots) ", so the standings cannot become final. Restore the ballots, or accept the loss with "
                code { "marea contest accept-loss " (contest) } "."
            }
        }
    }
}

/// Returns the label of a row with this key.
pub(super) fn row_label(key: &[String]) -> String {
    if key.is_empty() {
        return "all ballots".to_owned();
    }
    key.iter().map(|value| name_value(value)).collect::<Vec<_>>().join(" · ")
}

/// Returns a value of a field, or a word for a missing one.
pub(super) fn name_value(value: &str) -> &str {
    if value.is_empty() { "none" } else { value }
}

/// Row at the first place.
pub(super) struct Leader {
    pub name: String,
    /// True if other rows share the place.
    pub is_tied: bool,
}

/// Returns the first row of the board; `None` before the first ballot, and while the public must not see it.
pub(super) fn find_leader(standings: &Standings) -> Option<Leader> {
    let rows = &standings.tallies.get(&standings.board).filter(|_| !standings.hidden)?.rows;
    let mut first = rows.iter().filter(|row| row.rank == 1);
    Some(Leader { name: row_label(&first.next()?.key), is_tied: first.next().is_some() })
}

/// Returns the label of the first place, or says that it is hidden; `None` before the first ballot.
pub(super) fn leader_label(standings: &Standings) -> Option<String> {
    if standings.hidden {
        return Some("hidden".to_owned());
    }
    find_leader(standings).map(|Leader { name, is_tied }| if is_tied { format!("{name} (tied)") } else { name })
}

/// A tally with the titles of its contest's file.
#[derive(Clone, Copy)]
pub(super) struct TitledTally<'a> {
    pub definition: &'a Definition,
    pub name: &'a str,
    pub ranking: &'a Ranking,
}

impl TitledTally<'_> {
    pub(super) fn title(&self) -> String {
        titles::tally_title(self.definition, self.name)
    }

    /// Describes what the tally counts.
    pub(super) fn describe(&self) -> String {
        let title = |field: &String| titles::field_title(self.definition, field);
        let by = self.ranking.by.iter().map(title).collect::<Vec<_>>().join(", ");
        let by = if by.is_empty() { by } else { format!(" by {by}") };
        let (measure, field) = self.find_measure();
        let field = field.map(|field| format!(" of {}", title(field))).unwrap_or_default();
        let order = if self.ranking.order.is_descending() { "" } else { ", lowest first" };
        let dropped =
            if self.ranking.drop_extremes { ", without the highest and the lowest of three or more" } else { "" };
        format!("{measure}{field}{by}{dropped}{order}{}", titles::describe_conditions(self.definition, self.name))
    }

    /// Returns the word for the tally's values, and the field that they come from.
    fn find_measure(&self) -> (&'static str, Option<&String>) {
        let Ranking { sum, average, best, .. } = self.ranking;
        let measures = [("Sum", sum), ("Average", average), ("Best", best)];
        let used = measures.into_iter().find(|(_, field)| field.is_some());
        used.map_or(("Ballots", None), |(word, field)| (word, field.as_ref()))
    }
}

/// Renders the count or sum of the ballots without a row of their own. Their keys were new when the tally had already
/// reached `max_keys`.
pub(super) fn render_others(ranking: &Ranking) -> Markup {
    let Some(others) = ranking.others else { return html! {} };
    let decimals = ranking.rows.first().filter(|_| ranking.sum.is_some()).map_or(0, |row| row.decimals);
    html! {
        @if ranking.average.is_some() || ranking.best.is_some() { "; ballots without a row of their own: " }
        @else { "; ballots without a row of their own add up to " }
        (format_decimal(others, decimals))
    }
}

/// Renders the first rows as a chart: a list with the rank, name and value of each row as text, and a bar that screen
/// readers skip.
pub(super) fn render_chart(tally: TitledTally<'_>) -> Markup {
    let ranking = tally.ranking;
    let longest = ranking.rows.iter().map(|row| row.value.unsigned_abs()).max().unwrap_or_default().max(1);
    html! {
        figure.chart {
            ol.bars role="list" {
                @for row in ranking.list_all_rows().iter().take(MAX_BARS) { (render_bar(row, longest)) }
            }
            figcaption.hint {
                (tally.describe())
                @if ranking.size > MAX_BARS { ": the first " (MAX_BARS) " of " (format_number(ranking.size as u64)) }
                (render_others(ranking))
            }
        }
    }
}

fn render_bar(row: &RankingRow, longest: u64) -> Markup {
    let name = row_label(&row.key);
    html! {
        li data-key=(name) {
            span.rank { @if row.rank > 0 { (row.rank) "." } } " "
            span.name { (name) } " "
            svg class=[(row.rank == 1).then_some("first")] aria-hidden="true" focusable="false" {
                rect width=(percentage(row.value.unsigned_abs(), longest)) height="100%" rx="3" {}
            }
            " " span.value {
                (format_value(row))
                @if let Some(count) = row.count { " " small.soft { (format_count(count, "score")) } }
            }
        }
    }
}

fn format_value(row: &RankingRow) -> String {
    match row.text.as_deref() {
        Some("") => "–".to_owned(),
        Some(text) => text.replace('-', "−"),
        None => format_decimal(row.value, row.decimals),
    }
}

/// Returns a part of the whole in percent with two decimals.
fn percentage(part: u64, whole: u64) -> String {
    let share = u128::from(part) * 10_000 / u128::from(whole.max(1));
    format!("{}.{:02}%", share / 100, share % 100)
}

/// Renders a page of a tally as a table. `id` is the id of its heading. The roles keep the table a table for
/// screen readers on phones, where CSS shows several fields below each other.
pub(super) fn render_table(tally: TitledTally<'_>, id: &str, page: TablePage) -> Markup {
    let ranking = tally.ranking;
    let shown = page.select(&ranking.rows);
    html! {
        div.scroll tabindex="0" role="region" aria-labelledby=(id) #{ "table-" (id) } {
            table.ranking[ranking.by.len() > 1] role="table" {
                caption {
                    (tally.describe())
                    @if let Some(part) = page.describe() { ": " (part) }
                    (render_others(ranking))
                }
                thead role="rowgroup" {
                    tr role="row" {
                        th.number scope="col" role="columnheader" { "Rank" }
                        @for field in &ranking.by {
                            th scope="col" role="columnheader" { (titles::field_title(tally.definition, field)) }
                        }
                        th.number scope="col" role="columnheader" { (tally.find_measure().0) }
                        @if ranking.average.is_some() { th.number scope="col" role="columnheader" { "Scores" } }
                    }
                }
                tbody role="rowgroup" {
                    @for row in shown { (render_row(row)) }
                    @if shown.last() == ranking.rows.last() { @for row in ranking.list_empty_rows() { (render_row(&row)) } }
                }
            }
        }
    }
}

fn render_row(row: &RankingRow) -> Markup {
    html! {
        tr data-key=(row_label(&row.key)) role="row" {
            td.number role="cell" { (row.format_rank()) }
            @for (position, value) in row.key.iter().enumerate() {
                @if position == 0 { th.message scope="row" role="rowheader" { (name_value(value)) } }
                @else { td.message role="cell" { (name_value(value)) } }
            }
            td.number role="cell" { (format_value(row)) }
            @if let Some(count) = row.count { td.number.scores role="cell" { (format_number(count)) } }
        }
    }
}

#[cfg(test)]
mod tests;
