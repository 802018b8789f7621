//! `GET /contests/{contest}/ballots`: the ballot log, newest first.

mod hidden_reads;
mod query;
mod secret;

use std::borrow::Cow;

use axum::{
    Json,
    extract::State,
    response::{IntoResponse as _, Response},
};
use ballots::LogQuery;
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::{
    Definition, FieldValue,
    api::{BallotRow, LogPage},
    corrections::LogVerdict,
    spelling::normalized,
    strike::{Ruling, StrikeTarget},
};

pub use hidden_reads::HiddenReads;
use query::{HIDDEN_PARAMETER, asks_for_hidden, parse_query};

use super::{access::find_readable, require_manager};
use crate::{StoreError, TallyService, definitions::CurrentContest, verdicts::judge_by};

/// Show the log of ballots
///
/// Lists ballots, newest first, in pages. Each visible field of the contest is also a filter, for example
/// `?faculty=agronomy`. If a field is named like a parameter, add `fields.`, for example `?fields.limit=3`. A filter
/// finds the ballots that count for the same row: under an earlier name, in another spelling, or among several choices.
/// Every logged ballot appears once, whether it counts or not, and so does each strike by the organizer. Duplicates are
/// not listed.
///
/// A secret vote has one page with all ballots, sorted by content, without ids and times. `id` then finds only a verdict.
/// While the standings are hidden, only the contest's tenant and administrators may read the log.
#[utoipa::path(
    get, path = "/contests/{contest}/ballots", tag = "contests", operation_id = "ballots",
    params(
        ("contest" = String, Path, description = "Name of the contest."),
        ("id" = Option<String>, Query, description = "Only the ballot with this id.", nullable = false),
        ("voter" = Option<String>, Query, description = "Only ballots of this voter. Not available if voters are hidden.", nullable = false),
        ("verdict" = Option<String>, Query, description = "Only ballots with this verdict: `counted`, `over_limit`, `replaced`, `struck`, `late`, `strike` or `restore`. `outcome=counted` has the same effect, unless the contest has a field `outcome` that lists this value. `fields.outcome=counted` always filters by the field.", nullable = false),
        ("since" = Option<String>, Query, description = "Only ballots cast at or after this time (RFC 3339).", nullable = false),
        ("until" = Option<String>, Query, description = "Only ballots cast before this time (RFC 3339).", nullable = false),
        ("of.round" = Option<u32>, Query, description = "Number of a round, from 1. Default: the current one. `round` has the same effect, unless the contest has a field of that name.", nullable = false),
        ("with.hidden" = Option<bool>, Query, description = "`true` adds hidden fields and voters, and a line to the audit log. Needs the scope `admin`, or `contests` for a contest of the token's tenant. Not in a secret vote.", nullable = false),
        ("cursor" = Option<String>, Query, description = "Value of `next` from the previous page.", nullable = false),
        ("limit" = Option<u16>, Query, description = "Rows per page, 1 to 1000. Default: 50. A secret vote ignores it, and refuses it above 1000 ballots.", nullable = false),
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
) -> Result<Response, HttpError> {
    caller.require_contest_reader()?;
    let (current, role) = find_readable(&tally.definitions, &caller, &name).await?;

    let stored = current.definition.clone();
    let has_limit = parameters.iter().any(|(name, _)| name == "limit");
    let with_hidden = asks_for_hidden(&parameters)?;
    let definition = if with_hidden {
        caller.require_organizer()?;
        require_manager(&tally.definitions, &caller, &name).await?;
        let detail = "this vote is secret, so nobody gets its hidden fields";
        let shown = stored.show_hidden();
        Cow::Owned(shown.ok_or_else(|| HttpError::invalid_parameter(HIDDEN_PARAMETER, detail))?)
    } else {
        Cow::Borrowed(&*stored)
    };

    let request = parse_query(&definition, parameters)?;
    let contest = role.select_ballots(current, request.round)?;
    if with_hidden {
        tally
            .hidden_reads
            .record(&tally.context.records, &caller, &contest, &request.query)
            .await?;
    }

    let search = LogSearch {
        tally,
        contest,
        query: request.query,
        verdict: request.verdict,
    };
    if definition.is_secret() {
        return secret::list_anonymously(search, has_limit).await;
    }
    Ok(Json(search.read_page(&definition).await?).into_response())
}

/// A search in the log of one round.
struct LogSearch {
    tally: TallyService,
    contest: CurrentContest,
    query: LogQuery,
    verdict: Option<LogVerdict>,
}

impl LogSearch {
    /// Reads the page at the query's cursor. `definition` decides what is hidden.
    async fn read_page(&self, definition: &Definition) -> Result<LogPage, HttpError> {
        let Self { contest, query, .. } = self;
        let log = &self.tally.stores.ballots;
        let page = log.query_log(&contest.log_name(), query).await;
        let page = page.map_err(|error| explain_search_failure(&definition.name, &error))?;

        let counts = self.tally.verdicts.read_counts(contest).await?;
        let counts = counts.unwrap_or_default();
        let judge = judge_by(definition, &counts);

        let mut ballots = Vec::new();
        for mut row in page.rows {
            let verdict = judge(&row);
            if verdict == LogVerdict::Struck && definition.hides_struck_values() {
                // A match would reveal the value, too.
                if !query.fields.is_empty() {
                    continue;
                }
                row.values.clear();
            }
            if self.verdict.is_none_or(|wanted| wanted == verdict) {
                ballots.push(show_ballot(definition, row, verdict));
            }
        }
        let next = page.next;
        Ok(LogPage { ballots, next })
    }
}

pub(super) fn explain_search_failure(contest: &str, error: &ballots::Error) -> HttpError {
    if error.is_invalid_cursor() {
        let detail = "expected the value of `next` from the previous page";
        return HttpError::invalid_parameter("cursor", detail);
    }
    if error.is_migrating() {
        return StoreError::from(error.clone()).into();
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

fn show_ballot(
    definition: &Definition,
    row: ballots::LoggedBallot,
    verdict: LogVerdict,
) -> BallotRow {
    // Rows keep the fields of their own revision. A field that the contest no longer has may have been hidden, so it is
    // not shown.
    let values = row.values.into_iter();
    let visible = values.filter(|(name, _)| definition.shows_field(name));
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
            FieldValue::Integer(units) => match definition.field_position(&name) {
                Some(field) => definition.fields[field].to_json(units),
                None => units.into(),
            },
        };
        (name, value)
    });

    BallotRow {
        id: Some(row.id),
        time: Some(row.time),
        verdict: verdict.as_str(),
        voter: voter.map(|voter| normalized(&voter).into_owned()),
        ballot,
        removed: removed.into_iter().map(|(name, _)| name).collect(),
        fields: fields.collect(),
    }
}
