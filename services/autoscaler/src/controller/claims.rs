//! Claims workloads: an annotation names the rule that sets their replicas, so that `marea apply` leaves them alone.

use futures::future::join_all;
use scaling::WorkloadRef;
use uuid::Uuid;

use super::Controller;
use crate::{
    rules::{NamedRule, RuleReader},
    workloads::{ClusterError, Workload},
};

impl Controller {
    /// Claims the workload of a rule if the rule sets its replicas, and reads it. Before that, makes sure that an
    /// earlier write without a response can no longer succeed.
    pub(super) async fn claim_and_read_workload(
        &self,
        rule: &NamedRule,
    ) -> Result<Workload, ClusterError> {
        let workloads = &self.dependencies.workloads;
        let target = &rule.definition.workload;
        if self.rules.load().set.claims(rule) {
            self.invalidate_lost_write(target).await?;
        }
        let workload = workloads.read(target).await?;
        if workload.claimed_by.as_deref() == Some(rule.name.as_str()) {
            return Ok(workload);
        }
        let _guard = self.claim_lock.read().await;
        // The rules may have changed since this round began.
        if !self.rules.load().set.claims(rule) {
            return Ok(workload);
        }
        workloads.set_claim(target, Some(&rule.name)).await
    }

    /// Makes an earlier write without a response fail if it arrives later. Between two steps, a workload has no other
    /// open writes.
    async fn invalidate_lost_write(&self, workload: &WorkloadRef) -> Result<(), ClusterError> {
        if !self.leadership.has_open_write(workload) {
            return Ok(());
        }
        self.dependencies
            .workloads
            .invalidate_writes(workload, &Uuid::now_v7().to_string())
            .await?;
        self.leadership.forget_write(workload);
        Ok(())
    }

    /// Removes the claims of rules that are gone or only observe. The next call repeats failed removals. The claim of a
    /// rule that may exist, but could not be read, stays.
    pub(super) async fn remove_outdated_claims(&self, reader: &RuleReader) {
        let rules = self.rules();
        let unread = self.memories.find_workloads(|name| {
            !rules.set.rules.contains_key(name) && reader.may_have_unread_rule(name)
        });
        let outdated = self.memories.find_claims(|workload| {
            !rules.set.claimed.contains_key(workload) && !unread.contains(workload)
        });
        if outdated.is_empty() {
            return;
        }
        // Earlier rounds that are writing a claim end first.
        drop(self.claim_lock.write().await);
        join_all(outdated.iter().map(|workload| self.remove_claim(workload))).await;
    }

    async fn remove_claim(&self, workload: &WorkloadRef) {
        match self.dependencies.workloads.set_claim(workload, None).await {
            Err(error) if error.is_forbidden() => {
                tracing::warn!(
                    %workload, %error, "could not remove the annotation `marea.dev/scaled-by`; remove it by hand"
                );
            }
            Err(error) if !error.is_not_found() => {
                tracing::debug!(%workload, %error, "could not remove the claim of a workload; retrying");
                return;
            }
            _ => {}
        }
        self.memories.forget_claim(workload);
    }
}
