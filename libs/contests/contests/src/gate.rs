//! Gates: open and close a contest by its schedule and by commands.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use crate::contest_state::ContestState;
use crate::{Edition, Round, definition::OpenPeriod};

#[cfg(test)]
mod tests;

/// Time for which a process accepts ballots after it began to check a contest's gate. Whoever confirms a close waits
/// this long first.
pub const GATE_LEASE: Duration = Duration::from_secs(3);
/// Time after a close before standings may be final. A process that was paused may accept ballots until its lease ends,
/// and answers 202 for at most two more seconds.
pub const MIN_TIME_TO_FINAL: Duration = GATE_LEASE.saturating_add(Duration::from_secs(2));
/// Time for which tally heeds the warning that an ingest cannot read gates. That one repeats it every second.
pub const WARNING_TIME: Duration = Duration::from_secs(10);
/// Time limit for tally's proof that the queues have delivered. A warning that is sent meanwhile may be missed.
pub const DELIVERY_TIMEOUT: Duration = Duration::from_secs(4);
/// Maximum number of commands that a gate keeps: the current one and future ones.
const MAX_STEPS: usize = 16;
/// Maximum number of ended rounds whose times a gate keeps. Each change of a gate stores all of them.
const MAX_ENDED_ROUNDS: usize = 16;
/// Time until a contest opens if it waits for its organizer: a century. A closed contest would announce a result,
/// whereas one with a planned opening is upcoming. The next command replaces the plan.
pub const POSTPONEMENT: SignedDuration = SignedDuration::from_hours(100 * 365 * 24);

/// One command to open or close a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GateStep {
    /// True opens the contest, false closes it.
    pub open: bool,
    /// Time at which the command takes effect.
    #[schema(value_type = String, format = DateTime)]
    pub at: Timestamp,
}

/// End of a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RoundEnd {
    /// The round.
    pub round: Round,
    /// Time from which it took no ballots.
    #[schema(value_type = String, format = DateTime)]
    pub closed: Timestamp,
    /// Time at which the next round began.
    #[schema(value_type = String, format = DateTime)]
    pub cleared: Timestamp,
}

/// Commands for a contest, by time.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Gate {
    /// Current and future commands, by time.
    pub steps: Vec<GateStep>,
    /// Time since which the contest's file is missing and no ballots are accepted.
    // Stored as a record of its own, not with the commands. Only tally combines the two.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime, nullable = false)]
    pub withdrawn: Option<Timestamp>,
    /// Round that accepts the ballots; absent for the first.
    #[serde(default, skip_serializing_if = "Round::is_first")]
    pub round: Round,
    /// Ends of the last 16 rounds, oldest first; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ended_rounds: Vec<RoundEnd>,
    /// Number of contests that have had this name, including deleted ones; absent for the first.
    #[serde(default, skip_serializing_if = "Edition::is_first")]
    pub edition: Edition,
    /// Best place that the organizer has revealed since the last command.
    // A record of its own, too, because final standings stop being final for some seconds after each change of the gate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub revealed_from: Option<u64>,
}

impl GateStep {
    /// Returns true for the opening of a contest that only waits for its organizer.
    pub fn is_postponement(self, now: Timestamp) -> bool {
        // The clock that set it may be ahead of this one.
        let longest = POSTPONEMENT + SignedDuration::from_hours(24);
        self.open && (POSTPONEMENT / 2..=longest).contains(&self.at.duration_since(now))
    }
}

/// A gate with the number of its last change. A newer gate has a higher number.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NumberedGate {
    /// Number of the last change; 0 if there was none.
    pub number: u32,
    /// The gate after this change.
    pub gate: Gate,
}

impl Gate {
    /// Returns the [log name](crate::round) of the gate's round.
    pub fn name_log(&self, contest: &str) -> String {
        self.round.name_log(&self.edition.qualify(contest))
    }

    /// Adds a command. Drops commands for the same time or later, because the newest command applies until the next one:
    /// a contest that was closed today must not open tomorrow by an older plan. Also drops past commands that no longer
    /// apply.
    ///
    /// # Errors
    /// If more than 16 commands would remain.
    pub fn add_command(&mut self, step: GateStep, now: Timestamp) -> Result<(), TooManySteps> {
        let mut steps: Vec<GateStep> = self
            .steps
            .iter()
            .copied()
            .filter(|s| s.at < step.at)
            .collect();
        steps.push(step);
        steps.sort_by_key(|s| s.at);
        let current = steps.iter().rposition(|s| s.at <= now).unwrap_or_default();
        steps.drain(..current);
        if steps.len() > MAX_STEPS {
            return Err(TooManySteps);
        }
        self.steps = steps;
        Ok(())
    }

    /// Starts a round. A closed contest then waits for its organizer.
    pub fn start_round(&mut self, round: Round, period: &OpenPeriod, now: Timestamp) {
        self.ended_rounds.push(RoundEnd {
            round: self.round,
            closed: self.find_close(self.round, period, now).unwrap_or(now),
            cleared: now,
        });
        if self.ended_rounds.len() > MAX_ENDED_ROUNDS {
            self.ended_rounds.remove(0);
        }

        self.round = round;
        if self.state_at(period, now) == ContestState::Closed {
            self.steps = vec![
                GateStep {
                    open: false,
                    at: now,
                },
                GateStep {
                    open: true,
                    at: now + POSTPONEMENT,
                },
            ];
        }
    }

    /// Returns the gate of the current round or an earlier one, which is closed. `None` for a later round.
    pub fn select_round(self, round: Round, period: &OpenPeriod) -> Option<Self> {
        if round >= self.round {
            return (round == self.round).then_some(self);
        }
        // A command at the start of the schedule overrides that start.
        let times = [Timestamp::UNIX_EPOCH].into_iter().chain(period.from);
        let steps = times.map(|at| GateStep { open: false, at }).collect();
        Some(Self {
            steps,
            round,
            ended_rounds: self.ended_rounds,
            edition: self.edition,
            ..Self::default()
        })
    }

    /// Returns the state at `now`. The latest step decides: the schedule's start or end, or a command. If a command has
    /// the same time as the start or end, the command wins. A closed contest stays `Closed` even if it is withdrawn.
    pub fn state_at(&self, period: &OpenPeriod, now: Timestamp) -> ContestState {
        let steps = self.all_steps(period);
        let latest = steps.iter().rev().find(|s| s.at <= now);
        // Before its first step, a contest is closed if it has a start time, or if that step opens it. Otherwise, it is
        // open.
        let is_open = match latest {
            Some(step) => step.open,
            None => period.from.is_none() && steps.first().is_none_or(|first| !first.open),
        };
        let opens_later = steps.iter().any(|s| s.open && s.at > now);
        if !is_open && !opens_later {
            ContestState::Closed
        } else if self.withdrawn.is_some() {
            ContestState::Withdrawn
        } else if is_open {
            ContestState::Open
        } else {
            ContestState::Upcoming
        }
    }

    /// Returns true if the contest is open from `now` until `until`.
    pub fn stays_open(&self, period: &OpenPeriod, now: Timestamp, until: Timestamp) -> bool {
        self.state_at(period, now) == ContestState::Open
            && !self
                .all_steps(period)
                .iter()
                .any(|step| !step.open && now < step.at && step.at <= until)
    }

    /// Returns the next time at which the state may change without a new command.
    pub fn next_change(&self, period: &OpenPeriod, now: Timestamp) -> Option<Timestamp> {
        self.all_steps(period)
            .iter()
            .find(|step| step.at > now && !(step.open && self.withdrawn.is_some()))
            .map(|step| step.at)
    }

    /// Returns when the contest closes if it is open, or opens if it is upcoming. `None` if that is up to its organizer.
    pub fn find_planned_change(&self, period: &OpenPeriod, now: Timestamp) -> Option<Timestamp> {
        let opens = match self.state_at(period, now) {
            ContestState::Open => false,
            ContestState::Upcoming => true,
            ContestState::Closed | ContestState::Withdrawn => return None,
        };
        let next = self
            .all_steps(period)
            .into_iter()
            .find(|step| step.open == opens && step.at > now);
        next.filter(|step| !step.is_postponement(now))
            .map(|step| step.at)
    }

    /// Returns the next time after `time` at which the schedule or a command opens the contest.
    pub fn next_opening(&self, period: &OpenPeriod, time: Timestamp) -> Option<Timestamp> {
        self.all_steps(period)
            .iter()
            .find(|step| step.open && step.at > time)
            .map(|step| step.at)
    }

    /// Returns the time since which the contest is closed; `None` if it is not.
    pub fn closed_since(&self, period: &OpenPeriod, now: Timestamp) -> Option<Timestamp> {
        if self.state_at(period, now) != ContestState::Closed {
            return None;
        }
        let steps = self.all_steps(period);
        let closing = steps
            .iter()
            .rev()
            .skip_while(|s| s.at > now)
            .take_while(|s| !s.open);
        Some(closing.last().map_or(Timestamp::MIN, |s| s.at))
    }

    /// Returns the time since which a round takes no ballots. `None` if it is not closed, or has ended too long ago.
    pub fn find_close(
        &self,
        round: Round,
        period: &OpenPeriod,
        now: Timestamp,
    ) -> Option<Timestamp> {
        if let Some(end) = self.ended_rounds.iter().find(|end| end.round == round) {
            return Some(end.closed);
        }
        // The gate of an earlier round has placeholders as its steps.
        let closed = self.closed_since(period, now)?;
        (round == self.round && closed > Timestamp::UNIX_EPOCH).then_some(closed)
    }

    /// Returns true if a command closed the contest, so that extending the schedule would not open it again.
    pub fn is_closed_by_command(&self, period: &OpenPeriod, now: Timestamp) -> bool {
        self.state_at(
            &OpenPeriod {
                to: None,
                ..*period
            },
            now,
        ) == ContestState::Closed
    }

    /// Returns the schedule's start and end and the commands, by time. Omits the start or end if a command has the same
    /// time.
    fn all_steps(&self, period: &OpenPeriod) -> Vec<GateStep> {
        let mut steps: Vec<GateStep> = Vec::with_capacity(self.steps.len() + 2);
        steps.extend(period.from.map(|at| GateStep { open: true, at }));
        steps.extend(period.to.map(|at| GateStep { open: false, at }));
        steps.retain(|scheduled| self.steps.iter().all(|command| command.at != scheduled.at));
        steps.extend(&self.steps);
        steps.sort_by_key(|step| step.at);
        steps
    }
}

/// The gate would keep too many commands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "a gate keeps at most {MAX_STEPS} commands, including the current one; replace some by a command with an earlier time"
)]
pub struct TooManySteps;
