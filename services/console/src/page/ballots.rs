//! The log of ballots with its search form. Hidden fields have neither a filter nor a column.

use client::LogPage;
use contests::{
    Definition, decimal,
    definition::{BallotField, CHOICE_SEPARATOR, FieldType},
    gate::ContestState,
};
use jiff::{Timestamp, tz::TimeZone};
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};

use super::{
    contest::{Section, section_links},
    frame::{Frame, NavigationItem},
    message::render_message,
    organize::manage_path,
};
use crate::{account::Account, time::format_exact};

/// Filters of every log. Fields with these names cannot be searched.
pub const FILTERS: [&str; 5] = ["id", "voter", "verdict", "since", "until"];

/// Content of the log page.
#[derive(Debug, Clone)]
pub struct BallotLog {
    /// Definition of the contest.
    pub definition: Definition,
    /// State of the contest.
    pub state: ContestState,
    /// True if the reader may strike ballots.
    pub is_manageable: bool,
    /// Filters by parameter name, without hidden fields.
    pub asked: Vec<(String, String)>,
    /// Cursor of this page.
    pub cursor: Option<String>,
    /// Ballots, or the reason why the search failed.
    pub found: Result<LogPage, String>,
}

impl BallotLog {
    fn filter_value(&self, parameter: &str) -> &str {
        self.asked
            .iter()
            .find(|(name, _)| name == parameter)
            .map_or("", |(_, value)| value)
    }

    fn visible_fields(&self) -> impl Iterator<Item = &BallotField> {
        self.definition
            .fields
            .iter()
            .filter(|field| !self.definition.is_hidden(&field.name))
    }

    fn shows_voters(&self) -> bool {
        !self.definition.is_hidden("voter")
    }

    fn page_url(&self, cursor: Option<&str>) -> String {
        let pairs = self
            .asked
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let pairs = pairs.chain(cursor.map(|cursor| ("cursor", cursor)));
        let query = pairs.map(|(name, value)| {
            format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))
        });
        let path = format!("/standings/{}/ballots", self.definition.name);
        let query = query.collect::<Vec<_>>().join("&");
        if query.is_empty() {
            path
        } else {
            format!("{path}?{query}")
        }
    }
}

/// Renders the log page.
pub fn ballots(log: &BallotLog, signed_in: Option<&Account>) -> Html {
    let name = &log.definition.name;

    let content = html! {
        h1 { "Ballots of " (log.definition.title) }
        (section_links(name, log.state, Section::Log))
        (render_search(log))
        @match &log.found {
            Err(why) => {
                p.bad role="alert" { (render_message(why)) }
                // The link to this page may be damaged.
                @if log.cursor.is_some() { a.button href=(log.page_url(None)) { "Newest ballots" } }
            }
            Ok(page) => (render_ballots(log, page)),
        }
    };

    Frame::new(
        &format!("Ballots of {}", log.definition.title),
        NavigationItem::Contests,
        signed_in,
    )
    .around(&content)
}

/// Renders the log page of a contest whose voters are devices or codes. It lists no ballots, because their ids, times and
/// order could identify voters.
pub fn render_secret_log(
    definition: &Definition,
    state: ContestState,
    signed_in: Option<&Account>,
) -> Html {
    let title = format!("Ballots of {}", definition.title);
    let content = html! {
        h1 { (title) }
        (section_links(&definition.name, state, Section::Log))
        div.note {
            p {
                "This vote is secret. The times and the order of ballots could identify voters, so this page lists none. "
                "The file has every ballot, sorted by its content."
            }
            p { a.button href={ (manage_path(&definition.name)) "/ballots.csv" } { "Ballots as CSV" } }
        }
    };
    Frame::new(&title, NavigationItem::Contests, signed_in).around(&content)
}

fn render_search(log: &BallotLog) -> Html {
    let path = log.page_url(None);
    let path = path.split('?').next().unwrap_or_default();
    html! {
        form.row method="get" action=(path) role="search" aria-label="Ballots" {
            @for field in log.visible_fields().filter(|field| !is_reserved(&field.name)) { (render_filter(log, field)) }
            (render_text_filter(log, "id", "Ballot ID"))
            @if log.shows_voters() { (render_text_filter(log, "voter", "Voter")) }
            div {
                label for="q-verdict" { "Verdict" }
                @let other = if log.definition.voters.corrections { ("replaced", "replaced") } else { ("over_limit", "over limit") };
                (render_select("verdict", &[("counted", "counted"), other, ("struck", "struck")], log.filter_value("verdict")))
            }
            (render_time_filter(log, "since", "Since (UTC)"))
            (render_time_filter(log, "until", "Until (UTC)"))
            button.primary type="submit" { "Search" }
            @if !log.asked.is_empty() { a.button href=(path) { "Show all" } }
        }
    }
}

/// Returns true if the API has another parameter with this name, so that a field of this name cannot be searched.
pub fn is_reserved(name: &str) -> bool {
    FILTERS.contains(&name) || matches!(name, "cursor" | "limit")
}

fn is_integer(field: &BallotField) -> bool {
    matches!(field.field_type, FieldType::Integer { .. })
}

fn render_filter(log: &BallotLog, field: &BallotField) -> Html {
    let name = field.name.as_str();
    let value = log.filter_value(&field.name);
    let title = log.definition.caption_field(name);
    let values = field
        .field_type
        .values()
        .iter()
        .map(|v| (v.as_str(), v.as_str()))
        .collect::<Vec<_>>();

    html! {
        @if !values.is_empty() && field.max_choices.is_none() {
            div { label for={ "q-" (name) } { (title) } (render_select(name, &values, value)) }
        } @else if is_integer(field) && !field.is_duration {
            div {
                label for={ "q-" (name) } { (title) }
                input.narrow id={ "q-" (name) } name=(name) value=(value) type="number" step=(decimal::format(1, field.decimals));
            }
        } @else {
            (render_text_filter(log, name, &title))
        }
    }
}

fn render_text_filter(log: &BallotLog, name: &str, label: &str) -> Html {
    html! {
        div {
            label for={ "q-" (name) } { (label) }
            input.medium id={ "q-" (name) } name=(name) value=(log.filter_value(name)) type="search" placeholder="exact value" autocomplete="off";
        }
    }
}

fn render_select(name: &str, values: &[(&str, &str)], chosen: &str) -> Html {
    html! {
        select id={ "q-" (name) } name=(name) {
            option value="" { "all" }
            @for (value, word) in values { option value=(value) selected[*value == chosen] { (word) } }
        }
    }
}

fn render_time_filter(log: &BallotLog, name: &str, label: &str) -> Html {
    let at = log.filter_value(name).parse::<Timestamp>().ok();
    let value = at.map(|at| {
        at.to_zoned_datetime(TimeZone::UTC)
            .strftime("%Y-%m-%dT%H:%M:%S")
            .to_string()
    });
    html! {
        div {
            label for={ "q-" (name) } { (label) }
            input id={ "q-" (name) } name=(name) value=(value.unwrap_or_default()) type="datetime-local" step="1";
        }
    }
}

fn render_ballots(log: &BallotLog, page: &LogPage) -> Html {
    html! {
        @if page.ballots.is_empty() {
            div.note { p { "No ballots found" @if page.next.is_some() { "; there may be older ones" } "." } }
        } @else {
            (render_table(log, page))
        }
        nav.actions aria-label="Pages" {
            @if log.cursor.is_some() { a.button href=(log.page_url(None)) { "Newest ballots" } }
            @if let Some(next) = &page.next { a.button href=(log.page_url(Some(next))) rel="next" { "Older ballots" } }
        }
    }
}

/// Renders some ballots of a contest, without links.
pub(super) fn render_excerpt(definition: &Definition, page: &LogPage) -> Html {
    let log = BallotLog {
        definition: definition.clone(),
        state: ContestState::Open,
        is_manageable: false,
        asked: vec![],
        cursor: None,
        found: Ok(page.clone()),
    };

    html! {
        @if !page.ballots.is_empty() { (render_table(&log, page)) }
        @if !page.ballots.is_empty() && page.next.is_some() { p.hint { "The log may have older ones." } }
    }
}

// The roles keep the table a table for screen readers on phones, where CSS shows each row as a card.
fn render_table(log: &BallotLog, page: &LogPage) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Ballots" #ballots {
            table.cards role="table" {
                caption { "Newest first" @if !log.definition.hidden.is_empty() { ". This contest hides some fields." } }
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Cast" }
                        @for field in log.visible_fields() {
                            th.number[is_integer(field)] scope="col" role="columnheader" { (log.definition.caption_field(&field.name)) }
                        }
                        @if log.shows_voters() { th scope="col" role="columnheader" { "Voter" } }
                        th scope="col" role="columnheader" { "Verdict" }
                        th scope="col" role="columnheader" { "Ballot" }
                    }
                }
                tbody role="rowgroup" { @for ballot in &page.ballots { (render_row(log, ballot)) } }
            }
        }
    }
}

fn render_row(log: &BallotLog, ballot: &Map<String, Value>) -> Html {
    let text = |name: &str| ballot.get(name).and_then(Value::as_str).unwrap_or_default();
    let field = |field: &BallotField| {
        let value = ballot
            .get("fields")
            .and_then(|fields| fields.get(&field.name));
        let removed = ballot.get("removed").and_then(Value::as_array);
        let is_removed = removed.is_some_and(|names| names.iter().any(|name| *name == field.name));
        html! { @if is_removed { i.soft { "removed" } } @else if let Some(value) = value { (format_value(field, value)) } }
    };

    let action = match text("verdict") {
        _ if !log.is_manageable => None,
        "counted" => Some("Strike…"),
        "struck" if !log.definition.voters.is_jury => Some("Restore…"),
        _ => None,
    };
    let cast = text("time").parse::<Timestamp>().ok();

    html! {
        tr role="row" {
            td role="cell" data-label="Cast" { @if let Some(at) = cast { time datetime=(at) { (format_exact(at)) } } }
            @for shown in log.visible_fields() {
                td.number[is_integer(shown)].message[!is_integer(shown)] role="cell" data-label=(log.definition.caption_field(&shown.name)) {
                    (field(shown))
                }
            }
            @if log.shows_voters() { td.message role="cell" data-label="Voter" { (text("voter")) } }
            td role="cell" { @if text("verdict") == "counted" { span.good { "counted" } } @else { span.busy { (text("verdict").replace('_', " ")) } }
                @if !text("ballot").is_empty() { p.message { code { (text("ballot")) } } }
                @if let Some(action) = action {
                    " " a href={ (manage_path(&log.definition.name)) "/strike?ballot=" (utf8_percent_encode(text("id"), NON_ALPHANUMERIC)) } { (action) }
                }
            }
            td role="cell" data-label="Ballot" { code { (text("id")) } }
        }
    }
}

fn format_value(field: &BallotField, value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) if field.is_ranked => field.format_order(text),
        Value::String(text) if field.max_choices.is_some() => {
            field.rename_choices(text).replace(CHOICE_SEPARATOR, "; ")
        }
        Value::String(text) => field.rename_choices(text),
        Value::Number(number) if field.decimals > 0 => {
            let units = number
                .as_f64()
                .and_then(|number| decimal::from_float(number, field.decimals));
            units.map_or_else(
                || number.to_string(),
                |units| decimal::format(units, field.decimals),
            )
        }
        other => other.to_string(),
    }
}
