//! Checks live revisions after their commands have ended, and publishes their health. Does the work that
//! [`crate::lifecycle::live`] and [`crate::lifecycle::live_health`] ask for, and makes no decisions.

use apply_engine::{Observation, SendDeadline, StepError, WriteRules, find_trial_namespaces};
use futures::future::BoxFuture;
use jiff::SignedDuration;
use messaging::{HandlerError, Route, topology::CLUSTER_APPLIER};
use task_history::{History, create_fact, create_progress_body};
use task_model::{Action, Command, FactBody, Options, Rendered, Revision, TaskKey};

use super::StepHandler;
use crate::{
    inventory::read_inventory,
    lifecycle::{
        live::{LastCheck, LiveEvent, LivePhase, LiveRevision, LiveSearch, Occasion},
        live_health::{
            NextCheck, judge_health, judge_late_health, plan_next_check, proves_progress,
        },
    },
    log_excerpts::save_log_excerpts,
    publish::publish_traced,
    revision_applier::{RevisionApplier, warn_of_remaining_workers},
    step_action::StepAction,
    task_servers::remove_from_servers,
    task_step::{TaskStep, hash_health},
    unpruned::read_unpruned,
};

/// Time after which a last check that cannot run is no longer repeated.
const LAST_CHECK_TIMEOUT: SignedDuration = SignedDuration::from_hours(24);

impl StepHandler {
    /// Publishes the health of a task whose last command has ended, if the health changed.
    pub(crate) async fn report_health(&self, key: &TaskKey) -> Result<NextCheck, HandlerError> {
        // Every replica sees the writes of a command in progress, and need not read its records.
        let status = self.context.states.read_recent_status(key).await?;
        if status
            .as_ref()
            .is_some_and(|status| proves_progress(status, self.now()))
        {
            return Ok(NextCheck::Soon);
        }

        let next_revision = status.map_or(1, |status| status.desired_revision + 1);
        let history = History::read_recent(&self.context.records, key, next_revision).await?;
        let live = match find_live_revision(&history).await? {
            LiveSearch::Nothing => return Ok(NextCheck::OnChange),
            LiveSearch::InProgress => return Ok(NextCheck::Soon),
            LiveSearch::Live(live) => live,
        };

        let Some(observation) = self
            .check_live_revision(key, &live, Occasion::Change)
            .await?
        else {
            return Ok(NextCheck::Soon);
        };

        let has_published = if live.is_late {
            self.publish_late_health(key, &live.command, &observation)
                .await?
        } else {
            self.publish_health(key, &live.command, &observation)
                .await?
        };
        Ok(plan_next_check(&observation, has_published))
    }

    /// Schedules a last check, which runs after the end of the command and repairs late writes of another process. That
    /// process may work on the same step, or may have been paused until its lease expired. Watches alone would miss its
    /// writes to objects that are not watched.
    pub(super) async fn schedule_last_check(
        &self,
        step: &TaskStep,
        traceparent: Option<&str>,
    ) -> Result<(), HandlerError> {
        // Objects that are written after a deletion refer to a parent that is gone, so Kubernetes deletes them.
        if matches!(step.action, StepAction::Delete { .. }) {
            return Ok(());
        }

        self.publish_last_check(&step.last_check(self.now()), traceparent)
            .await
    }

    /// Publishes the step, but does not remember it as pending, because a watch would then run it too early.
    async fn publish_last_check(
        &self,
        step: &TaskStep,
        traceparent: Option<&str>,
    ) -> Result<(), HandlerError> {
        let route = Route::Delayed(step.delay(self.now()), &CLUSTER_APPLIER);
        Ok(self
            .context
            .bus
            .publish(&route, step.to_message().with_traceparent(traceparent))
            .await?)
    }

    /// Runs the last check: applies objects again that a stale writer changed, and deletes those that it created.
    pub(super) async fn run_last_check(
        &self,
        step: TaskStep,
        traceparent: Option<&str>,
    ) -> Result<(), HandlerError> {
        let history = History::read(&self.context.records, &step.key).await?;

        match find_live_revision(&history)
            .await?
            .plan_last_check(self.now())
        {
            LastCheck::CleanUp => return self.remove_stale_server_parts(&history, &step.key).await,
            LastCheck::Skip => return Ok(()),
            LastCheck::Postpone => {}
            LastCheck::Run(live) => {
                if let Some(observation) = self
                    .check_live_revision(&step.key, &live, Occasion::LastCheck)
                    .await?
                {
                    self.publish_health(&step.key, &live.command, &observation)
                        .await?;
                    return Ok(());
                }
            }
        }

        if self.now().duration_since(step.started) >= LAST_CHECK_TIMEOUT {
            return Ok(());
        }
        self.publish_last_check(&step.repeat(), traceparent).await
    }

    /// Deletes what a stale writer created outside the cluster after the task was deleted.
    async fn remove_stale_server_parts(
        &self,
        history: &History<'_>,
        key: &TaskKey,
    ) -> Result<(), HandlerError> {
        if !history.is_deleted().await? {
            return Ok(());
        }

        self.context.records.log_excerpts().delete(key).await?;

        if !history.needed_servers_below(Revision::MAX).await? {
            return Ok(());
        }
        remove_from_servers(&self.servers, key)
            .await
            .map_err(HandlerError::retry)
    }

    /// Publishes the health unless the status shows it. Returns true if it was published.
    async fn publish_health(
        &self,
        key: &TaskKey,
        command: &Command,
        observation: &Observation,
    ) -> Result<bool, HandlerError> {
        let status = self.context.states.read_recent_status(key).await?;
        let (health, objects) = judge_health(observation, status.as_deref());

        // If another report is on its way, the status will change again.
        let shown = status.map(|status| hash_health(status.health, &status.objects));
        let digest = hash_health(health, &objects);
        if shown == Some(digest) && !self.memory.has_report_in_transit(key, digest) {
            return Ok(false);
        }

        // Remembered before it is published: if only the confirm is lost, the report still reaches the status.
        self.memory.remember_reported(key, digest);
        let body = create_progress_body(observation.resource_version, health, &objects, None);
        publish_traced(&self.context, &create_fact(command, self.now(), body), None).await?;
        Ok(true)
    }

    /// Publishes that the objects of a failed revision have become healthy, or no longer are. Returns true if it did.
    async fn publish_late_health(
        &self,
        key: &TaskKey,
        command: &Command,
        observation: &Observation,
    ) -> Result<bool, HandlerError> {
        let status = self.context.states.read_recent_status(key).await?;
        let Some((health, objects)) = judge_late_health(observation, status.as_deref()) else {
            return Ok(false);
        };

        let body = FactBody::Progress {
            observed_version: observation.resource_version,
            health,
            objects,
            trial_step: None,
            after_failure: true,
        };
        publish_traced(&self.context, &create_fact(command, self.now(), body), None).await?;
        Ok(true)
    }

    /// Checks the live revision and repairs it. Returns none if another process has the lease, another command arrived,
    /// the cluster is unknown, or the check is postponed.
    async fn check_live_revision(
        &self,
        key: &TaskKey,
        live: &LiveRevision,
        occasion: Occasion,
    ) -> Result<Option<Observation>, HandlerError> {
        let Some(lease) = self.acquire_lease(key).await? else {
            return Ok(None);
        };

        let check = self.check_under_lease(key, live, occasion, lease.send_until.clone());
        let (observed, _exclusivity) = lease.hold_during(check).await;
        observed
    }

    /// Boxed for the same reasons as [`read_records_and_run`](Self::read_records_and_run).
    fn check_under_lease<'a>(
        &'a self,
        key: &'a TaskKey,
        live: &'a LiveRevision,
        occasion: Occasion,
        send_until: SendDeadline,
    ) -> BoxFuture<'a, Result<Option<Observation>, HandlerError>> {
        Box::pin(async move {
            let Self {
                context, servers, ..
            } = self;
            let LiveRevision {
                command, rendered, ..
            } = live;

            // Another command may have arrived before the lease was acquired.
            let history = &match occasion {
                Occasion::Change => {
                    History::read_recent(&context.records, key, command.revision).await?
                }
                Occasion::LastCheck => History::read(&context.records, key).await?,
            };
            if history
                .command_in_force()
                .await?
                .is_none_or(|now| now.revision != command.revision)
            {
                return Ok(None);
            }

            let Some(session) = self
                .open_session(command, Some(rendered), history, send_until)
                .await?
            else {
                return Ok(None);
            };
            let session = &if live.is_late {
                session.with_stable_time(command.options.stable_for())
            } else {
                session.finding_edits().with_rules(WriteRules {
                    keep_claim_sizes: true,
                    ..WriteRules::default()
                })
            };

            let applier = RevisionApplier {
                context,
                servers,
                history,
                session,
                key,
                revision: command.revision,
            };
            run_phases(&applier, live, occasion).await
        })
    }
}

/// Does the work of each phase of a check. Returns none if the check is postponed.
async fn run_phases(
    applier: &RevisionApplier<'_>,
    live: &LiveRevision,
    occasion: Occasion,
) -> Result<Option<Observation>, HandlerError> {
    let RevisionApplier {
        context,
        history,
        session,
        key,
        revision,
        ..
    } = *applier;
    let LiveRevision {
        command, rendered, ..
    } = live;
    let mut earlier = [Rendered::default()];
    let mut phase = live.begin_check();

    loop {
        let event = match phase {
            LivePhase::Watching | LivePhase::Checking => {
                LiveEvent::Seen(session.check(rendered).await?)
            }
            LivePhase::Repairing(_) => match applier.apply_again(rendered).await {
                Err(StepError::Failed(_)) => LiveEvent::Refused,
                applied => LiveEvent::Seen(applied?.observation),
            },
            LivePhase::Tidying(ref observation) => {
                match Box::pin(session.dismiss_runners(rendered)).await {
                    Err(error @ StepError::Failed(_)) => warn_of_remaining_workers(key.id, &error),
                    dismissed => dismissed?,
                }
                save_log_excerpts(&context.records, session, command, observation).await;
                LiveEvent::Done
            }
            LivePhase::RemovingCopies(_) => {
                earlier[0] = read_inventory(history, &history.accepted_below(revision + 1)).await?;
                let namespaces = find_trial_namespaces([rendered, &earlier[0]]);
                LiveEvent::Copies(session.remove_copies(namespaces, revision).await?)
            }
            LivePhase::Pruning(ref observation) => {
                let is_held = !command.options.prunes()
                    || session.drops_taken_objects(rendered, &earlier).await?;
                // The default options keep volumes, as any revision may have done.
                let options = Options {
                    no_prune: Some(is_held),
                    ..Options::default()
                };
                session
                    .prune(rendered, &earlier, &options, observation)
                    .await?;
                LiveEvent::Done
            }
            LivePhase::Checked(mut observation) => {
                let unpruned = if live.is_late {
                    read_unpruned(history, revision).await?
                } else {
                    Vec::from_iter(live.unpruned.clone())
                };
                let others = session
                    .find_other_objects(&observation.objects, rendered, &unpruned)
                    .await;
                observation.objects.extend(others);
                return Ok(Some(observation));
            }
            LivePhase::Postponed => return Ok(None),
        };

        phase = live.advance(phase, event, occasion);
    }
}

/// Reads the records that decide which revision is live.
async fn find_live_revision(history: &History<'_>) -> Result<LiveSearch, HandlerError> {
    let command = match history.command_in_force().await? {
        Some(command) if command.action != Action::Delete => command,
        _ => return Ok(LiveSearch::Nothing),
    };
    let Some(outcome) = history.outcome(command.revision).await? else {
        return Ok(LiveSearch::InProgress);
    };

    let Some(number) = LiveSearch::select_revision(&command, &outcome) else {
        return Ok(LiveSearch::Nothing);
    };
    let Some(rendered) = history.rendered(number).await? else {
        return Ok(LiveSearch::Nothing);
    };

    Ok(LiveSearch::new(command, &outcome, rendered))
}
