//! The form for phones.

use std::collections::HashSet;

use contests::{
    Definition, FieldValue, Round, decimal,
    definition::{BallotField, CHOICE_SEPARATOR, FieldType, JUDGE_FIELD, MAX_INTEGER, VoterProof},
};
use jiff::Timestamp;
use maud::{Html, html};

use crate::{
    Answers, Page, Texts,
    document::{PHONE_STYLES, PLACES_SCRIPT},
    schedule::render_schedule,
    vote_path,
};

#[cfg(test)]
mod tests;

/// Message above a form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notice {
    /// The code is wrong.
    WrongCode,
    /// The browser has sent no identity.
    NeedsCookie,
    /// The address has reached its limit.
    TooMany,
    /// The broker has not confirmed the ballot.
    NotSent,
    /// The form cannot be sent.
    Preview,
    /// The votes were cleared after the form was opened.
    Restarted,
    /// This browser has sent a ballot before.
    VotedHere,
    /// The scores of a sheet count.
    Saved,
    /// A sheet lacks the earlier scores, because a store does not answer.
    SheetUnavailable,
    /// The sheet belongs to another judge than the cookie.
    OtherJudge,
    /// An answer on a sheet is wrong.
    WrongAnswer,
    /// The organizer has struck the judge of a sheet.
    JudgeStruck,
    /// The organizer has struck one of its scores.
    ScoreStruck,
    /// Other judges have all seats of the jury.
    NoSeat,
}

impl Notice {
    pub(crate) fn render(self, texts: &Texts) -> Html {
        let message = match self {
            Self::WrongCode => &texts.wrong_code,
            Self::NeedsCookie => &texts.needs_cookie,
            Self::TooMany => &texts.too_many,
            Self::NotSent => &texts.not_sent,
            Self::Preview => &texts.preview,
            Self::Restarted => &texts.restarted_detail,
            Self::VotedHere => &texts.voted_here,
            Self::Saved => &texts.saved,
            Self::SheetUnavailable => &texts.sheet_unavailable,
            Self::OtherJudge => &texts.other_judge,
            Self::WrongAnswer => &texts.not_saved,
            Self::JudgeStruck => &texts.judge_struck,
            Self::ScoreStruck => &texts.score_struck,
            Self::NoSeat => &texts.no_seat,
        };
        html! { p.notice.good[self == Self::Saved].wait[self == Self::VotedHere] role="alert" { (message) } }
    }
}

/// A form for phones.
#[derive(Debug, Clone, Copy)]
pub struct Form<'a> {
    /// The contest.
    pub definition: &'a Definition,
    /// Current values of the inputs.
    pub answers: &'a Answers,
    /// Message above it.
    pub notice: Option<Notice>,
    /// Names of the fields with a wrong answer.
    pub wrong_fields: &'a [String],
    /// Current round.
    pub round: Round,
    /// Choices that the voter has rated, and cannot rate again.
    pub rated: &'a [&'a str],
    /// Time at which the contest closes by itself.
    pub closes: Option<Timestamp>,
}

impl<'a> Form<'a> {
    /// Returns a form of the first round without any message.
    pub fn new(definition: &'a Definition, answers: &'a Answers) -> Self {
        Self {
            definition,
            answers,
            notice: None,
            wrong_fields: &[],
            round: Round::FIRST,
            rated: &[],
            closes: None,
        }
    }

    /// Returns the page. Choices have the order of the file, which says nothing about the standings.
    pub fn render(&self, texts: &Texts) -> Page {
        let Self {
            definition,
            answers,
            notice,
            ..
        } = *self;

        let body = html! {
            main {
                h1 dir="auto" { (definition.title) }
                (render_schedule(&texts.closes_at, self.closes))
                @if let Some(notice) = notice { (notice.render(texts)) }
                form method="post" action=(vote_path(&definition.name)) autocomplete="off" {
                    (answers.render_hidden(self.round))
                    @for field in &definition.fields { (self.render_field(texts, field)) }
                    (self.render_voter(texts))
                    button disabled[notice == Some(Notice::Preview)] { (texts.vote) }
                }
                @if definition.fields.iter().any(|field| field.is_ranked) { script { (Html::from_already_escaped_const(PLACES_SCRIPT)) } }
            }
        };
        Page::new(texts, &definition.title, &PHONE_STYLES, &html! {}, &body)
    }

    fn render_voter(&self, texts: &Texts) -> Html {
        let label = match self.definition.audience.map(|audience| audience.voters) {
            Some(VoterProof::Code) => &texts.code,
            Some(VoterProof::Anyone) | None if self.definition.voters.required => &texts.name,
            _ => return html! {},
        };
        html! {
            label.text { b { (label) } (self.render_fault(texts, "voter"))
                input name="voter" value=(self.answers.get("voter")) required maxlength="200" spellcheck="false" autocorrect="off";
            }
        }
    }

    fn render_fault(&self, texts: &Texts, field: &str) -> Html {
        // The focus makes the browser scroll to the first one.
        let is_wrong = self.wrong_fields.iter().any(|name| name == field);
        if !is_wrong {
            return html! {};
        }

        let mut chosen = HashSet::new();
        let has_repeat = self
            .answers
            .list(field)
            .any(|choice| !choice.is_empty() && !chosen.insert(choice));
        html! { span.fault role="alert" tabindex="-1" autofocus { (if has_repeat { &texts.pick_once } else { &texts.check_answer }) } }
    }

    fn render_field(&self, texts: &Texts, field: &BallotField) -> Html {
        // A field that draws is required too, so that nobody votes by lot by mistake.
        let name = &field.name;
        let is_required = !field.optional;
        let is_rated = self
            .definition
            .voters
            .per
            .is_some_and(|per| self.definition.fields[per].name == *name);
        let chosen: HashSet<&str> = self.answers.list(name).collect();

        let heading = html! {
            @if let Some(title) = find_title(self.definition, texts, field) { b dir="auto" { (title) } }
            small { (if is_rated { texts.pick_to_rate.clone() } else if field.has_stars() { String::new() } else { describe_limits(texts, field) }) @if !is_required { " (" (texts.optional) ")" } }
            (self.render_fault(texts, name))
        };

        match &field.field_type {
            FieldType::Text { values, .. } if field.is_ranked => html! {
                fieldset.places { legend { (heading) }
                    @for place in 0..field.count_places() {
                        @let chosen = self.answers.list(name).nth(place);
                        label {
                            span { (texts.place.replace("{place}", &(place + 1).to_string())) }
                            select name=(name) required[is_required && place == 0] {
                                option value="" { "–" }
                                @for value in values { option value=(value) selected[chosen == Some(value)] { (value) } }
                            }
                        }
                    }
                }
            },
            FieldType::Text { values, .. } if !values.is_empty() => html! {
                fieldset { legend { (heading) }
                    @for (position, value) in values.iter().enumerate() {
                        @let is_single = field.max_choices.is_none();
                        @let was_rated = is_rated && self.rated.contains(&value.as_str());
                        label {
                            input type=(if is_single { "radio" } else { "checkbox" }) name=(name) value=(value)
                                checked[chosen.contains(value.as_str())] required[is_single && is_required && position == 0]
                                disabled[was_rated];
                            bdi { (value) }
                            @if was_rated { small { "✓ " (texts.rated) } }
                        }
                    }
                }
            },
            FieldType::Integer { max, .. } if field.has_stars() => html! {
                fieldset.stars { legend { (heading) }
                    @for stars in (1..=*max).map(|stars| stars.to_string()) {
                        label { input type="radio" name=(name) value=(stars) checked[chosen.contains(stars.as_str())] required[is_required] aria-label=(stars); "★" }
                    }
                }
            },
            _ => {
                let (mode, length) = choose_input(field);
                html! {
                    label.text { (heading)
                        input name=(name) value=(self.answers.get(name)) inputmode=(mode) maxlength=(length) required[is_required]
                            aria-label=[(self.definition.fields.len() == 1).then_some(&self.definition.title)];
                    }
                }
            }
        }
    }
}

/// Returns the heading of a field, unless the question says enough.
pub(crate) fn find_title<'t>(
    definition: &Definition,
    texts: &'t Texts,
    field: &'t BallotField,
) -> Option<&'t str> {
    match (&field.title, field.name.as_str()) {
        (Some(title), _) => Some(title),
        (None, "stars") => Some(&texts.stars),
        (None, "score") => Some(&texts.score),
        (None, JUDGE_FIELD) if definition.voters.is_jury => Some(&texts.name),
        (None, contests::templates::CHOICE_FIELD) => None,
        (None, name) => (definition.fields.len() > 1).then_some(name),
    }
}

/// Returns the keyboard for a field, and the highest number of characters.
pub(crate) fn choose_input(field: &BallotField) -> (&'static str, usize) {
    match field.field_type {
        FieldType::Text { max_length, .. } => ("text", max_length),
        // The numeric keyboards of some phones have no minus, and none has a colon.
        FieldType::Integer { min, .. } => (
            if min < 0 || field.is_duration {
                "text"
            } else {
                "decimal"
            },
            20,
        ),
    }
}

/// Returns a value as a person would type it; empty if it is missing.
pub(crate) fn format_value(texts: &Texts, field: &BallotField, value: &FieldValue<'_>) -> String {
    match value {
        FieldValue::Missing => String::new(),
        FieldValue::Text(text) if field.is_ranked => field.format_order(text),
        FieldValue::Text(text) if field.max_choices.is_some() => {
            field.rename_choices(text).replace(CHOICE_SEPARATOR, " · ")
        }
        FieldValue::Text(text) => field.rename_choices(text),
        FieldValue::Integer(units) => texts.localize(&field.format_units(*units)),
    }
}

pub(crate) fn describe_limits(texts: &Texts, field: &BallotField) -> String {
    let format = |units| texts.localize(&decimal::format(units, field.decimals));
    match (&field.field_type, field.max_choices) {
        (_, Some(_)) => {
            let text = if field.is_ranked {
                &texts.pick_order
            } else {
                &texts.pick_several
            };
            text.replace("{max}", &field.count_places().to_string())
        }
        (FieldType::Text { values, .. }, None) if !values.is_empty() => texts.pick_one.clone(),
        _ if field.is_duration => texts.time_format.clone(),
        (FieldType::Integer { min, max }, None) if *min > -MAX_INTEGER && *max < MAX_INTEGER => {
            let range = if field.decimals == 0 {
                &texts.number_range
            } else {
                &texts.decimal_range
            };
            range
                .replace("{min}", &format(*min))
                .replace("{max}", &format(*max))
                .replace("{step}", &format(1))
        }
        _ => String::new(),
    }
}
