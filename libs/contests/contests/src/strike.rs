//! An organizer's entries in the log, which strike ballots or restore them. They travel as ballots of a tenant that no
//! token can have, so they are stored, counted once and audited like ballots.
//!
//! With [corrections](crate::corrections), readers apply them to the ballots in the counters. Other contests need the
//! counters of the module `effects`.

mod deduction;
mod effects;

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::{
    deduction::BestValueSearch,
    effects::{BatchRuling, CountedBatch, MARKS, MAX_STRUCK_BALLOTS, RULING_COUNT, name_ballot},
};
pub(crate) use self::{deduction::StrikeNotes, effects::EFFECTS};
use crate::{
    Ballot, BallotFault, Definition, FieldValue, Gate, Round,
    ballot::{is_ballot_id, parse_voter},
    gate::ContestState,
    spelling::fold_case,
};

/// What an entry of the organizer does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ruling {
    /// Keeps ballots from counting.
    Strike,
    /// Takes back such a strike.
    Restore,
}

/// Ballots that a ruling concerns. Its entry has the name or the id as its voter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StrikeTarget<'a> {
    /// Those of a voter. With corrections, also later ones, unless the entry names a choice.
    Voter(&'a str),
    /// The one with this id.
    Ballot(&'a str),
}

/// Tenants of the entries, with what they do and whether they name a ballot.
const TENANTS: [(&str, Ruling, bool); 4] = [
    ("!strike", Ruling::Strike, false),
    ("!restore", Ruling::Restore, false),
    ("!strike-ballot", Ruling::Strike, true),
    ("!restore-ballot", Ruling::Restore, true),
];

impl Ruling {
    /// Returns what an entry with this tenant does; `None` for a ballot.
    pub fn of_tenant(tenant: &str) -> Option<Self> {
        Self::read_entry(tenant, "").map(|(ruling, _)| ruling)
    }

    /// Returns what an entry with this tenant and voter does to which ballots; `None` for a ballot.
    pub fn read_entry<'a>(tenant: &str, voter: &'a str) -> Option<(Self, StrikeTarget<'a>)> {
        let (_, ruling, names_ballot) = TENANTS.into_iter().find(|(own, ..)| *own == tenant)?;
        Some((
            ruling,
            if names_ballot {
                StrikeTarget::Ballot(voter)
            } else {
                StrikeTarget::Voter(voter)
            },
        ))
    }
}

/// Names the scores of a judge that a strike is about.
pub fn describe_scores(choice: Option<&str>, judge: &str) -> String {
    choice.map_or_else(
        || format!("all scores of {judge}"),
        |choice| format!("the score of {judge} for {choice}"),
    )
}

/// Command to strike the ballots of a voter, or one ballot. It has either `voter` or `ballot`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StrikeCommand {
    /// The voter; for a judge, exactly as in the jury or the log. Not in a secret contest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub voter: Option<String>,
    /// Id of the ballot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ballot: Option<String>,
    /// In a jury, strike only the judge's score for this choice. The judge may then send another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<String>,
    /// True to take back such a strike.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undo: bool,
    /// Round that must be the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<Round>,
}

/// Logged ballots that a strike would concern.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct StrikeState {
    /// Those that count.
    pub counted: u64,
    /// Those that are struck.
    pub struck: u64,
    /// Those that are over their voter's limit, or replaced.
    pub not_counted: u64,
}

impl StrikeState {
    /// Returns the number of ballots that a command would change.
    pub fn count_changes(self, command: &StrikeCommand) -> u64 {
        if command.undo {
            self.struck
        } else {
            self.counted
        }
    }

    /// Returns why a command makes no sense, if it concerns no ballot that it could have changed, or too many.
    pub fn find_refusal(self, command: &StrikeCommand, definition: &Definition) -> Option<String> {
        let subject = command.describe_subject(definition);
        if self == Self::default() {
            let missing = match &command.ballot {
                Some(id) => format!("the log has no ballot with the id `{id}`"),
                None => format!(
                    "the log has no ballot of `{}`",
                    command.voter.as_deref().unwrap_or_default()
                ),
            };
            let expired = definition
                .retention
                .map(|_| "; ballots that `retention` has removed cannot be changed");
            return Some(missing + expired.unwrap_or_default());
        }

        match (command.undo, self.counted, self.struck) {
            (false, counted, _) if counted > MAX_STRUCK_BALLOTS as u64 => Some(format!(
                "cannot strike more than {MAX_STRUCK_BALLOTS} ballots; clear the contest, and cast the others again"
            )),
            (true, _, 0) => Some(format!("nobody has struck {subject}")),
            (false, 0, 0) => Some(format!(
                "cannot strike {subject}: over the voter's limit or replaced, so not counted"
            )),
            _ => None,
        }
    }
}

/// Returns true if people may have seen a contest's result, so that a strike needs a confirmation.
pub fn has_shown_result(definition: &Definition, gate: &Gate, state: ContestState) -> bool {
    if definition.has_reveal() {
        gate.revealed_from.is_some()
    } else {
        state == ContestState::Closed
    }
}

impl StrikeCommand {
    /// Returns the tenant of the command's entry.
    pub fn tenant(&self) -> &'static str {
        let wanted = (
            if self.undo {
                Ruling::Restore
            } else {
                Ruling::Strike
            },
            self.ballot.is_some(),
        );
        TENANTS
            .into_iter()
            .find(|(_, ruling, names_ballot)| (*ruling, *names_ballot) == wanted)
            .expect("listed")
            .0
    }

    /// Returns true if the jury shows the command's effect. Otherwise a [`StrikeState`] does.
    pub fn concerns_judge(&self, definition: &Definition) -> bool {
        definition.voters.is_jury && self.ballot.is_none()
    }

    /// Names the ballots that the command is about.
    pub fn describe_subject(&self, definition: &Definition) -> String {
        let voter = self.voter.as_deref().unwrap_or_default();
        match &self.ballot {
            Some(id) => format!("the ballot {id}"),
            None if definition.voters.is_jury => describe_scores(self.choice.as_deref(), voter),
            None => format!("the ballots of {voter}"),
        }
    }

    /// Returns the entry for the log.
    ///
    /// # Errors
    /// If the command does not fit the contest.
    pub fn to_entry(&self, definition: &Definition) -> Result<Ballot<'_>, BallotFault> {
        let mut values = vec![FieldValue::Missing; definition.fields.len()];
        if let Some(choice) = &self.choice {
            let per = match definition.voters.per {
                Some(per) if self.concerns_judge(definition) => per,
                _ => {
                    let message = "only for a judge of a jury";
                    return Err(BallotFault::new("choice", "contradiction", message));
                }
            };
            let Some(listed) = definition.fields[per].find_choice(choice.trim()) else {
                let message = "expected one of the contest's choices";
                return Err(BallotFault::new("choice", "not_a_value", message));
            };
            values[per] = FieldValue::Text(listed.to_owned().into());
        }

        Ok(Ballot {
            id: None,
            voter: Some(self.name_target(definition)?),
            values,
        })
    }

    /// Returns the id, or the voter as the log has it.
    fn name_target(&self, definition: &Definition) -> Result<Cow<'_, str>, BallotFault> {
        let voter = self
            .voter
            .as_deref()
            .map(parse_voter)
            .transpose()?
            .flatten();

        match (voter, self.ballot.as_deref().map(str::trim)) {
            (None, Some(id)) if is_ballot_id(id) => Ok(id.into()),
            (None, Some(_)) => Err(BallotFault::new(
                "ballot",
                "not_an_id",
                "expected 1 to 64 printable ASCII characters without spaces",
            )),
            (Some(_), None) if definition.is_secret() => {
                let message = "this vote is secret, and a strike would show the voter's choice; name a ballot's id";
                Err(BallotFault::new("voter", "secret", message))
            }
            (Some(voter), None) if definition.voters.ignores_case && !definition.voters.is_jury => {
                Ok(fold_case(voter).into())
            }
            (Some(voter), None) => Ok(voter.into()),
            _ => Err(BallotFault::new(
                "voter",
                "missing",
                "expected either a voter or the id of a ballot",
            )),
        }
    }
}
