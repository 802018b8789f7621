//! The live part of the page that manages a contest: its state, its jury, and the buttons that open, close and reveal it.

use client::Contest;
use contests::{Definition, Gate, Standings, gate::ContestState, jury::Jury, standings::Reveal};
use jiff::Timestamp;
use maud::{Html, html};

use super::{jury::render_jury, manage_path, texts::render_removal};
use crate::{
    page::{
        format_number,
        standings::{render_cut, render_loss, state_badge},
    },
    time::render_time_left,
};

/// Longest time until a close that the page can plan, in minutes: a week.
pub const MAX_MINUTES: u32 = 7 * 24 * 60;
/// Minutes that the form suggests.
const DEFAULT_MINUTES: u32 = 5;
/// Best place that one click can reveal together with all worse ones. The podium gets a click per place.
const LAST_SKIPPED_PLACE: u64 = 4;

/// A contest on the page that manages it.
#[derive(Debug, Clone)]
pub struct ManagedContest {
    /// The contest.
    pub contest: Contest,
    /// Its definition.
    pub definition: Definition,
    /// Commands that open and close it.
    pub gate: Gate,
    /// Standings, of which the page shows the totals and typed texts; `None` if they could not be read.
    pub standings: Option<Standings>,
    /// Progress of its judges; `None` if it has none, or that could not be read.
    pub jury: Option<Jury>,
    /// Time of the request.
    pub now: Timestamp,
}

impl ManagedContest {
    /// Returns true if the contest is withdrawn, even if it was closed before.
    pub(super) fn is_withdrawn(&self) -> bool {
        self.gate.withdrawn.is_some() || self.contest.state == ContestState::Withdrawn
    }
}

/// Renders the live part of the page.
pub fn manage_live(managed: &ManagedContest) -> Html {
    let state = managed.contest.state;
    let standings = managed.standings.as_ref();
    let is_running = matches!(state, ContestState::Open | ContestState::Upcoming);
    let can_change = managed.contest.is_manageable() && !managed.is_withdrawn();
    let moved = managed
        .contest
        .shared_address()
        .and_then(|shared| shared.describe_move(managed.now));

    html! {
        @if managed.definition.audience.is_some() && let Some(warning) = moved {
            p #moved .reason.busy role="alert" data-key="moved" { (warning) }
        }
        @if let Some(standings) = standings {
            (render_loss(&standings.contest, standings.lost, standings.loss_accepted))
            (render_cut(standings))
        }
        dl.facts {
            div { dt { "State" } dd #state { (state_badge(state, standings.is_some_and(|standings| standings.r#final))) } }
            @if let Some(standings) = standings {
                div { dt { "Counted" } dd #counted { (format_number(standings.totals.counted)) } }
            }
            @if !managed.gate.round.is_first() { div { dt { "Round" } dd #round { (managed.gate.round) } } }
            @if is_running && let Some(at) = managed.gate.find_planned_change(&managed.definition.open, managed.now) {
                div {
                    dt { (if state == ContestState::Open { "Closes" } else { "Opens" }) }
                    dd { (render_time_left(at, managed.now)) }
                }
            }
        }
        @if managed.is_withdrawn() {
            p.soft { "This contest is withdrawn. It accepts no ballots, and its results stay." }
        } @else if managed.contest.is_manageable() {
            (render_commands(managed))
        } @else {
            p.soft { "Only the organizers of this contest and administrators can open and close it." }
        }
        @if let Some(jury) = &managed.jury {
            (render_jury(&managed.definition, jury, can_change.then_some(managed.gate.round)))
        }
        @if can_change && managed.contest.owner().is_some() && let Some(standings) = standings {
            (render_removal(&managed.definition, standings))
        }
    }
}

// The keys make the script replace a form, instead of turning a focused button into its opposite.
fn render_commands(managed: &ManagedContest) -> Html {
    let action = format!("{}/gate", manage_path(&managed.contest.name));
    let render_button = |label: &str, opens: bool| {
        html! {
            form.row method="post" action=(action) data-key=(label) {
                input type="hidden" name="round" value=(managed.gate.round);
                button type="submit" name="open" value=(if opens { "true" } else { "false" }) { (label) }
            }
        }
    };

    let has_planned_close = managed
        .gate
        .steps
        .iter()
        .any(|step| !step.open && step.at > managed.now);

    html! {
        div.commands {
            @if managed.contest.state == ContestState::Open {
                (render_button("Close now", false))
                form.row method="post" action=(action) data-key="later" {
                    input type="hidden" name="round" value=(managed.gate.round);
                    input type="hidden" name="open" value="false";
                    div {
                        label for="f-minutes" { "Minutes" }
                        input #f-minutes .narrow type="number" name="minutes" value=(DEFAULT_MINUTES) min="1" max=(MAX_MINUTES) required;
                    }
                    button type="submit" { "Close later" }
                }
                @if has_planned_close { (render_button("Keep open", true)) }
            } @else {
                @if let Some((standings, reveal)) = managed.standings.as_ref().and_then(|all| Some((all, all.reveal?))) {
                    @if (standings.lost == 0 || standings.loss_accepted) && standings.cut.is_empty() { (render_reveal(&managed.contest.name, reveal, standings.r#final)) }
                }
                (render_button("Open now", true))
            }
        }
    }
}

fn render_reveal(contest: &str, reveal: Reveal, is_final: bool) -> Html {
    let Some(next) = reveal.next else {
        return html! { p.soft data-key="revealed" { "The winner is revealed." } };
    };
    if reveal.shown_from.is_none() && !is_final {
        return html! { p.soft data-key="counting" { "Counting the last ballots. Then you can reveal the result." } };
    }
    html! {
        form.row method="post" action={ (manage_path(contest)) "/reveal" } data-key={ "reveal-" (next) } {
            // Focused after the first step, so that Enter takes the next one.
            button.primary type="submit" name="place" value=(next) autofocus[reveal.shown_from.is_some()] {
                @if next == 1 { "Reveal the winner" } @else { "Reveal place " (next) }
            }
            @if next > LAST_SKIPPED_PLACE {
                button type="submit" name="place" value=(LAST_SKIPPED_PLACE) { "Reveal all but the first three" }
            }
        }
    }
}
