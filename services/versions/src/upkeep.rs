//! Regular work: reads reports that other replicas received and changes by administrators, records deployments that no
//! pipeline reported, and updates the metrics.

use std::{collections::HashSet, sync::atomic::Ordering, time::Duration};

use bootstrap::{ChangeWatch, Periodic};
use futures::{StreamExt as _, stream};
use task_model::TenantName;
use task_records::{TENANT_CHANGES, VERSION_CHANGES};
use tokio_util::sync::CancellationToken;
use version_board::{HistoryEntry, Name, list_unreported};

use crate::{
    Versions, history_store::ServiceKey, namespace_owners::refresh_owners,
    problem_gauges::ProblemGauges,
};

/// Interval at which the histories are checked. A report appears at the other replicas after this time, and people
/// expect it within two seconds.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Number of these intervals between two rounds of all other work.
const INTERVALS_PER_ROUND: u32 = 5;
/// Number of histories that are changed at the same time.
const CONCURRENT_CHANGES: usize = 8;

/// Results of the previous rounds of work.
struct UpkeepState {
    tenant_changes: ChangeWatch,
    history_changes: ChangeWatch,
    gauges: ProblemGauges,
    /// Number of intervals until the next round.
    intervals_left: u32,
    /// Number of the last change whose deployments are recorded.
    recorded: Option<u64>,
    /// Tenants of the previous round.
    tenants: HashSet<TenantName>,
}

/// Works until `shutdown`.
pub async fn run(versions: &Versions, shutdown: &CancellationToken) {
    let state = tokio::sync::Mutex::new(UpkeepState {
        tenant_changes: versions.0.context.watch_changes(TENANT_CHANGES),
        history_changes: versions.0.context.watch_changes(VERSION_CHANGES),
        gauges: ProblemGauges::default(),
        intervals_left: 0,
        recorded: None,
        tenants: HashSet::new(),
    });

    let schedule = Periodic::every("versions", REPORT_INTERVAL).retry_within(REPORT_INTERVAL);
    schedule
        .run(shutdown, || async {
            versions.do_due_work(&mut *state.lock().await).await
        })
        .await;
}

impl Versions {
    /// Reads reports that other replicas have received, or runs a whole round. A failed round stays due.
    async fn do_due_work(&self, state: &mut UpkeepState) -> Result<(), blobs::Error> {
        if state.intervals_left > 0 {
            state.intervals_left -= 1;
            return self.read_reports(&state.history_changes).await;
        }

        let result = self.read_and_record(state).await;
        state.gauges.update(self);
        if result.is_ok() {
            state.intervals_left = INTERVALS_PER_ROUND - 1;
        }
        result
    }

    async fn read_reports(&self, changes: &ChangeWatch) -> Result<(), blobs::Error> {
        let has_new_histories =
            changes.read_if_changed(self.0.histories.refresh()).await? == Some(true);
        let is_first = !self.0.is_loaded.swap(true, Ordering::Relaxed);
        if has_new_histories || is_first {
            self.announce_change();
        }
        Ok(())
    }

    /// Reads changes. Then records unreported deployments if anything has changed since they were last recorded.
    async fn read_and_record(&self, state: &mut UpkeepState) -> Result<(), blobs::Error> {
        let owners = refresh_owners(&self.0.owners, &self.0.context.records);
        if state.tenant_changes.read_if_changed(owners).await? == Some(true) {
            // At once: if a later step fails, the next round does not find this change again.
            self.announce_change();
        }
        self.delete_orphaned_histories(&mut state.tenants).await?;
        self.read_reports(&state.history_changes).await?;

        let changes = *self.0.changes.borrow();
        if state.recorded != Some(changes) {
            self.record_deployments().await?;
            state.recorded = Some(changes);
        }
        Ok(())
    }

    /// Deletes the histories of tenants that were deleted since the previous round, so that a new tenant of the same
    /// name does not see them. Other histories without a tenant are kept: a backup may restore the tenant later.
    async fn delete_orphaned_histories(
        &self,
        known: &mut HashSet<TenantName>,
    ) -> Result<(), blobs::Error> {
        let current: HashSet<TenantName> = self.0.owners.read().tenants().cloned().collect();
        for tenant in known.difference(&current) {
            self.0.histories.forget_tenant(tenant);
            self.expire_board(tenant);
            self.0.histories.delete_tenant(tenant).await?;
        }
        *known = current;
        Ok(())
    }

    /// Adds deployments that no pipeline reported to the histories. All replicas add the same entries.
    async fn record_deployments(&self) -> Result<(), blobs::Error> {
        let tenants: Vec<TenantName> = self.0.owners.read().tenants().cloned().collect();
        let unreported = tenants
            .iter()
            .flat_map(|tenant| self.find_unreported(tenant));

        let changes = unreported.map(|(key, entries)| async move {
            self.0
                .histories
                .change(&key, |history| {
                    for (environment, entry) in &entries {
                        history.insert(environment.clone(), entry.clone());
                    }
                })
                .await
        });
        let mut changes =
            stream::iter(changes.collect::<Vec<_>>()).buffer_unordered(CONCURRENT_CHANGES);

        let mut result = Ok(());
        while let Some(changed) = changes.next().await {
            match changed {
                Ok(()) => self.announce_change(),
                // Reading the histories logs it. Another attempt would fail, too.
                Err(blobs::Error::Corrupt { .. }) => {}
                Err(error) => result = Err(error),
            }
        }
        result
    }

    fn find_unreported(&self, tenant: &TenantName) -> Vec<(ServiceKey, Vec<(Name, HistoryEntry)>)> {
        let mut found = Vec::new();
        self.read_board_input(tenant, |input| {
            input.visit_rows(|row| {
                let entries = list_unreported(row);
                if !entries.is_empty() {
                    found.push((
                        ServiceKey {
                            tenant: tenant.clone(),
                            service: row.name.clone(),
                        },
                        entries,
                    ));
                }
            });
        });
        found
    }
}
