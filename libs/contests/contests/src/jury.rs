//! Shows which judge has not scored which choice.

use std::collections::BTreeMap;

use document::amounts::format_phrase;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Definition, FieldValue,
    corrections::Corrections,
    definition::{JUDGE_FIELD, VoterProof},
    strike::StrikeCommand,
};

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
    /// Number of judges beyond `voters.judges`.
    pub surplus: u32,
    /// Judges and single scores that the organizer has struck. Such a judge is not among `judges`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub struck: Vec<StruckScores>,
}

/// Scores that do not count.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StruckScores {
    /// Name of their judge, for people.
    pub name: String,
    /// Voter in the log.
    pub voter: String,
    /// Choice of a single score; absent for all scores of the judge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<String>,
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
    /// True if no score of this judge counts, because `voters.judges` others have scored earlier.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_seat: bool,
}

impl Jury {
    /// Compares the current ballots with the choices. `None` if the contest has no jury.
    pub fn review(definition: &Definition, corrections: &Corrections<'_>) -> Option<Self> {
        if !definition.voters.is_jury {
            return None;
        }

        let per = definition.voters.per?;
        let choices = definition.fields[per].field_type.values();
        let name_field = definition.field_position(JUDGE_FIELD);
        let measured = definition.tallies[definition.board].measure.field();
        let mut by_voter = BTreeMap::<&str, Judge>::new();
        let struck_versions = corrections.struck.iter().map(|version| (version, false));
        let mut versions: Vec<_> = corrections
            .current
            .iter()
            .chain(&corrections.unseated)
            .map(|version| (version, true))
            .chain(struck_versions)
            .collect();
        versions.sort_unstable_by_key(|(version, _)| version.order);
        for (version, counts) in versions {
            let voter = version.voter;
            let judge = by_voter.entry(voter).or_insert_with(|| Judge {
                name: name_judge(voter, None),
                voter: voter.to_owned(),
                missing: choices.to_vec(),
                lacks_seat: corrections.lacks_seat(voter),
            });
            if let Some(typed) = version.find_text(name_field)
                && name_field.is_some_and(|field| !definition.fields[field].is_removed(typed))
            {
                judge.name = name_judge(voter, Some(typed));
            }
            if counts && measured.is_none_or(|field| version.values[field] != FieldValue::Missing) {
                judge
                    .missing
                    .retain(|choice| version.find_text(Some(per)) != Some(choice));
            }
        }
        let describe = |voter: &str, choice: Option<&str>| StruckScores {
            name: by_voter
                .get(voter)
                .map_or_else(|| name_judge(voter, None), |judge| judge.name.clone()),
            voter: voter.to_owned(),
            choice: choice.map(str::to_owned),
        };
        let is_struck = |voter: &str| corrections.struck_voters.contains(voter);
        let single = corrections
            .struck
            .iter()
            .filter(|version| !is_struck(version.voter));
        let single = single.map(|version| describe(version.voter, version.find_text(Some(per))));
        let struck = corrections
            .struck_voters
            .iter()
            .map(|voter| describe(voter, None))
            .chain(single)
            .collect();
        let mut judges: Vec<Judge> = by_voter
            .into_values()
            .filter(|judge| !is_struck(&judge.voter))
            .collect();
        judges.sort_by(|one, other| one.name.cmp(&other.name));
        let present = u32::try_from(judges.len()).unwrap_or(u32::MAX);
        let absent = definition
            .voters
            .judges
            .map_or(0, |expected| expected.saturating_sub(present));
        let surplus = definition
            .voters
            .judges
            .map_or(0, |expected| present.saturating_sub(expected));
        Some(Self {
            choices: choices.len(),
            judges,
            absent,
            surplus,
            struck,
        })
    }

    /// Returns true if the command has taken effect, or would change nothing.
    pub fn reflects(&self, command: &StrikeCommand) -> bool {
        let is_struck = self.struck.iter().any(|struck| {
            Some(&struck.voter) == command.voter.as_ref() && struck.choice == command.choice
        });
        is_struck != command.undo
    }

    /// Returns one sentence for each judge who lacks a score. Empty if all scores are there.
    pub fn describe_gaps(&self) -> Vec<String> {
        let incomplete = self
            .judges
            .iter()
            .filter(|judge| !judge.lacks_seat && !judge.missing.is_empty());
        let gaps = incomplete
            .map(|judge| format!("{} has not scored {}", judge.name, judge.missing.join(", ")));
        gaps.chain(self.describe_attendance()).collect()
    }

    /// Returns a sentence if fewer or more judges than expected have sent scores.
    pub fn describe_attendance(&self) -> Option<String> {
        let unseated = self.judges.iter().filter(|judge| judge.lacks_seat);
        let unseated: Vec<&str> = unseated.map(|judge| judge.name.as_str()).collect();
        if !unseated.is_empty() {
            return Some(format!(
                "All seats are taken, so the scores of {} do not count; strike another judge, or raise `voters.judges`",
                unseated.join(", ")
            ));
        }

        // Only in a round of an older format.
        if self.surplus > 0 {
            let present = self.judges.len();
            return Some(format!(
                "{present} judges have sent scores, {} more than expected; all count",
                self.surplus
            ));
        }
        let has_struck_judge = self.struck.iter().any(|struck| struck.choice.is_none());
        match self.absent {
            absent @ 1.. if has_struck_judge => Some(format!(
                "{} missing or struck",
                format_phrase(absent, "judge is", "judges are")
            )),
            0 if has_struck_judge => self
                .judges
                .is_empty()
                .then(|| "All judges are struck".to_owned()),
            0 => self
                .judges
                .is_empty()
                .then(|| "No judge has sent a score".to_owned()),
            absent => Some(format!(
                "{} not sent any score",
                format_phrase(absent, "judge has", "judges have")
            )),
        }
    }
}

impl VoterProof {
    /// Returns what identifies a voter unless the organizer says so. Without codes, any spectator could join a jury.
    pub(crate) fn choose_default(is_jury: bool) -> Self {
        if is_jury { Self::Code } else { Self::Device }
    }
}

impl Definition {
    /// Returns true for a jury that anybody with its address can join.
    pub fn has_open_jury(&self) -> bool {
        self.voters.is_jury
            && self
                .audience
                .is_some_and(|audience| audience.voters != VoterProof::Code)
    }
}

/// Returns the number of the code of a voter who has one.
pub fn find_code_number(voter: &str) -> Option<&str> {
    voter
        .strip_prefix(CODE_PREFIX)?
        .split_once('-')
        .map(|(number, _)| number)
}

fn name_judge(voter: &str, typed: Option<&str>) -> String {
    match (typed, find_code_number(voter)) {
        (Some(name), Some(number)) => format!("{name} (code {number})"),
        (None, Some(number)) => format!("Code {number}"),
        (name, None) => name.unwrap_or(voter).to_owned(),
    }
}
