//! Authenticates callers by bearer tokens. A token is `mrt_<id>_<secret>`; only the hash of the secret is stored.
//!
//! `POST /tokens` of entrypoint creates a token with [`issue_token`] and stores its record. Every service checks tokens
//! with [`Access::authenticate`], usually through the extractor [`Caller`], and caches them for some seconds. Only
//! `ingest` runs [`Access::follow_records`], which keeps all tokens and tenants in memory, so that it accepts ballots
//! while blob storage does not answer.

mod caller;
mod follower;
mod record_cache;
mod token;

use std::{fmt, sync::Arc, time::Duration};

use axum::http::HeaderValue;
use jiff::Timestamp;
use task_model::{
    Tenant, TenantName,
    access::{Scope, Token},
};
use task_records::Records;

pub use caller::Caller;
use follower::ReadHistory;
use record_cache::RecordCache;
pub use token::{TOKEN_HINT, is_token, issue_token, name_platform_tenant};

use crate::{HttpError, Secret};

#[cfg(test)]
mod tests;

/// Interval at which a stream checks its token again, because it may outlive the token. Tokens are cached for 9 s, so a
/// revocation takes effect within 10 s.
pub const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Reason why a caller could not be authenticated.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    /// The request has no token, but needs one.
    #[error("a token is required: send `Authorization: Bearer mrt_…`")]
    Missing,
    /// The token does not exist or has expired.
    #[error("the token is unknown or has expired")]
    Unknown,
    /// Blob storage does not answer.
    #[error(transparent)]
    Records(#[from] blobs::Error),
}

impl From<AccessError> for HttpError {
    fn from(error: AccessError) -> Self {
        match error {
            AccessError::Records(error) => error.into(),
            refused => Self::new(
                axum::http::StatusCode::UNAUTHORIZED,
                "unauthorized",
                refused.to_string(),
            ),
        }
    }
}

/// Checks the tokens of callers. Cheap to clone.
#[derive(Clone)]
pub struct Access(Arc<Inner>);

struct Inner {
    records: Records,
    /// Caller of requests without a token, if such requests are allowed.
    local: Option<Caller>,
    /// Token from the configuration, with the scope `admin`.
    admin: Option<Token>,
    tokens: RecordCache<String, Token>,
    tenants: RecordCache<TenantName, Tenant>,
    /// Times of the last successful and the last failed read of all records. They decide how long cached records are
    /// trusted.
    read_history: ReadHistory,
}

impl Access {
    /// Requires a token for every request. `admin` is the administrator's token from the settings, with the scope
    /// `admin`, or empty.
    pub fn require_tokens(records: Records, admin: &Secret) -> Self {
        Self::new(records, None, token::configured_token(admin))
    }

    /// Lets requests without a token act for this tenant, with every scope. Requests with a token are authenticated.
    pub fn allow_local(records: Records, tenant: Tenant) -> Self {
        let scopes = [
            Scope::Read,
            Scope::Write,
            Scope::Ballots,
            Scope::Admin,
            Scope::Contests,
            Scope::Secrets,
        ]
        .into();
        Self::new(
            records,
            Some(Caller {
                tenant: Arc::new(tenant),
                scopes,
                actor: "local".into(),
            }),
            None,
        )
    }

    fn new(records: Records, local: Option<Caller>, admin: Option<Token>) -> Self {
        let (tokens, tenants, read_history) = Default::default();
        Self(Arc::new(Inner {
            records,
            local,
            admin,
            tokens,
            tenants,
            read_history,
        }))
    }

    /// Returns true if requests without a token are allowed.
    pub fn allows_missing_tokens(&self) -> bool {
        self.0.local.is_some()
    }

    /// Returns the caller who sent this value of the header `Authorization`.
    pub async fn authenticate(&self, authorization: Option<&str>) -> Result<Caller, AccessError> {
        // Scripts send `Bearer` without a token if their variable for it is empty.
        let header = authorization.filter(|header| !header.trim().eq_ignore_ascii_case("bearer"));
        let Some(header) = header else {
            return self.0.local.clone().ok_or(AccessError::Missing);
        };

        let token = self.verify_token(header).await?;
        if token.expires.is_some_and(|end| end <= Timestamp::now()) {
            return Err(AccessError::Unknown);
        }

        let tenant = self
            .find_tenant(&token.tenant)
            .await?
            .ok_or(AccessError::Unknown)?;
        let actor = token.person.as_ref().unwrap_or(&token.id).clone();
        Ok(Caller {
            tenant,
            scopes: token.scopes.clone(),
            actor,
        })
    }

    /// Returns the token in this value of the header `Authorization`, even if it has expired.
    pub async fn verify_token(&self, authorization: &str) -> Result<Arc<Token>, AccessError> {
        let (scheme, presented) = authorization.split_once(' ').ok_or(AccessError::Unknown)?;
        if !scheme.eq_ignore_ascii_case("bearer") {
            return Err(AccessError::Unknown);
        }
        let (id, secret) = token::parse_token(presented.trim()).ok_or(AccessError::Unknown)?;
        let token = self.find_token(id).await?;
        if !token::verify_secret(token.as_deref(), secret) {
            return Err(AccessError::Unknown);
        }
        token.ok_or(AccessError::Unknown)
    }

    /// Checks again whether the sender of this header `Authorization` has a scope. Streams call this while they are
    /// open, because their token may be revoked.
    ///
    /// # Errors
    /// Returns [`AccessError::Unknown`] also if the token lacks the scope.
    pub async fn recheck_token(
        &self,
        authorization: Option<&HeaderValue>,
        scope: Scope,
    ) -> Result<(), AccessError> {
        // An invalid header must not count as a missing one, which may be allowed.
        let header = authorization.map(|value| value.to_str().unwrap_or("not text"));
        let caller = self.authenticate(header).await?;
        caller
            .require_scope(scope)
            .map_err(|_| AccessError::Unknown)
    }

    /// Waits until [`Access::recheck_token`] refuses the token.
    pub(crate) async fn wait_for_refusal(&self, authorization: Option<&HeaderValue>, scope: Scope) {
        loop {
            match self.recheck_token(authorization, scope).await {
                // While blob storage does not answer, no token can be revoked.
                Ok(()) | Err(AccessError::Records(blobs::Error::Unavailable(_))) => {}
                Err(_) => return,
            }
            tokio::time::sleep(TOKEN_CHECK_INTERVAL).await;
        }
    }

    /// Returns a tenant by its name.
    pub async fn find_tenant(
        &self,
        name: &TenantName,
    ) -> Result<Option<Arc<Tenant>>, blobs::Error> {
        let own = self
            .0
            .local
            .iter()
            .map(|c| &c.tenant)
            .find(|t| t.name == *name);
        if let Some(tenant) = own {
            return Ok(Some(tenant.clone()));
        }
        if self.0.admin.as_ref().is_some_and(|a| a.tenant == *name) {
            return Ok(Some(Arc::new(token::platform_tenant())));
        }

        self.0
            .tenants
            .get(name, &self.0.read_history, || {
                self.0.records.access().read_tenant(name)
            })
            .await
    }

    /// Makes this process read tokens and tenants again. Call after changing one, so that the change takes effect at
    /// once.
    pub fn refresh(&self) {
        self.0.tokens.mark_outdated();
        self.0.tenants.mark_outdated();
        self.0.read_history.request_read();
    }

    async fn find_token(&self, id: &str) -> Result<Option<Arc<Token>>, blobs::Error> {
        match &self.0.admin {
            Some(admin) if admin.id == id => Ok(Some(Arc::new(admin.clone()))),
            _ => {
                self.0
                    .tokens
                    .get(&id.to_owned(), &self.0.read_history, || {
                        self.0.records.access().read_token(id)
                    })
                    .await
            }
        }
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access")
            .field("local", &self.allows_missing_tokens())
            .finish_non_exhaustive()
    }
}
