//! An organizer's entries in the log of a jury. They travel as ballots of a tenant that no token can have, so they are
//! stored, counted once and audited like scores.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Ballot, BallotFault, Definition, FieldValue, Round,
    ballot::{missing_fault, parse_voter},
};

/// What an entry of the organizer does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ruling {
    /// Keeps a judge's current score for a choice from counting. Without a choice, also applies to later scores.
    Strike,
    /// Takes back the strike of the same judge and choice.
    Restore,
}

impl Ruling {
    /// Returns the tenant of such entries.
    pub fn tenant(self) -> &'static str {
        match self {
            Self::Strike => "!strike",
            Self::Restore => "!restore",
        }
    }

    /// Returns what an entry with this tenant does; `None` for a ballot.
    pub fn of_tenant(tenant: &str) -> Option<Self> {
        [Self::Strike, Self::Restore].into_iter().find(|ruling| ruling.tenant() == tenant)
    }
}

/// Names the scores of a judge that a strike is about.
pub fn describe_scores(choice: Option<&str>, judge: &str) -> String {
    choice.map_or_else(|| format!("all scores of {judge}"), |choice| format!("the score of {judge} for {choice}"))
}

/// Command to strike a judge, or one of their scores.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StrikeCommand {
    /// The judge's `voter`, exactly as in the jury or the log.
    pub voter: String,
    /// Strike only the score for this choice. The judge may then send another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<String>,
    /// True to take back such a strike.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub undo: bool,
    /// Round that must be the current one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<Round>,
}

impl StrikeCommand {
    /// Returns what the command does.
    pub fn ruling(&self) -> Ruling {
        if self.undo { Ruling::Restore } else { Ruling::Strike }
    }

    /// Returns the entry for the log of a jury.
    ///
    /// # Errors
    /// If the voter or the choice is not valid.
    pub fn to_entry(&self, definition: &Definition) -> Result<Ballot<'_>, BallotFault> {
        let voter = parse_voter(&self.voter)?.ok_or_else(|| missing_fault("voter"))?;
        let mut values = vec![FieldValue::Missing; definition.fields.len()];
        if let Some((per, choice)) = definition.voters.per.zip(self.choice.as_deref()) {
            let field = &definition.fields[per];
            let choice = field.rename_choices(choice.trim());
            if !field.field_type.values().contains(&choice) {
                let message = "expected one of the contest's choices".to_owned();
                return Err(BallotFault { field: "choice".to_owned(), code: "not_a_value", message });
            }
            values[per] = FieldValue::Text(choice.into());
        }
        Ok(Ballot { id: None, voter: Some(voter.into()), values })
    }
}
