//! `GET /contests/{contest}/ballots`: the ballot log, newest first.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::{
    Definition, FieldValue, Round,
    api::{BallotRow, LogPage},
    corrections::LogVerdict,
    decimal,
    definition::{ExpectedValue, FieldType},
    spelling::{fold_case, normalized},
    strike::{Ruling, StrikeTarget},
};
use jiff::Timestamp;

use super::{find_round, store_unavailable};
use crate::{TallyService, verdicts::judge_by};

const DEFAULT_LIMIT: usize = 50;
const MAX_LIMIT: usize = 1_000;
/// Optional prefix of a filter by field, needed for fields named like a parameter. CSV exports use it too.
const FIELD_PREFIX: &str = "fields.";

/// Show the log of ballots
///
/// Lists ballots, newest first, in pages. Each visible field of the contest is also a filter, for example
/// `?faculty=agronomy`. If a field is named like a parameter, add `fields.`, for example `?fields.limit=3`. Every
/// logged ballot appears once, whether it counts or not, and so does each strike by the organizer. Duplicates are not
/// listed.
#[utoipa::path(
    get, path = "/contests/{contest}/ballots", tag = "contests", operation_id = "ballots",
    params(
        ("contest" = String, Path, description = "Name of the contest."),
        ("id" = Option<String>, Query, description = "Only the ballot with this id.", nullable = false),
        ("voter" = Option<String>, Query, description = "Only ballots of this voter. Not available if voters are hidden.", nullable = false),
        ("verdict" = Option<String>, Query, description = "Only ballots with this verdict: `counted`, `over_limit`, `replaced`, `struck`, `strike` or `restore`. `outcome=counted` has the same effect, unless the contest has a field `outcome` that lists this value. `fields.outcome=counted` always filters by the field.", nullable = false),
        ("since" = Option<String>, Query, description = "Only ballots cast at or after this time (RFC 3339).", nullable = false),
        ("until" = Option<String>, Query, description = "Only ballots cast before this time (RFC 3339).", nullable = false),
        ("of.round" = Option<u32>, Query, description = "Number of a round, from 1. Default: the current one. `round` has the same effect, unless the contest has a field of that name.", nullable = false),
        ("cursor" = Option<String>, Query, description = "Value of `next` from the previous page.", nullable = false),
        ("limit" = Option<u16>, Query, description = "Rows per page, 1 to 1000. Default: 50.", nullable = false),
    ),
    responses(
        (status = 200, description = "One page of the log.", body = LogPage),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn list_ballots(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(parameters): Query<Vec<(String, String)>>,
) -> Result<Json<LogPage>, HttpError> {
    caller.require_contest_reader()?;

    let current = find_round(&tally.0.definitions, &name, None).await?;
    let LogRequest {
        query,
        round,
        verdict,
    } = parse_query(&current.definition, parameters)?;
    let contest = find_round(&tally.0.definitions, &name, round).await?;
    let definition = &contest.definition;

    let page = tally
        .0
        .stores
        .ballots
        .query_log(&contest.log_name(), &query)
        .await;
    let page = page.map_err(|error| explain_search_failure(&name, &error))?;

    let counts = tally
        .0
        .verdicts
        .read_counts(&contest)
        .await
        .map_err(store_unavailable)?
        .unwrap_or_default();
    let judge = judge_by(definition, &counts);
    let mut ballots = Vec::new();
    for row in page.rows {
        let found = judge(&row);
        if verdict.is_none_or(|wanted| wanted == found) {
            ballots.push(show_ballot(definition, row, found));
        }
    }

    Ok(Json(LogPage {
        ballots,
        next: page.next,
    }))
}

pub(super) fn explain_search_failure(contest: &str, error: &ballots::Error) -> HttpError {
    if error.is_invalid_cursor() {
        return HttpError::invalid_parameter(
            "cursor",
            "expected the value of `next` from the previous page",
        );
    }
    if error.is_busy() {
        return HttpError::unavailable(
            "too many ballot searches are running; try again in a moment",
        );
    }

    tracing::warn!(%error, contest, "search of the ballot log failed");
    // Fields have no index, so a filter without matches reads the whole log.
    HttpError::unavailable(
        "the ballot log did not answer in time; try again, or limit the search with `since` and `until`",
    )
}

/// Parameters of a request.
struct LogRequest {
    query: ballots::LogQuery,
    round: Option<Round>,
    verdict: Option<LogVerdict>,
}

fn parse_query(
    definition: &Definition,
    parameters: Vec<(String, String)>,
) -> Result<LogRequest, HttpError> {
    let mut query = ballots::LogQuery {
        limit: DEFAULT_LIMIT,
        ..ballots::LogQuery::default()
    };
    let mut round = None;
    let mut verdict = None;

    for (name, value) in parameters {
        match name.as_str() {
            "id" => query.id = Some(value),
            "since" => query.since = Some(parse_time(&name, &value)?),
            "until" => query.until = Some(parse_time(&name, &value)?),
            // An empty cursor stands for the first page.
            "cursor" => query.cursor = Some(value).filter(|cursor| !cursor.is_empty()),
            "limit" => {
                let limit = value
                    .parse()
                    .ok()
                    .filter(|limit| (1..=MAX_LIMIT).contains(limit));
                query.limit = limit
                    .ok_or_else(|| HttpError::invalid_parameter(&name, "expected 1 to 1000"))?;
            }
            "verdict" => verdict = Some(parse_verdict(&name, &value)?),
            "outcome" if is_verdict(definition, &value) => {
                verdict = Some(parse_verdict(&name, &value)?)
            }
            "of.round" => round = Some(parse_round(&name, &value)?),
            "round" if !definition.shows_field("round") => {
                round = Some(parse_round(&name, &value)?)
            }
            // Hidden voters must not be revealed by filtering.
            "voter" if !definition.is_hidden("voter") => {
                query.voter = Some(if definition.voters.ignores_case {
                    fold_case(&value)
                } else {
                    value
                });
            }
            _ => query
                .fields
                .push(parse_field_filter(definition, &name, value)?),
        }
    }

    // With corrections, only the counters know the verdicts.
    if !definition.voters.corrections {
        query.counted = verdict.map(|verdict| verdict != LogVerdict::OverLimit);
    }
    Ok(LogRequest {
        query,
        round,
        verdict,
    })
}

/// Returns true if `outcome`, the earlier name of the parameter `verdict`, filters by verdict with this value, and not by
/// the contest's field of that name.
fn is_verdict(definition: &Definition, value: &str) -> bool {
    let field = definition
        .fields
        .iter()
        .find(|field| field.name == "outcome");
    let is_own_value =
        field.is_some_and(|field| field.field_type.values().iter().any(|own| own == value));
    field.is_none() || (matches!(value, "counted" | "over_limit") && !is_own_value)
}

fn parse_round(name: &str, value: &str) -> Result<Round, HttpError> {
    value
        .parse::<Round>()
        .map_err(|why| HttpError::invalid_parameter(name, why))
}

fn parse_time(name: &str, value: &str) -> Result<Timestamp, HttpError> {
    value.parse().map_err(|_| {
        HttpError::invalid_parameter(name, "expected a time, for example 2026-11-01T00:00:00Z")
    })
}

fn parse_verdict(name: &str, value: &str) -> Result<LogVerdict, HttpError> {
    LogVerdict::parse(value).ok_or_else(|| {
        HttpError::invalid_parameter(
            name,
            "expected counted, over_limit, replaced, struck, strike or restore",
        )
    })
}

/// Returns the name of a field and the value that it must have.
fn parse_field_filter(
    definition: &Definition,
    parameter: &str,
    value: String,
) -> Result<(String, ExpectedValue), HttpError> {
    let name = parameter.strip_prefix(FIELD_PREFIX).unwrap_or(parameter);
    let field = definition
        .fields
        .iter()
        .find(|field| field.name == name && definition.shows_field(name));
    let Some(field) = field else {
        let voter = if definition.is_hidden("voter") {
            ""
        } else {
            "voter, "
        };
        let expected = format!(
            "expected id, {voter}since, until, verdict, round, cursor, limit, or a visible field"
        );
        return Err(HttpError::invalid_parameter(parameter, expected));
    };

    let expected = match field.field_type {
        FieldType::Text { .. } => ExpectedValue::Text(value),
        FieldType::Integer { .. } => {
            let (units, expected) = if field.is_duration {
                (field.parse_units(&value), "expected a time such as 24:43")
            } else if field.decimals > 0 {
                (
                    decimal::parse(&value, field.decimals),
                    "expected a number with the field's decimals",
                )
            } else {
                (value.parse::<i64>().ok(), "expected a whole number")
            };
            ExpectedValue::Integer(
                units.ok_or_else(|| HttpError::invalid_parameter(parameter, expected))?,
            )
        }
    };
    Ok((name.to_owned(), expected))
}

fn show_ballot(
    definition: &Definition,
    row: ballots::LoggedBallot,
    verdict: LogVerdict,
) -> BallotRow {
    // Rows keep the fields of their own revision. A field that the contest no longer has may have been hidden, so it is
    // not shown.
    let visible = row
        .values
        .into_iter()
        .filter(|(name, _)| definition.shows_field(name));
    let (removed, visible): (Vec<_>, Vec<_>) = visible.partition(|(name, value)| {
        let field = definition.field_position(name).map(|position| &definition.fields[position]);
        matches!((field, value), (Some(field), FieldValue::Text(text)) if field.is_typed() && field.is_removed(text))
    });

    let (voter, ballot) = match Ruling::read_entry(&row.tenant, "") {
        Some((_, StrikeTarget::Ballot(_))) => (None, row.voter),
        _ if definition.is_hidden("voter") => (None, None),
        _ => (row.voter, None),
    };

    let fields = visible.into_iter().map(|(name, value)| {
        let value = match value {
            FieldValue::Missing => serde_json::Value::Null,
            FieldValue::Text(text) => normalized(&text).into(),
            FieldValue::Integer(units) => definition
                .field_position(&name)
                .map_or(units.into(), |field| {
                    definition.fields[field].to_json(units)
                }),
        };
        (name, value)
    });

    BallotRow {
        id: row.id,
        time: row.time,
        verdict: verdict.as_str(),
        voter: voter.map(|voter| normalized(&voter).into_owned()),
        ballot,
        removed: removed.into_iter().map(|(name, _)| name).collect(),
        fields: fields.collect(),
    }
}

#[cfg(test)]
mod tests;
