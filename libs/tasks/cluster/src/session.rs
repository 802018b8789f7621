//! The engine and its sessions. A session works on one task, with one identity and one deadline.

use std::{sync::Arc, time::Duration};

use domain::Problem;
use jiff::SignedDuration;
use kube::Client;

use crate::{
    Crash, StableTime,
    api::{Accept, Api, Call, Error, Limits, SendDeadline},
    credentials::Credentials,
    job_ttl::finished_jobs::FinishedJobs,
    pod_times::PodTimes,
    task::Task,
};

/// Apply engine for a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    pub(crate) api: Api,
    pub(crate) finished_jobs: FinishedJobs,
    pub(crate) makes_namespaces: bool,
    stable_time: StableTime,
    pub(crate) queue: Option<Arc<str>>,
    /// Times of the pods that the watch has seen, if they are measured.
    pub(crate) pod_times: Option<PodTimes>,
}

/// Work on one task.
#[derive(Clone)]
pub struct Session {
    pub(crate) api: Api,
    /// Ends of Jobs that the engine's watch recorded.
    pub(crate) finished_jobs: FinishedJobs,
    pub(crate) task: Task,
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
}

/// Reason why a step did not succeed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StepError {
    /// Cannot succeed without a change by a person.
    #[error("refused")]
    Failed(Vec<Problem>),
    /// Not possible yet. Repeat the step later.
    #[error("not yet")]
    Later(Vec<Problem>),
    /// The lease is about to end. The next holder continues.
    #[error("the task's lease is about to end")]
    LeaseEnds,
}

impl From<Error> for StepError {
    fn from(error: Error) -> Self {
        match error {
            Error::LeaseEnds => Self::LeaseEnds,
            Error::Later(text) | Error::NoResponse(text) => {
                Self::Later(vec![Problem::error("cluster_unavailable", crate::problems::shorten(&text))])
            }
            Error::Identity(_) => Self::Failed(vec![Problem::error(
                "invalid_service_account",
                crate::problems::shorten(&error.to_string()),
            )]),
            Error::Refused(r) => {
                Self::Failed(vec![Problem::error("refused_by_cluster", crate::problems::shorten(&r.to_string()))])
            }
        }
    }
}

impl Engine {
    /// Creates an engine. The client must not retry by itself.
    pub fn new(client: Client, limits: Limits) -> Self {
        Self {
            api: Api::new(client, limits),
            finished_jobs: FinishedJobs::default(),
            makes_namespaces: false,
            stable_time: StableTime::default(),
            queue: None,
            pod_times: None,
        }
    }

    /// Sends the pods of tasks through the LocalQueue of Kueue with this name. An empty name changes nothing.
    #[must_use]
    pub fn with_queue(self, name: &str) -> Self {
        Self { queue: (!name.is_empty()).then(|| name.into()), ..self }
    }

    /// Lets the watch collect the times of pods, which the caller must [take](Self::take_pod_times) regularly.
    #[must_use]
    pub fn measuring_pods(self) -> Self {
        Self { pod_times: Some(PodTimes::default()), ..self }
    }

    /// Requires new containers without a readiness probe to stay up for this time. For clusters that run containers.
    #[must_use]
    pub fn with_stable_time(self, time: SignedDuration) -> Self {
        Self { stable_time: StableTime::WithoutProbe(time), ..self }
    }

    /// Creates missing namespaces for every tenant. For clusters without another administrator, such as the sandbox.
    #[must_use]
    pub fn making_namespaces(self) -> Self {
        Self { makes_namespaces: true, ..self }
    }

    /// Checks whether the API server answers, for `/readyz`.
    ///
    /// # Errors
    /// The error of the API server or of the connection.
    pub async fn check_ready(&self) -> Result<(), String> {
        let session = self.api.for_session(None, SendDeadline::unlimited(), Duration::ZERO);
        session.send(&Call::get("/version", &[], Accept::Object)).await.map(drop).map_err(|e| e.to_string())
    }

    /// Starts work on a task. `run_as` is a ServiceAccount (`system:serviceaccount:<namespace>:<name>`). Requests are
    /// sent only until `send_until`. Temporary errors are retried for `retry_time`.
    pub fn session(&self, task: Task, run_as: Option<&str>, send_until: SendDeadline, retry_time: Duration) -> Session {
        let api = self.api.for_session(run_as, send_until, retry_time);
        Session {
            api,
            finished_jobs: self.finished_jobs.clone(),
            task,
            makes_namespaces: self.makes_namespaces,
            jobs_version: 0,
            credentials: None,
            is_first_revision: false,
            stable_time: self.stable_time,
            engine_stable_time: self.stable_time,
            crashes: vec![],
            queue: self.queue.clone(),
        }
    }
}

impl Session {
    /// Lets the session look for deletions of Jobs from `jobs_version` on, if the API server's history does not reach
    /// back to the creation of these Jobs. This is the
    /// [`Observation::jobs_version`](crate::Observation::jobs_version) of an earlier check.
    #[must_use]
    pub fn with_jobs_version(self, jobs_version: u64) -> Self {
        Self { jobs_version, ..self }
    }

    /// Requires all new containers to stay up for this time, instead of the engine's rule. `None` changes nothing.
    #[must_use]
    pub fn with_stable_time(self, time: Option<SignedDuration>) -> Self {
        Self { stable_time: time.map_or(self.stable_time, StableTime::All), ..self }
    }

    /// Uses the engine's rule, with at most this time. For revisions that have been healthy before.
    #[must_use]
    pub fn with_stable_time_of_at_most(self, time: Option<SignedDuration>) -> Self {
        let usual = self.engine_stable_time.duration();
        Self { stable_time: StableTime::WithoutProbe(time.map_or(usual, |time| time.min(usual))), ..self }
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
        Self { is_first_revision: true, ..self }
    }

    /// Runs work that sends requests to other servers than the cluster. Stops it when this session may no longer send.
    ///
    /// # Errors
    /// [`StepError::LeaseEnds`] if the work was stopped.
    pub async fn run_until_deadline<T>(&self, work: impl Future<Output = T>) -> Result<T, StepError> {
        self.api.send_deadline().run_until_passed(work).await.ok_or(StepError::LeaseEnds)
    }
}
