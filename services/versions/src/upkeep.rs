//! Regular work: reads reports that other replicas received and changes by administrators, records deployments that no
//! pipeline reported, and updates the metrics.

use std::{collections::HashSet, sync::atomic::Ordering, time::Duration};

use futures::{StreamExt as _, stream};
use task_model::TenantName;
use version_board::{HistoryEntry, Name, list_unreported};

use crate::{Versions, history_store::ServiceKey, namespace_owners::refresh_owners, problem_gauges::ProblemGauges};

/// Interval at which the histories are listed. A report appears at the other replicas after this time, and people
/// expect it within two seconds.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Number of these intervals between two rounds of all other work.
const INTERVALS_PER_ROUND: u32 = 5;
/// Number of histories that are changed at the same time.
const CONCURRENT_CHANGES: usize = 8;

/// Results of the previous rounds of work.
#[derive(Default)]
struct UpkeepState {
    /// Number of the last change whose deployments are recorded.
    recorded: Option<u64>,
    /// Tenants of the previous round.
    tenants: HashSet<TenantName>,
}

/// Works until the future is dropped.
pub async fn run(versions: &Versions) {
    let mut gauges = ProblemGauges::default();
    let mut has_failed = false;
    let mut state = UpkeepState::default();
    loop {
        let worked = versions.read_and_record(&mut state).await;
        if let Err(error) = &worked
            && !has_failed
        {
            tracing::warn!(%error, "could not read or write the histories of services; retrying");
        }
        has_failed = worked.is_err();
        gauges.update(versions);
        versions.follow_reports().await;
    }
}

impl Versions {
    /// Reads reports that other replicas receive, until the next round.
    async fn follow_reports(&self) {
        for _ in 1..INTERVALS_PER_ROUND {
            tokio::time::sleep(REPORT_INTERVAL).await;
            // The next round logs failures, and reads all histories if that has not succeeded yet.
            if self.0.is_loaded.load(Ordering::Relaxed) && self.0.histories.refresh().await.unwrap_or(false) {
                self.announce_change();
            }
        }
        tokio::time::sleep(REPORT_INTERVAL).await;
    }

    /// Reads changes. Then records unreported deployments if anything has changed since they were last recorded.
    async fn read_and_record(&self, state: &mut UpkeepState) -> Result<(), blobs::Error> {
        if refresh_owners(&self.0.owners, &self.0.context.records).await? {
            // At once: if a later step fails, the next round does not find this change again.
            self.announce_change();
        }
        self.delete_orphaned_histories(&mut state.tenants).await?;
        let has_new_histories = self.0.histories.refresh().await?;
        let is_first = !self.0.is_loaded.swap(true, Ordering::Relaxed);
        if has_new_histories || is_first {
            self.announce_change();
        }
        let changes = *self.0.changes.borrow();
        if state.recorded != Some(changes) {
            self.record_deployments().await?;
            state.recorded = Some(changes);
        }
        Ok(())
    }

    /// Deletes the histories of tenants that were deleted since the previous round, so that a new tenant of the same
    /// name does not see them. Other histories without a tenant are kept: a backup may restore the tenant later.
    async fn delete_orphaned_histories(&self, known: &mut HashSet<TenantName>) -> Result<(), blobs::Error> {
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
        let unreported = tenants.iter().flat_map(|tenant| self.find_unreported(tenant));
        let changes = unreported.map(|(key, entries)| async move {
            let insert_all = |history: &mut version_board::ServiceHistory| {
                for (environment, entry) in &entries {
                    history.insert(environment.clone(), entry.clone());
                }
            };
            self.0.histories.change(&key, insert_all).await
        });
        let mut changes = stream::iter(changes.collect::<Vec<_>>()).buffer_unordered(CONCURRENT_CHANGES);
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
                    found.push((ServiceKey { tenant: tenant.clone(), service: row.name.clone() }, entries));
                }
            });
        });
        found
    }
}
