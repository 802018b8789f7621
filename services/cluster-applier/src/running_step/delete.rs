//! Deletes tasks.

use std::collections::BTreeSet;

use cluster::{Deletion, StepError};
use domain::{
    FactBody, Health, ObjectRef, ObjectStatus, Outcome, Problem, problem, record::Ending, status::CLAIM_DELETED,
};
use jiff::{SignedDuration, Timestamp};
use messaging::HandlerError;
use tasks::{create_fact, create_outcome, limit_objects};

use super::{Next, RunningStep};
use crate::{
    inventory::read_inventory,
    publish::publish_traced,
    task_servers::{describe_outage, remove_from_servers},
    task_step::{LastReport, StepAction, hash_blockers},
};

/// Name of the note with the volume claims that existed when the deletion began.
const CLAIMS_NOTE: &str = "claims";

/// Reason why an attempt to delete the objects failed.
enum DeletionError {
    /// The records of the task are unavailable.
    Records(blobs::Error),
    /// The cluster refused a request or did not respond.
    Cluster(StepError),
}

impl From<blobs::Error> for DeletionError {
    fn from(error: blobs::Error) -> Self {
        Self::Records(error)
    }
}

impl From<StepError> for DeletionError {
    fn from(error: StepError) -> Self {
        Self::Cluster(error)
    }
}

impl RunningStep<'_> {
    /// Takes one step of a deletion.
    pub(super) async fn delete(self) -> Result<Next, HandlerError> {
        if self.step.earlier_steps == 0 {
            self.context.records.delete_secrets(&self.step.key).await?;
        }
        let mut claims = self.read_noted_claims().await?;
        match self.delete_objects(&mut claims).await {
            Ok(Deletion::Done { kept }) => {
                self.context.records.delete_log_excerpts(&self.step.key).await?;
                self.context.records.delete_task_keys(&self.step.key).await?;
                let problems =
                    claims.iter().filter(|claim| !kept.contains(claim)).map(describe_deleted_claim).collect();
                self.publish_end(Outcome { problems, kept, ..create_outcome(Ending::RolledBack) }).await
            }
            Ok(Deletion::Pending { problems, objects }) => self.continue_deletion(problems, objects).await,
            Err(DeletionError::Records(error)) => Err(error.into()),
            Err(DeletionError::Cluster(error)) => match self.plan_retry_until(Timestamp::MAX, &error) {
                Ok(next) if !self.is_overdue() => Ok(next),
                Ok(_) => {
                    let problem = Problem::error("rollback_blocked", "the cluster does not respond");
                    self.continue_deletion(vec![problem], vec![]).await
                }
                Err(problems) => self.continue_deletion(problems, vec![]).await,
            },
        }
    }

    async fn read_noted_claims(&self) -> Result<BTreeSet<ObjectRef>, blobs::Error> {
        if !self.history.existing_records(self.step.revision).notes {
            return Ok(BTreeSet::new());
        }
        Ok(self.context.records.read_note(&self.step.key, self.step.revision, CLAIMS_NOTE).await?.unwrap_or_default())
    }

    /// Deletes the objects of all revisions, then the task's parts of the servers for tasks. Notes the volume
    /// `claims` first, because no later step can see them.
    async fn delete_objects(&self, claims: &mut BTreeSet<ObjectRef>) -> Result<Deletion, DeletionError> {
        let accepted = self.history.accepted_below(self.step.revision);
        if accepted.is_empty() {
            // No revision was applied.
            return Ok(Deletion::Done { kept: vec![] });
        }
        let inventory = read_inventory(self.history, &accepted).await?;
        let had_servers = !inventory.needs.is_empty();
        let noted = claims.len();
        claims.extend(self.session.list_claims(&inventory).await?);
        if claims.len() > noted {
            self.context.records.put_note(&self.step.key, self.step.revision, CLAIMS_NOTE, claims).await?;
        }
        // A kept Service needs its own selector back.
        let copies = self.remove_copies(std::slice::from_ref(&inventory)).await?;
        if !copies.objects.is_empty() {
            let problem = Problem::error("rollback_blocked", "the pods of a temporary copy have not ended");
            return Ok(Deletion::Pending { problems: vec![problem], objects: copies.objects });
        }
        let mut deletion = self.session.delete_task(&[inventory]).await?;
        if matches!(&deletion, Deletion::Done { kept } if kept.iter().any(is_claim)) {
            // `delete_task` finds the PersistentVolumeClaims of StatefulSets by name. A revision that was refused
            // before its first write created no StatefulSet, so claims that match only its manifests belong to somebody
            // else. All objects are deleted by now: the second call only corrects `kept`.
            let written = self.history.written_below(self.step.revision).await?;
            if written.len() < accepted.len() {
                deletion = self.session.delete_task(&[read_inventory(self.history, &written).await?]).await?;
            }
        }
        match deletion {
            Deletion::Done { kept } if had_servers => Ok(self.delete_server_parts(kept).await?),
            other => Ok(other),
        }
    }

    /// Deletes the task's parts of the servers for tasks. Called after its objects are gone, because running pods need
    /// these parts. The deletion of the task stays pending until this succeeds.
    async fn delete_server_parts(&self, kept: Vec<ObjectRef>) -> Result<Deletion, StepError> {
        let task = self.step.key.id;
        let removed = self.session.run_until_deadline(remove_from_servers(self.servers, &self.step.key)).await?;
        Ok(match removed {
            Ok(()) => Deletion::Done { kept },
            Err(outage) => Deletion::Pending {
                objects: vec![describe_outage(task, &outage)],
                problems: vec![Problem::error("rollback_blocked", outage)],
            },
        })
    }

    /// Reports the remaining objects, and after the deadline also why they remain. Returns the next step.
    async fn continue_deletion(
        mut self,
        problems: Vec<Problem>,
        objects: Vec<ObjectStatus>,
    ) -> Result<Next, HandlerError> {
        if !self.is_overdue() {
            // The time serves as the version of the report, because the remaining objects may have older
            // resourceVersions than objects in earlier reports.
            let observed_version = self.time_after_report().as_millisecond().max(0).cast_unsigned();
            self.report_progress(observed_version, Health::Progressing, &objects).await?;
            return Ok(Next::Step(self.step.next_step(StepAction::Delete { blocked: false })));
        }
        if self.has_run_for(self.deadlines.give_up) {
            tracing::warn!(task.id = %self.step.key.id, "gave up deleting the task; another DELETE resumes it");
            return Ok(Next::Dropped);
        }
        self.report_blockers(problems, objects).await?;
        Ok(Next::Step(self.step.next_step(StepAction::Delete { blocked: true })))
    }

    /// Returns true if the deletion has taken so long that it is reported as blocked.
    fn is_overdue(&self) -> bool {
        self.has_run_for(self.deadlines.deletion)
    }

    /// Reports why the deletion is blocked, if that changed and the last report is old enough.
    async fn report_blockers(
        &mut self,
        problems: Vec<Problem>,
        objects: Vec<ObjectStatus>,
    ) -> Result<(), HandlerError> {
        let (problems, objects) = (problem::limit_problems(problems), limit_objects(objects));
        let report = LastReport { at: self.time_after_report(), digest: hash_blockers(&problems, &objects) };
        let was_blocked = matches!(self.step.action, StepAction::Delete { blocked: true });
        let last = self.step.reported.as_ref().filter(|_| was_blocked);
        if last.is_none_or(|last| last.digest != report.digest && !last.is_fresh()) {
            // Counted from the command, because another DELETE begins steps that do not know the earlier reports.
            let since = self.command.created.checked_add(self.deadlines.deletion).ok();
            let fact = create_fact(&self.command, report.at, FactBody::RollbackBlocked { problems, objects, since });
            publish_traced(self.context, &fact, self.traceparent.as_deref()).await?;
            self.step.reported = Some(report);
        }
        Ok(())
    }

    /// Returns the current time, but at least 1 ms after the last report. Reports about a deletion are ordered by their
    /// times, not by a `resourceVersion`, and another replica whose clock is ahead may have sent the last one. The
    /// task's state does not depend on these times.
    fn time_after_report(&self) -> Timestamp {
        let last = self.step.reported.as_ref();
        let after = last.and_then(|last| last.at.checked_add(SignedDuration::from_millis(1)).ok());
        after.map_or_else(Timestamp::now, |after| after.max(Timestamp::now()))
    }

    fn has_run_for(&self, duration: SignedDuration) -> bool {
        Timestamp::now().duration_since(self.step.started) >= duration
    }
}

fn describe_deleted_claim(claim: &ObjectRef) -> Problem {
    Problem::warning(CLAIM_DELETED, format!("was deleted from the namespace {}", claim.namespace)).on(claim)
}

fn is_claim(object: &ObjectRef) -> bool {
    object.kind == "PersistentVolumeClaim"
}
