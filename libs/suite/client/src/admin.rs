//! Requests of administrators: tenants, tokens, the audit log, dead letters. Also the server's readiness and OpenAPI document.

use std::time::Duration;

use reqwest::{Method, Url};
use serde_json::Value;
use task_model::{
    Tenant,
    access::Token,
    api::{AuditPage, TenantUse},
};

use crate::{Client, CreatedToken, DeadLetter, Error, TokenRequest};

/// Time-out of a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

impl Client {
    pub(crate) async fn send_command(&self, method: Method, url: Url) -> Result<(), Error> {
        self.send(&method, &url, |r| r).await.map(drop)
    }

    /// Returns every tenant.
    pub async fn tenants(&self) -> Result<Vec<Tenant>, Error> {
        self.get_json(self.build_url(&["tenants"], &[])?).await
    }

    /// Returns one tenant.
    pub async fn tenant(&self, name: &str) -> Result<Tenant, Error> {
        self.get_json(self.build_url(&["tenants", name], &[])?)
            .await
    }

    /// Returns how much of its limits a tenant uses.
    pub async fn get_tenant_use(&self, name: &str) -> Result<TenantUse, Error> {
        self.get_json(self.build_url(&["tenants", name, "use"], &[])?)
            .await
    }

    /// Returns a page of the changes of tenants, tokens and contests, newest first.
    pub async fn get_audit_log(
        &self,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<AuditPage, Error> {
        let limit = limit.to_string();
        let query: Vec<_> = cursor
            .map(|cursor| ("cursor", cursor))
            .into_iter()
            .chain([("limit", &*limit)])
            .collect();
        self.get_json(self.build_url(&["audit-log"], &query)?).await
    }

    /// Creates or changes a tenant. A new tenant can read the tasks of a deleted one of the same name only if
    /// `inherit_tasks` is true.
    pub async fn put_tenant(&self, tenant: &Tenant, inherit_tasks: bool) -> Result<(), Error> {
        let query: &[(&str, &str)] = if inherit_tasks {
            &[("inherit_tasks", "true")]
        } else {
            &[]
        };
        let url = self.build_url(&["tenants", tenant.name.as_str()], query)?;
        self.send(&Method::PUT, &url, |r| r.json(tenant))
            .await
            .map(drop)
    }

    /// Deletes a tenant. All its tasks must be deleted first.
    pub async fn delete_tenant(&self, name: &str) -> Result<(), Error> {
        self.send_command(Method::DELETE, self.build_url(&["tenants", name], &[])?)
            .await
    }

    /// Returns the tokens of one tenant, or of all.
    pub async fn tokens(&self, tenant: Option<&str>) -> Result<Vec<Token>, Error> {
        let query: Vec<(&str, &str)> = tenant.map(|t| ("tenant", t)).into_iter().collect();
        self.get_json(self.build_url(&["tokens"], &query)?).await
    }

    /// Creates a token. Never retried, because each request creates another token.
    pub async fn create_token(&self, request: &TokenRequest) -> Result<CreatedToken, Error> {
        let client = self.clone().retry_for(Duration::ZERO);
        client
            .request_json(Method::POST, self.build_url(&["tokens"], &[])?, |r| {
                r.json(request)
            })
            .await
    }

    /// Revokes a token by its public id.
    pub async fn revoke_token(&self, id: &str) -> Result<(), Error> {
        self.send_command(Method::DELETE, self.build_url(&["tokens", id], &[])?)
            .await
    }

    /// Returns dead letters, oldest first.
    pub async fn dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>, Error> {
        self.get_json(self.build_url(&["dead-letters"], &[("limit", &limit.to_string())])?)
            .await
    }

    /// Moves a dead letter back to its queue.
    pub async fn requeue_dead_letter(&self, id: &str) -> Result<(), Error> {
        self.send_command(
            Method::POST,
            self.build_url(&["dead-letters", id, "requeue"], &[])?,
        )
        .await
    }

    /// Deletes a dead letter for good.
    pub async fn drop_dead_letter(&self, id: &str) -> Result<(), Error> {
        self.send_command(Method::DELETE, self.build_url(&["dead-letters", id], &[])?)
            .await
    }

    /// Returns whether the server is ready, and its report.
    pub async fn readiness(&self) -> Result<(bool, String), Error> {
        let request = self
            .http
            .get(self.build_url(&["readyz"], &[])?)
            .timeout(PROBE_TIMEOUT);
        let response = request.send().await.map_err(|e| self.unreachable(&e))?;
        let ready = response.status().is_success();
        let text = response.text().await.map_err(|e| self.unreachable(&e))?;
        Ok((ready, text))
    }

    /// Returns the server's OpenAPI document.
    pub async fn openapi(&self) -> Result<Value, Error> {
        let url = self.build_url(&["openapi.json"], &[])?;
        self.request_json(Method::GET, url, |request| request.timeout(PROBE_TIMEOUT))
            .await
    }
}
