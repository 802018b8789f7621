//! Applies a revision: reads all objects, decides, creates the parents, then writes the objects in order.

mod extra_objects;
mod send;
mod write_object;
mod write_order;

use std::collections::{BTreeMap, BTreeSet};

use domain::{Problem, Rendered};
use futures::future::{join_all, try_join_all};
pub(crate) use send::Outgoing;
use serde_json::Value;
use write_order::Writes;

use crate::{
    Session, StepError,
    api::{Accept, Call, Error, object_path},
    desired::{DesiredObject, ObjectPair, desired_objects},
    fair_share,
    job_ttl::{PendingJobs, record_unused_intents},
    jobs,
    observation::{Observation, Pods, observe},
    ownership::{Owner, find_owner},
    parent,
    records::{AppliedVersion, ApplyRecords, JobRecord, TaskNamespace, job_record_key},
};

/// Result of applying a revision.
#[derive(Debug, Clone)]
pub struct ApplyResult {
    /// Health of the objects as far as the responses show. Objects that only have to be accepted by the API server are
    /// healthy already.
    pub observation: Observation,
    /// Warnings of the API server, and fields that were left to other managers.
    pub warnings: Vec<Problem>,
    /// True if an object was written that had waited for others, so that its deadline begins.
    pub wrote_waiting_objects: bool,
}

/// Message about a `kind: Job` that is running and may not be changed.
pub(crate) const JOB_RUNNING: &str = "is still running with another spec: wait until it ends, give the new Job another \
    name, or annotate it with `marea.dev/replace: \"true\"`";

impl Session {
    /// Applies a revision. Leaves objects that did not change as they are. Holds back objects whose dependencies are
    /// not ready; a later apply writes them.
    ///
    /// # Errors
    /// [`StepError::Failed`] before any write if an object has another owner, if a running `kind: Job` would have to
    /// change, if it is unknown whether a `kind: Job` has run, if the task has run too many Jobs, or if the cluster
    /// refuses an object of an extra kind. If a write fails, the error contains the problems of all objects of the same
    /// [tier](schema::kinds::AllowedKind::tier).
    pub async fn apply(&self, rendered: &Rendered) -> Result<ApplyResult, StepError> {
        let mut pairs = self.read_allowed_objects(rendered).await?;
        self.find_autoscalers(&mut pairs, &[]).await?;
        let pending_jobs = self.find_pending_jobs(&pairs).await?;
        let mut task_namespaces =
            self.prepare_namespaces(&pairs, self.makes_namespaces || rendered.make_namespaces, pending_jobs).await?;
        forget_missing_objects(&mut task_namespaces, &pairs);
        let mut writes = Writes::default();
        let result = self.write_objects(pairs, &task_namespaces, &mut writes).await;
        // After a failed write, too, because others may have succeeded.
        self.record_writes(&writes, &mut task_namespaces).await?;
        let held = result?;
        let Writes { mut completed, wrote_waiting_objects, .. } = writes;
        let warnings = completed.iter_mut().flat_map(|(_, written)| std::mem::take(&mut written.warnings)).collect();
        let written = completed.into_iter().map(|(desired, written)| (desired, written.live));
        let pairs: Vec<ObjectPair> = written.chain(held).collect();
        let pods = match pairs.iter().any(|pair| self.needs_pods_to_end(pair)) {
            true => Box::pin(self.read_pods(&pairs, &task_namespaces)).await?,
            false => Pods::default(),
        };
        let observation = observe(&pairs, &task_namespaces, &pods, &self.task.manager());
        Ok(ApplyResult { observation, warnings, wrote_waiting_objects })
    }

    /// Checks whether [`Session::apply`] would refuse the revision before any write.
    ///
    /// # Errors
    /// The same as those of `apply`.
    pub async fn check_before_apply(&self, rendered: &Rendered) -> Result<(), StepError> {
        let pairs = self.read_allowed_objects(rendered).await?;
        self.find_pending_jobs(&pairs).await.map(drop)
    }

    /// Reads the live objects. Fails if the task may not write one of them.
    async fn read_allowed_objects(&self, rendered: &Rendered) -> Result<Vec<ObjectPair>, StepError> {
        let pairs = self.read_live_objects(desired_objects(rendered)).await?;
        let queue_problems = fair_share::find_queue_problems(self.queue.as_deref(), &pairs);
        if !queue_problems.is_empty() {
            return Err(StepError::Failed(queue_problems));
        }
        self.refuse_foreign(&pairs).await?;
        self.refuse_running_jobs(&pairs).await?;
        self.check_extra_objects(&pairs, rendered.pod_security).await?;
        Ok(pairs)
    }

    /// Reads the live objects concurrently: only metadata, except where the decision needs the full object.
    pub(crate) async fn read_live_objects(&self, all: Vec<DesiredObject>) -> Result<Vec<ObjectPair>, StepError> {
        let reads = all.into_iter().map(async |desired| {
            let live = self.read_live_object(&desired).await.map_err(|e| object_error(&desired, e))?;
            Ok::<_, StepError>((desired, live))
        });
        try_join_all(reads).await
    }

    pub(crate) async fn read_live_object(&self, desired: &DesiredObject) -> Result<Option<Value>, Error> {
        let accept = if desired.needs_full_object() { Accept::Object } else { Accept::Metadata };
        self.get_object(&desired.path(), accept).await
    }

    pub(crate) async fn get_object(&self, path: &str, accept: Accept) -> Result<Option<Value>, Error> {
        match self.api.send(&Call::get(path, &[], accept)).await {
            Ok(response) => Ok(Some(response.body)),
            Err(e) if e.is_not_found() => Ok(None),
            Err(e) => Err(e),
        }
    }

    /// Fails if any object does not belong to this task.
    pub(crate) async fn refuse_foreign(&self, pairs: &[ObjectPair]) -> Result<(), StepError> {
        let mut foreign = vec![];
        let mut terminating = vec![];
        for (desired, live) in pairs {
            match find_owner(live.as_ref(), &self.task) {
                Owner::Absent | Owner::ThisTask { .. } => {}
                Owner::Terminating => {
                    terminating.push(desired.locate_problem(Problem::error("terminating", "is still being deleted")))
                }
                other => foreign.push(self.foreign_problem(desired, other).await),
            }
        }
        match (foreign.is_empty(), terminating.is_empty()) {
            (false, _) => Err(StepError::Failed(foreign)),
            (true, false) => Err(StepError::Later(terminating)),
            (true, true) => Ok(()),
        }
    }

    async fn foreign_problem(&self, desired: &DesiredObject, owner: Owner) -> Problem {
        let problem = match owner {
            Owner::OtherTask(id) => {
                let name = self.describe_task(&id, &desired.object.namespace).await;
                Problem::error(
                    "owned_by_task",
                    format!("belongs to the task {name}: change it in that task, or give this object another name"),
                )
            }
            _ => Problem::error(
                "already_exists",
                "already exists and was not created by this task: delete it, or give this object another name",
            ),
        };
        desired.locate_problem(problem)
    }

    /// Fails if a `kind: Job` is running with another spec.
    async fn refuse_running_jobs(&self, pairs: &[ObjectPair]) -> Result<(), StepError> {
        let mut problems = vec![];
        for (desired, live) in pairs.iter().filter(|(desired, live)| desired.is_job() && live.is_some()) {
            if jobs::decide(desired, live.as_ref(), None) != jobs::JobAction::Refuse {
                continue;
            }
            // If the desired Job ran before, this apply is a revert, which deletes the running Job instead of failing.
            if self.read_job_record(desired).await?.is_none() {
                problems.push(desired.locate_problem(Problem::error("job_running", JOB_RUNNING)));
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(StepError::Failed(problems)) }
    }

    /// Returns the record of a Job from the parent.
    pub(crate) async fn read_job_record(&self, desired: &DesiredObject) -> Result<Option<JobRecord>, StepError> {
        let path = object_path(parent::kind(), &desired.object.namespace, &self.task.manager());
        let parent = self.get_object(&path, Accept::Object).await?;
        Ok(parent.and_then(|p| ApplyRecords::read(&p).job(&desired.object.name, &desired.spec_hash()).cloned()))
    }

    /// Creates or updates the parent in each namespace, and reads its records. If that fails in a namespace, records in
    /// the others that no Job was created. Otherwise a later apply could not rule out that their Jobs ran.
    async fn prepare_namespaces(
        &self,
        pairs: &[ObjectPair],
        make_namespaces: bool,
        pending_jobs: BTreeMap<String, PendingJobs>,
    ) -> Result<BTreeMap<String, TaskNamespace>, StepError> {
        let mut first_objects = BTreeMap::<&str, &DesiredObject>::new();
        for (desired, _) in pairs {
            first_objects.entry(&desired.object.namespace).or_insert(desired);
        }
        let preparing = first_objects.into_iter().map(async |(namespace, first)| {
            let PendingJobs { intents, unrecorded } = pending_jobs.get(namespace).cloned().unwrap_or_default();
            let parent =
                self.prepare_parent(namespace, make_namespaces, &intents).await.map_err(|e| object_error(first, e))?;
            let mut records = ApplyRecords::read(&parent);
            unrecorded.into_iter().for_each(|(key, job)| records.put_job(key, job));
            Ok::<_, StepError>((namespace.to_owned(), TaskNamespace { parent, records, intents }))
        });
        let (mut task_namespaces, mut errors) = (BTreeMap::new(), vec![]);
        for prepared in join_all(preparing).await {
            match prepared {
                Ok((namespace, task_namespace)) => drop(task_namespaces.insert(namespace, task_namespace)),
                Err(error) => errors.push(error),
            }
        }
        if !errors.is_empty() {
            self.record_writes(&Writes::default(), &mut task_namespaces).await?;
        }
        combine_errors(errors).map(|()| task_namespaces)
    }

    /// Records the version of each written object, so that a later check can detect writes of a stale process, and each
    /// Job, so that it does not run again.
    async fn record_writes(
        &self,
        writes: &Writes,
        task_namespaces: &mut BTreeMap<String, TaskNamespace>,
    ) -> Result<(), StepError> {
        let (Writes { completed, unconfirmed, .. }, manager) = (writes, self.task.manager());
        for (desired, written) in completed {
            let Some(task_namespace) = task_namespaces.get_mut(&desired.object.namespace) else { continue };
            if let Some(job) = &written.deleted_job {
                task_namespace.records.put_job(job_record_key(&desired.object.name, &desired.spec_hash()), job.clone());
            }
            let Some(live) = &written.live else { continue };
            task_namespace.records.applied_versions.insert(desired.key(), AppliedVersion::from_live(live, &manager));
            if desired.is_job() {
                task_namespace.records.record_job(&desired.object.name, live);
            }
        }
        for (namespace, task_namespace) in task_namespaces {
            let gone = completed.iter().filter(|(desired, written)| desired.is_job() && written.live.is_none());
            let gone = gone.map(|(desired, _)| desired).filter(|desired| desired.object.namespace == *namespace);
            self.record_deleted_jobs(gone, &mut task_namespace.records).await?;
            let unconfirmed = |name: &str| unconfirmed.iter().any(|o| o.namespace == *namespace && o.name == name);
            record_unused_intents(task_namespace, unconfirmed);
            self.save_records(&task_namespace.parent, &task_namespace.records).await?;
        }
        Ok(())
    }
}

/// Drops records of objects that the revision does not have. Otherwise names that change with each revision would fill
/// the parent.
fn forget_missing_objects(task_namespaces: &mut BTreeMap<String, TaskNamespace>, pairs: &[ObjectPair]) {
    for (namespace, task_namespace) in task_namespaces {
        let here = pairs.iter().filter(|(desired, _)| desired.object.namespace == *namespace);
        let wanted: BTreeSet<_> = here.map(|(desired, _)| desired.key()).collect();
        task_namespace.records.applied_versions.retain(|key, _| wanted.contains(key));
    }
}

/// Converts an error about an object.
pub(crate) fn object_error(desired: &DesiredObject, error: Error) -> StepError {
    object_error_with_live(desired, None, error)
}

/// Converts an error about an object. `live` is the object before the write. If the API server refuses a change without
/// naming the field, a comparison with `live` finds the field.
fn object_error_with_live(desired: &DesiredObject, live: Option<&Value>, error: Error) -> StepError {
    match error {
        Error::LeaseEnds | Error::Identity(_) => error.into(),
        Error::Later(_) | Error::NoResponse(_) => StepError::Later(crate::problems::from_error(desired, live, &error)),
        Error::Refused(_) => StepError::Failed(crate::problems::from_error(desired, live, &error)),
    }
}

/// Combines errors. Final errors take precedence, because a person has to fix the cause.
fn combine_errors(errors: Vec<StepError>) -> Result<(), StepError> {
    let (mut failed, mut later) = (vec![], vec![]);
    for error in errors {
        match error {
            StepError::Failed(problems) => failed.extend(problems),
            StepError::Later(problems) => later.extend(problems),
            StepError::LeaseEnds => return Err(StepError::LeaseEnds),
        }
    }
    match (failed.is_empty(), later.is_empty()) {
        (false, _) => Err(StepError::Failed(failed)),
        (true, false) => Err(StepError::Later(later)),
        (true, true) => Ok(()),
    }
}
