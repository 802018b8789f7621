//! The work of each phase: the requests to the cluster and to the records, and the resulting observations.

use std::{collections::BTreeMap, sync::Arc};

use apply_engine::{
    ApplyResult, CheckRun, Observation, RemainingCopies, StepError, Trial, Verdict,
    find_trial_namespaces,
};
use messaging::HandlerError;
use task_history::missing_tenant_problem;
use task_model::{
    ObjectRef, ObjectStatus, Options, Problem, Rendered, Revision, problem,
    trial::{APPROVAL_NOTE, CanaryApproval, TrialStep},
};

use super::{RunningStep, WorkError, delete::continue_deletion, supervise::supervise_run};
use crate::{
    lifecycle::{Check, Event, Failure, Observed, Phase, Reaction, has_rollout, list_outdated},
    log_excerpts::save_log_excerpts,
    revision_applier::warn_of_remaining_workers,
    unpruned::read_unpruned,
};

impl RunningStep<'_> {
    pub(super) async fn do_work(&mut self, phase: &Phase) -> Result<Observed, WorkError> {
        // On the heap, so that a step reserves memory only for the work that it does.
        let event = match phase {
            Phase::Trying(trial) => match Box::pin(self.prepare_routing(trial)).await? {
                Some(event) => event,
                None => return Box::pin(self.try_step(trial)).await.map(Observed::Check),
            },
            Phase::Applying => return Box::pin(self.apply()).await.map(Observed::Check),
            Phase::Waiting => return Box::pin(self.check_health()).await.map(Observed::Check),
            Phase::Reverting(revert) => {
                match Box::pin(
                    self.session
                        .prepare_abort(&find_trial_namespaces([self.rendered])),
                )
                .await?
                {
                    copies if copies.are_serving => Event::Copies(copies),
                    _ => return Box::pin(self.revert(revert.to)).await.map(Observed::Check),
                }
            }
            Phase::Preparing => Box::pin(self.prepare()).await?,
            Phase::Pruning(observation) => Box::pin(self.prune(observation)).await?,
            Phase::PruningAfterRevert(revert, observation) => {
                Box::pin(self.prune_failed(revert.to, observation)).await?
            }
            Phase::Failing(failure) => {
                let mut existing = match &failure.objects {
                    Some(seen) => seen.clone(),
                    None => self.find_existing(self.rendered).await,
                };
                let earlier = self.read_unpruned().await?;
                existing.extend(
                    self.session
                        .find_other_objects(&existing, self.rendered, &earlier)
                        .await,
                );
                Event::Examined {
                    live: self.history.live_below(self.step.revision).await?,
                    existing,
                }
            }
            Phase::Stopping(_) => Event::Stopped(Box::pin(self.stop_computation()).await),
            Phase::Ending(_) | Phase::Ended(_) => Event::Copies(self.remove_copies().await?),
            Phase::Deleting { .. } => {
                Box::pin(continue_deletion(
                    &self.applier(),
                    self.step.earlier_steps == 0,
                ))
                .await?
            }
        };

        Ok(Observed::Event(event))
    }

    /// Returns true for new files with a rollout. Reverts have no trial.
    pub(super) fn asks_for_trial(&self) -> bool {
        self.command.is_tested() && has_rollout(self.rendered)
    }

    async fn prepare(&mut self) -> Result<Event, WorkError> {
        let earlier = self.read_unpruned().await?;
        let options = &self.command.options;
        if let Some(problem) = self
            .session
            .find_prune_problem(self.rendered, &earlier, options)
            .await?
        {
            // Nothing was written. A revert would also delete, without confirmation, what the live revision lacks.
            return Ok(Event::Failed(Failure::new(
                vec![problem],
                Some(vec![]),
                Reaction::End,
            )));
        }

        let copies = self.remove_copies().await?;
        if copies.are_serving {
            return Ok(Event::Copies(copies));
        }

        if self.trial.is_some()
            || !self.asks_for_trial()
            || self.history.live_below(self.step.revision).await?.is_none()
        {
            return Ok(Event::Planned(None));
        }
        if !copies.objects.is_empty() {
            return Ok(Event::Copies(copies));
        }

        // The trial fails now if the cluster would refuse the revision afterwards.
        self.session.check_before_apply(self.rendered).await?;
        let generation = if self.rendered.needs.is_empty() {
            1
        } else {
            self.applier().read_credentials_generation().await?
        };
        let session = self
            .session
            .clone()
            .with_credentials(BTreeMap::new(), generation)
            .following(self.read_live_revision().await?);

        let plan = session.plan(self.rendered, &earlier, options).await?;
        // Without the dry run of an object, it is unknown whether its pods change.
        let errors: Vec<_> = plan
            .problems
            .iter()
            .filter(|problem| problem.is_error())
            .cloned()
            .collect();
        if !errors.is_empty() {
            return Err(StepError::Failed(errors).into());
        }

        Ok(Event::Planned(
            session.plan_trial(self.rendered, &plan).await?,
        ))
    }

    /// Returns an event if the objects of the step may not be written yet, or not at all.
    async fn prepare_routing(&self, trial: &Trial) -> Result<Option<Event>, StepError> {
        if trial.step == TrialStep::Switching && !trial.is_applied {
            let pods = self.session.read_readiness(trial).await?;
            if let Some(problem) = trial.find_lost_readiness(&pods, &Observation::default()) {
                return Err(StepError::Failed(vec![problem]));
            }
        }
        let copies = self.session.prepare_routing(trial).await?;
        Ok(copies.are_serving.then_some(Event::Copies(copies)))
    }

    async fn try_step(&mut self, trial: &Trial) -> Result<Check, WorkError> {
        let objects = trial.render_step(self.rendered, CheckRun::new(self.command));
        let earlier = if trial.step >= TrialStep::Updating {
            self.replace_earlier().await?
        } else {
            self.read_unpruned().await?
        };

        let checked = if trial.is_applied {
            Some(self.session.check(&objects).await?)
        } else {
            None
        };
        let mut check = match checked.filter(|checked| list_outdated(checked).next().is_none()) {
            Some(observation) => Check::new(observation),
            None => {
                // The pods of the other revisions keep their credentials.
                let others = [&*earlier, std::slice::from_ref(self.rendered)].concat();
                let applied = self.applier().apply_with_servers(&objects, &others).await?;
                self.keep_warnings(applied)
            }
        };

        let is_healthy = check.observation.verdict == Verdict::Healthy;
        if is_healthy || trial.step > TrialStep::StartingCopy {
            check.readiness = self.session.read_readiness(trial).await?;
        }
        if is_healthy && trial.step == TrialStep::Updating {
            check.has_scaled_up = self.session.scale_up_originals(trial).await?;
        }
        if is_healthy && trial.step == TrialStep::Canary {
            let records = &self.context.records;
            let approval: Option<CanaryApproval> = records
                .read_note(&self.step.key, self.step.revision, APPROVAL_NOTE)
                .await?;
            check.is_approved = approval.is_some();
        }

        self.note_crashes(&check.observation).await;
        Ok(check)
    }

    async fn apply(&mut self) -> Result<Check, WorkError> {
        let earlier = self.replace_earlier().await?;

        self.log_start();
        let applier = self.applier();
        let (started, applied) = tokio::join!(
            self.publish_start(),
            applier.apply_with_servers(self.rendered, &earlier)
        );
        started?;

        let check = self.keep_warnings(applied?);
        Box::pin(self.complete_check(check)).await
    }

    /// Also applies objects again that somebody overwrote under Marea's field manager, and those that waited for others.
    async fn check_health(&mut self) -> Result<Check, WorkError> {
        if apply_engine::has_late_restarts(self.rendered) {
            self.replace_earlier().await?;
        }
        let observation = self.session.check(self.rendered).await?;
        let Observation {
            overwritten,
            due,
            verdict,
            ..
        } = &observation;
        let id = self.command.task;
        // Pods may be waiting for a Secret that somebody deleted, or that an older version did not write.
        let may_lack_credentials = !self.rendered.needs.is_empty() && *verdict != Verdict::Healthy;

        if !overwritten.is_empty() {
            tracing::warn!(task.id = %id, objects = join_objects(overwritten), "objects were overwritten or deleted; applying them again");
        } else if !due.is_empty() {
            tracing::info!(task.id = %id, objects = join_objects(due), "applying objects that waited for others");
        } else if !may_lack_credentials || !self.session.lacks_credentials(self.rendered).await? {
            return Box::pin(self.complete_check(Check::new(observation))).await;
        }

        self.replace_earlier().await?;
        let mut applied = self.applier().apply_again(self.rendered).await?;
        applied
            .warnings
            .retain(|warning| !self.step.warnings.contains(warning));
        applied.warnings.splice(0..0, self.step.warnings.clone());
        let check = self.keep_warnings(applied);
        Box::pin(self.complete_check(check)).await
    }

    /// Runs the checks that had no trial, once the revision is healthy, and supervises a computation.
    async fn complete_check(&mut self, mut check: Check) -> Result<Check, WorkError> {
        let is_due = check.observation.verdict == Verdict::Healthy && self.command.is_tested();
        let with_checks = is_due.then(|| {
            CheckRun::new(self.command).add_remaining_checks(self.rendered, self.trial.as_ref())
        });
        if let Some(with_checks) = with_checks.flatten() {
            let reachable = check.observation.find_reachable_time();
            if reachable > self.session.now() {
                check.observation.verdict = Verdict::Pending(vec![]);
                check.observation.check_at = Some(reachable);
            } else {
                let tested = Box::pin(self.apply_and_check(&with_checks)).await?;
                check = Check {
                    wrote_waiting_objects: check.wrote_waiting_objects
                        || tested.wrote_waiting_objects,
                    ..tested
                };
            }
        }

        check.run = Box::pin(supervise_run(
            &self.applier(),
            self.rendered,
            &check.observation,
        ))
        .await;
        if matches!(check.observation.verdict, Verdict::Pending(_)) {
            self.step.jobs_version = check.observation.jobs_version.max(self.step.jobs_version);
        }
        self.note_crashes(&check.observation).await;
        Ok(check)
    }

    async fn prune(&mut self, observation: &Observation) -> Result<Event, WorkError> {
        let earlier = self.read_unpruned().await?;
        let mut event = self
            .prune_to(self.rendered, &earlier, &self.command.options, observation)
            .await?;
        if let Event::Pruned(_, observation) = &mut event {
            observation
                .warnings
                .extend(Box::pin(self.session.find_missing_references(self.rendered)).await?);
            observation
                .warnings
                .extend(self.trial.iter().flat_map(Trial::list_warnings));
            observation.warnings.extend(self.step.warnings.clone());
        }
        Ok(event)
    }

    async fn revert(&mut self, to: Revision) -> Result<Check, WorkError> {
        let (live, unpruned) = self.read_revert(to).await?;
        // A reverted take-over keeps its objects, with their values.
        let undone = if self.command.options.take_over {
            &[]
        } else {
            &*unpruned
        };
        self.session = self.session.clone().replacing(&live, undone);

        // The revert runs with the account of the failed revision.
        let refused = match self
            .context
            .access
            .find_tenant(&self.step.key.tenant)
            .await
            .map_err(HandlerError::from)?
        {
            Some(tenant) => manifests::check_rendered(
                &Rendered {
                    run_as: self.rendered.run_as.clone(),
                    ..live.clone()
                },
                &tenant,
            ),
            None => vec![missing_tenant_problem()],
        };
        if !refused.is_empty() {
            return Err(StepError::Failed(refused).into());
        }

        Ok(self.apply_and_check(&live).await?)
    }

    /// Deletes, without confirmation, the objects that only the failed revision and unpruned ones before it have.
    async fn prune_failed(
        &mut self,
        to: Revision,
        observation: &Observation,
    ) -> Result<Event, WorkError> {
        let (live, unpruned) = self.read_revert(to).await?;
        let take_over = self.command.options.take_over
            || self.session.drops_taken_objects(&live, &unpruned).await?;
        let options = Options {
            confirm_prune: true,
            no_prune: Some(take_over || !self.command.options.prunes()),
            ..Options::default()
        };
        let mut event = self
            .prune_to(&live, &unpruned, &options, observation)
            .await?;

        // The revert may have written nothing, and its report must still replace those about the failed revision.
        if let Event::Pruned(_, seen) = &mut event {
            let listed = Box::pin(self.session.check(&live)).await?;
            seen.resource_version = seen.resource_version.max(listed.resource_version);
        }
        if take_over && let Event::Pruned(pruned, _) = &mut event {
            let text = "objects that only the failed revision has are kept, because it may have taken them over; the next \
                        revision without them deletes them";
            pruned
                .warnings
                .push(Problem::warning(apply_engine::PRUNE_HELD, text));
        }
        Ok(event)
    }

    /// Prunes, sets the replicas of workloads whose autoscaler has just been pruned, and deletes the workers of a
    /// complete computation.
    async fn prune_to(
        &mut self,
        rendered: &Rendered,
        earlier: &[Rendered],
        options: &Options,
        observation: &Observation,
    ) -> Result<Event, StepError> {
        let pruned = self
            .session
            .prune(rendered, earlier, options, observation)
            .await?;
        let mut observation = observation.clone();

        if options.prunes() && apply_engine::drops_autoscaler(rendered, earlier) {
            let applied = self.applier().apply_with_servers(rendered, earlier).await?;
            // Replaces the warning that an autoscaler controls the replicas.
            observation = self.keep_warnings(applied).observation;
            if observation.verdict != Verdict::Healthy {
                return Ok(Event::Unsettled);
            }
        }

        if let Err(error) = Box::pin(self.session.dismiss_runners(rendered)).await {
            warn_of_remaining_workers(self.command.task, &error);
        }

        let others = self.session.find_other_objects(
            &observation.objects,
            rendered,
            pruned.unpruned.as_slice(),
        );
        observation.objects.extend(others.await);
        Ok(Event::Pruned(pruned, observation))
    }

    /// Applies a revision. If it is not ready, also reads its pods, which may say why.
    async fn apply_and_check(&self, rendered: &Rendered) -> Result<Check, StepError> {
        let mut check = to_check(self.applier().apply_again(rendered).await?);
        if matches!(check.observation.verdict, Verdict::Pending(_)) {
            check.observation = Box::pin(self.session.check(rendered)).await?;
        }
        Ok(check)
    }

    /// Returns a warning if the pods of a failed computation may still run.
    async fn stop_computation(&self) -> Option<Problem> {
        let error = self.session.stop_computation(self.rendered).await.err()?;
        tracing::warn!(task.id = %self.command.task, ?error, "could not stop the pods of a failed computation");
        Some(Problem::warning(
            "pods_not_stopped",
            "the pods of the computation may still run; delete the task to end them",
        ))
    }

    /// Continues to remove the copies of this and earlier revisions. Sends no request if they have no trials.
    async fn remove_copies(&mut self) -> Result<RemainingCopies, WorkError> {
        let namespaces =
            find_trial_namespaces(self.read_unpruned().await?.iter().chain([self.rendered]));
        Ok(Box::pin(self.session.remove_copies(namespaces, self.step.revision)).await?)
    }

    /// Returns the objects of a revision that exist in the cluster. Empty if the check fails.
    pub(super) async fn find_existing(&self, rendered: &Rendered) -> Vec<ObjectStatus> {
        let mut objects = match Box::pin(self.session.check(rendered)).await {
            Ok(seen) => seen.objects,
            Err(error) => {
                tracing::debug!(task.id = %self.command.task, %error, "could not check which objects exist");
                return vec![];
            }
        };

        objects.retain(|status| {
            ![apply_engine::MISSING, apply_engine::WAITING].contains(&status.reason.as_str())
        });
        objects
    }

    /// Saves the last lines of containers that have crashed since the last check, and remembers the crashes.
    async fn note_crashes(&mut self, observation: &Observation) {
        if matches!(observation.verdict, Verdict::Failed(_))
            || observation.crashes != self.step.crashes
        {
            Box::pin(save_log_excerpts(
                &self.context.records,
                &self.session,
                self.command,
                observation,
            ))
            .await;
            self.step.crashes.clone_from(&observation.crashes);
        }
    }

    fn keep_warnings(&mut self, mut applied: ApplyResult) -> Check {
        self.step.warnings = problem::limit_problems(std::mem::take(&mut applied.warnings));
        to_check(applied)
    }

    /// Returns the revision to revert to, and the failed one with the unpruned ones before it.
    async fn read_revert(&mut self, to: Revision) -> Result<(Rendered, Vec<Rendered>), WorkError> {
        let key = &self.step.key;
        let Some(live) = self.history.rendered(to).await? else {
            let message =
                format!("the live revision {to} of the task {key} has no rendered objects");
            return Err(HandlerError::fail(message).into());
        };
        Ok((
            live,
            [
                std::slice::from_ref(self.rendered),
                &self.read_unpruned().await?,
            ]
            .concat(),
        ))
    }

    /// Lets the session undo what only earlier revisions have, and returns these.
    async fn replace_earlier(&mut self) -> Result<Arc<[Rendered]>, blobs::Error> {
        let earlier = self.read_unpruned().await?;
        let live = if earlier.is_empty() {
            None
        } else {
            self.read_live_revision().await?
        };
        self.session = self
            .session
            .clone()
            .following(live)
            .replacing(self.rendered, &earlier);
        Ok(earlier)
    }

    async fn read_unpruned(&mut self) -> Result<Arc<[Rendered]>, blobs::Error> {
        let unpruned = match self.unpruned.take() {
            Some(known) => known,
            None => read_unpruned(self.history, self.step.revision)
                .await?
                .into(),
        };
        Ok(self.unpruned.insert(unpruned).clone())
    }
}

fn to_check(applied: ApplyResult) -> Check {
    Check {
        wrote_waiting_objects: applied.wrote_waiting_objects,
        ..Check::new(applied.observation)
    }
}

fn join_objects(objects: &[ObjectRef]) -> String {
    objects
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(", ")
}
