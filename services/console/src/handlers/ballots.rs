//! The log of ballots.

use axum::{
    extract::{Path, Query},
    http::StatusCode,
    response::{IntoResponse as _, Response},
};
use client::{Error, LogPage, name_field_filter};
use contests::Definition;
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

use crate::{
    error::PageError,
    page::{self, BallotLog, FILTERS},
    session::PageReader,
};

/// Ballots per page.
const PAGE_SIZE: &str = "50";
/// Maximum number of empty pages to skip. The log has empty pages after many duplicates.
const MAX_SKIPPED_PAGES: usize = 20;

pub async fn show_page(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<Vec<(String, String)>>,
) -> Result<Response, PageError> {
    let (contest, definition) = reader.client.contest_defined(&name).await?;
    if definition.is_secret() {
        return Ok(
            page::render_secret_log(&definition, contest.state, reader.signed_in()).into_response(),
        );
    }

    let cursor = asked
        .iter()
        .find(|(name, value)| name == "cursor" && !value.is_empty())
        .map(|(_, c)| c.clone());
    let asked = parse_filters(&definition, asked);

    let mut query = vec![("limit", PAGE_SIZE)];
    query.extend(
        asked
            .iter()
            .map(|(name, value)| (name_field_filter(&definition, name, value), value.as_str())),
    );
    query.extend(cursor.as_deref().map(|cursor| ("cursor", cursor)));

    let mut answer = reader.client.ballots(&name, &query).await;
    for _ in 0..MAX_SKIPPED_PAGES {
        let Some(next) = answer
            .as_ref()
            .ok()
            .filter(|page| page.ballots.is_empty())
            .and_then(|page| page.next.clone())
        else {
            break;
        };
        query.retain(|(name, _)| *name != "cursor");
        let further = [&query[..], &[("cursor", &next)]].concat();
        answer = reader.client.ballots(&name, &further).await;
    }

    let (status, found) = explain_refusal(answer)?;
    let log = BallotLog {
        definition,
        state: contest.state,
        is_manageable: contest.is_manageable(),
        asked,
        cursor,
        found,
    };
    Ok((status, page::ballots(&log, reader.signed_in())).into_response())
}

/// Returns the filters of a query, each once. Drops filters by hidden fields, so that no page repeats them.
fn parse_filters(definition: &Definition, asked: Vec<(String, String)>) -> Vec<(String, String)> {
    let mut filters: Vec<(String, String)> = Vec::new();
    for (name, value) in asked {
        let known = FILTERS.contains(&name.as_str())
            || definition
                .field_position(&name)
                .is_some_and(|_| !page::is_reserved(&name));
        let value = value.trim();
        if !known
            || value.is_empty()
            || definition.is_hidden(&name)
            || filters.iter().any(|(n, _)| *n == name)
        {
            continue;
        }

        let value = if matches!(name.as_str(), "since" | "until") {
            parse_time(value)
        } else {
            value.to_owned()
        };
        filters.push((name, value));
    }
    filters
}

/// Converts a time to the API's format. Times from a form have no zone and are taken as UTC. Returns any other text
/// unchanged, and the API rejects it.
fn parse_time(text: &str) -> String {
    if let Ok(at) = text.parse::<Timestamp>() {
        return at.to_string();
    }
    if let Ok(of_form) = text.parse::<DateTime>()
        && let Ok(at) = of_form.to_zoned_datetime(TimeZone::UTC)
    {
        return at.timestamp().to_string();
    }
    text.to_owned()
}

/// Returns the reason of a rejected filter, to be shown on the page.
fn explain_refusal(
    answer: Result<LogPage, Error>,
) -> Result<(StatusCode, Result<LogPage, String>), PageError> {
    match answer {
        Ok(page) => Ok((StatusCode::OK, Ok(page))),
        Err(Error::Refused(refusal)) if refusal.body.status == 400 => {
            Ok((StatusCode::BAD_REQUEST, Err(refusal.body.detail)))
        }
        Err(error) => Err(error.into()),
    }
}
