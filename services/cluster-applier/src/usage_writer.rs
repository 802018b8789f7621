//! Stores for how long the pods of tasks reserve resources. Every replica measures all pods, and one stores them at
//! once. The others store only starts and ends, a minute later, in case that one has missed any. Reading merges them.

mod pages;
#[cfg(test)]
mod tests;

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use apply_engine::{Engine, PodState, PodTime};
use bootstrap::{ChangeWatch, Context, Periodic, Turn};
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use task_history::{History, guess_last_revision};
use task_model::{Command, TaskKey, Tenant, TenantName};
use task_records::{PodEnd, PodUsage, TENANT_CHANGES, USAGE_BACKFILL_DAYS};
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use self::pages::{UsagePages, WriteMode};
use crate::clusters::Clusters;

/// Time between two rounds, each of which stores the pods that have started or ended. Google allows one write per
/// second and object.
const ROUND_INTERVAL: Duration = Duration::from_millis(1_250);
/// Time between two checks for deleted tenants. A purge begins 12 s after the deletion.
const TENANT_CHECK_INTERVAL: Duration = Duration::from_secs(7);
/// Time limit of the last round, while the process stops.
const LAST_ROUND_TIME: Duration = Duration::from_secs(3);
/// Maximum number of ended pods that wait for blob storage, at some 300 bytes each. Further ones are not counted.
const MAX_WAITING_PODS: usize = 100_000;
/// Id and name under which the pods without a task are stored.
const NO_TASK_ID: &str = "00000000-0000-0000-0000-000000000000";
const NO_TASK_NAME: &str = "other-pods";

/// Stores the usage of all clusters whose pods are measured, until `shutdown`.
pub(crate) async fn record_usage(
    context: Context,
    clusters: &Clusters,
    shutdown: CancellationToken,
) {
    let mut writers = vec![];
    for (index, engine) in clusters.engines().enumerate() {
        let turn = Turn::new(&context, ServiceLease::Usage(index));
        writers.push(UsageWriter::new(&context, engine).run(turn, &shutdown));
    }
    join_all(writers).await;
}

struct UsageWriter<'a> {
    context: &'a Context,
    engine: &'a Engine,
    /// Pods that no round has put into a page yet, by uid.
    waiting: HashMap<String, PodTime>,
    /// Usage of running pods, by uid; `None` for pods that belong to no task of this installation.
    running: HashMap<String, Option<PodUsage>>,
    pages: UsagePages,
    /// Deleted tenants that still have running pods. These are not stored, because they would outlast a purge.
    deleted_tenants: Vec<TenantName>,
    tenant_changes: ChangeWatch,
    /// Time of the last check that found no change of tenants.
    tenants_unchanged: Option<Instant>,
}

/// Reads of one round.
#[derive(Default)]
struct LookUps {
    commands: HashMap<TaskKey, Vec<Command>>,
    spot_nodes: HashMap<String, bool>,
    tenants: Vec<Tenant>,
}

impl<'a> UsageWriter<'a> {
    fn new(context: &'a Context, engine: &'a Engine) -> Self {
        Self {
            context,
            engine,
            waiting: HashMap::new(),
            running: HashMap::new(),
            pages: UsagePages::default(),
            deleted_tenants: vec![],
            tenant_changes: context.watch_changes(TENANT_CHANGES),
            tenants_unchanged: None,
        }
    }

    async fn run(mut self, turn: Turn, shutdown: &CancellationToken) {
        if !self.take_pods() {
            return;
        }

        let writer = tokio::sync::Mutex::new(self);
        let schedule = Periodic::every("usage", ROUND_INTERVAL).retry_within(ROUND_INTERVAL);
        let rounds = schedule.run(shutdown, || async {
            writer.lock().await.run_round(&turn).await
        });
        tokio::join!(turn.claim(shutdown), rounds);

        let mut writer = writer.into_inner();
        writer.take_pods();
        // If this fails, the next process finds the pods that still exist.
        let _ = tokio::time::timeout(LAST_ROUND_TIME, writer.store_pods(WriteMode::Last)).await;
    }

    async fn run_round(&mut self, turn: &Turn) -> anyhow::Result<()> {
        // Such a replica leaves the turn to the others, but also writes, because their watches may fail too.
        let is_blind = self.engine.may_miss_pods();
        let mode = if turn.is_mine() || is_blind {
            WriteMode::Changes
        } else {
            WriteMode::Standby
        };

        self.take_pods();
        let stored = self.store_pods(mode).await;
        if turn.is_mine() && (stored.is_err() || is_blind) {
            turn.offer();
        }
        stored
    }

    /// Returns false if the cluster's pods are not measured.
    fn take_pods(&mut self) -> bool {
        let now = Timestamp::now();
        let Some(pods) = self.engine.take_pod_times(now) else {
            return false;
        };

        let oldest = now - SignedDuration::from_hours(24 * i64::from(USAGE_BACKFILL_DAYS + 1));
        for pod in pods.into_iter().filter(|pod| pod.until > oldest) {
            if self.waiting.len() >= MAX_WAITING_PODS && !self.waiting.contains_key(&pod.uid) {
                tracing::error!("usage of pods lost, because too many wait for blob storage");
                break;
            }
            self.waiting.insert(pod.uid.clone(), pod);
        }
        true
    }

    async fn store_pods(&mut self, mode: WriteMode) -> anyhow::Result<()> {
        let mut look_ups = LookUps::default();
        let mut failure = None;

        for pod in self.waiting.values().cloned().collect::<Vec<_>>() {
            let known = match self.running.get(&pod.uid) {
                Some(known) => known.clone(),
                // After a failure, the pods that are known already are still stored.
                None if failure.is_some() => continue,
                None => match self.identify_pod(&pod, &mut look_ups).await {
                    Ok(known) => known,
                    Err(error) => {
                        failure = Some(error);
                        continue;
                    }
                },
            };

            let end = match pod.state {
                PodState::Running => PodEnd::Open,
                PodState::Gone => PodEnd::Estimated,
                PodState::Ended => PodEnd::Exact,
            };
            if let Some(known) = &known
                && !self.deleted_tenants.contains(&known.tenant)
            {
                self.pages.set_pod(
                    &PodUsage {
                        until: pod.until,
                        end,
                        ..known.clone()
                    },
                    Timestamp::now(),
                );
            }

            self.waiting.remove(&pod.uid);
            match end {
                PodEnd::Open => self.running.insert(pod.uid, known),
                PodEnd::Estimated | PodEnd::Exact => self.running.remove(&pod.uid),
            };
        }

        self.update_deleted_tenants().await;
        // Otherwise a later write could follow the purge, and a new tenant of the same name would get these pods.
        self.pages
            .close_pages(&self.context.records, &self.deleted_tenants, mode)
            .await?;
        self.deleted_tenants.retain(|tenant| {
            self.running
                .values()
                .flatten()
                .any(|pod| pod.tenant == *tenant)
        });

        self.pages
            .write_due(&self.context.records, Timestamp::now(), mode)
            .await?;
        failure.map_or(Ok(()), Err)
    }

    /// Adds the deleted tenants that have pages, and removes those that exist again.
    /// Reads a tenant only if its pods or any tenant have changed.
    async fn update_deleted_tenants(&mut self) {
        let mut tenants = self.pages.list_tenants();
        tenants.extend(
            self.deleted_tenants
                .iter()
                .map(|tenant| (tenant.clone(), false)),
        );
        if !tenants.is_empty()
            && self
                .tenants_unchanged
                .is_none_or(|at| at.elapsed() >= TENANT_CHECK_INTERVAL)
        {
            self.tenants_unchanged = if self.tenant_changes.may_have_changed().await {
                None
            } else {
                Some(Instant::now())
            };
        }

        for (tenant, has_changed_pods) in tenants {
            if !has_changed_pods && self.tenants_unchanged.is_some() {
                continue;
            }
            match self.context.access.find_tenant(&tenant).await {
                Ok(None) if self.deleted_tenants.contains(&tenant) => {}
                Ok(None) => self.deleted_tenants.push(tenant),
                // The next round tries again.
                Err(blobs::Error::Unavailable(_)) => break,
                Ok(Some(_)) | Err(_) => self.deleted_tenants.retain(|deleted| *deleted != tenant),
            }
        }
    }

    /// Finds the task of a pod by its labels, or else by its owners. An operator's pod may lead to none, and then counts
    /// for the tenant of its namespace.
    async fn identify_pod(
        &self,
        pod: &PodTime,
        look_ups: &mut LookUps,
    ) -> anyhow::Result<Option<PodUsage>> {
        if let Some(key) = &pod.task
            && let Some(usage) = self.describe_pod(pod, key, look_ups).await?
        {
            return Ok(Some(usage));
        }

        if look_ups.tenants.is_empty() {
            look_ups.tenants = self.context.records.access().list_tenants().await?;
        }
        let tenant = look_ups
            .tenants
            .iter()
            .find(|tenant| tenant.namespaces.contains(&pod.namespace));
        let Some(tenant) = tenant.cloned() else {
            return Ok(None);
        };

        if let Some(key) = self.engine.find_owning_task(pod, &tenant).await?
            && let Some(usage) = self.describe_pod(pod, &key, look_ups).await?
        {
            return Ok(Some(usage));
        }

        if tenant.extra_kinds.is_empty() {
            return Ok(None);
        }
        Ok(Some(PodUsage {
            uid: pod.uid.clone(),
            tenant: tenant.name,
            task: NO_TASK_ID.parse()?,
            name: NO_TASK_NAME.parse()?,
            revision: 0,
            person: String::new(),
            reserved: pod.reserved,
            is_spot: self.is_on_spot_node(pod, look_ups).await?,
            from: pod.started,
            until: pod.until,
            end: PodEnd::Open,
        }))
    }

    async fn is_on_spot_node(&self, pod: &PodTime, look_ups: &mut LookUps) -> anyhow::Result<bool> {
        if !look_ups.spot_nodes.contains_key(&pod.node) {
            look_ups
                .spot_nodes
                .insert(pod.node.clone(), self.engine.is_spot_node(&pod.node).await?);
        }
        Ok(look_ups.spot_nodes[&pod.node])
    }

    /// Finds the revision, the sender and the kind of node of a pod; `None` if it cannot belong to this task.
    async fn describe_pod(
        &self,
        pod: &PodTime,
        key: &TaskKey,
        look_ups: &mut LookUps,
    ) -> anyhow::Result<Option<PodUsage>> {
        // A pod in one tenant's namespace may have the labels of another.
        let tenant = match self.context.access.find_tenant(&key.tenant).await {
            Err(blobs::Error::Corrupt { .. }) => None,
            found => found?,
        };
        if tenant.is_some_and(|tenant| !tenant.owns_namespace(&pod.namespace)) {
            return Ok(None);
        }

        // Kubernetes rounds times down to seconds.
        let latest = pod.created + SignedDuration::from_secs(1);
        let is_known = look_ups
            .commands
            .get(key)
            .is_some_and(|commands| commands.last().is_none_or(|oldest| oldest.created < latest));
        if !is_known {
            look_ups
                .commands
                .insert(key.clone(), self.read_commands(key, latest).await?);
        }

        let is_spot = self.is_on_spot_node(pod, look_ups).await?;
        let commands = &look_ups.commands[key];
        let Some(command) = commands
            .iter()
            .find(|command| command.created < latest)
            .or(commands.last())
        else {
            return Ok(None);
        };

        Ok(Some(PodUsage {
            uid: pod.uid.clone(),
            tenant: command.tenant.clone(),
            task: command.task,
            name: command.name.clone(),
            revision: command.revision,
            person: command.actor.clone(),
            reserved: pod.reserved,
            is_spot,
            from: pod.started,
            until: pod.until,
            end: PodEnd::Open,
        }))
    }

    /// Returns the commands that may have created pods, from the newest to the first one before `time`.
    async fn read_commands(
        &self,
        key: &TaskKey,
        time: Timestamp,
    ) -> Result<Vec<Command>, blobs::Error> {
        let last = guess_last_revision(&*self.context.states, key)
            .await
            .unwrap_or_default();
        let history = History::read_recent(&self.context.records, key, last + 1).await?;

        let commands = read_commands_until(&history, time).await?;
        if commands.last().is_some_and(|oldest| oldest.created < time) {
            return Ok(commands);
        }
        match history.read_whole().await? {
            Some(whole) => read_commands_until(&whole, time).await,
            None => Ok(commands),
        }
    }
}

async fn read_commands_until(
    history: &History<'_>,
    time: Timestamp,
) -> Result<Vec<Command>, blobs::Error> {
    let mut commands = vec![];
    for revision in history.accepted_below(task_model::Revision::MAX) {
        let command = match history.command(revision).await {
            Err(blobs::Error::Corrupt { .. }) => None,
            read => read?,
        };
        let Some(command) = command else { continue };

        let is_early = command.created < time;
        commands.push(command);
        if is_early {
            break;
        }
    }
    Ok(commands)
}
