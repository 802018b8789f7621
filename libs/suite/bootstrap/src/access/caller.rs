//! The caller of a request, with its permissions. Handlers get it from axum.

use std::{collections::BTreeSet, sync::Arc};

use axum::{
    extract::FromRequestParts,
    http::{StatusCode, header, request::Parts},
};
use jiff::Timestamp;
use task_model::{Problem, Tenant, TenantName, access::Scope, api::AuditEntry};
use task_records::Records;

use super::Access;
use crate::{HttpError, http::single_header};

/// Caller of a request. As an extractor, answers 401 if the caller cannot be authenticated.
#[derive(Debug, Clone)]
pub struct Caller {
    /// Tenant that the caller acts for.
    pub tenant: Arc<Tenant>,
    /// Permissions of the caller.
    pub scopes: BTreeSet<Scope>,
    /// Name of the person who has logged in, id of the token, or `local`.
    pub actor: String,
}

impl Caller {
    /// Returns a 403 unless the caller has this scope.
    pub fn require_scope(&self, scope: Scope) -> Result<(), HttpError> {
        if self.scopes.contains(&scope) {
            return Ok(());
        }
        let word = serde_json::to_string(&scope).unwrap_or_default();
        let detail =
            format!("the token lacks the scope {word}; ask an administrator for one that has it");
        let problem = Problem::error("missing_scope", detail.clone());
        Err(
            HttpError::new(StatusCode::FORBIDDEN, "missing-scope", detail)
                .with_problems(vec![problem]),
        )
    }

    /// Returns a 403 unless the caller may create contests.
    pub fn require_organizer(&self) -> Result<(), HttpError> {
        self.require_scope(Scope::Admin)
            .or_else(|_| self.require_scope(Scope::Contests))
    }

    /// Returns a 403 unless the caller may read contests, their standings and their ballots.
    pub fn require_contest_reader(&self) -> Result<(), HttpError> {
        self.require_scope(Scope::Read)
            .or_else(|refusal| self.require_organizer().map_err(|_| refusal))
    }

    /// Adds a change that the caller has made to the audit log. The change has happened, so a failure is only logged,
    /// with the whole entry.
    pub async fn record_change(
        &self,
        records: &Records,
        action: &str,
        subject: &str,
        detail: &str,
    ) {
        if let Err(error) = records
            .audit_log()
            .add_entry(&self.describe_change(action, subject, detail))
            .await
        {
            tracing::error!(%error, actor = self.actor, action, subject, detail, "change missing in the audit log");
        }
    }

    /// Returns the entry of the audit log for a change that the caller makes now.
    pub fn describe_change(&self, action: &str, subject: &str, detail: &str) -> AuditEntry {
        AuditEntry {
            time: Timestamp::now(),
            actor: self.actor.clone(),
            tenant: self.tenant.name.clone(),
            action: action.to_owned(),
            subject: subject.to_owned(),
            detail: detail.to_owned(),
        }
    }

    /// Returns true if the caller may manage a contest of this tenant. `None` stands for a contest from a file.
    pub fn may_manage(&self, owner: Option<&TenantName>) -> bool {
        self.scopes.contains(&Scope::Admin)
            || (self.scopes.contains(&Scope::Contests) && owner == Some(&self.tenant.name))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Caller {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, HttpError> {
        let access = parts
            .extensions
            .get::<Access>()
            .expect("every router is surrounded by `http::app`")
            .clone();
        let header = single_header(&parts.headers, header::AUTHORIZATION.as_str())?;
        // An invalid header must not count as a missing one, which may be allowed.
        let header = header.map(|value| value.to_str().unwrap_or("not text"));
        Ok(access.authenticate(header).await?)
    }
}
