//! Watches clusters: triggers steps when objects change, and reports the health of tasks whose last command has ended.

mod missed_changes;
mod schedule;
mod watch_lease;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use bootstrap::Periodic;
use futures::{FutureExt as _, StreamExt as _, future::join_all, stream::FuturesUnordered};
use jiff::Timestamp;
use messaging::{HandlerError, topology::HANDLE_TIMEOUT};
use task_model::{TaskKey, Tenant};
use task_records::TENANT_CHANGES;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use self::{
    missed_changes::search_when_due,
    schedule::{CHECK_PAUSE, CheckResult, Schedule},
    watch_lease::hold_watch_lease,
};
use crate::{
    clusters::Clusters, lifecycle::live_health::NextCheck, step_action::StepAction,
    step_handler::StepHandler,
};

/// Shortest pause between two checks of a task while a command is in progress. Short, because somebody is waiting for
/// the end of the command.
const MIN_PAUSE: Duration = Duration::from_millis(50);
/// Pause after a check while a command is in progress, as a multiple of the check's duration. Limits the load of
/// checks.
const PAUSE_FACTOR: u32 = 5;
/// Maximum number of concurrent checks.
const MAX_CHECKS: usize = 16;
/// Longest time between two reads of the kinds that administrators allowed. Until the next read, objects of new kinds
/// are not watched.
const KINDS_PAUSE: Duration = Duration::from_mins(1);
/// Maximum number of queued changes.
const MAX_QUEUED_CHANGES: usize = 4_096;

/// Triggers checks when objects change.
pub(crate) struct Watcher {
    handler: Arc<StepHandler>,
    clusters: Clusters,
    namespaces: Vec<String>,
}

impl Watcher {
    pub(crate) fn new(
        handler: Arc<StepHandler>,
        clusters: &Clusters,
        namespaces: Vec<String>,
    ) -> Self {
        Self {
            handler,
            clusters: clusters.clone(),
            namespaces,
        }
    }

    /// Watches the clusters until `shutdown`.
    pub(crate) async fn run(self, shutdown: CancellationToken) {
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_CHANGES);
        let watches = self
            .clusters
            .engines()
            .map(|engine| engine.watch(&self.namespaces, sender.clone(), shutdown.clone()));

        let context = &self.handler.context;
        let search_due = watch::Sender::new(false);
        let lease = hold_watch_lease(&*context.states, context.service, &search_due, &shutdown);
        let searches = shutdown.run_until_cancelled(search_when_due(context, &sender, &search_due));

        let tenants = watch::Sender::new(vec![]);
        let reading = self.follow_tenants(&tenants, &shutdown);
        let extra_kinds =
            shutdown.run_until_cancelled(self.watch_extra_kinds(tenants.subscribe(), &sender));
        let checks = shutdown.run_until_cancelled(self.check_changed_tasks(receiver));

        let all_kinds =
            shutdown.run_until_cancelled(self.watch_all_kinds(tenants.subscribe(), &sender));
        tokio::join!(
            all_kinds,
            join_all(watches),
            reading,
            extra_kinds,
            lease,
            searches,
            checks
        );
    }

    async fn follow_tenants(
        &self,
        tenants: &watch::Sender<Vec<Tenant>>,
        shutdown: &CancellationToken,
    ) {
        let context = &self.handler.context;
        let changes = context.watch_changes(TENANT_CHANGES);

        Periodic::every("extra_kinds", KINDS_PAUSE)
            .run(shutdown, || async {
                if let Some(read) = changes
                    .read_if_changed(context.records.access().list_tenants())
                    .await?
                {
                    tenants.send_replace(read);
                }
                Ok::<_, blobs::Error>(())
            })
            .await;
    }

    /// Watches the kinds that administrators allowed in addition to `schema::kinds::ALLOWED_KINDS`, and the pods that
    /// their operators create. Both stay watched after the permission was withdrawn, because tasks may still use it.
    async fn watch_extra_kinds(
        &self,
        mut updates: watch::Receiver<Vec<Tenant>>,
        changed: &mpsc::Sender<TaskKey>,
    ) {
        let mut known = BTreeSet::new();
        let mut known_namespaces = BTreeSet::new();
        let mut watches = FuturesUnordered::new();

        loop {
            let tenants = updates.borrow_and_update().clone();
            let namespaces = tenants
                .iter()
                .filter(|tenant| !tenant.extra_kinds.is_empty())
                .flat_map(|tenant| &tenant.namespaces);
            for namespace in
                namespaces.filter(|namespace| known_namespaces.insert((*namespace).clone()))
            {
                for engine in self.clusters.engines() {
                    watches.push(
                        engine
                            .watch_other_pods(namespace.clone(), changed.clone())
                            .boxed(),
                    );
                }
            }

            // Only in the tenant's namespaces, because `marea tenant set` grants the permission there.
            let mut allowed = vec![];
            for tenant in &tenants {
                for kind in &tenant.extra_kinds {
                    allowed.extend(
                        tenant
                            .namespaces
                            .iter()
                            .map(|namespace| (kind.clone(), namespace.clone())),
                    );
                }
            }
            for (kind, namespace) in allowed {
                if !known.insert((kind.clone(), namespace.clone())) {
                    continue;
                }
                for engine in self.clusters.engines() {
                    let kind = kind.clone();
                    let namespaces = [namespace.clone()];
                    let changed = changed.clone();
                    watches.push(
                        async move { engine.watch_extra_kind(&kind, &namespaces, changed).await }
                            .boxed(),
                    );
                }
            }

            // The watches run only while they are polled, so they are polled during the pause.
            tokio::select! {
                _ = updates.changed() => {}
                Some(()) = watches.next() => {}
            }
        }
    }

    /// Watches the whole clusters while a tenant may apply every kind.
    async fn watch_all_kinds(
        &self,
        mut updates: watch::Receiver<Vec<Tenant>>,
        changed: &mpsc::Sender<TaskKey>,
    ) {
        let local = self
            .handler
            .context
            .access
            .find_tenant(&Tenant::local().name)
            .await
            .ok()
            .flatten();
        if local.is_some_and(|local| local.cluster_wide && local.every_namespace) {
            return self.watch_clusters_as(None, changed).await;
        }

        let is_needed = |tenants: &Vec<Tenant>| tenants.iter().any(|tenant| tenant.cluster_wide);
        while updates.wait_for(is_needed).await.is_ok() {
            tokio::select! {
                () = self.watch_clusters_as(Some(task_model::access::CLUSTER_WIDE_USER), changed) => {}
                _ = updates.wait_for(|tenants| !is_needed(tenants)) => {}
            }
        }
    }

    async fn watch_clusters_as(&self, run_as: Option<&str>, changed: &mpsc::Sender<TaskKey>) {
        join_all(
            self.clusters
                .engines()
                .map(|engine| engine.watch_all_kinds(&self.namespaces, run_as, changed.clone())),
        )
        .await;
    }

    async fn check_changed_tasks(&self, mut changed: mpsc::Receiver<TaskKey>) {
        let mut schedule = Schedule::default();
        let mut running = FuturesUnordered::new();
        loop {
            let due = if running.len() < MAX_CHECKS {
                schedule.next_check_time()
            } else {
                None
            };
            let timer = async {
                match due {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };

            tokio::select! {
                Some(key) = changed.recv() => schedule.add_change(key, Instant::now()),
                () = timer => {
                    if let Some(key) = schedule.start_check(Instant::now()) {
                        running.push(self.check_task(key));
                    }
                }
                Some((key, result)) = running.next(), if !running.is_empty() => {
                    schedule.end_check(key, result, Instant::now());
                }
            }
        }
    }

    async fn check_task(&self, key: TaskKey) -> (TaskKey, CheckResult) {
        // A check that hangs would keep its lease for ever and block all other checks of the task.
        let checked =
            match tokio::time::timeout(HANDLE_TIMEOUT, self.run_step_or_report(&key)).await {
                Ok(checked) => checked,
                Err(_elapsed) => Err(HandlerError::retry(format!(
                    "the check took longer than {HANDLE_TIMEOUT:?}"
                ))),
            };

        let result = checked.unwrap_or_else(
            |(HandlerError::Retry(error) | HandlerError::Postpone(error) | HandlerError::Fail(error))| {
                tracing::debug!(task.id = %key.id, error = %error, "early check failed; trying again later");
                CheckResult::Inconclusive
            },
        );
        (key, result)
    }

    /// Runs the task's pending step early. If there is none, or if it applies the revision, calls `report_health`
    /// instead, which reports nothing until the command in force has ended.
    async fn run_step_or_report(&self, key: &TaskKey) -> Result<CheckResult, HandlerError> {
        let began = Instant::now();
        let Some(step) = self
            .handler
            .pending_step(key)
            .filter(|step| step.action != StepAction::Apply)
        else {
            return Ok(match self.handler.report_health(key).await? {
                NextCheck::OnChange => CheckResult::Conclusive(CHECK_PAUSE),
                NextCheck::At(time) => conclude_until(CHECK_PAUSE, time),
                NextCheck::Soon => CheckResult::Inconclusive,
            });
        };

        self.handler.run_step_early(step.clone()).await?;
        // The command has ended, perhaps earlier and on another replica. Changes since then have not been checked.
        if self.handler.is_finished(&step) {
            return Ok(CheckResult::Inconclusive);
        }

        let pause = (began.elapsed() * PAUSE_FACTOR).clamp(MIN_PAUSE, CHECK_PAUSE);
        let check_at = self
            .handler
            .pending_step(key)
            .and_then(|next| next.check_at)
            .filter(|at| Some(*at) != step.check_at || *at > Timestamp::now());
        Ok(check_at.map_or(CheckResult::Conclusive(pause), |time| {
            conclude_until(pause, time)
        }))
    }
}

/// Returns the result of a check that has to be repeated at this time.
fn conclude_until(pause: Duration, time: Timestamp) -> CheckResult {
    CheckResult::Temporary {
        pause,
        lifetime: Timestamp::now()
            .duration_until(time)
            .try_into()
            .unwrap_or_default(),
    }
}
