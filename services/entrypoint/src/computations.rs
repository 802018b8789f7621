//! `POST /swj` and `PUT /swj/{id}`: run a split computation, whose manifests Marea writes.

mod body;
mod command_runs;
mod hash;
mod parameters;

use axum::{
    extract::{Request, State},
    response::Response,
};
use bootstrap::{
    Caller, Context, HttpError,
    http::{Path, Query},
};
use computation::{
    Computation, JobStart, check_worker_limit, has_split, is_computation, read_run_spec,
    write_manifests, write_next_run,
};
use task_history::{History, RecordReader};
use task_model::{
    Action, Command, Problem, Revision, SourceFile, TaskId, TaskKey, TaskName, TaskServer, Tenant,
    access::Scope, api::Accepted, record::Ending,
};

pub use self::command_runs::CommandRunWriter;
use self::{
    body::{AnyComputation, ComputationForm, SentComputation, read_computation},
    command_runs::Place,
    hash::hash_sent_computation,
    parameters::{RerunQuery, RunQuery},
};
use crate::{
    EntrypointService,
    accepted::respond_accepted,
    command::Origin,
    error_responses::{BodyErrors, ChangeErrors, CommandErrors, ComputationErrors, CreationErrors},
    next_command::NextCommand,
    parameters::read_idempotency_key,
    plan::DryRunResult,
    read::take_files,
    submit::NewTask,
    target::resolve_target,
    task_reads::{read_history, read_recent_history, task_finder},
};

/// Run a computation
///
/// Writes the manifests of a computation, and submits them as a new task. The computation is either one command that
/// runs for each piece (`command` or `shell`), or a splitter, workers and a joiner (`work`). The task can be read,
/// changed, reverted and deleted like any other.
#[utoipa::path(
    post, path = "/swj", tag = "tasks", operation_id = "run",
    params(
        RunQuery,
        ("Idempotency-Key" = Option<String>, Header, description = "Within 24 h, a request with the same key, parameters and body counts as the same request.", min_length = 1, max_length = 255, pattern = "^[!-~]+$", nullable = false),
    ),
    request_body(
        description = "The computation, alone or with input files as multipart.",
        content((AnyComputation = "application/json"), (ComputationForm = "multipart/form-data")),
    ),
    responses(
        (status = 200, description = "Result of a dry run.", body = DryRunResult),
        (status = 202, description = "Stored and confirmed by a quorum. The task will run.", body = Accepted, headers(("Location" = String, description = "Status of the task."))),
        ComputationErrors,
        CommandErrors,
        BodyErrors,
        CreationErrors,
    ),
)]
pub async fn run_computation(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(query): Query<RunQuery>,
    request: Request,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    let options = query.revision_options(&service.targets)?;
    let idempotency_key = read_idempotency_key(request.headers())?.map(str::to_owned);
    let origin = Origin::new(caller, request.headers());
    let sent = read_computation(request).await?;

    let name = sent.name().clone();
    let computation_hash = Some(hash_sent_computation(&sent));
    let tenant = &origin.caller.tenant;
    let mut secrets = None;
    let files = match sent {
        SentComputation::Command(sent) => {
            secrets = sent.secrets.clone();
            let place = Place {
                tenant,
                target: &options.target,
                last: None,
                is_dry_run: query.dry_run,
            };
            Box::pin(service.command_runs.write_command_run(*sent, place)).await?
        }
        SentComputation::Programs(computation) => {
            let computation = choose_servers(&service.context, *computation, &[]);
            accept_files(write_manifests(&computation), &computation, tenant)?
        }
    };

    let task = NewTask {
        name: Some(name.clone()),
        files,
        options,
        idempotency_key,
        computation_hash,
        secrets,
    };
    let response = if query.dry_run {
        service.writer.plan_task(&origin.caller, task).await
    } else {
        service
            .writer
            .store_task(&origin, task)
            .await
            .map(respond_accepted)
    };
    match response {
        Err(error) if error.code() == "name-taken" => {
            Err(explain_taken_name(&service.context, error, &origin.caller, &name).await)
        }
        response => response,
    }
}

/// Run a computation again
///
/// Creates the next revision of a task that runs a computation. Of a command, only the pieces run that have no valid
/// result. A splitter and a joiner run again if anything has changed that may change the result.
#[utoipa::path(
    put, path = "/swj/{id}", tag = "tasks", operation_id = "rerun",
    params(
        ("id" = String, Path, description = "Id or name of the task, or the end of its id."),
        RerunQuery,
        ("If-Match" = Option<String>, Header, description = "Revision that must be the latest one.", pattern = "^([0-9]{1,6}|\"[0-9]{1,6}\"|\\*)$", nullable = false),
        ("Idempotency-Key" = Option<String>, Header, description = "Within 24 h, a request with the same key, parameters and body counts as the same request.", min_length = 1, max_length = 255, pattern = "^[!-~]+$", nullable = false),
    ),
    request_body(
        description = "The computation, alone or with input files as multipart. It has the name of the task.",
        content((AnyComputation = "application/json"), (ComputationForm = "multipart/form-data")),
    ),
    responses(
        (status = 200, description = "Result of a dry run.", body = DryRunResult),
        (status = 202, description = "Stored and confirmed by a quorum. The command will run.", body = Accepted, headers(("Location" = String, description = "Status of the task."))),
        ComputationErrors,
        (status = 409, description = "The task runs no computation, is being deleted, is in another cluster than `target`, or is being changed by other requests."),
        CommandErrors,
        BodyErrors,
        ChangeErrors,
    ),
)]
pub async fn rerun_computation(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<RerunQuery>,
    request: Request,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    let mut options = query.revision_options(&service.targets)?;
    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;

    let headers = request.headers().clone();
    let origin = Origin::new(caller, &headers);
    let sent = read_computation(request).await?;
    let computation_hash = Some(hash_sent_computation(&sent));
    let tenant = &origin.caller.tenant;

    let (history, command) = read_recent_history(&service.context, &key).await?;
    let last = read_last_run(&history, command.clone(), &sent).await?;

    let mut secrets = None;
    let sources = match sent {
        SentComputation::Command(sent) => {
            secrets = sent
                .secrets
                .clone()
                .or_else(|| sent.run.options.secret.is_empty().then(Default::default));
            // The number of Deployments changes with the sizes of workers.
            options.confirm_prune = true;
            let target = resolve_target(&history, &command, options.clone())
                .await?
                .target;
            let place = Place {
                tenant,
                target: &target,
                last: Some((&key, &last)),
                is_dry_run: query.dry_run,
            };
            Box::pin(service.command_runs.write_command_run(*sent, place)).await?
        }
        SentComputation::Programs(computation) => {
            let computation = choose_servers(&service.context, *computation, &last);
            let after_workers =
                has_completed_splitter(&service.context, &key, &history, &computation.name).await?;
            // Used only if something has changed since the last run. Must then differ from the texts of all earlier
            // runs, because Marea never repeats a Job.
            let start = JobStart {
                text: Some(TaskId::new().suffix()),
                after_workers,
            };
            accept_files(
                write_next_run(&computation, &last, start),
                &computation,
                tenant,
            )?
        }
    };

    let action = Action::Apply { sources };
    let next = NextCommand {
        computation_hash,
        secrets,
        ..NextCommand::new(action, options, &headers)?
    };
    if query.dry_run {
        return service
            .writer
            .plan_command(&origin.caller, &key, next)
            .await;
    }
    service
        .writer
        .add_command(&origin, &key, next)
        .await
        .map(respond_accepted)
}

/// Returns the manifests of a computation if the tenant may run it.
fn accept_files(
    written: Result<Vec<SourceFile>, Vec<Problem>>,
    computation: &Computation,
    tenant: &Tenant,
) -> Result<Vec<SourceFile>, HttpError> {
    let limit_problem = check_worker_limit(computation.workers, tenant.max_replicas);
    let Some(problem) = limit_problem else {
        return written.map_err(invalid_computation);
    };
    let problems = std::iter::once(problem).chain(written.err().into_iter().flatten());
    Err(invalid_computation(problems.collect()))
}

fn invalid_computation(problems: Vec<Problem>) -> HttpError {
    let first = problems
        .first()
        .map(|problem| format!("`{}`: {}", problem.field, problem.message));
    HttpError::bad_request("invalid-json", first.unwrap_or_default()).with_problems(problems)
}

/// Chooses the servers of a computation that names none, from those of this installation. The manifests contain the
/// choice, so a revert uses the same servers.
fn choose_servers(context: &Context, computation: Computation, last: &[SourceFile]) -> Computation {
    let offered = TaskServer::ALL
        .into_iter()
        .filter(|server| context.platform.offers(*server));
    computation.choose_needs(offered, last)
}

/// Returns the error about a taken name with the route that runs a computation again. The original error names the
/// route for manifests.
async fn explain_taken_name(
    context: &Context,
    error: HttpError,
    caller: &Caller,
    name: &TaskName,
) -> HttpError {
    let Ok(key) = task_finder(context, &caller.tenant.name)
        .find(name.as_str())
        .await
    else {
        return error;
    };
    // The name may have been claimed by a request that has not stored its task.
    if read_history(&context.records, &key).await.is_err() {
        return error;
    }

    let id = key.id;
    let detail = format!(
        "task {id} already has the name `{name}`; run it again with PUT /swj/{id}, choose another name, or delete \
         the task first"
    );
    let problem = Problem::error("name_taken", detail.clone()).at("name");
    HttpError::conflict("name-taken", detail)
        .with_problems(vec![problem])
        .with_task(id)
}

/// Returns true if a splitter of the task has completed. The queue of its pieces exists then.
async fn has_completed_splitter(
    context: &Context,
    key: &TaskKey,
    history: &History<'_>,
    name: &TaskName,
) -> Result<bool, HttpError> {
    let mut outcomes = RecordReader::for_outcomes(history);
    for (revision, _) in history.existing_records_below(Revision::MAX) {
        let outcome = outcomes.read(revision).await?;
        if outcome
            .is_some_and(|outcome| outcome.live.is_some() || has_split(name, &outcome.objects))
        {
            return Ok(true);
        }
    }

    // A run in progress has no outcome yet.
    let status = context.states.read_recent_status(key).await?;
    Ok(status.is_some_and(|status| has_split(name, &status.objects)))
}

/// Returns the manifests of the last run; none if the stored result of a joiner may belong to others, so that the
/// Jobs have to run again.
///
/// # Errors
/// Fails if the task has another name or runs no computation. Replacing any other task would delete its objects.
async fn read_last_run(
    history: &History<'_>,
    last: Command,
    sent: &SentComputation,
) -> Result<Vec<SourceFile>, HttpError> {
    let id = last.task;
    if last.name != *sent.name() {
        let message = format!("expected `{}`, the name of the task", last.name);
        return Err(invalid_computation(vec![
            Problem::error("invalid_name", message).at("name"),
        ]));
    }

    let (source, revisions) = history.follow_reverts(last).await?;
    let name = sent.name();
    let is_deleted = source.action == Action::Delete;
    let files = take_files(source)?;

    // If the task is being deleted, `add_command` refuses the request and explains that.
    let is_command = matches!(sent, SentComputation::Command(..));
    let runs_command = read_run_spec(&files).is_some();
    let runs_programs = is_computation(name, &files);
    if !is_deleted
        && !(if is_command {
            runs_command
        } else {
            runs_programs
        })
    {
        let what = if runs_command || runs_programs {
            "a computation of the other form"
        } else {
            "no computation"
        };
        let detail =
            format!("the task `{name}` runs {what}; choose another name, or delete the task first");
        return Err(HttpError::conflict("name-taken", detail).with_task(id));
    }

    Ok(
        if is_command || has_matching_result(history, revisions).await? {
            files
        } else {
            vec![]
        },
    )
}

/// Returns true if the stored result belongs to the manifests of the last command, or will belong to them when the
/// computation is done. After a failure or a return to earlier manifests, it may belong to others. `revisions` lead from
/// the last command to the one that contains the manifests.
async fn has_matching_result(
    history: &History<'_>,
    revisions: Vec<Revision>,
) -> Result<bool, HttpError> {
    // New credentials are a revert to the revision just before, which keeps the manifests.
    if revisions.windows(2).any(|pair| pair[0] != pair[1] + 1) {
        return Ok(false);
    }

    let outcomes = history.outcomes(revisions).await?;
    Ok(outcomes
        .iter()
        .all(|outcome| matches!(outcome.ending, Ending::Applied | Ending::Superseded)))
}
