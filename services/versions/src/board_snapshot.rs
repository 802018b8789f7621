//! Computes the board of a tenant from the histories and the clusters.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use sha2::{Digest as _, Sha256};
use task_model::TenantName;
use version_board::{
    BoardClock, EnvironmentColumn, EnvironmentView, Name, PodFailure, ReportedServices, RowInput,
    RunningWorkload, ServiceSummary, VersionBoard, build_row,
};

use crate::{
    histories::KnownHistory, namespace_owners::NamespaceOwners, objects::WorkloadKey,
    observed_environment::ObservedEnvironment,
};

#[cfg(test)]
mod tests;

/// Time for which a board is served even if there are newer changes. During a large rollout, there are hundreds of
/// changes a second.
const MIN_BOARD_AGE: SignedDuration = SignedDuration::from_millis(100);

/// Board at a point in time.
#[derive(Debug)]
pub struct BoardSnapshot {
    /// The board.
    pub board: Arc<VersionBoard>,
    /// The board as JSON.
    encoded: EncodedJson,
    /// Number of changes that the board includes.
    pub changes: u64,
    /// Time at which the board changes by itself, for example because a deadline passes.
    pub next_change: Option<Timestamp>,
    /// Time of the computation.
    at: Timestamp,
}

impl BoardSnapshot {
    /// Returns true if the board need not be computed again. `changes` is the number of changes so far.
    pub fn is_current(&self, now: Timestamp, changes: u64) -> bool {
        // If the clock was set back, the board comes from the future.
        let is_young = now.duration_since(self.at).abs() < MIN_BOARD_AGE;
        is_young || (self.changes == changes && self.next_change.is_none_or(|next| now < next))
    }

    /// Encodes a part of the board.
    pub fn encode(&self, part: &Arc<VersionBoard>) -> EncodedJson {
        if Arc::ptr_eq(part, &self.board) {
            self.encoded.clone()
        } else {
            EncodedJson::new(part)
        }
    }
}

/// Encoded value with a tag that is derived from the content.
#[derive(Debug, Clone)]
pub struct EncodedJson {
    /// JSON on one line.
    pub json: Bytes,
    /// Entity tag without quotes. Equal values have equal tags, also in other replicas.
    pub tag: String,
}

impl EncodedJson {
    fn new(board: &VersionBoard) -> Self {
        let json = serde_json::to_vec(board).expect("a board has string keys only");
        let tag = hex::encode(&Sha256::digest(&json)[..12]);
        Self {
            json: json.into(),
            tag,
        }
    }
}

/// All that the board of a tenant is computed from.
pub struct BoardInput<'a> {
    /// Tenant.
    pub tenant: &'a TenantName,
    /// Services that its pipelines reported.
    pub services: Option<&'a BTreeMap<Name, KnownHistory>>,
    /// Last known state of each environment of the settings. `None` if it is not watched.
    pub environments: &'a [(Name, Option<ObservedEnvironment>)],
    /// Owners of the namespaces.
    pub owners: &'a NamespaceOwners,
    /// Deadline of a rollout.
    pub deadline: SignedDuration,
}

/// Workload in a namespace of the tenant.
pub struct OwnWorkload<'a> {
    /// Environment.
    pub environment: &'a Name,
    /// Kind, namespace and name.
    pub key: &'a WorkloadKey,
    /// The workload.
    pub workload: &'a RunningWorkload,
    /// Worst problem of its pods.
    pub problem: Option<PodFailure>,
}

/// Workloads with their problems, by service and environment.
type WorkloadsByService<'a> =
    BTreeMap<Name, HashMap<&'a Name, Vec<(&'a RunningWorkload, Option<PodFailure>)>>>;

impl BoardInput<'_> {
    /// Computes the board. It includes this number of changes.
    pub fn compute(&self, now: Timestamp, changes: u64) -> BoardSnapshot {
        let mut clock = BoardClock::new(now);
        let mut services = Vec::new();
        self.visit_rows(|row| services.extend(build_row(row, &mut clock)));

        let configured = self
            .environments
            .iter()
            .map(|(name, observed)| EnvironmentColumn {
                name: name.clone(),
                watched: observed.is_some(),
                problem: observed
                    .as_ref()
                    .and_then(|observed| observed.failure(&mut clock))
                    .map(str::to_owned),
            });
        let mut environments: Vec<_> = configured.collect();

        // An environment that is not in the settings leaves the board with its last service.
        let shown: BTreeSet<_> = services.iter().flat_map(|row| row.cells.keys()).collect();
        let reported = shown.into_iter().filter(|name| !self.is_configured(name));
        environments.extend(reported.map(|name| EnvironmentColumn {
            name: name.clone(),
            watched: false,
            problem: None,
        }));

        let board = VersionBoard {
            environments,
            services,
        };
        let encoded = EncodedJson::new(&board);
        let next_change = clock.next_change();
        BoardSnapshot {
            board: Arc::new(board),
            encoded,
            changes,
            next_change,
            at: now,
        }
    }

    /// Visits the input of each row, sorted by name.
    pub fn visit_rows(&self, mut visit: impl FnMut(&RowInput<'_>)) {
        let mut workloads = self.group_workloads();
        let names: BTreeSet<_> = self
            .summaries()
            .map(|(name, _)| name)
            .chain(workloads.keys())
            .cloned()
            .collect();

        let unreported = ServiceSummary::default();
        for name in &names {
            let mut running = workloads.remove(name).unwrap_or_default();
            let configured =
                self.environments
                    .iter()
                    .map(|(environment, observed)| EnvironmentView {
                        name: environment,
                        is_watched: observed
                            .as_ref()
                            .is_some_and(ObservedEnvironment::is_complete),
                        workloads: running.remove(environment).unwrap_or_default(),
                    });

            let known = self.services.and_then(|services| services.get(name));
            let summary = known.map_or(&unreported, |known| &known.summary);
            // Adds only environments of this service. All services together may have been reported for thousands.
            let others = summary
                .environments()
                .filter(|name| !self.is_configured(name));
            let others = others.map(|name| EnvironmentView {
                name,
                is_watched: false,
                workloads: vec![],
            });

            let environments = configured.chain(others).collect();
            visit(&RowInput {
                name,
                summary,
                environments,
                deadline: self.deadline,
            });
        }
    }

    fn is_configured(&self, environment: &Name) -> bool {
        self.environments
            .iter()
            .any(|(name, _)| name == environment)
    }

    /// Lists the tenant's workloads of a service.
    pub fn list_workloads(&self, service: &Name) -> Vec<OwnWorkload<'_>> {
        let reported = self.index_reports();
        self.own_workloads()
            .filter(|one| reported.find_service(one.workload).as_ref() == Some(service))
            .collect()
    }

    /// Groups the tenant's workloads by service.
    fn group_workloads(&self) -> WorkloadsByService<'_> {
        let reported = self.index_reports();
        let mut services = WorkloadsByService::new();
        for one in self.own_workloads() {
            let Some(name) = reported.find_service(one.workload) else {
                continue;
            };
            services
                .entry(name)
                .or_default()
                .entry(one.environment)
                .or_default()
                .push((one.workload, one.problem));
        }
        services
    }

    fn index_reports(&self) -> ReportedServices<'_> {
        ReportedServices::new(
            self.summaries(),
            self.own_workloads().map(|one| one.workload),
        )
    }

    fn summaries(&self) -> impl Iterator<Item = (&Name, &ServiceSummary)> {
        self.services
            .into_iter()
            .flatten()
            .map(|(name, known)| (name, &known.summary))
    }

    fn own_workloads(&self) -> impl Iterator<Item = OwnWorkload<'_>> {
        let owners = self.owners;
        let tenant = self.tenant;
        let watched = self
            .environments
            .iter()
            .filter_map(|(environment, observed)| Some((environment, observed.as_ref()?)));

        watched.flat_map(move |(environment, observed)| {
            let problems = observed.worst_problems();
            let own = observed
                .workloads()
                .filter(move |(key, _)| owners.find_owner(&key.namespace) == Some(tenant));
            own.map(move |(key, workload)| {
                let problem = problems.get(key).copied();
                OwnWorkload {
                    environment,
                    key,
                    workload,
                    problem,
                }
            })
        })
    }
}
