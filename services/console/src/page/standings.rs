//! Standings as text and tables.

use contests::{
    Definition, Standings,
    chart::ChartKind,
    definition::Tally,
    gate::ContestState,
    period::Period,
    standings::{Ranking, RankingKind, RankingRow, RowValue},
};
use document::amounts::format_phrase;
use maud::{Html, html};

use super::{
    chart::{Color, render_swatch},
    format_decimal, format_number,
};

/// Stands for a missing value.
pub(super) const NO_VALUE: &str = "–";

/// Renders a contest's state as a badge, in words and color.
pub(super) fn state_badge(state: ContestState, is_final: bool) -> Html {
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
pub(super) fn render_loss(contest: &str, lost: u64, is_accepted: bool) -> Html {
    let ballots = format!("{} lost", format_phrase(lost, "ballot is", "ballots are"));
    html! {
        @if is_accepted {
            p #loss .reason.busy data-key="loss-accepted" { (ballots) ". An organizer has accepted the loss." }
        } @else if lost > 0 {
            p #loss .reason.bad role="alert" data-key="loss" {
                (ballots) ", so the standings cannot become final. The audit shows the cause. To continue without them, run "
                code { "marea contest accept-loss " (contest) } "."
            }
        }
    }
}

/// Renders the notice that tallies lack rows, unless an organizer has accepted that.
pub(super) fn render_cut(standings: &contests::Standings) -> Html {
    html! {
        @if !standings.cut.is_empty() {
            p #cut .reason.bad role="alert" data-key="cut" {
                "Rows are missing in " (standings.cut.join(", ")) ", so the standings cannot become final. To count them, raise "
                code { "max_keys" } ". To continue without them, run " code { "marea contest accept-loss " (standings.contest) } "."
            }
        }
    }
}

/// Returns the label of a row with this key.
pub(super) fn row_label(key: &[String]) -> String {
    if key.is_empty() {
        return "all ballots".to_owned();
    }
    key.iter()
        .map(|value| name_value(value))
        .collect::<Vec<_>>()
        .join(" · ")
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
    if standings.hidden || !standings.has_ballots_for(&standings.board) {
        return None;
    }

    let rows = &standings.tallies.get(&standings.board)?.rows;
    let mut first = rows.iter().filter(|row| row.place == Some(1));
    Some(Leader {
        name: row_label(&first.next()?.key),
        is_tied: first.next().is_some(),
    })
}

/// Returns the label of the first place, or says that it is hidden; `None` before the first ballot.
pub(super) fn leader_label(standings: &Standings) -> Option<String> {
    if standings.hidden {
        return Some("hidden".to_owned());
    }
    find_leader(standings).map(|Leader { name, is_tied }| {
        if is_tied {
            format!("{name} (tied)")
        } else {
            name
        }
    })
}

/// A ranking with its rules.
#[derive(Clone, Copy)]
pub(super) struct TitledTally<'a> {
    pub definition: &'a Definition,
    pub rules: &'a Tally,
    pub ranking: &'a Ranking,
}

impl TitledTally<'_> {
    pub(super) fn title(&self) -> String {
        let is_untitled_table = self.rules.title.is_none() && !self.rules.then.is_empty();
        if is_untitled_table {
            "Ranking".to_owned()
        } else {
            self.rules.caption()
        }
    }

    pub(super) fn choose_chart(&self) -> ChartKind {
        self.definition.choose_chart(self.rules)
    }

    pub(super) fn choose_color(&self, key: &[String]) -> Color {
        key.first()
            .is_none_or(|first| !first.is_empty())
            .then(|| self.definition.choose_row_color(self.rules, key))
    }

    /// Returns what the title does not say. May be empty.
    pub(super) fn describe(&self) -> String {
        let mut notes = Vec::from_iter(self.ranking.period.as_ref().map(Period::describe));
        notes.push(self.definition.explain_tally(self.rules));
        notes.retain(|note| !note.is_empty());
        notes.join(" · ")
    }

    /// Renders why the ranking may differ from a recount, if it may.
    pub(super) fn render_warnings(&self) -> Html {
        html! {
            @if let Some(warnings) = self.ranking.format_warnings() { p.reason.busy role="status" { (warnings) } }
        }
    }
}

pub(super) fn format_value(value: Option<&RowValue>) -> String {
    match value {
        None => NO_VALUE.to_owned(),
        Some(RowValue {
            text: Some(text), ..
        }) => text.replace('-', "−"),
        Some(value) => format_decimal(value.units, value.decimals),
    }
}

/// Renders the first rows that a ranking has as a table. The roles keep it a table for screen readers on phones, where
/// CSS shows several fields below each other.
pub(super) fn render_table(
    tally: TitledTally<'_>,
    rows: &[RankingRow],
    caption: Option<&str>,
) -> Html {
    let TitledTally {
        definition,
        rules,
        ranking,
    } = tally;
    let found = ranking
        .found
        .and_then(|found| found.offset.checked_sub(ranking.offset));
    let columns = definition.caption_columns(rules, ranking);
    let has_value = !matches!(ranking.kind, RankingKind::Runoff { .. });

    html! {
        div.scroll tabindex="0" role="region" aria-label=(tally.title()) #{ "table-" (rules.name) } {
            table.ranking[ranking.by.len() > 1 && columns.is_empty()] role="table" {
                @if let Some(caption) = caption { caption { (caption) } }
                thead role="rowgroup" {
                    tr role="row" {
                        th.number scope="col" role="columnheader" { "Place" }
                        @for field in &ranking.by { th scope="col" role="columnheader" { (definition.caption_field(field)) } }
                        @if has_value { th.number scope="col" role="columnheader" { (definition.caption_values(rules)) } }
                        @if ranking.kind.has_score_counts() { th.number scope="col" role="columnheader" { "Scores" } }
                        @for column in &columns { th.number scope="col" role="columnheader" { (column) } }
                    }
                }
                tbody role="rowgroup" {
                    @for (position, row) in rows.iter().enumerate() { (render_row(tally, row, found == Some(position))) }
                    @if let RankingKind::Runoff { exhausted } = &ranking.kind && exhausted.iter().any(|ballots| *ballots > 0) {
                        tr.soft role="row" {
                            td role="cell" {}
                            th.message scope="row" role="rowheader" { "No choice left" }
                            @for ballots in exhausted { td.number role="cell" { (format_number(*ballots)) } }
                        }
                    }
                }
            }
        }
    }
}

fn render_row(tally: TitledTally<'_>, row: &RankingRow, is_found: bool) -> Html {
    html! {
        tr data-key=(row_label(&row.key)) role="row" aria-current=[is_found.then_some("true")] {
            td.number role="cell" { (row.place.map(format_number).unwrap_or_default()) }
            @for (position, value) in row.key.iter().enumerate() {
                @if position == 0 { th.message scope="row" role="rowheader" { (render_swatch(tally.choose_color(&row.key))) (name_value(value)) } }
                @else { td.message role="cell" { (name_value(value)) } }
            }
            @if let RankingKind::Runoff { exhausted } = &tally.ranking.kind {
                (render_rounds(row, exhausted.len()))
            } @else {
                td.number role="cell" { (format_value(row.value.as_ref())) }
                @if tally.ranking.kind.has_score_counts() { td.number.scores role="cell" { (format_number(row.count_scores())) } }
                @for value in &row.columns { td.number role="cell" { (format_value(value.as_ref())) } }
            }
        }
    }
}

/// Renders the votes of a row in each round of a runoff. A row without ballots is in only the first.
fn render_rounds(row: &RankingRow, rounds: usize) -> Html {
    let last = row.columns.len().saturating_sub(1);
    html! {
        @for round in 0..rounds {
            @if round < last { td.number role="cell" { (format_value(row.find_column(round))) } }
            @else if round == last { td.number role="cell" { strong { (format_value(row.value.as_ref())) } } }
            @else { td.number.soft role="cell" { @if round == last + 1 { "out" } } }
        }
    }
}

#[cfg(test)]
mod tests;
