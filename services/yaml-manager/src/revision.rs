//! Validates one revision and writes its records.

use bootstrap::{CoreContext, state_log};
use jiff::{SignedDuration, Timestamp};
use manifests::{Occasion, Placement, Rendering};
use messaging::HandlerError;
use task_history::{
    History, create_outcome_bodies, create_rejection, create_validation_body,
    missing_tenant_problem, publish_command, publish_fact, republish_commands,
};
use task_model::{
    Action, Command, Fact, FactBody, Problem, Rendered, Revision, TaskKey, record::ValidationReport,
};

use crate::handler::SubmissionHandler;

/// Time after which a replica that accepted a revision has stored its objects or has crashed. Longer than
/// [`HANDLE_TIMEOUT`](messaging::topology::HANDLE_TIMEOUT), the time limit of a delivery, because the clocks of this
/// process and of the store can differ.
const MAX_STORING_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Records of a validated revision.
pub(crate) struct ValidationResult {
    pub report: ValidationReport,
    /// `None` if the revision was rejected.
    pub rendered: Option<Rendered>,
}

impl SubmissionHandler {
    /// Processes a submitted revision. Records are written before the fact is published.
    pub(crate) async fn process_revision(
        &self,
        submitted: &Fact,
        traceparent: Option<&str>,
    ) -> Result<(), HandlerError> {
        let key = submitted.key();
        let revision = submitted.revision;
        let records = &self.context.records;
        let (history, command) = tokio::try_join!(
            History::read_recent(records, &key, revision),
            records.read_command(&key, revision)
        )?;

        if self.is_superseded(&history, revision).await? {
            if !history.existing_records(revision).report {
                state_log::log_superseded("yaml-manager", submitted, traceparent);
            } else if revision == 1 {
                // Discards the objects of a rejected revision that an interrupted delivery has left.
                self.read_validation(&key, revision).await?;
            }
            return Ok(());
        }
        if command.is_none() && history.is_removed(revision).await? {
            return Ok(());
        }

        let command = command
            .ok_or_else(|| HandlerError::fail(format!("task {key} has no command {revision}")))?;
        // A revision is rendered only once.
        let has_report = history.existing_records(revision).report;
        let existing = if has_report {
            self.read_validation(&key, revision).await?
        } else {
            None
        };

        let result = match existing {
            Some(existing) => existing,
            None => {
                let result = self
                    .write_validation(&history, &key, revision, command)
                    .await?;
                log_validation(submitted, &result, traceparent);
                result
            }
        };

        self.publish_validation(submitted, result, traceparent)
            .await
    }

    /// Publishes the stored result of a validation. Ends the revision if it was rejected.
    pub(crate) async fn publish_validation(
        &self,
        submitted: &Fact,
        result: ValidationResult,
        traceparent: Option<&str>,
    ) -> Result<(), HandlerError> {
        let key = submitted.key();
        let revision = submitted.revision;
        let ValidationResult { report, rendered } = result;

        let is_rejected = rendered.is_none();
        let (time, facts) = match rendered {
            Some(rendered) => (
                Timestamp::now(),
                vec![create_validation_body(&rendered, report.problems)],
            ),
            None => {
                self.reject_revision(&key, revision, report.problems)
                    .await?
            }
        };
        for body in facts {
            metrics::counter!("yaml_manager_revisions_total", "result" => body.type_name())
                .increment(1);
            let fact = Fact {
                time,
                stamps: Default::default(),
                body,
                ..submitted.clone()
            };
            publish_fact(&*self.context.bus, &fact, traceparent).await?;
        }

        if is_rejected {
            self.republish_later_commands(&key, revision).await
        } else {
            Ok(())
        }
    }

    /// Returns true if a later command supersedes the revision. If that command deletes the task and has no outcome
    /// yet, publishes it again, because the process that stored it may have crashed before publishing.
    async fn is_superseded(
        &self,
        history: &History<'_>,
        revision: Revision,
    ) -> Result<bool, HandlerError> {
        let Some(superseding) = history.find_superseding(revision).await? else {
            return Ok(false);
        };
        if let Some(deletion) = superseding.deletion
            && !history.existing_records(superseding.revision).outcome
        {
            publish_command(&*self.context.bus, &deletion).await?;
        }
        Ok(true)
    }

    /// Returns the records of a revision that was validated earlier, if they are complete.
    pub(crate) async fn read_validation(
        &self,
        key: &TaskKey,
        revision: Revision,
    ) -> Result<Option<ValidationResult>, HandlerError> {
        let records = &self.context.records;
        let (report, mut rendered) = tokio::try_join!(
            records.read_report(key, revision),
            records.read_rendered(key, revision)
        )?;

        // `new_task.rs` has stored the objects while another replica rejected them. The report decides.
        if revision == 1
            && rendered.is_some()
            && report.as_ref().is_some_and(|report| report.rejected)
        {
            records.discard_rendered(key, revision).await?;
            rendered = None;
        }

        let report = report.filter(|report| report.rejected || rendered.is_some());
        Ok(report.map(|report| ValidationResult { report, rendered }))
    }

    /// Renders the revision and writes the result. Returns the existing result if another replica was faster.
    async fn write_validation(
        &self,
        history: &History<'_>,
        key: &TaskKey,
        revision: Revision,
        command: Command,
    ) -> Result<ValidationResult, HandlerError> {
        let is_installed = command.options.upgrade || history.live_below(revision).await?.is_some();
        let occasion = if is_installed {
            Occasion::Upgrade
        } else {
            Occasion::Install
        };
        let earlier = history
            .read_placed_below(revision, &command.options)
            .await?;
        let Rendering {
            mut problems,
            mut rendered,
        } = self.render_command(key, command, occasion, earlier).await?;

        if rendered.is_none() && history.existing_records(revision).rendered {
            // An earlier version of Marea accepted the revision and crashed before it stored the report. The tenant's
            // permissions have changed since then. The revision stays accepted, because it already supersedes earlier
            // ones.
            (problems, rendered) = (vec![], history.rendered(revision).await?);
        }

        let report = ValidationReport {
            problems,
            rejected: rendered.is_none(),
        };
        self.write_result(
            history,
            key,
            revision,
            ValidationResult { report, rendered },
        )
        .await
    }

    /// Writes the records of a validated revision. The first report decides whether the revision is accepted, because
    /// replicas can disagree while the tenant's permissions change. The objects are written after the report: all
    /// services treat a revision with stored objects as accepted.
    async fn write_result(
        &self,
        history: &History<'_>,
        key: &TaskKey,
        revision: Revision,
        result: ValidationResult,
    ) -> Result<ValidationResult, HandlerError> {
        let records = &self.context.records;
        let is_first = records.put_report(key, revision, &result.report).await?;
        if !is_first && let Some(existing) = self.read_validation(key, revision).await? {
            return Ok(existing);
        }

        let Some(rendered) = &result.rendered else {
            if !is_first && may_be_storing_objects(history, revision) {
                return Err(HandlerError::retry(
                    "another replica accepted the revision and is storing its objects",
                ));
            }
            // If the first report accepted the revision, its replica crashed before it stored the objects. The revision
            // has now been rejected, and the rejection counts.
            return Ok(result);
        };

        let hidden = manifests::redact_rendered(rendered.clone());
        if records
            .put_rendered_with_secrets(key, revision, rendered, &hidden)
            .await?
            && is_first
        {
            return Ok(result);
        }

        let existing = self.read_validation(key, revision).await?;
        existing.ok_or_else(|| {
            HandlerError::retry("the store does not return the revision's records; try again")
        })
    }

    /// Renders the command. Rejects a revision that needs a server or a key that this installation lacks. `earlier`
    /// shows where the task's objects are.
    pub(crate) async fn render_command(
        &self,
        key: &TaskKey,
        command: Command,
        occasion: Occasion,
        earlier: Option<Rendered>,
    ) -> Result<Rendering, HandlerError> {
        let placement = Placement {
            namespace: command.options.namespace,
            served_kinds: command.options.served_kinds,
            earlier,
        };
        let Rendering {
            mut problems,
            rendered,
        } = self
            .render_action(key, command.action, occasion, placement)
            .await?;

        let platform = &self.context.platform;
        let mut missing = rendered
            .as_ref()
            .map(|rendered| platform.check_needs(rendered))
            .unwrap_or_default();
        if let Some(rendered) = &rendered
            && !self.context.records.encryption().encrypts_secrets()
            && manifests::redact_rendered(rendered.clone()) != *rendered
        {
            let message = format!(
                "the revision has a Secret, but {}",
                task_records::KEY_MISSING
            );
            missing.push(Problem::error("secrets_key_missing", message));
        }
        let is_accepted = missing.is_empty();
        problems.extend(missing);

        Ok(Rendering {
            problems,
            rendered: if is_accepted { rendered } else { None },
        })
    }

    async fn render_action(
        &self,
        key: &TaskKey,
        action: Action,
        occasion: Occasion,
        placement: Placement,
    ) -> Result<Rendering, HandlerError> {
        match action {
            Action::Apply { sources } => {
                match self.context.access.find_tenant(&key.tenant).await? {
                    Some(tenant) => Ok(self
                        .render_files(sources, tenant, key.id, occasion, placement)
                        .await),
                    None => Ok(rejected_rendering(missing_tenant_problem())),
                }
            }
            Action::Revert { to } => self.render_revert(key, to).await,
            Action::Delete => Err(HandlerError::fail("a delete command cannot be rendered")),
        }
    }

    /// Returns the records of the earlier revision, or rejects the revert if the tenant may no longer apply that
    /// revision.
    async fn render_revert(&self, key: &TaskKey, to: Revision) -> Result<Rendering, HandlerError> {
        let CoreContext {
            access, records, ..
        } = &self.context;

        match tokio::try_join!(
            access.find_tenant(&key.tenant),
            records.read_rendered(key, to)
        )? {
            (None, _) => Ok(rejected_rendering(missing_tenant_problem())),
            (_, None) => Ok(rejected_rendering(Problem::error(
                "no_such_revision",
                format!("revision {to} was never accepted; choose another one"),
            ))),
            _ if records.encryption().lacks_key(key, to).await? => {
                Ok(rejected_rendering(task_history::missing_key_problem(to)))
            }
            (Some(tenant), Some(earlier)) => {
                Ok(self.recheck_permissions(earlier, tenant, to).await)
            }
        }
    }

    /// Stores the outcome of a rejected revision, and returns its time and its facts.
    async fn reject_revision(
        &self,
        key: &TaskKey,
        revision: Revision,
        problems: Vec<Problem>,
    ) -> Result<(Timestamp, Vec<FactBody>), HandlerError> {
        let records = &self.context.records;
        let rejection = create_rejection(records, key, revision, problems).await?;
        let outcome = records.put_outcome(key, revision, &rejection).await?;
        Ok((outcome.time, create_outcome_bodies(&outcome)))
    }

    /// Publishes later commands that were stored but never published. cluster-applier does this when an accepted
    /// revision ends. After a rejected one, only the periodic searches of status-worker (`lost_states.rs`) and
    /// entrypoint (`sweep.rs`) would publish them, after ten minutes or longer.
    async fn republish_later_commands(
        &self,
        key: &TaskKey,
        revision: Revision,
    ) -> Result<(), HandlerError> {
        let CoreContext { bus, records, .. } = &self.context;
        let unprocessed = History::read_recent(records, key, revision)
            .await?
            .unprocessed_above(revision);
        Ok(republish_commands(&**bus, records, key, &unprocessed).await?)
    }
}

pub(crate) fn log_validation(
    submitted: &Fact,
    result: &ValidationResult,
    traceparent: Option<&str>,
) {
    let body = match &result.rendered {
        Some(rendered) => create_validation_body(rendered, vec![]),
        None => FactBody::Rejected {
            problems: result.report.problems.clone(),
        },
    };
    state_log::log_fact(
        "yaml-manager",
        &Fact {
            body,
            ..submitted.clone()
        },
        traceparent,
    );
}

/// Returns true if the replica that accepted a revision may still be storing its objects. `history` was read before the
/// report was found, so a report that it lacks is new.
fn may_be_storing_objects(history: &History<'_>, revision: Revision) -> bool {
    let existing = history.existing_records(revision);
    let unchanged_for = Timestamp::now().duration_since(existing.modified);
    !existing.report || (!existing.outcome && unchanged_for < MAX_STORING_TIME)
}

fn rejected_rendering(problem: Problem) -> Rendering {
    Rendering {
        problems: vec![problem],
        rendered: None,
    }
}
