//! The large figures of a contest.

use contests::{ContestKind, chart::ChartKind};
use maud::{Html, html};

use super::format_rate;
use crate::page::{
    contest_content::ContestPage,
    describe_waiting, format_number,
    standings::{format_value, state_badge},
};

pub(super) fn render_figures(page: &ContestPage) -> Html {
    let standings = &page.standings;
    let totals = &standings.totals;
    let aside = [
        (
            totals.duplicate - totals.conflicting.min(totals.duplicate),
            "repeated",
        ),
        (totals.conflicting, "conflicting"),
        (totals.over_limit, "over limit"),
        (totals.replaced, "replaced"),
        (totals.struck, "struck"),
        (totals.dead, "invalid"),
    ];
    let reasons = aside
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, why)| format!("{} {why}", format_number(*count)));

    html! {
        dl.facts.figures {
            div {
                dt { (if standings.kind == ContestKind::Votes { "Votes counted" } else { "Scores counted" }) }
                dd #counted { (format_number(totals.counted)) }
            }
            @for tally in page.tallies().filter(|tally| tally.choose_chart() == ChartKind::Figure) {
                div #{ "tally-" (tally.rules.name) } {
                    dt { (tally.title()) @if let Some(period) = &tally.ranking.period { " (" (period.label) ")" } }
                    dd { (format_value(tally.ranking.rows.first().and_then(|row| row.value.as_ref()))) }
                }
            }
            @if !standings.r#final && let Some(history) = &page.history {
                div { dt { "Per second" } dd { (format_rate(history.per_second)) } }
            }
            div {
                dt { "Not counted" }
                dd #aside {
                    (format_number(aside.iter().map(|(count, _)| count).sum::<u64>())) " "
                    @let reasons = reasons.collect::<Vec<_>>().join(", ");
                    @if !reasons.is_empty() { small { "(" (reasons) ")" } }
                }
            }
            div {
                dt { "State" }
                dd {
                    (state_badge(standings.state, standings.r#final))
                    @if page.shows_waiting() && page.waiting != Some(0) { " " small { "still being counted: " (describe_waiting(page.waiting)) } }
                }
            }
        }
    }
}
