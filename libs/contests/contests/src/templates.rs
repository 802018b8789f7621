//! Contests for an audience that are made from a few answers instead of a file.

use document::Problem;
use serde::{Deserialize, Serialize};
use serde_json::json;
use utoipa::ToSchema;

use crate::definition::{Definition, JUDGE_FIELD, Visibility, VoterProof};

#[cfg(test)]
mod tests;

/// Name of the field with the choices, in every template.
pub const CHOICE_FIELD: &str = "choice";
/// Maximum number of characters of a typed answer, so that it fits on the big screen.
const MAX_ANSWER_LENGTH: usize = 80;

/// Kind of question.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Template {
    /// Each voter picks one choice. Most votes win.
    #[default]
    OneChoice,
    /// Each voter ticks several choices. Most votes win.
    SeveralChoices,
    /// Each voter puts the choices in order. An instant runoff finds the winner.
    Ranked,
    /// Each voter types an answer. Answers that differ only in letter case or spacing are one. Most votes win.
    OpenAnswer,
    /// Each voter gives each choice 1 to 5 stars. The best average wins.
    Stars,
    /// Each judge gives each choice a score from 0 to 10, with one decimal, and may correct it. The best average wins.
    Judges,
}

/// Answers from which a template makes a contest.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TemplateAnswers {
    /// Kind of question.
    pub template: Template,
    /// The question, up to 200 characters.
    pub title: String,
    /// 1 to 256 choices; none for `open-answer`.
    #[serde(default)]
    pub choices: Vec<String>,
    /// Highest number of choices per ballot, for `several-choices` and `ranked`. By default, all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_choices: Option<usize>,
    /// What identifies a voter. By default, `code` for a jury, and otherwise `device`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters: Option<VoterProof>,
    /// When people without a token see the standings.
    #[serde(default)]
    pub standings: Visibility,
    /// False to show the result at the close, instead of when the organizer reveals it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reveal: Option<bool>,
    /// For `judges`: false for a secret ballot in which the first score counts, instead of a jury with score sheets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jury: Option<bool>,
    /// For a jury: the number of judges. The scores of further ones do not count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub judges: Option<u32>,
    /// For `judges` and `stars`: true to leave out the highest and the lowest score of each choice.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drop_extremes: bool,
    /// Further tenants that may read the contest. By default, those that an existing contest has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub readers: Vec<String>,
    /// True for the contest that the same answers made before 0.6.0: without `ignore_case` and a distribution of stars.
    #[serde(skip)]
    pub is_first_edition: bool,
}

impl TemplateAnswers {
    /// Returns the contest with this name.
    ///
    /// # Errors
    /// All problems. Their fields are `name` and those of the answers; they have no lines.
    pub fn to_definition(&self, name: &str) -> Result<Definition, Vec<Problem>> {
        let has_average = matches!(self.template, Template::Stars | Template::Judges);
        let misplaced = [
            (
                "choices",
                !self.choices.is_empty() && self.template == Template::OpenAnswer,
                "the other templates",
            ),
            (
                "max_choices",
                self.max_choices.is_some()
                    && !matches!(self.template, Template::SeveralChoices | Template::Ranked),
                "several choices and ranked ones",
            ),
            (
                "judges",
                self.judges.is_some() && !self.has_jury(),
                "the template `judges` with devices or codes",
            ),
            (
                "jury",
                self.jury == Some(true) && !self.has_jury(),
                "the template `judges` with devices or codes",
            ),
            (
                "drop_extremes",
                self.drop_extremes && !has_average,
                "judges and stars",
            ),
        ];

        if let Some((field, _, place)) = misplaced.into_iter().find(|(_, is_wrong, _)| *is_wrong) {
            return Err(vec![
                Problem::error("contradiction", format!("only for {place}")).at(field),
            ]);
        }

        Definition::parse(&self.to_file(name))
            .map_err(|problems| problems.into_iter().map(name_answer).collect())
    }

    /// Answers the open questions as an existing contest does, so that sending the same answers again changes nothing.
    pub fn keep_rules_of(&mut self, existing: &Definition) {
        self.reveal = self.reveal.or(Some(existing.has_reveal()));
        let was_secret_rating = existing.voters.per.is_some() && !existing.voters.is_jury;
        let choice = existing
            .field_position(CHOICE_FIELD)
            .map(|position| &existing.fields[position]);
        self.is_first_edition = choice.is_some_and(|field| !field.ignores_case)
            && self.template != Template::OpenAnswer;
        self.jury = self.jury.or(was_secret_rating.then_some(false));
        if self.readers.is_empty() {
            self.readers.clone_from(&existing.readers);
        }
        if existing.voters.is_jury && self.has_jury() {
            self.voters = self
                .voters
                .or(existing.audience.map(|audience| audience.voters));
        }
    }

    fn choose_proof(&self) -> VoterProof {
        self.voters
            .unwrap_or(VoterProof::choose_default(self.has_jury()))
    }

    fn has_jury(&self) -> bool {
        self.template == Template::Judges
            && self.voters != Some(VoterProof::Anyone)
            && self.jury != Some(false)
    }

    /// Returns the contest's file. Users' texts are JSON, so they stay texts.
    pub fn to_file(&self, name: &str) -> String {
        let choices: Vec<&str> = self.choices.iter().map(|choice| choice.trim()).collect();
        let limits = match (
            self.template,
            self.max_choices.unwrap_or(choices.len().max(1)),
        ) {
            (Template::OpenAnswer, _) => format!("max_length: {MAX_ANSWER_LENGTH}"),
            (Template::SeveralChoices, max) => {
                format!("values: {}, max_choices: {max}", json!(choices))
            }
            (Template::Ranked, _) => {
                let limit = self.max_choices.map(|max| format!(", max_choices: {max}"));
                format!(
                    "values: {}, ranked: true{}",
                    json!(choices),
                    limit.unwrap_or_default()
                )
            }
            (Template::OneChoice | Template::Stars | Template::Judges, _) => {
                format!("values: {}", json!(choices))
            }
        };

        let ignore_case = if self.is_first_edition {
            ""
        } else {
            ", ignore_case: true"
        };
        let kind = if self.template == Template::Judges {
            "scores"
        } else {
            "votes"
        };

        let mut lines = vec![
            format!(
                "name: {}\ntitle: {}\nkind: {kind}\nfields:",
                json!(name),
                json!(self.title)
            ),
            format!("  {CHOICE_FIELD}: {{type: string, {limits}{ignore_case}}}"),
        ];

        let rating = match self.template {
            Template::OneChoice
            | Template::SeveralChoices
            | Template::Ranked
            | Template::OpenAnswer => None,
            Template::Stars => Some(("stars", "{type: integer, min: 1, max: 5}")),
            Template::Judges => Some(("score", "{type: decimal, decimals: 1, min: 0, max: 10}")),
        };
        lines.extend(rating.map(|(field, limits)| format!("  {field}: {limits}")));

        let mut voters = "ignore_case: true".to_owned();
        if rating.is_some() && self.voters != Some(VoterProof::Anyone) {
            voters += ", per: choice";
        }
        if self.has_jury() {
            lines.push(format!(
                "  {JUDGE_FIELD}: {{type: string, max_length: 60, optional: true}}"
            ));
            voters += ", corrections: true, jury: true";
            voters.extend(self.judges.map(|judges| format!(", judges: {judges}")));
        }

        let drop_extremes = if self.drop_extremes {
            ", drop_extremes: true"
        } else {
            ""
        };
        lines.push(match rating {
            Some((field, _)) => {
                format!("tallies:\n  average: {{by: [choice], average: {field}{drop_extremes}}}")
            }
            None if self.template == Template::Ranked => {
                "tallies:\n  runoff: {by: [choice], runoff: true}".to_owned()
            }
            None => "tallies:\n  votes: {by: [choice]}".to_owned(),
        });
        if self.template == Template::Stars && !self.is_first_edition {
            lines.push("  stars: {title: Stars given, by: [stars]}".to_owned());
        }

        let reveal = if self.reveal == Some(false) {
            ""
        } else {
            ", reveal: true"
        };
        lines.push(format!("voters: {{{voters}}}"));
        lines.push(format!(
            "audience: {{voters: {}, standings: {}{reveal}}}",
            json!(self.choose_proof()),
            json!(self.standings)
        ));
        if !self.readers.is_empty() {
            lines.push(format!("access: {{readers: {}}}", json!(self.readers)));
        }
        lines.join("\n") + "\n"
    }
}

/// Points a problem of the generated file at the answer that caused it.
pub(crate) fn name_answer(problem: Problem) -> Problem {
    let field = match problem.field.strip_prefix("fields.choice.") {
        Some(rest) => rest
            .replace("values", "choices")
            .replace("ranked", "choices"),
        None => problem.field.replace("voters.judges", "judges"),
    };
    Problem {
        field,
        line: 0,
        column: 0,
        ..problem
    }
}
