//! The engine, which starts sessions.

use std::{sync::Arc, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kube::Client;

use crate::{
    StableTime, WriteRules,
    api::{Accept, Api, Call, Limits, SendDeadline},
    job_ttl::finished_jobs::FinishedJobs,
    pod_times::PodTimes,
    session::Session,
    task::Task,
    task_api::{Clock, TaskApi},
    watch::AppliedKinds,
};

/// Apply engine for a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    pub(crate) api: Api,
    clock: Clock,
    pub(crate) finished_jobs: FinishedJobs,
    pub(crate) makes_namespaces: bool,
    stable_time: StableTime,
    pub(crate) queue: Option<Arc<str>>,
    /// Times of the pods that the watch has seen, if they are measured.
    pub(crate) pod_times: Option<PodTimes>,
    pub(crate) applied_kinds: Arc<AppliedKinds>,
}

impl Engine {
    /// Creates an engine. The client must not retry by itself.
    pub fn new(client: Client, limits: Limits) -> Self {
        Self {
            api: Api::new(client, limits),
            clock: Arc::new(Timestamp::now),
            finished_jobs: FinishedJobs::default(),
            makes_namespaces: false,
            stable_time: StableTime::default(),
            queue: None,
            pod_times: None,
            applied_kinds: Arc::default(),
        }
    }

    /// Replaces the system's clock, for a simulated cluster whose time passes faster.
    #[must_use]
    pub fn with_clock(self, clock: impl Fn() -> Timestamp + Send + Sync + 'static) -> Self {
        Self {
            clock: Arc::new(clock),
            ..self
        }
    }

    /// Returns the time by the engine's clock.
    pub fn now(&self) -> Timestamp {
        (self.clock)()
    }

    /// Sends the pods of tasks through the LocalQueue of Kueue with this name. An empty name changes nothing.
    #[must_use]
    pub fn with_queue(self, name: &str) -> Self {
        Self {
            queue: (!name.is_empty()).then(|| name.into()),
            ..self
        }
    }

    /// Lets the watch collect the times of pods, which the caller must [take](Self::take_pod_times) regularly.
    #[must_use]
    pub fn measuring_pods(self) -> Self {
        Self {
            pod_times: Some(PodTimes::default()),
            ..self
        }
    }

    /// Requires new containers without a readiness probe to stay up for this time. For clusters that run containers.
    #[must_use]
    pub fn with_stable_time(self, time: SignedDuration) -> Self {
        Self {
            stable_time: StableTime::WithoutProbe(time),
            ..self
        }
    }

    /// Creates missing namespaces for every tenant. For clusters without another administrator, such as the sandbox.
    #[must_use]
    pub fn making_namespaces(self) -> Self {
        Self {
            makes_namespaces: true,
            ..self
        }
    }

    /// Checks whether the API server answers, for `/readyz`.
    ///
    /// # Errors
    /// The error of the API server or of the connection.
    pub async fn check_ready(&self) -> Result<(), String> {
        let session = self
            .api
            .for_session(None, SendDeadline::unlimited(), Duration::ZERO);
        session
            .send(&Call::get("/version", &[], Accept::Object))
            .await
            .map(drop)
            .map_err(|e| e.to_string())
    }

    /// Starts work on a task. `run_as` is a ServiceAccount (`system:serviceaccount:<namespace>:<name>`). Requests are
    /// sent only until `send_until`. Temporary errors are retried for `retry_time`.
    pub fn session(
        &self,
        task: Task,
        run_as: Option<&str>,
        send_until: SendDeadline,
        retry_time: Duration,
    ) -> Session {
        let api = self
            .api
            .for_session(run_as, send_until, retry_time)
            .for_tenant(&task.key.tenant);

        Session {
            cluster: TaskApi {
                api,
                task: Arc::new(task),
                clock: self.clock.clone(),
            },
            finished_jobs: self.finished_jobs.clone(),
            applied_kinds: self.applied_kinds.clone(),
            makes_namespaces: self.makes_namespaces,
            jobs_version: 0,
            credentials: None,
            is_first_revision: false,
            stable_time: self.stable_time,
            engine_stable_time: self.stable_time,
            crashes: vec![],
            rules: WriteRules::default(),
            options: Arc::default(),
            owner_lookup: None,
            succession: Arc::default(),
            live: None,
            finds_edits: false,
            queue: self.queue.clone(),
        }
    }
}
