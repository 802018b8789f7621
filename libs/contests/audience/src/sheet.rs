//! The score sheet: all choices with the scores of one judge, who can change them until the close.
//!
//! Only changed rows become ballots, so a sheet that is out of date overwrites no other score. A new name alone
//! sends the first scored row again.

use std::collections::HashSet;

use contests::{
    Ballot, Definition, FieldValue, Round,
    corrections::BallotVersion,
    definition::{BallotField, FieldType, JUDGE_FIELD, MAX_TEXT_LENGTH, VoterProof},
};
use jiff::Timestamp;
use maud::{Html, html};

use crate::{
    Answers, Notice, Page, Texts,
    document::{PHONE_STYLES, SHEET_SCRIPT},
    form::{choose_input, describe_limits, find_title, format_value},
    schedule::render_schedule,
    vote_path,
};

#[cfg(test)]
mod tests;

/// Cookie with a [`SheetKey`](crate::SheetKey).
pub const SHEET_COOKIE: &str = "marea_sheet";
/// Name of the hidden input with the voter whose sheet it is.
const OWNER: &str = "_v";
/// Begins the name of a hidden input with the value that counted when the sheet was shown.
const SAVED_PREFIX: &str = "_saved:";
/// Length in bytes above which a judge's name is longer than any input allows.
const MAX_NAME_BYTES: usize = 4 * MAX_TEXT_LENGTH;

/// Returns true if voters get a sheet: they are devices or codes, and may correct numbers for each choice.
pub fn has_sheet(definition: &Definition) -> bool {
    let voters = definition.voters;
    let has_numbers = list_score_fields(definition).next().is_some()
        && list_score_fields(definition)
            .all(|field| matches!(field.field_type, FieldType::Integer { .. }));
    voters.corrections && voters.per.is_some() && definition.needs_proof() && has_numbers
}

/// Returns the key under which a browser keeps the unsaved changes of a sheet.
pub(crate) fn name_draft(definition: &Definition) -> String {
    format!("marea-sheet:{}", definition.name)
}

/// Returns the fields that have an input in each row.
fn list_score_fields(definition: &Definition) -> impl Iterator<Item = &BallotField> {
    let fields = definition.fields.iter().enumerate();
    let others = fields.filter(|(position, field)| {
        Some(*position) != definition.voters.per && field.name != JUDGE_FIELD
    });
    others.map(|(_, field)| field)
}

/// Returns each choice with its first name, which identifies its row even if it is renamed meanwhile.
fn list_rows(definition: &Definition) -> impl Iterator<Item = (&str, &str)> {
    let field = definition.voters.per.map(|per| &definition.fields[per]);
    field.into_iter().flat_map(|field| {
        field
            .field_type
            .values()
            .iter()
            .map(|one| (one.as_str(), field.original_name(one)))
    })
}

fn name_input(field: &BallotField, row: &str) -> String {
    if field.name == JUDGE_FIELD {
        field.name.clone()
    } else {
        format!("{}:{row}", field.name)
    }
}

/// Names of the inputs with a wrong answer.
struct WrongInputs<'a> {
    /// The one that gets the focus.
    first: Option<&'a String>,
    all: HashSet<&'a String>,
}

/// A score sheet.
#[derive(Debug, Clone, Copy)]
pub struct Sheet<'a> {
    /// The contest.
    pub definition: &'a Definition,
    /// Current round.
    pub round: Round,
    /// Name of the judge in the log.
    pub voter: &'a str,
    /// Current values of the inputs.
    pub answers: &'a Answers,
    /// Time at which the contest closes by itself.
    pub closes: Option<Timestamp>,
}

impl Sheet<'_> {
    /// Returns the answers of a sheet that shows these ballots, oldest first.
    pub fn fill_in<'v>(
        definition: &Definition,
        texts: &Texts,
        ballots: impl Iterator<Item = &'v BallotVersion<'v>>,
    ) -> Answers {
        let mut answers = Vec::new();
        for ballot in ballots {
            let choice = ballot.find_text(definition.voters.per);
            let Some((_, row)) = list_rows(definition).find(|(name, _)| Some(*name) == choice)
            else {
                continue;
            };

            for (field, value) in definition.fields.iter().zip(&ballot.values) {
                let text = format_value(texts, field, value);
                if !text.is_empty() {
                    let input = name_input(field, row);
                    answers.extend([
                        (format!("{SAVED_PREFIX}{input}"), text.clone()),
                        (input, text),
                    ]);
                }
            }
        }

        // The first answer of a name is used, and the judge's newest name should be.
        answers.reverse();
        Answers::new(answers)
    }

    /// Returns only the answers that the judge has changed, as if nothing had been saved before.
    pub fn keep_changes(answers: &Answers) -> Answers {
        let changes = answers.pairs().iter().filter(|(input, text)| {
            !input.starts_with('_')
                && (input == JUDGE_FIELD
                    || text.trim() != answers.get(&format!("{SAVED_PREFIX}{input}")))
        });
        Answers::new(changes.cloned().collect())
    }

    /// Returns true if a sent sheet differs from the one that was shown.
    pub fn has_changes(answers: &Answers) -> bool {
        answers.pairs().iter().any(|(input, text)| {
            !input.starts_with('_') && text.trim() != answers.get(&format!("{SAVED_PREFIX}{input}"))
        })
    }

    /// Returns the voter whose sheet was sent; `None` for any other form.
    pub fn find_owner(answers: &Answers) -> Option<&str> {
        Some(answers.get(OWNER)).filter(|owner| !owner.is_empty())
    }

    fn read_saved(&self, input: &str) -> &str {
        self.answers.get(&format!("{SAVED_PREFIX}{input}"))
    }

    fn is_changed(&self, input: &str) -> bool {
        self.answers.get(input).trim() != self.read_saved(input)
    }

    fn is_scored(&self, row: &str) -> bool {
        list_score_fields(self.definition)
            .any(|field| !self.read_saved(&name_input(field, row)).is_empty())
    }

    /// Returns one ballot without an id for each changed row. `proof` is the judge's code or device.
    ///
    /// # Errors
    /// The names of the inputs with a wrong answer.
    pub fn list_changes<'p>(&self, proof: &'p str) -> Result<Vec<Ballot<'p>>, Vec<String>> {
        let definition = self.definition;
        let mut rows: Vec<_> = list_rows(definition)
            .filter(|(_, row)| {
                list_score_fields(definition).any(|field| self.is_changed(&name_input(field, row)))
            })
            .collect();
        if rows.is_empty() && self.is_changed(JUDGE_FIELD) {
            // A new name needs a ballot that carries it.
            rows.extend(list_rows(definition).find(|(_, row)| self.is_scored(row)));
        }

        // Each row has the name, so a long one must not be checked for each.
        let name = self.answers.get(JUDGE_FIELD);
        if name.len() > MAX_NAME_BYTES {
            return Err(vec![JUDGE_FIELD.to_owned()]);
        }

        let mut ballots = Vec::new();
        let mut wrong_inputs = Vec::new();
        for (choice, row) in rows {
            let values = definition
                .fields
                .iter()
                .enumerate()
                .map(|(position, field)| {
                    let is_choice = Some(position) == definition.voters.per;
                    let text = if is_choice {
                        choice
                    } else {
                        self.answers.get(&name_input(field, row))
                    };
                    FieldValue::Text(text.to_owned().into())
                });
            match definition.check_values("", proof, values.collect()) {
                Ok(ballot) => ballots.push(ballot),
                Err(faults) => {
                    let wrong = definition
                        .fields
                        .iter()
                        .filter(|field| faults.iter().any(|f| f.field == field.name));
                    wrong_inputs.extend(wrong.map(|field| name_input(field, row)));
                }
            }
        }
        if wrong_inputs.is_empty() {
            Ok(ballots)
        } else {
            Err(wrong_inputs)
        }
    }

    /// Returns the page.
    pub fn render(&self, texts: &Texts, notice: Option<Notice>, wrong_inputs: &[String]) -> Page {
        let definition = self.definition;
        let wrong_inputs = &WrongInputs {
            first: wrong_inputs.first(),
            all: wrong_inputs.iter().collect(),
        };

        let has_codes = definition
            .audience
            .is_some_and(|audience| audience.voters == VoterProof::Code);
        let unscored = list_rows(definition)
            .filter(|(_, row)| !self.is_scored(row))
            .count();
        let has_several = list_score_fields(definition).count() > 1;
        let find_label = |field| find_title(definition, texts, field).unwrap_or_default();

        let body = html! {
            main {
                h1 dir="auto" { (definition.title) }
                (render_schedule(&texts.closes_at, self.closes))
                @if let Some(notice) = notice { (notice.render(texts)) }
                form.sheet method="post" action=(vote_path(&definition.name)) autocomplete="off"
                    hidden[notice == Some(Notice::JudgeStruck)] {
                    (self.answers.render_hidden(self.round))
                    input type="hidden" name=(OWNER) value=(self.voter);
                    @for field in definition.fields.iter().filter(|field| field.name == JUDGE_FIELD) {
                        // A code has a number by which the organizer knows the judge.
                        @let is_required = !(has_codes && field.optional);
                        label.text.changed[self.is_changed(JUDGE_FIELD)] {
                            b { (find_label(field)) } @if !is_required { small { (texts.optional) } }
                            (self.render_input(texts, field, (find_label(field), ""), is_required, wrong_inputs))
                        }
                    }
                    p.question {
                        @for field in list_score_fields(definition) {
                            @if has_several { (find_label(field)) ": " } (describe_limits(texts, field)) " "
                        }
                        (texts.sheet_hint)
                    }
                    @if unscored > 0 && notice != Some(Notice::SheetUnavailable) {
                        p #unscored { b { (texts.unscored.replace("{count}", &unscored.to_string())) } }
                    }
                    @for (choice, row) in list_rows(definition) {
                        @if has_several { h2 { bdi { (choice) } } }
                        @for field in list_score_fields(definition) {
                            @let label = if has_several { format!("{choice}, {}", find_label(field)) } else { choice.to_owned() };
                            label.score.changed[self.is_changed(&name_input(field, row))] {
                                bdi { (if has_several { find_label(field) } else { choice }) }
                                (self.render_input(texts, field, (&label, row), false, wrong_inputs))
                            }
                        }
                    }
                    button disabled[notice == Some(Notice::Preview)] { (texts.save) small {} }
                }
                @if has_codes { p { a href={ (vote_path(&definition.name)) "?other=1" } { (texts.other_code) } } }
                @if notice != Some(Notice::Preview) {
                    script data-draft=(name_draft(definition)) data-owner={ (self.round) " " (self.voter) }
                        data-count=(texts.unsaved_count) data-notice=(texts.has_unsaved) { (Html::from_already_escaped_const(SHEET_SCRIPT)) }
                }
            }
        };

        Page::new(texts, &definition.title, &PHONE_STYLES, &html! {}, &body)
    }

    fn render_input(
        &self,
        texts: &Texts,
        field: &BallotField,
        (label, row): (&str, &str),
        is_required: bool,
        wrong: &WrongInputs<'_>,
    ) -> Html {
        let name = name_input(field, row);
        let (mode, length) = choose_input(field);
        let typed = self.answers.get(&name);
        let saved = self.read_saved(&name);

        html! {
            input name=(name) value=(typed) inputmode=(mode) maxlength=(length) required[is_required]
                data-saved=(saved) data-label=(label) aria-invalid=[wrong.all.contains(&name).then_some("true")]
                autofocus[wrong.first == Some(&name)];
            span.unsaved {
                @if saved.is_empty() || field.name == JUDGE_FIELD { (texts.unsaved) }
                @else { (texts.unsaved_instead.replace("{score}", saved)) }
            }
            @if !saved.is_empty() { input type="hidden" name={ (SAVED_PREFIX) (name) } value=(saved); }
            @if wrong.all.contains(&name) {
                span.fault role="alert" {
                    @if typed.trim().is_empty() && !saved.is_empty() { (texts.keep_score) }
                    @else { (texts.check_answer) " " (describe_limits(texts, field)) }
                }
            }
        }
    }
}

/// Returns the page on which a judge enters the code.
pub fn show_code_entry(
    texts: &Texts,
    definition: &Definition,
    code: &str,
    notice: Option<Notice>,
) -> Page {
    let body = html! {
        main {
            h1 dir="auto" { (definition.title) }
            @if let Some(notice) = notice { (notice.render(texts)) }
            form method="get" action=(vote_path(&definition.name)) autocomplete="off" {
                label.text { b { (texts.code) }
                    input name="code" value=(code) required maxlength="200" spellcheck="false" autocorrect="off";
                }
                button { (texts.next) }
            }
        }
    };
    Page::new(texts, &definition.title, &PHONE_STYLES, &html! {}, &body)
}

/// Returns the page for a browser that lacks the cookie of a sheet, or has that of another judge.
pub fn show_sheet_link(texts: &Texts, definition: &Definition, notice: Option<Notice>) -> Page {
    let body = html! {
        main.message {
            h1 dir="auto" { (definition.title) }
            @match notice { Some(notice) => (notice.render(texts)), None => p { (texts.sheet_needs_cookie) } }
            a.button href={ (vote_path(&definition.name)) "?other=1" } { (texts.open_sheet) }
        }
    };
    Page::new(texts, &definition.title, &PHONE_STYLES, &html! {}, &body)
}
