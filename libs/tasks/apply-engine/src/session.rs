//! A session works on one task, with one identity and one deadline. It holds the settings, and hands each step to the
//! part of the engine that performs it.

mod parts;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use futures::stream::BoxStream;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use task_model::{
    LogExcerpt, ObjectRef, ObjectStatus, Options, Problem, Rendered, Revision, Tenant,
    api::{DryRunResult, Explanation, LiveObject, LookupAnswer, LookupRequest},
};

use crate::{
    ApplyResult, Crash, Credentials, Deletion, HealthyObjects, LogOptions, Observation,
    OwnerLookup, PodReadiness, Pruned, RemainingCopies, StableTime, StepError, Trial, WriteRules,
    computations, deletion, job_ttl::finished_jobs::FinishedJobs, live_object, logs, lookup,
    other_objects, prune, references, stuck_pods, succession::Succession, task_api::TaskApi, trial,
    watch::AppliedKinds,
};

/// Work on one task.
#[derive(Clone)]
pub struct Session {
    pub(crate) cluster: TaskApi,
    /// Ends of Jobs that the engine's watch recorded.
    pub(crate) finished_jobs: FinishedJobs,
    /// True if missing namespaces are created for every tenant.
    pub(crate) makes_namespaces: bool,
    /// The resourceVersion at which an earlier check listed the task's Jobs. 0 if there was no check.
    pub(crate) jobs_version: u64,
    /// Credentials of the task on the servers for tasks, if the session was given any.
    pub(crate) credentials: Option<Credentials>,
    /// True if no earlier revision of the task was accepted.
    pub(crate) is_first_revision: bool,
    pub(crate) stable_time: StableTime,
    pub(crate) engine_stable_time: StableTime,
    /// Crashes that an earlier check has seen.
    pub(crate) crashes: Vec<Crash>,
    /// Name of the LocalQueue of Kueue in each namespace, if pods go through one.
    pub(crate) queue: Option<Arc<str>>,
    pub(crate) rules: WriteRules,
    pub(crate) options: Arc<Options>,
    pub(crate) owner_lookup: Option<OwnerLookup>,
    pub(crate) succession: Arc<Succession>,
    pub(crate) live: Option<Arc<Rendered>>,
    pub(crate) finds_edits: bool,
    pub(crate) applied_kinds: Arc<AppliedKinds>,
}

impl Session {
    /// Returns the time by the engine's clock.
    pub fn now(&self) -> Timestamp {
        self.cluster.now()
    }

    /// Lets the session look for deletions of Jobs from `jobs_version` on, if the API server's history does not reach
    /// back to the creation of these Jobs. This is the
    /// [`Observation::jobs_version`](crate::Observation::jobs_version) of an earlier check.
    #[must_use]
    pub fn with_jobs_version(self, jobs_version: u64) -> Self {
        Self {
            jobs_version,
            ..self
        }
    }

    /// Requires all new containers to stay up for this time, instead of the engine's rule. `None` changes nothing.
    #[must_use]
    pub fn with_stable_time(self, time: Option<SignedDuration>) -> Self {
        Self {
            stable_time: time.map_or(self.stable_time, StableTime::All),
            ..self
        }
    }

    /// Uses the engine's rule, with at most this time. For revisions that have been healthy before.
    #[must_use]
    pub fn with_stable_time_of_at_most(self, time: Option<SignedDuration>) -> Self {
        let usual = self.engine_stable_time.duration();
        Self {
            stable_time: StableTime::WithoutProbe(time.map_or(usual, |time| time.min(usual))),
            ..self
        }
    }

    /// Returns the time for which new containers have to stay up.
    pub fn stable_time(&self) -> StableTime {
        self.stable_time
    }

    /// Gives the session the [`Observation::crashes`](crate::Observation::crashes) of an earlier check. They explain
    /// objects that are still not healthy, even if the pods are gone.
    #[must_use]
    pub fn with_crashes(self, crashes: Vec<Crash>) -> Self {
        Self { crashes, ..self }
    }

    /// Tells the session that no earlier revision of the task was accepted. If the revision has no Jobs, the session
    /// then does not save the versions of the written objects in the parent. They only serve to detect that a stale
    /// process overwrote objects with an earlier revision.
    #[must_use]
    pub fn for_first_revision(self) -> Self {
        Self {
            is_first_revision: true,
            ..self
        }
    }

    /// Sets the rules for writes and plans.
    #[must_use]
    pub fn with_rules(self, rules: WriteRules) -> Self {
        Self { rules, ..self }
    }

    /// Sets the options of the command, which say what becomes of objects that enter or leave the task.
    #[must_use]
    pub fn with_options(self, options: &Options) -> Self {
        Self {
            options: Arc::new(options.clone()),
            ..self
        }
    }

    /// Lets the session find out which objects of other tasks it may take over.
    #[must_use]
    pub fn with_owner_lookup(self, lookup: OwnerLookup) -> Self {
        Self {
            owner_lookup: Some(lookup),
            ..self
        }
    }

    /// Names the live revision, whose fields leave the objects with the files, even if people have edited them.
    #[must_use]
    pub fn following(self, live: Option<Rendered>) -> Self {
        Self {
            live: live.map(Arc::new),
            ..self
        }
    }

    /// Lets applies and checks of `rendered` undo what only `earlier` revisions have: optional settings that pods have
    /// read, and the fields of [the live one](Self::following).
    #[must_use]
    pub fn replacing(self, rendered: &Rendered, earlier: &[Rendered]) -> Self {
        Self {
            succession: Arc::new(Succession::new(
                rendered,
                earlier,
                self.live.as_deref(),
                &self.options,
            )),
            ..self
        }
    }

    /// Lets checks report edited objects. For revisions that are completely applied.
    #[must_use]
    pub fn finding_edits(self) -> Self {
        Self {
            finds_edits: true,
            ..self
        }
    }

    /// Runs work that sends requests to other servers than the cluster. Stops it when this session may no longer send.
    ///
    /// # Errors
    /// [`StepError::LeaseEnds`] if the work was stopped.
    pub async fn run_until_deadline<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, StepError> {
        self.cluster
            .api
            .send_deadline()
            .run_until_passed(work)
            .await
            .ok_or(StepError::LeaseEnds)
    }

    /// Gives these variables to the pods that refer to the task's Secret. A higher `generation` restarts the pods of
    /// Deployments and StatefulSets.
    #[must_use]
    pub fn with_credentials(
        self,
        variables: BTreeMap<String, String>,
        generation: Revision,
    ) -> Self {
        Self {
            credentials: Some(Credentials {
                generation,
                variables,
            }),
            ..self
        }
    }

    /// Stops the pods of a failed computation, and keeps those that have logs. Does nothing for other revisions.
    ///
    /// A pod with a passed `activeDeadlineSeconds` is stopped and stays. Its controller must not replace it: so a Job
    /// gets no further attempt, and the workers' Deployment is deleted after its pods were handed to a Job, with which
    /// they are deleted later.
    ///
    /// # Errors
    /// If the API server does not answer, or refuses a change.
    pub async fn stop_computation(&self, rendered: &Rendered) -> Result<(), StepError> {
        computations::stop_computation(&self.cluster, rendered).await
    }

    /// Deletes the runners of a complete computation, and their rule.
    ///
    /// # Errors
    /// If the API server does not answer, or refuses a change.
    pub async fn dismiss_runners(&self, rendered: &Rendered) -> Result<(), StepError> {
        computations::dismiss_runners(&self.cluster, rendered).await
    }

    /// Returns the task's pods in a namespace, except those that are being deleted.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn list_remaining_pods(&self, namespace: &str) -> Result<Vec<Value>, StepError> {
        computations::list_remaining_pods(&self.cluster, namespace).await
    }

    /// Deletes one of these pods, so that its Deployment starts a new one.
    ///
    /// # Errors
    /// If the API server does not answer, or refuses the deletion.
    pub async fn replace_pod(&self, pod: &Value) -> Result<(), StepError> {
        computations::replace_pod(&self.cluster, pod).await
    }

    /// Makes the kubelet restart the worker in one of these pods with another image.
    ///
    /// # Errors
    /// If the API server does not answer, or refuses the change.
    pub async fn set_worker_image(&self, pod: &Value, image: &str) -> Result<(), StepError> {
        computations::set_worker_image(&self.cluster, pod, image).await
    }

    /// Deletes the existing objects, lists again, and deletes the parents if no other object is left. Must be called
    /// until the result is [`Deletion::Done`]. `inventory` contains every revision of the task that may have been
    /// applied.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn delete_task(&self, inventory: &[Rendered]) -> Result<Deletion, StepError> {
        deletion::delete_task(&self.cluster, inventory, &self.options).await
    }

    /// Returns the objects that a deletion would remove or keep, with warnings.
    pub async fn plan_deletion(&self, inventory: &Rendered) -> Result<DryRunResult, StepError> {
        deletion::plan_deletion(&self.cluster, inventory, &self.options).await
    }

    /// Returns a warning for each object that a deletion has kept, and that an object outside the task needs.
    pub async fn find_outside_users(&self, kept: &[ObjectRef]) -> Result<Vec<Problem>, StepError> {
        let needed = references::find_outside_users(&self.cluster, kept).await?;
        Ok(needed.into_values().collect())
    }

    /// Returns warnings about missing Services, settings and keys that the revision names. Sends no request if the
    /// revision has all that it names.
    pub async fn find_missing_references(
        &self,
        current: &Rendered,
    ) -> Result<Vec<Problem>, StepError> {
        references::find_missing_references(&self.cluster, current, &[]).await
    }

    /// Returns the task's objects that are not `shown` yet, of the `current` and `earlier` revisions. Sends no request if
    /// there can be none. If the cluster does not answer, those of the earlier revisions count as existing.
    pub async fn find_other_objects(
        &self,
        shown: &[ObjectStatus],
        current: &Rendered,
        earlier: &[Rendered],
    ) -> Vec<ObjectStatus> {
        Box::pin(other_objects::find_other_objects(
            &self.cluster,
            shown,
            current,
            earlier,
        ))
        .await
    }

    /// Returns the objects that a chart of the task may see with `lookup`.
    ///
    /// # Errors
    /// If the API server does not answer, or refuses the tenant's account.
    pub async fn look_up(
        &self,
        tenant: &Tenant,
        request: &LookupRequest,
        may_read_secrets: bool,
    ) -> Result<LookupAnswer, StepError> {
        lookup::look_up(&self.owner_check(), tenant, request, may_read_secrets).await
    }

    /// Returns true if the revision would take over a workload that exists already.
    pub async fn takes_over_workload(&self, rendered: &Rendered) -> Result<bool, StepError> {
        self.planner().takes_over_workload(rendered).await
    }

    /// Returns a problem if applying `current` needs `?confirm_prune=true`, because the prune would delete more than
    /// half of the task's existing objects. `earlier` is sorted newest first.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn find_prune_problem(
        &self,
        current: &Rendered,
        earlier: &[Rendered],
        options: &Options,
    ) -> Result<Option<Problem>, StepError> {
        prune::find_prune_problem(&self.cluster, current, earlier, options).await
    }

    /// Returns true if a prune would delete an object that the task has from another task.
    pub async fn drops_taken_objects(
        &self,
        current: &Rendered,
        earlier: &[Rendered],
    ) -> Result<bool, StepError> {
        prune::drops_taken_objects(&self.cluster, current, earlier).await
    }

    /// Deletes objects that earlier revisions (newest first, not pruned yet) have and `current` does not, in reverse
    /// order of tiers. Keeps objects that pods of the workloads in `observation.with_old_pods` may need.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn prune(
        &self,
        current: &Rendered,
        earlier: &[Rendered],
        options: &Options,
        observation: &Observation,
    ) -> Result<Pruned, StepError> {
        prune::prune(&self.cluster, current, earlier, options, observation).await
    }

    /// Explains the health of an applied revision. Writes nothing, so that it may run next to a step of the task.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn explain_health(
        &self,
        rendered: &Rendered,
        healthy: HealthyObjects,
    ) -> Result<Explanation, StepError> {
        self.explainer().explain_health(rendered, healthy).await
    }

    /// Returns the object `Kind/name` of `rendered` as the cluster has it; `None` if `rendered` has no such object.
    /// Without a namespace, takes the first one of that name. Writes nothing.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn read_live_object(
        &self,
        rendered: &Rendered,
        object: &str,
        namespace: Option<&str>,
    ) -> Result<Option<LiveObject>, StepError> {
        live_object::read_live_object(&self.cluster, rendered, object, namespace).await
    }

    /// Deletes pods that block a StatefulSet of `rendered`: pods that are not ready and whose template never became
    /// healthy. Volume claims stay. `healthy` is the last healthy revision.
    ///
    /// # Errors
    /// [`StepError::Failed`] if the account may not delete a pod.
    pub async fn delete_stuck_pods(
        &self,
        rendered: &Rendered,
        observation: &Observation,
        healthy: Option<&Rendered>,
    ) -> Result<Vec<ObjectRef>, StepError> {
        stuck_pods::delete_stuck_pods(&self.cluster, rendered, observation, healthy).await
    }

    /// Plans a revision. `earlier` contains the revisions that are not pruned yet, newest first.
    ///
    /// # Errors
    /// If the API server does not answer. Its refusals are problems in the plan.
    pub async fn plan(
        &self,
        rendered: &Rendered,
        earlier: &[Rendered],
        options: &Options,
    ) -> Result<DryRunResult, StepError> {
        self.planner().plan(rendered, earlier, options).await
    }

    /// Checks the revision's objects, and the pods of objects that are not ready. Needs the task's lease, because it
    /// saves the ends of Jobs.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn check(&self, rendered: &Rendered) -> Result<Observation, StepError> {
        self.checker().check(rendered).await
    }

    /// Applies a revision. Leaves objects that did not change as they are. Holds back objects whose dependencies are
    /// not ready; a later apply writes them.
    ///
    /// # Errors
    /// [`StepError::Failed`] before any write if an object has another owner, if a Job that may never end would have to
    /// change, if it is unknown whether a `kind: Job` has run, if the task has run too many Jobs, or if the cluster
    /// refuses an object of an extra kind. If a write fails, the error contains the problems of all objects of the same
    /// [tier](schema::kinds::AllowedKind::tier).
    pub async fn apply(&self, rendered: &Rendered) -> Result<ApplyResult, StepError> {
        self.applier().apply(rendered).await
    }

    /// Checks whether [`Session::apply`] would refuse the revision before any write.
    ///
    /// # Errors
    /// The same as those of `apply`.
    pub async fn check_before_apply(&self, rendered: &Rendered) -> Result<(), StepError> {
        self.applier().check_before_apply(rendered).await
    }

    /// Returns the log lines of the selected pods. With several containers, each line starts with `pod/container: `. If
    /// there are too many containers, an extra line says how many of them were read: the last line, or the first line
    /// if the stream stays open.
    ///
    /// A stream that stays open ends when the task is deleted, or when all of its Jobs and pods have ended.
    ///
    /// # Errors
    /// [`StepError::Failed`] if the revision has no such object (`no_such_object`) or the object has no pods
    /// (`no_pods`).
    pub async fn logs(
        &self,
        rendered: &Rendered,
        options: &LogOptions,
    ) -> Result<BoxStream<'static, Bytes>, StepError> {
        self.log_reader().logs(rendered, options).await
    }

    /// Returns the newest credentials in the namespaces of the revisions' pods.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn read_credentials(
        &self,
        revisions: &[&Rendered],
    ) -> Result<Option<Credentials>, StepError> {
        self.credential_secrets().read_credentials(revisions).await
    }

    /// Returns true if the Secret is missing in a namespace with pods that read it.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn lacks_credentials(&self, rendered: &Rendered) -> Result<bool, StepError> {
        self.credential_secrets().lacks_credentials(rendered).await
    }

    /// Returns the last lines of the crashed containers. Leaves out logs that are empty or cannot be read.
    pub async fn read_log_excerpts(&self, observation: &Observation) -> Vec<LogExcerpt> {
        logs::read_log_excerpts(&self.cluster, observation).await
    }

    /// Returns the existing volume claims that a deletion of the task removes.
    pub async fn list_claims(&self, inventory: &Rendered) -> Result<Vec<ObjectRef>, StepError> {
        deletion::list_claims(&self.cluster, inventory, &self.options).await
    }

    /// Returns the trial of a revision; `None` if its `plan` replaces no pods of a Deployment with a rollout.
    ///
    /// # Errors
    /// [`StepError::Failed`] if a Deployment cannot have a copy.
    pub async fn plan_trial(
        &self,
        rendered: &Rendered,
        plan: &DryRunResult,
    ) -> Result<Option<Trial>, StepError> {
        trial::plan_trial(&self.cluster, rendered, plan).await
    }

    /// Prepares the Services for the current step of a trial. Must be called until no copy is returned.
    pub async fn prepare_routing(&self, trial: &Trial) -> Result<RemainingCopies, StepError> {
        trial::prepare_routing(&self.cluster, trial).await
    }

    /// Lets Services that select only a copy select its original, too, before a failed trial is reverted. Must be
    /// called until no copy is returned.
    pub async fn prepare_abort(
        &self,
        namespaces: &BTreeSet<String>,
    ) -> Result<RemainingCopies, StepError> {
        trial::overlap_return(&self.cluster, namespaces, false).await
    }

    /// Returns since when the pods of the copies are ready, in the steps in which they have to stay so.
    pub async fn read_readiness(&self, trial: &Trial) -> Result<Vec<PodReadiness>, StepError> {
        trial::read_readiness(&self.cluster, trial).await
    }

    /// Scales up the originals that an autoscaler has shrunk while they were idle. Returns true if there were any.
    pub async fn scale_up_originals(&self, trial: &Trial) -> Result<bool, StepError> {
        trial::scale_up_originals(&self.cluster, trial).await
    }

    /// Returns all traffic to the originals, and deletes drained copies and the checks of other revisions. Must be
    /// called until no copy remains.
    pub async fn remove_copies(
        &self,
        namespaces: BTreeSet<String>,
        revision: Revision,
    ) -> Result<RemainingCopies, StepError> {
        trial::remove_copies(&self.cluster, namespaces, revision).await
    }
}
