//! Shows which version of each service should run and does run in each environment.
//!
//! Pipelines report their deployments; the clusters are watched with read-only rights. The rules are in
//! `libs/versions/version-board`. Any number of replicas may run: each watches the clusters itself, and all share the histories in
//! object storage.

mod board_snapshot;
mod containers;
mod environments;
mod histories;
mod history_store;
mod http;
mod namespace_owners;
mod objects;
mod observed_environment;
mod problem_gauges;
mod upkeep;
mod watcher;

use std::{
    collections::{BTreeMap, HashMap},
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::Context as _;
use bootstrap::{
    CoreContext, HttpError, MissingSettings, Platform, RecordsContext, app, listen, serve,
};
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use parking_lot::{Mutex, RwLock};
use task_model::TenantName;
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};
use tokio_util::sync::CancellationToken;
use utoipa_axum::{router::OpenApiRouter, routes};
use version_board::Name;

use board_snapshot::{BoardInput, BoardSnapshot};
use histories::Histories;
use history_store::HistoryStore;
use namespace_owners::NamespaceOwners;
use observed_environment::ObservedEnvironment;

pub use environments::{ClusterAccess, EnvironmentPart};

/// Time after a change in which further ones are collected.
const COLLECTING_TIME: Duration = Duration::from_millis(150);
/// Time after the start in which requests wait until every cluster is known.
const STARTING_TIME: Duration = Duration::from_secs(10);

bootstrap::settings! {
    /// Settings of versions.
    pub struct Config {
        /// Address of the HTTP server.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8087))),
        /// Names of the environments, from the first to the last one that a release reaches; by default `dev,pre,pro`.
        environments: Vec<String> = ["dev", "pre", "pro"].map(str::to_owned).to_vec(),
        /// Clusters of the environments: `dev=CONTEXT,pro=https://host:6443`, each a context of the kubeconfig or the
        /// URL of an API server.
        environment_clusters: BTreeMap<String, String> = BTreeMap::new(),
        /// Namespaces of the environments: `dev=shop-dev,pro=shop+payments`, or `*` for all. An environment without a
        /// cluster of its own has namespaces of the default cluster. `shop@CONTEXT` is in another cluster of the
        /// kubeconfig.
        environment_namespaces: BTreeMap<String, String> = BTreeMap::new(),
        /// Folders with the files `token` and `ca.crt`, for clusters that are given by URL: `pro=/secrets/pro`.
        environment_credentials: BTreeMap<String, String> = BTreeMap::new(),
        /// Path of a kubeconfig. If empty, the default kubeconfig is used, or the pod's own ServiceAccount if there is
        /// none.
        kubeconfig: String = String::new(),
        /// Minutes that a rollout may take if the workload has no deadline of its own, and that a cluster may take to
        /// follow a report.
        rollout_minutes: u32 = 10,
        /// Tenants whose badges anybody may read without a token.
        public_badges: Vec<TenantName> = vec![],
    }
    missing: find_missing_settings
}

fn find_missing_settings(config: &Config, _: &Platform, missing: &mut MissingSettings) {
    if !config.environment_credentials.is_empty() && config.environment_clusters.is_empty() {
        missing.add(
            "environment_clusters",
            "is required with `environment_credentials`",
            "pro=https://host:6443",
        );
    }
}

/// The service. Cheap to clone.
#[derive(Clone)]
pub struct Versions(Arc<Inner>);

struct Inner {
    context: RecordsContext,
    /// Parts of the environments, in the order of the settings.
    parts: Vec<EnvironmentPart>,
    deadline: SignedDuration,
    public_badges: Vec<TenantName>,
    histories: Histories,
    owners: RwLock<NamespaceOwners>,
    /// Last known state of each environment, in the order of the settings. `None` if it is not watched.
    environments: RwLock<Vec<(Name, Option<ObservedEnvironment>)>>,
    boards: Mutex<HashMap<TenantName, Arc<BoardSnapshot>>>,
    /// Number of changes so far.
    changes: watch::Sender<u64>,
    /// True after the tenants and the histories were read for the first time.
    is_loaded: AtomicBool,
    /// End of the time in which requests wait for the first state.
    starts_until: Instant,
}

impl Versions {
    /// Creates the service. Sends nothing yet.
    pub fn new<B: Clone>(
        context: &CoreContext<B>,
        parts: Vec<EnvironmentPart>,
        config: &Config,
    ) -> Self {
        Self(Arc::new(Inner {
            context: context.without_bus(),
            deadline: SignedDuration::from_mins(config.rollout_minutes.into()),
            public_badges: config.public_badges.clone(),
            histories: Histories::new(HistoryStore::new(context.records.blobs())),
            owners: RwLock::new(NamespaceOwners::new(context.access.allows_missing_tokens())),
            environments: RwLock::new(create_environments(&parts)),
            boards: Mutex::default(),
            changes: watch::Sender::new(0),
            is_loaded: AtomicBool::new(false),
            starts_until: Instant::now() + STARTING_TIME,
            parts,
        }))
    }

    /// Watches the clusters and the histories until `shutdown`.
    pub async fn watch(&self, shutdown: CancellationToken) {
        let clusters = join_all(
            self.0
                .parts
                .iter()
                .map(|part| watcher::watch_part(self, part)),
        );
        let watching = async { tokio::join!(clusters, upkeep::run(self, &shutdown)) };
        shutdown.run_until_cancelled(watching).await;
    }

    /// Waits for the first state of histories and clusters. Otherwise, a new replica would show an empty board.
    ///
    /// # Errors
    /// If the histories could not be read yet.
    async fn await_first_state(&self) -> Result<(), HttpError> {
        let mut changes = self.0.changes.subscribe();
        let known = async { while !self.has_first_state() && changes.changed().await.is_ok() {} };
        // Without some clusters, the board still shows the others.
        let _ = timeout_at(self.0.starts_until, known).await;
        if self.0.is_loaded.load(Ordering::Relaxed) {
            return Ok(());
        }
        Err(HttpError::unavailable(
            "the histories of services could not be read yet; try again",
        ))
    }

    fn has_first_state(&self) -> bool {
        let environments = self.0.environments.read();
        let mut watched = environments
            .iter()
            .filter_map(|(_, observed)| observed.as_ref());
        self.0.is_loaded.load(Ordering::Relaxed) && watched.all(ObservedEnvironment::is_complete)
    }

    /// Returns the current board of a tenant.
    fn board(&self, tenant: &TenantName) -> Arc<BoardSnapshot> {
        let now = Timestamp::now();
        let changes = *self.0.changes.borrow();
        // The lock is held, so that many requests after a change compute the board once.
        let mut boards = self.0.boards.lock();
        if let Some(current) = boards
            .get(tenant)
            .filter(|known| known.is_current(now, changes))
        {
            return current.clone();
        }
        let snapshot = Arc::new(self.read_board_input(tenant, |input| input.compute(now, changes)));
        boards.insert(tenant.clone(), snapshot.clone());
        snapshot
    }

    /// Makes the next request compute the board of a tenant again, however young it is.
    fn expire_board(&self, tenant: &TenantName) {
        self.announce_change();
        self.0.boards.lock().remove(tenant);
    }

    /// Calls `read` with the data from which a tenant's board is computed. The data cannot change during the call.
    fn read_board_input<T>(
        &self,
        tenant: &TenantName,
        read: impl FnOnce(&BoardInput<'_>) -> T,
    ) -> T {
        let histories = self.0.histories.summaries();
        let environments = self.0.environments.read();
        let owners = self.0.owners.read();
        let services = histories.get(tenant);
        read(&BoardInput {
            tenant,
            services,
            environments: &environments,
            owners: &owners,
            deadline: self.0.deadline,
        })
    }

    /// Changes the known state of an environment. `change` returns true if the board may change.
    fn update_environment(
        &self,
        name: &Name,
        change: impl FnOnce(&mut ObservedEnvironment) -> bool,
    ) {
        let mut environments = self.0.environments.write();
        let observed = environments
            .iter_mut()
            .find(|(one, _)| one == name)
            .and_then(|(_, observed)| observed.as_mut());
        let has_changed = observed.is_some_and(change);
        drop(environments);
        if has_changed {
            self.announce_change();
        }
    }

    fn announce_change(&self) {
        self.0.changes.send_modify(|changes| *changes += 1);
    }

    /// Waits until the board may differ from `snapshot`, at most for `limit`. Returns `false` if the process stops.
    async fn wait_for_change(&self, snapshot: &BoardSnapshot, limit: Duration) -> bool {
        let left = snapshot
            .next_change
            .map(|next| next.duration_since(Timestamp::now()));
        let left = left.map_or(limit, |left| {
            // Until `MIN_BOARD_AGE` has passed, `board` would return the same snapshot.
            Duration::try_from(left)
                .unwrap_or_default()
                .max(COLLECTING_TIME)
                .min(limit)
        });

        let mut changes = self.0.changes.subscribe();
        let changed = async {
            changes
                .wait_for(|changes| *changes != snapshot.changes)
                .await
                .is_ok()
        };

        tokio::select! {
            () = self.0.context.stopping.cancelled() => false,
            () = tokio::time::sleep(left) => true,
            _ = changed => {
                tokio::time::sleep(COLLECTING_TIME.min(limit)).await;
                true
            }
        }
    }
}

/// Creates an empty state per environment, in their order. Parts of an environment share it.
fn create_environments(parts: &[EnvironmentPart]) -> Vec<(Name, Option<ObservedEnvironment>)> {
    let mut names: Vec<_> = parts.iter().map(|part| &part.name).collect();
    names.dedup();
    names
        .into_iter()
        .map(|name| {
            let watched = parts
                .iter()
                .filter(|part| part.name == *name && part.cluster.is_some());
            let scopes: Vec<_> = watched.flat_map(watcher::list_scopes).collect();
            let observed = (!scopes.is_empty()).then(|| ObservedEnvironment::new(scopes));
            (name.clone(), observed)
        })
        .collect()
}

/// Returns the routes, for this service's own server or for `marea up`.
pub fn routes(versions: &Versions) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(
            http::list::list_versions,
            http::report::report_deployment
        ))
        .routes(routes!(http::event::report_event))
        .routes(routes!(http::show::show_service))
        .routes(routes!(http::history::list_deployments))
        .routes(routes!(http::badge::show_badge))
        .with_state(versions.clone())
}

/// Watches and serves requests until `shutdown`.
///
/// # Errors
/// If a setting is invalid or the address is not available.
pub async fn run(
    context: RecordsContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    bootstrap::install_tls();
    let parts = EnvironmentPart::list(&config)?;
    let versions = Versions::new(&context, parts, &config);
    // The board shows the last known state during an outage.
    context.readiness.tolerate("records");

    let serving = async {
        let Some(address) = config.listen else {
            return anyhow::Ok(());
        };
        let listener = listen(&context, address)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        serve(
            listener,
            app(&context, routes(&versions)),
            context.platform.max_connection_age(),
            shutdown.clone(),
        )
        .await;
        Ok(())
    };

    let watching = async {
        versions.watch(shutdown.clone()).await;
        Ok(())
    };

    // An error of either one ends both.
    tokio::try_join!(serving, watching).map(drop)
}
