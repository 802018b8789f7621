//! Shows which judge has not scored which choice.

use std::collections::BTreeMap;

use document::amounts::format_phrase;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Definition, FieldValue, corrections::Corrections, definition::JUDGE_FIELD};

/// Begins the voter's name of a judge with a code. The code's number, a hyphen and a pseudonym follow.
pub const CODE_PREFIX: &str = "code-";
/// Begins the voter's name of a judge who is known by a device. A pseudonym follows.
pub const DEVICE_PREFIX: &str = "device-";

/// Progress of a jury, without any scores.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Jury {
    /// Number of choices that each judge should score.
    pub choices: usize,
    /// Judges who have sent a score, by name.
    pub judges: Vec<Judge>,
    /// Number of judges who have sent none; 0 unless `voters.judges` says how many there are.
    pub absent: u32,
    /// Number of judges beyond `voters.judges`. Their scores count.
    pub surplus: u32,
}

/// One judge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Judge {
    /// Name for people, from the field `judge`, the number of the code, or the voter.
    pub name: String,
    /// Voter in the log.
    pub voter: String,
    /// Choices without a score of this judge.
    pub missing: Vec<String>,
}

impl Jury {
    /// Compares the current ballots with the choices. `None` if the contest has no jury.
    pub fn review(definition: &Definition, corrections: &Corrections<'_>) -> Option<Self> {
        let per = definition.voters.per.filter(|_| definition.voters.is_jury)?;
        let choices = definition.fields[per].field_type.values();
        let name_field = definition.field_position(JUDGE_FIELD);
        let measured = definition.tallies[definition.board].measure.field();
        let mut by_voter = BTreeMap::<&str, Judge>::new();
        for version in &corrections.current {
            let voter = version.voter;
            let new = || Judge { name: name_judge(voter, None), voter: voter.to_owned(), missing: choices.to_vec() };
            let judge = by_voter.entry(voter).or_insert_with(new);
            if let Some(typed) = version.find_text(name_field) {
                judge.name = name_judge(voter, Some(typed));
            }
            if measured.is_none_or(|field| version.values[field] != FieldValue::Missing) {
                judge.missing.retain(|choice| version.find_text(Some(per)) != Some(choice));
            }
        }
        let mut judges: Vec<Judge> = by_voter.into_values().collect();
        judges.sort_by(|one, other| one.name.cmp(&other.name));
        let present = u32::try_from(judges.len()).unwrap_or(u32::MAX);
        let absent = definition.voters.judges.map_or(0, |expected| expected.saturating_sub(present));
        let surplus = definition.voters.judges.map_or(0, |expected| present.saturating_sub(expected));
        Some(Self { choices: choices.len(), judges, absent, surplus })
    }

    /// Returns one sentence for each judge who lacks a score. Empty if all scores are there.
    pub fn describe_gaps(&self) -> Vec<String> {
        let incomplete = self.judges.iter().filter(|judge| !judge.missing.is_empty());
        let gaps = incomplete.map(|judge| format!("{} has not scored {}", judge.name, judge.missing.join(", ")));
        gaps.chain(self.describe_attendance()).collect()
    }

    /// Returns a sentence if fewer or more judges than expected have sent scores.
    pub fn describe_attendance(&self) -> Option<String> {
        if self.surplus > 0 {
            let present = self.judges.len();
            return Some(format!("{present} judges have sent scores, {} more than expected; all count", self.surplus));
        }
        match self.absent {
            0 => self.judges.is_empty().then(|| "No judge has sent a score".to_owned()),
            absent => Some(format!("{} not sent any score", format_phrase(absent, "judge has", "judges have"))),
        }
    }
}

fn name_judge(voter: &str, typed: Option<&str>) -> String {
    let number = voter.strip_prefix(CODE_PREFIX).and_then(|rest| rest.split_once('-')).map(|(number, _)| number);
    match (typed, number) {
        (Some(name), Some(number)) => format!("{name} (code {number})"),
        (None, Some(number)) => format!("Code {number}"),
        (name, None) => name.unwrap_or(voter).to_owned(),
    }
}
