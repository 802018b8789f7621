//! Requests that remove data for good: contests, voters and tenants.

use std::time::Duration;

use contests::api::{
    DeletionCommand, DeletionPlan, DeletionProgress, ForgetCommand, ForgottenVoter,
};
use reqwest::Method;
use task_model::api::{PurgeProgress, TenantRemains};

use crate::{Client, Error};

impl Client {
    /// Returns what deleting a contest would remove. Fails if it cannot be deleted.
    pub async fn plan_contest_deletion(&self, contest: &str) -> Result<DeletionPlan, Error> {
        self.get_json(self.build_url(&["contests", contest, "deletion"], &[])?)
            .await
    }

    /// Deletes the contest of a plan, and waits some seconds until its data is erased. May be repeated.
    pub async fn delete_contest(
        &self,
        contest: &str,
        plan: &DeletionPlan,
    ) -> Result<DeletionProgress, Error> {
        let url = self.build_url(&["contests", contest, "deletion"], &[])?;
        self.request_json(Method::POST, url, |r| {
            r.json(&DeletionCommand {
                edition: Some(plan.edition),
            })
        })
        .await
    }

    /// Forgets a voter. `None` if the server has not finished yet. Never retried, because a repetition finds no ballot.
    pub async fn forget_voter(
        &self,
        contest: &str,
        voter: &str,
    ) -> Result<Option<ForgottenVoter>, Error> {
        let url = self.build_url(&["contests", contest, "forget"], &[])?;
        let command = ForgetCommand {
            voter: voter.to_owned(),
        };
        self.clone()
            .retry_for(Duration::ZERO)
            .request_json(Method::POST, url, |r| r.json(&command))
            .await
    }

    /// Returns what a tenant leaves when it is deleted, or has left.
    pub async fn get_tenant_remains(&self, name: &str) -> Result<TenantRemains, Error> {
        self.get_json(self.build_url(&["tenants", name, "remains"], &[])?)
            .await
    }

    /// Begins or continues to purge a deleted tenant.
    pub async fn purge_tenant(&self, name: &str) -> Result<PurgeProgress, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["tenants", name, "purge"], &[])?,
            |r| r,
        )
        .await
    }
}
