//! `GET /contests`, `GET /contests/{contest}`, `GET /contests/{contest}/audit`.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contest_records::Catalog;
use contests::{
    Audit, ContestKind, Gate, api::SharedAddress, corrections::Corrections, gate,
    round::strip_round,
};
use futures::{StreamExt as _, TryStreamExt as _, future::join_all, stream};
use jiff::Timestamp;
use serde::Serialize;
use serde_json::value::RawValue;
use task_model::{TenantName, access::Scope};
use utoipa::ToSchema;
use uuid::Uuid;

use super::{
    RoundQuery,
    access::{find_readable, find_role},
    select_round,
};
use crate::{
    TallyService,
    definitions::{CurrentContest, DefinitionCache},
    standings::StandingsReader,
};

/// Number of contests that a list reads at the same time.
const CONCURRENT_READS: usize = 64;

/// A contest in a list.
#[derive(Debug, Serialize, ToSchema)]
pub struct ContestSummary {
    /// Name.
    name: String,
    /// Title.
    title: String,
    /// Kind of ballots: votes or scores.
    kind: ContestKind,
    /// State; only an `open` contest accepts ballots.
    state: gate::ContestState,
    /// True if the contest is closed and its standings are known not to change any more. If nobody reads the standings,
    /// that may take a minute.
    r#final: bool,
    /// Revision of the definition.
    revision: String,
    /// Tenant that created the contest through the API; absent for a contest from a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false)]
    owner: Option<TenantName>,
}

/// A contest.
#[derive(Debug, Serialize, ToSchema)]
pub struct ContestDetails {
    /// Summary, as in a list.
    #[serde(flatten)]
    summary: ContestSummary,
    /// Next time at which it may open or close without a new command.
    #[schema(value_type = Option<String>, format = DateTime)]
    next_change: Option<Timestamp>,
    /// Current and future commands to open or close it.
    gate: Gate,
    /// Id of the installation. Does not change while its records exist.
    #[schema(value_type = String, format = Uuid)]
    installation: Uuid,
    /// True if the caller may open and close the contest, and list its codes.
    manageable: bool,
    /// Address at which phones reach Marea, if the setting `public_url` names it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    public_url: Option<String>,
    /// Details of that address if it is that of `marea up --share`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    shared: Option<SharedAddress>,
    /// True if `ignore_case` also makes typographic quotes and dashes equal plain ones; absent otherwise.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    plain_quotes: bool,
    /// Definition with the fields in the order of its file.
    #[schema(value_type = Object)]
    definition: Box<RawValue>,
}

async fn summarize(
    standings: &StandingsReader,
    contest: &CurrentContest,
    owners: &Catalog,
) -> ContestSummary {
    let definition = &contest.definition;
    let organized = owners.by_name.get(&definition.name);
    ContestSummary {
        name: definition.name.clone(),
        title: definition.title.clone(),
        kind: definition.kind,
        state: contest.find_state(),
        r#final: standings.is_known_final_with_parts(contest).await,
        revision: definition.revision().to_string(),
        owner: organized.map(|contest| contest.tenant.clone()),
    }
}

/// Reads a contest for a list. Skips an invalid record, so that it does not hide the other contests.
async fn read_listed(
    definitions: &DefinitionCache,
    name: &str,
) -> Result<Option<CurrentContest>, blobs::Error> {
    match definitions.read_current(name).await {
        Err(error @ blobs::Error::Corrupt { .. }) => {
            tracing::error!(%error, contest = name, "skipped a contest with an invalid record");
            Ok(None)
        }
        read => read,
    }
}

/// List contests
#[utoipa::path(
    get, path = "/contests", tag = "contests", operation_id = "contests",
    responses(
        (status = 200, description = "The contests that the caller may read, by name.", body = Vec<ContestSummary>),
        Invalid,
        Denied,
    ),
)]
pub async fn list_contests(
    State(tally): State<TallyService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<Vec<ContestSummary>>, HttpError> {
    caller.require_contest_reader()?;

    let definitions = &tally.definitions;
    let mut stored_names = definitions.records.list_contests().await?;
    let catalog = definitions.catalog.read_recent().await?;
    stored_names.retain(|name| !catalog.is_deleted(name));
    let mut names = Vec::from_iter(stored_names.iter().map(|name| strip_round(name)));
    names.sort_unstable();

    let reads = Vec::from_iter(names.iter().map(|name| read_listed(definitions, name)));
    let reads = stream::iter(reads).buffered(CONCURRENT_READS);
    let found: Vec<_> = reads.try_collect().await?;
    let owners = definitions.read_owners(&names).await?;

    let found = found.iter().flatten();
    let readable = found.filter(|contest| find_role(&caller, contest, &owners).is_some());
    let summaries = readable.map(|contest| summarize(&tally.standings, contest, &owners));
    Ok(Json(join_all(summaries).await))
}

/// Show a contest
#[utoipa::path(
    get, path = "/contests/{contest}", tag = "contests", operation_id = "contest",
    params(("contest" = String, Path, description = "Name of the contest.")),
    responses(
        (status = 200, description = "The contest with its definition.", body = ContestDetails),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn show_contest(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<ContestDetails>, HttpError> {
    // Clients that cast ballots need the contest's fields.
    caller
        .require_scope(Scope::Ballots)
        .or_else(|_| caller.require_contest_reader())?;

    let (contest, _) = find_readable(&tally.definitions, &caller, &name).await?;
    let owners = tally.definitions.read_owners(&[&name]).await?;
    let summary = summarize(&tally.standings, &contest, &owners).await;
    let CurrentContest { definition, gate } = contest;

    Ok(Json(ContestDetails {
        manageable: caller.may_manage(summary.owner.as_ref()),
        public_url: tally.find_public_url(),
        shared: tally.find_shared_address(),
        summary,
        next_change: gate.next_change(&definition.open, Timestamp::now()),
        gate,
        installation: tally.context.records.installation_id().await?,
        plain_quotes: definition.has_plain_quotes(),
        definition: RawValue::from_string(definition.canonical_json().to_owned())
            .expect("canonical JSON is JSON"),
    }))
}

/// Audit a contest
///
/// Accounts for every accepted ballot, from one snapshot of the ledger: `received` is always counted + duplicate + over
/// limit + replaced + struck + rulings, and once `settled`, `accepted` is `received` + dead + `lost`. It is not settled
/// while a tally counts earlier ballots. With several instances, it may take a second or two to prove that no ballots
/// are in flight.
#[utoipa::path(
    get, path = "/contests/{contest}/audit", tag = "contests", operation_id = "audit",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    responses(
        (status = 200, description = "The audit.", body = Audit),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn audit_contest(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
) -> Result<Json<Audit>, HttpError> {
    caller.require_contest_reader()?;
    let (current, _) = find_readable(&tally.definitions, &caller, &name).await?;
    let contest = select_round(current, asked.round)?;
    Ok(Json(read_audit(&tally, &contest).await?))
}

/// Audits a round, with its corrections and strikes.
pub(super) async fn read_audit(
    tally: &TallyService,
    contest: &CurrentContest,
) -> Result<Audit, HttpError> {
    let (definition, log_name) = (&contest.definition, contest.log_name());
    let mut audit = tally.audit(&log_name).await?;
    if let Some(counts) = tally.verdicts.read_counts(contest).await? {
        // Otherwise a ballot that is replaced or struck already may be among the counted ones.
        let totals = &mut audit.totals;
        audit.settled &= counts.totals.batches == totals.batches;
        if definition.voters.corrections {
            totals.apply_corrections(&Corrections::read(definition, &counts.counters));
        } else {
            totals.set_aside(counts.totals.struck, counts.totals.rulings);
        }
    }

    let unread = tally.definitions.read_unread(contest).await?;
    (audit.unread, audit.unread_accepted) = (unread.records, unread.is_accepted);

    // Other audits do not depend on the counters.
    let catch_up = &tally.standings.catch_up;
    if catch_up.may_have_gaps(contest).await? {
        let sum = tally.counter_cache.read_counts(&log_name).await?;
        let coverage = catch_up.check_counts(contest, &sum).await?;
        audit.settled &=
            coverage.is_complete() && sum.counts.totals.batches == audit.totals.batches;
    }
    Ok(audit)
}
