//! Publishes the progress of a command, but only changes, and at most once per second.

use std::sync::Arc;

use apply_engine::{Observation, RemainingCopies, Session, StepError};
use bootstrap::{Context, state_log};
use jiff::{SignedDuration, Timestamp};
use messaging::HandlerError;
use task_history::{History, create_fact, create_progress_body, limit_objects};
use task_model::{
    Action, Command, FactBody, Health, ObjectStatus, Problem, Rendered, problem, trial::TrialStep,
};

use crate::{
    publish::publish_traced,
    task_servers::{describe_outage, find_outage},
    task_step::{LastReport, TaskStep, hash_blockers, hash_health},
    unpruned::read_unpruned,
};

/// Time between two checks of copies that are being removed.
const REMOVAL_INTERVAL: SignedDuration = SignedDuration::from_secs(2);

/// Time between two checks of an earlier revision's Job. No watch runs a step before it has applied its objects.
const EARLIER_JOB_INTERVAL: SignedDuration = SignedDuration::from_secs(5);

/// Reports for a step, which remembers the last report.
pub(super) struct Reporter<'a> {
    pub context: &'a Context,
    pub command: &'a Command,
    pub traceparent: Option<&'a str>,
    pub history: &'a History<'a>,
    pub rendered: &'a Rendered,
    /// Earlier revisions whose objects may still exist, if the step has read them.
    pub unpruned: Option<Arc<[Rendered]>>,
    pub session: &'a Session,
    pub step: &'a mut TaskStep,
    pub now: Timestamp,
    pub trial_step: Option<TrialStep>,
}

/// Publishes a fact about a command.
pub(super) async fn publish(
    context: &Context,
    command: &Command,
    time: Timestamp,
    body: FactBody,
    traceparent: Option<&str>,
) -> Result<(), HandlerError> {
    Ok(publish_traced(context, &create_fact(command, time, body), traceparent).await?)
}

impl Reporter<'_> {
    /// Reports objects that are not healthy yet. If an urgent report comes too early, the next step follows soon.
    pub(super) async fn report_observation(
        mut self,
        observation: &Observation,
        is_urgent: bool,
    ) -> Result<(), HandlerError> {
        let digest = self
            .report_progress(
                observation.resource_version,
                observation.health(),
                &observation.objects,
            )
            .await?;

        let postponed = self
            .step
            .reported
            .as_ref()
            .filter(|last| is_urgent && last.digest != digest);
        self.step.check_at = postponed
            .map(LastReport::expiry)
            .into_iter()
            .chain(observation.check_at)
            .min();
        Ok(())
    }

    /// Shows the copies next to the `others`.
    pub(super) async fn report_copies(
        mut self,
        copies: RemainingCopies,
        others: Vec<ObjectStatus>,
    ) -> Result<(), HandlerError> {
        self.step.check_at = Some(self.now + REMOVAL_INTERVAL);
        self.trial_step = if copies.are_serving {
            self.trial_step.or(Some(TrialStep::Returning))
        } else {
            Some(TrialStep::RemovingCopy)
        };
        self.report_progress(
            copies.resource_version,
            Health::Progressing,
            &[copies.objects, others].concat(),
        )
        .await
        .map(drop)
    }

    /// Shows which server the task waits for, if that is the cause of the error.
    pub(super) async fn report_outage(mut self, error: &StepError) -> Result<(), HandlerError> {
        let Some(outage) = find_outage(error) else {
            return Ok(());
        };
        let status = describe_outage(self.command.task, outage);
        // Version 0, so that every observation of the cluster replaces the report.
        self.report_progress(0, status.health, &[status])
            .await
            .map(drop)
    }

    /// Shows the Jobs that wait for those of earlier revisions. Version 0, as for an outage.
    pub(super) async fn report_waiting_jobs(
        mut self,
        waiting: &[ObjectStatus],
    ) -> Result<(), HandlerError> {
        self.step.check_at = Some(self.now + EARLIER_JOB_INTERVAL);
        self.report_progress(0, Health::Progressing, waiting)
            .await
            .map(drop)
    }

    /// Reports the objects that a deletion has not removed yet. The time serves as the version of the report, because
    /// these objects may have older resourceVersions than objects in earlier reports.
    pub(super) async fn report_deletion(
        mut self,
        objects: &[ObjectStatus],
    ) -> Result<(), HandlerError> {
        let version = self
            .time_after_report()
            .as_millisecond()
            .max(0)
            .cast_unsigned();
        self.report_progress(version, Health::Progressing, objects)
            .await
            .map(drop)
    }

    /// Reports why a deletion is blocked.
    pub(super) async fn report_blockers(
        mut self,
        problems: Vec<Problem>,
        objects: Vec<ObjectStatus>,
        since: Option<Timestamp>,
        was_blocked: bool,
    ) -> Result<(), HandlerError> {
        let problems = problem::limit_problems(problems);
        let objects = limit_objects(objects);
        let report = LastReport {
            at: self.time_after_report(),
            digest: hash_blockers(&problems, &objects),
        };

        if was_blocked && self.is_needless(report.digest) {
            return Ok(());
        }
        self.send(
            report,
            FactBody::RollbackBlocked {
                problems,
                objects,
                since,
            },
        )
        .await
    }

    /// Returns the digest of the report.
    async fn report_progress(
        &mut self,
        version: u64,
        health: Health,
        objects: &[ObjectStatus],
    ) -> Result<u64, HandlerError> {
        let digest =
            hash_health(health, objects) ^ self.trial_step.map_or(0, |step| step as u64 + 1);
        if !self.is_needless(digest) {
            let objects = &[objects, &self.find_other_objects(objects).await?].concat();
            self.send(
                LastReport {
                    at: self.now,
                    digest,
                },
                create_progress_body(version, health, objects, self.trial_step),
            )
            .await?;
        }
        Ok(digest)
    }

    /// Returns the task's objects that a report lacks. A deletion reports them all.
    async fn find_other_objects(
        &self,
        shown: &[ObjectStatus],
    ) -> Result<Vec<ObjectStatus>, blobs::Error> {
        if self.command.action == Action::Delete {
            return Ok(vec![]);
        }

        let earlier = match &self.unpruned {
            Some(known) => known.clone(),
            None => read_unpruned(self.history, self.command.revision)
                .await?
                .into(),
        };
        Ok(self
            .session
            .find_other_objects(shown, self.rendered, &earlier)
            .await)
    }

    fn is_needless(&self, digest: u64) -> bool {
        self.step
            .reported
            .as_ref()
            .is_some_and(|last| last.digest == digest || self.now < last.expiry())
    }

    async fn send(&mut self, report: LastReport, body: FactBody) -> Result<(), HandlerError> {
        let fact = create_fact(self.command, report.at, body);
        publish_traced(self.context, &fact, self.traceparent).await?;
        state_log::log_fact("cluster-applier", &fact, self.traceparent);
        self.step.reported = Some(report);
        Ok(())
    }

    /// Returns the current time, but at least 1 ms after the last report. Reports about a deletion are ordered by their
    /// times, not by a `resourceVersion`, and another replica whose clock is ahead may have sent the last one. The
    /// task's state does not depend on these times.
    fn time_after_report(&self) -> Timestamp {
        let last = self.step.reported.as_ref();
        let after = last.and_then(|last| last.at.checked_add(SignedDuration::from_millis(1)).ok());
        after.map_or(self.now, |after| after.max(self.now))
    }
}
