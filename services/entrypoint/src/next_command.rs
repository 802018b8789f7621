//! Creates the next command of an existing task.

use std::{ops::RangeInclusive, sync::Arc};

use axum::{
    http::{HeaderMap, StatusCode},
    response::Response,
};
use bootstrap::{Caller, Context, HttpError};
use computation::SecretValues;
use futures::TryStreamExt as _;
use manifests::annotations::COMPUTATION;
use task_history::{History, republish_commands};
use task_model::{
    Action, Command, Options, Problem, Rendered, Revision, State, TaskKey, Tenant, api::Accepted,
};
use task_records::Records;

use crate::{
    command::Origin,
    idempotency::{bind_idempotency_key, explain_removed_request, hash_key, hash_request},
    lasting_options::inherit_options,
    lifetime::set_lifetime,
    parameters::{read_idempotency_key, read_if_match},
    plan::{PlanSubject, is_moving_in, request_plan},
    release_acts::{add_approver, note_failure},
    secrets::replace_secrets,
    target::resolve_target,
    task_reads::{check_key, read_history, read_recent_history},
    task_writer::TaskWriter,
};

/// Maximum number of attempts to get the next revision number. After that, the client gets a 409 and has to try again.
/// Each lost attempt means that another command got the number, so this many commands may arrive at once.
const MAX_ATTEMPTS: usize = 64;

/// Maximum number of revisions or Jobs in an error message.
const MAX_LISTED: usize = 20;

/// A command for an existing task.
pub struct NextCommand {
    /// Requested action.
    pub action: Action,
    /// Options of the revision.
    pub options: Options,
    /// Revision that must be the latest one, if the client requires it.
    pub if_match: Option<Revision>,
    /// Idempotency key of the request.
    pub idempotency_key: Option<String>,
    /// Hash of the computation, if the request contains one. A repeated request has the same hash, but its files may
    /// differ, because Marea generates them and they also depend on the last run.
    pub computation_hash: Option<String>,
    /// Values that replace the secrets of the computation.
    pub secrets: Option<SecretValues>,
}

impl NextCommand {
    /// Reads the conditions from the request's headers.
    pub fn new(action: Action, options: Options, headers: &HeaderMap) -> Result<Self, HttpError> {
        let idempotency_key = read_idempotency_key(headers)?.map(str::to_owned);
        Ok(Self {
            action,
            options,
            if_match: read_if_match(headers)?,
            idempotency_key,
            computation_hash: None,
            secrets: None,
        })
    }

    fn hash_change(&self, key: &TaskKey) -> String {
        let matched = self.if_match.map(|n| n.to_string()).unwrap_or_default();
        if let Some(hash) = &self.computation_hash {
            return hash_request(
                &format!("rerun {} {matched} {hash}", key.id),
                &self.options,
                &[],
            );
        }

        match &self.action {
            Action::Apply { sources } => hash_request(
                &format!("replace {} {matched}", key.id),
                &self.options,
                sources,
            ),
            Action::Revert { to } => hash_request(
                &format!("revert {} {to} {matched}", key.id),
                &self.options,
                &[],
            ),
            Action::Delete => {
                hash_request(&format!("delete {} {matched}", key.id), &self.options, &[])
            }
        }
    }
}

impl TaskWriter {
    /// Stores and publishes the task's next command.
    ///
    /// An idempotency key is bound to the lowest revision number that its command can have. If another command gets
    /// that number first, this one takes a later number. Every command contains the hash of its key, so a repeated
    /// request searches for that hash, from the lowest number on, before it creates a command.
    pub async fn add_command(
        &self,
        origin: &Origin,
        key: &TaskKey,
        next: NextCommand,
    ) -> Result<Accepted, HttpError> {
        let (mut history, mut last) = Box::pin(read_history_for(&self.context, key, &next)).await?;
        let lowest_revision = match &next.idempotency_key {
            Some(sent) => {
                bind_idempotency_key(
                    &self.context.records,
                    &key.tenant,
                    sent,
                    &next.hash_change(key),
                    key.id,
                    last.revision + 1,
                )
                .await?
                .revision
            }
            None => last.revision + 1,
        };

        for _ in 0..MAX_ATTEMPTS {
            if let Some(stored) = find_stored_command(
                &self.context.records,
                key,
                &next,
                lowest_revision..=last.revision,
            )
            .await?
            {
                return self.commands.publish_and_wait(&stored).await;
            }

            if next
                .if_match
                .is_some_and(|expected| expected < last.revision)
            {
                // The client cannot learn of a command whose message was lost, and would be refused until the next sweep.
                let unprocessed = history.unprocessed_above(last.revision - 1);
                if let Err(error) =
                    republish_commands(&*self.context.bus, &self.context.records, key, &unprocessed)
                        .await
                {
                    tracing::warn!(task.id = %key.id, %error, "unprocessed command not published again");
                }
            }
            let options = resolve_options(&history, &next, &last).await?;
            self.check_cost(&origin.caller, key, &history, &next)
                .await?;

            if last.action == Action::Delete && !deletes_more(&history, &options, &last).await? {
                return self.repeat_deletion(&history, &last).await;
            }

            let action = next.action.clone();
            let mut command = origin.new_command(
                key.id,
                last.name.clone(),
                last.revision + 1,
                action,
                options,
            );
            if command.action != Action::Delete {
                command.no_rotation_since =
                    Some(Box::pin(history.find_last_possible_rotation(&last)).await);
            }
            let is_new =
                command.options.take_over && history.live_below(command.revision).await?.is_none();
            command.options.upgrade = last.options.upgrade
                || (is_new
                    && Box::pin(is_moving_in(&self.applier, &origin.caller, &command)).await?);
            set_lifetime(&self.context.records, &mut command).await?;
            add_approver(&self.context.records, &mut command).await?;
            let command = Command {
                idempotency: next.idempotency_key.as_deref().map(hash_key),
                ..command
            };

            if let Some(values) = &next.secrets {
                replace_secrets(&self.context.records, &self.applier, key, values).await?;
            }
            if self.commands.store_command(&command).await? {
                Box::pin(note_failure(&self.context, key, command.revision)).await;
                return self.commands.publish_and_wait(&command).await;
            }

            (history, last) = Box::pin(read_history_for(&self.context, key, &next)).await?;
        }

        Err(HttpError::conflict(
            "contended",
            "other requests are changing the task; try again",
        ))
    }

    /// Returns the changes that the task's next command would make. Fails if [`Self::add_command`] would refuse it.
    pub async fn plan_command(
        &self,
        caller: &Caller,
        key: &TaskKey,
        next: NextCommand,
    ) -> Result<Response, HttpError> {
        let (history, last) = Box::pin(read_history_for(&self.context, key, &next)).await?;
        let options = resolve_options(&history, &next, &last).await?;
        self.check_cost(caller, key, &history, &next).await?;

        let options = Options {
            upgrade: last.options.upgrade,
            ..options
        };
        let deletes = next.action == Action::Delete;
        let (files, revision) = match next.action {
            Action::Apply { sources } => (sources, None),
            Action::Revert { to } => check_key(&self.context.records, key, to)
                .await
                .map(|()| (vec![], Some(to)))?,
            Action::Delete => (vec![], None),
        };

        let subject = PlanSubject {
            task: Some(key.id),
            name: Some(last.name),
            files,
            options,
            revision,
            deletes,
        };
        request_plan(&self.applier, caller, subject).await
    }

    /// Returns 403 if the command starts work for which the tenant has no budget left.
    async fn check_cost(
        &self,
        caller: &Caller,
        key: &TaskKey,
        history: &History<'_>,
        next: &NextCommand,
    ) -> Result<(), HttpError> {
        match &next.action {
            _ if next.computation_hash.is_some() => self.budgets.check_budget(&caller.tenant).await,
            Action::Apply { sources } => {
                Box::pin(self.budgets.check_growth(
                    &caller.tenant,
                    key.id,
                    history,
                    sources,
                    &next.options,
                ))
                .await
            }
            Action::Revert { .. } | Action::Delete => Ok(()),
        }
    }

    /// Publishes a deletion again, unless the task is already deleted. A repeated deletion is not stored.
    async fn repeat_deletion(
        &self,
        history: &History<'_>,
        last: &Command,
    ) -> Result<Accepted, HttpError> {
        if history.is_deleted().await? {
            return Ok(Accepted::new(last, State::RolledBack));
        }
        self.commands.publish_and_wait(last).await
    }

    /// Deletes a task in the name of `actor`. Returns false if another command has arrived after `last`. Publishes a
    /// stored deletion again.
    pub async fn delete_for_server(&self, last: &Command, actor: &str) -> Result<bool, HttpError> {
        let tenant = Arc::new(Tenant {
            name: last.tenant.clone(),
            ..Tenant::local()
        });
        let origin = Origin {
            caller: Caller {
                tenant,
                scopes: [].into(),
                actor: actor.to_owned(),
            },
            traceparent: bootstrap::trace::begin_trace(),
        };
        let deletion = NextCommand {
            action: Action::Delete,
            options: Options {
                keep_objects: last.action == Action::Delete && last.options.keep_objects,
                ..Options::default()
            },
            if_match: Some(last.revision),
            idempotency_key: None,
            computation_hash: None,
            secrets: None,
        };

        match self.add_command(&origin, &last.key(), deletion).await {
            Err(error) if error.status() == StatusCode::PRECONDITION_FAILED => Ok(false),
            deleted => deleted.map(|_| true),
        }
    }
}

/// Returns the options of the next command, if the task may get it now.
async fn resolve_options(
    history: &History<'_>,
    next: &NextCommand,
    last: &Command,
) -> Result<Options, HttpError> {
    check_conditions(history, next, last).await?;
    let options = inherit_options(history, last, &next.action, next.options.clone()).await?;
    if next.action == Action::Delete {
        check_deletion(history, &options, last).await?;
    }
    resolve_target(history, last, options).await
}

/// Returns true if a deletion asks for data that the `last` one keeps.
async fn deletes_more(
    history: &History<'_>,
    options: &Options,
    last: &Command,
) -> Result<bool, HttpError> {
    let outcome = history.outcome(last.revision).await?;
    // What has held a definition or a Namespace may be gone by now.
    let tries_again = options.prune_cluster_wide && outcome.is_some();
    let has_kept = outcome.is_none_or(|outcome| !outcome.kept.is_empty());
    let asks_more = (options.prune_volumes && !last.options.prune_volumes)
        || (options.prune_cluster_wide && !last.options.prune_cluster_wide);
    Ok((asks_more || tries_again) && has_kept)
}

/// Checks that the command fits the task's last one.
async fn check_conditions(
    history: &History<'_>,
    next: &NextCommand,
    last: &Command,
) -> Result<(), HttpError> {
    if next.if_match.is_some_and(|n| n != last.revision) {
        let detail = format!(
            "the latest revision is {}; check it before you replace it",
            last.revision
        );
        return Err(HttpError::new(
            StatusCode::PRECONDITION_FAILED,
            "precondition-failed",
            detail,
        ));
    }

    match (&next.action, &last.action) {
        (Action::Delete, _) => Ok(()),
        (_, Action::Delete) => {
            let detail = "the task is deleted or being deleted; submit the files as a new task";
            Err(HttpError::conflict("rolled-back", detail))
        }
        (Action::Revert { to }, _) => {
            check_revert(history, *to).await?;
            let Some(job) = &next.options.rerun else {
                return Ok(());
            };
            check_rerun(&history.rendered(*to).await?.unwrap_or_default(), job)
        }
        (Action::Apply { .. }, _) if next.options.rerun.is_some() => {
            Err(HttpError::invalid_parameter(
                "rerun",
                "new files and images cannot be combined with it",
            ))
        }
        (Action::Apply { .. }, _) => Ok(()),
    }
}

/// Checks that a deletion can keep the objects if it asks to, and that it agrees with one in progress.
async fn check_deletion(
    history: &History<'_>,
    options: &Options,
    last: &Command,
) -> Result<(), HttpError> {
    let is_repeated = last.action == Action::Delete;
    if (options.prune_volumes || options.prune_cluster_wide)
        && (options.keep_objects || (is_repeated && last.options.keep_objects))
    {
        let detail = "the task keeps all its objects, because of `keep_objects`, so Marea deletes none of its volumes; use kubectl";
        return Err(HttpError::conflict("objects-not-kept", detail));
    }

    let refusal = match (is_repeated, options.keep_objects) {
        (true, keeps) if keeps == last.options.keep_objects || history.is_deleted().await? => {
            return Ok(());
        }
        (true, true) => "the task is already being deleted with its objects",
        (true, false) => {
            "the task is already being deleted without its objects; repeat that with `keep_objects`"
        }
        (false, true) if may_use_servers(history).await? => {
            "the objects need the task's queues, Redis or storage, which go with it; remove marea.dev/needs first"
        }
        (false, _) => return Ok(()),
    };
    Err(HttpError::conflict("objects-not-kept", refusal))
}

/// Returns true if the live revision or a later one asks for servers for tasks.
async fn may_use_servers(history: &History<'_>) -> Result<bool, HttpError> {
    let live = history.live_below(Revision::MAX).await?;
    let mut revisions = history.accepted_below(Revision::MAX);
    revisions.retain(|revision| Some(*revision) >= live);
    Ok(history
        .reduce_rendered(revisions, |rendered| !rendered.needs.is_empty())
        .try_any(std::future::ready)
        .await?)
}

/// Checks that a revision has the Job that is to run again.
fn check_rerun(rendered: &Rendered, wanted: &str) -> Result<(), HttpError> {
    let manifests = || rendered.objects.iter().map(|object| &object.manifest);
    let jobs = manifests().filter(|manifest| manifest["kind"] == "Job");
    let names: Vec<_> = jobs
        .map(|job| {
            format!(
                "Job/{}",
                job["metadata"]["name"].as_str().unwrap_or_default()
            )
        })
        .collect();

    let detail = if manifests()
        .any(|manifest| manifest["metadata"]["annotations"][COMPUTATION].is_string())
    {
        "the task is a computation; run its command again".to_owned()
    } else if names.iter().any(|name| name == wanted) {
        return Ok(());
    } else if rendered
        .left_out
        .iter()
        .any(|hook| hook.to_string() == wanted)
    {
        "this revision leaves the hook out; give it the event pre-upgrade or post-upgrade, and apply the files"
            .to_owned()
    } else if names.is_empty() {
        "the revision has no Job".to_owned()
    } else {
        format!(
            "the revision has no such Job; expected one of: {}",
            names[..names.len().min(MAX_LISTED)].join(", ")
        )
    };
    Err(HttpError::unprocessable("no-such-job", detail))
}

/// Lists the last accepted revisions for an error message. Empty if there is none.
fn list_accepted(history: &History<'_>) -> String {
    let accepted = history.accepted_below(Revision::MAX);
    let mut listed: Vec<_> = accepted
        .iter()
        .take(MAX_LISTED)
        .map(ToString::to_string)
        .collect();
    if accepted.len() > listed.len() {
        listed.push("…".to_owned());
    }
    listed.reverse();
    listed.join(", ")
}

/// Checks that a revision was accepted, so that the task can return to it.
async fn check_revert(history: &History<'_>, to: Revision) -> Result<(), HttpError> {
    if history.is_accepted(to).await? {
        return Ok(());
    }

    let whole = history.read_whole().await?;
    let history = whole.as_ref().unwrap_or(history);
    let existing = history.existing_records(to);
    if existing.rendered {
        // Accepted since the first list.
        return Ok(());
    }

    let known = list_accepted(history);
    let message = match (existing.command, known.is_empty()) {
        (false, _) if to > 0 && history.last_revision() > Some(to) => {
            format!(
                "the setting `keep_revisions` has removed revision {to}; expected one of: {known}"
            )
        }
        (false, true) => {
            format!("revision {to} does not exist, and no revision has been accepted yet")
        }
        (false, false) => format!("revision {to} does not exist; expected one of: {known}"),
        (true, true) => format!("revision {to} was never accepted, and neither was any other"),
        (true, false) => format!("revision {to} was never accepted; expected one of: {known}"),
    };
    let problem = Problem::error("no_such_revision", message.clone()).at("revision");
    Err(HttpError::unprocessable("no-such-revision", message).with_problems(vec![problem]))
}

/// Returns the history that a command depends on.
async fn read_history_for<'a>(
    context: &'a Context,
    key: &'a TaskKey,
    next: &NextCommand,
) -> Result<(History<'a>, Command), HttpError> {
    if next.action == Action::Delete {
        read_history(&context.records, key).await
    } else {
        read_recent_history(context, key).await
    }
}

/// Returns the command that was stored earlier with the same idempotency key. Fails if it may be among the removed
/// revisions, because the request would run twice.
async fn find_stored_command(
    records: &Records,
    key: &TaskKey,
    next: &NextCommand,
    revisions: RangeInclusive<Revision>,
) -> Result<Option<Command>, HttpError> {
    let Some(sent) = next.idempotency_key.as_deref().map(hash_key) else {
        return Ok(None);
    };

    let mut has_gap = false;
    for revision in revisions {
        let stored = records.read_command(key, revision).await?;
        has_gap |= stored.is_none();
        if let Some(stored) = stored.filter(|c| c.idempotency.as_ref() == Some(&sent)) {
            return Ok(Some(stored));
        }
    }

    if has_gap {
        Err(explain_removed_request())
    } else {
        Ok(None)
    }
}
