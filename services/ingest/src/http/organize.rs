//! Lets organizers create, change and withdraw contests, and get their codes.

use std::sync::Arc;

use axum::{
    Json,
    extract::{Request, State},
    http::{HeaderMap, StatusCode, header},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        CURL_HINT, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid, RefusedBody},
        has_media_type, is_form, lacks_line_breaks, read_body,
    },
    trace,
};
use contests::{
    Definition,
    api::{Codes, ContestFiles, StoredContest},
    definition::{OpenPeriod, VoterProof},
    gate::GATE_LEASE,
    templates::TemplateAnswers,
};
use serde::Deserialize;
use task_model::{Problem, access::Scope, encoding};
use utoipa::IntoParams;

use super::gate::{PROPAGATION_TIME, wait_until_followed};
use crate::{
    active_contests::{ActiveContest, ContestAbsence, ContestChange, refuse_contest},
    admission::explain_absence,
    service::Ingest,
};

/// Maximum number of codes per response.
const MAX_LISTED_CODES: u32 = 10_000;

bootstrap::error_responses! {
    /// Response of operations that change a contest.
    NameTaken { 409 => "The name belongs to a file or to another tenant." }
}

/// Options for storing a contest.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PutOptions {
    /// True to check everything and store nothing.
    dry_run: bool,
    /// True to refuse the request if the contest exists.
    create: bool,
}

/// Create or change a contest
///
/// The contest belongs to the tenant of the token that creates it, which needs the scope `contests` or `admin`. The
/// response arrives after about a second, when all processes know the contest, or after three if its schedule
/// closes it. A name that a file has used belongs to files.
#[utoipa::path(
    put, path = "/contests/{contest}", tag = "contests", operation_id = "put_contest",
    params(("contest" = String, Path, description = "Name of the contest."), PutOptions, ("If-Match" = Option<String>, Header, description = "Revision that the contest must still have, in quotes. Without it, earlier renames and removals stay, and so do choices that were added with it.", nullable = false)),
    request_body(
        description = "The answers for a template, or a contest file of at most 64 KiB.",
        content((TemplateAnswers = "application/json"), (String = "application/yaml")),
    ),
    responses(
        (status = 200, description = "The contest is stored.", body = StoredContest),
        Invalid,
        Denied,
        Absent,
        RefusedBody,
        NameTaken,
        (status = 412, description = "The contest has another revision than `If-Match` names."),
        (status = 422, description = "The contest is invalid, or does not fit its ballots; `errors` lists all problems."),
    ),
)]
pub(super) async fn put_contest(
    State(ingest): State<Ingest>,
    caller: Caller,
    Path(name): Path<String>,
    Query(options): Query<PutOptions>,
    request: Request,
) -> Result<Json<StoredContest>, HttpError> {
    caller.require_organizer()?;

    let expected = request
        .headers()
        .get(header::IF_MATCH)
        .map(|tag| String::from_utf8_lossy(tag.as_bytes()).into_owned());
    let expected_revision = expected
        .as_deref()
        .map(|tag| tag.trim_matches('"'))
        .filter(|tag| *tag != "*");
    let traceparent = &trace::request_traceparent(request.headers());

    let existing = ingest.load_contest(&name).await?;
    let (definition, mut warnings) =
        read_definition(&existing, &name, options.create, request).await?;

    let change = ContestChange {
        caller: &caller,
        traceparent,
        is_dry_run: options.dry_run,
        must_be_new: options.create,
        expected_revision,
    };
    let stored = Box::pin(ingest.0.contests.organize(&name, Some(&definition), change)).await?;
    let created = stored.before.is_none();
    let revision = stored.after.revision.unwrap_or(definition.revision());
    warnings.extend(stored.notes);

    if let Ok(existing) = &existing {
        let left_out = definition.warn_about_earlier_ballots(&existing.definition);
        // The change is stored, so a failure must not hide the warnings.
        if !left_out.is_empty()
            && ingest
                .0
                .contests
                .has_ballots(&existing.log_name())
                .await
                .unwrap_or(true)
        {
            warnings.extend(left_out);
        }
    }

    if !options.dry_run {
        let action = if created {
            "contest.created"
        } else {
            "contest.changed"
        };
        let detail = format!("revision {revision}");
        caller
            .record_change(&ingest.0.context.records, action, &name, &detail)
            .await;

        let has_schedule = |definition: &Definition| definition.open != OpenPeriod::default();
        match existing {
            Ok(existing) if has_schedule(&definition) || has_schedule(&existing.definition) => {
                wait_until_followed(&existing.known_gate().gate, &definition.open).await;
            }
            _ => tokio::time::sleep(PROPAGATION_TIME).await,
        }
    }

    Ok(Json(StoredContest {
        contest: name,
        revision: revision.to_string(),
        created,
        warnings,
    }))
}

async fn read_definition(
    existing: &Result<Arc<ActiveContest>, ContestAbsence>,
    name: &str,
    must_be_new: bool,
    request: Request,
) -> Result<(Definition, Vec<Problem>), HttpError> {
    let is_template = has_media_type(request.headers(), &["application/json"]);
    if !is_template
        && !has_media_type(
            request.headers(),
            &["application/yaml", "application/x-yaml", "text/yaml"],
        )
    {
        let expected = "expected a file as application/yaml, or the answers for a template as application/json";
        let detail = if is_form(request.headers()) {
            format!("{expected}; {CURL_HINT}")
        } else {
            expected.to_owned()
        };
        return Err(HttpError::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "unsupported-media-type",
            detail,
        ));
    }

    let body = read_body(request).await?;
    let text = encoding::decode_text(&body)
        .map_err(|e| HttpError::bad_request("not-utf8", format!("line {}: {e}", e.line)))?;
    let text = encoding::strip_byte_order_mark(&text);

    let parsed = if is_template {
        let answers = serde_json::from_str::<TemplateAnswers>(text);
        let mut answers =
            answers.map_err(|error| HttpError::bad_request("invalid-json", error.to_string()))?;
        match existing {
            _ if must_be_new => {}
            Ok(existing) => answers.keep_rules_of(&existing.definition),
            // The contest may exist, and would lose its rules.
            Err(ContestAbsence::Loading) => {
                return Err(explain_absence(name, ContestAbsence::Loading));
            }
            Err(_) => {}
        }
        answers
            .to_definition(name)
            .map(|definition| (definition, vec![]))
    } else {
        Definition::parse_with_warnings(text)
    };
    let (definition, warnings) = match parsed {
        Ok(parsed) => parsed,
        Err(problems) if lacks_line_breaks(text) => {
            let detail = format!("the contest is invalid; {CURL_HINT}");
            return Err(HttpError::unprocessable("invalid-contest", detail).with_problems(problems));
        }
        Err(problems) => return Err(refuse_contest(problems)),
    };

    if definition.name != name {
        let message = format!(
            "the file defines `{}`, so send it to that name",
            definition.name
        );
        return Err(refuse_contest(vec![
            Problem::error("contradiction", message).at("name"),
        ]));
    }

    Ok((definition, warnings))
}

/// Withdraw a contest
///
/// The contest accepts no more ballots, and its page for phones disappears. Its ballots, standings and name stay with
/// the tenant; storing it again brings it back. To withdraw a contest from a file, remove the file.
#[utoipa::path(
    delete, path = "/contests/{contest}", tag = "contests", operation_id = "withdraw_contest",
    params(("contest" = String, Path, description = "Name of the contest.")),
    responses(
        (status = 204, description = "The contest is withdrawn."),
        Invalid,
        Denied,
        Absent,
        NameTaken,
    ),
)]
pub(super) async fn withdraw_contest(
    State(ingest): State<Ingest>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    headers: HeaderMap,
) -> Result<StatusCode, HttpError> {
    caller.require_organizer()?;

    let traceparent = &trace::request_traceparent(&headers);
    let change = ContestChange {
        caller: &caller,
        traceparent,
        is_dry_run: false,
        must_be_new: false,
        expected_revision: None,
    };
    Box::pin(ingest.0.contests.organize(&name, None, change)).await?;

    caller
        .record_change(&ingest.0.context.records, "contest.withdrawn", &name, "")
        .await;
    tokio::time::sleep(GATE_LEASE).await;
    Ok(StatusCode::NO_CONTENT)
}

/// Numbers of the wanted codes.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CodeRange {
    /// Number of the first code, up to a million. Default: 1.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1, maximum = 1_000_000)]
    from: Option<u32>,
    /// Number of codes.
    #[param(minimum = 1, maximum = 10_000)]
    count: u32,
}

/// List codes of a contest
///
/// For contests with `audience.voters: code`. A number always has the same code, so ask for further codes with `from`.
#[utoipa::path(
    get, path = "/contests/{contest}/codes", tag = "contests", operation_id = "codes",
    params(("contest" = String, Path, description = "Name of the contest."), CodeRange),
    responses((status = 200, description = "The codes.", body = Codes), Invalid, Denied, Absent),
)]
pub(super) async fn list_codes(
    State(ingest): State<Ingest>,
    caller: Caller,
    Path(name): Path<String>,
    Query(CodeRange { from, count }): Query<CodeRange>,
) -> Result<([(&'static str, &'static str); 1], Json<Codes>), HttpError> {
    let contest = ingest.find_managed_contest(&name, &caller).await?;

    let from = from.unwrap_or(1);
    if contest
        .definition
        .audience
        .is_none_or(|audience| audience.voters != VoterProof::Code)
    {
        return Err(HttpError::not_found(format!(
            "`{name}` has no codes, because its `audience.voters` is not `code`"
        )));
    }
    if !(1..=MAX_LISTED_CODES).contains(&count) {
        return Err(HttpError::invalid_parameter(
            "count",
            format!("expected 1 to {MAX_LISTED_CODES}"),
        ));
    }
    if !(1..=audience::MAX_CODES + 1 - count).contains(&from) {
        return Err(HttpError::invalid_parameter(
            "from",
            format!("codes have the numbers 1 to {}", audience::MAX_CODES),
        ));
    }

    tracing::info!(
        contest = name,
        from,
        count,
        actor = caller.actor,
        "codes listed"
    );
    let codes = (from..from + count)
        .map(|number| contest.signer.create_code(number))
        .collect();
    let public_url = ingest.find_public_url();
    Ok((
        [("cache-control", "no-store")],
        Json(Codes {
            from,
            codes,
            public_url,
        }),
    ))
}

/// List problems of contest files
///
/// Needs the scope `admin`. The last valid version of such a file stays in force.
#[utoipa::path(
    get, path = "/contest-files", tag = "contests", operation_id = "contest_files",
    responses((status = 200, description = "The problems.", body = ContestFiles), Invalid, Denied),
)]
pub(super) async fn list_file_problems(
    State(ingest): State<Ingest>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<ContestFiles>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    Ok(Json(ContestFiles {
        problems: ingest.0.contests.list_problems(),
    }))
}
