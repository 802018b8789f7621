//! Routes under `/sessions`, by which people log in with OpenID Connect.
//!
//! A login ends in an ordinary token that expires within minutes, and that [`renewal`] extends while the provider
//! confirms the person. So no other service knows the provider, or needs it.

mod person;
mod provider;
mod renewal;
mod rules;
mod settings;
mod transport;

use std::time::Duration;

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode, header},
};
use bootstrap::{
    AccessError, Caller, Context, HttpError,
    http::{
        Json as Body, NoParameters, Query,
        error_responses::{Denied, Invalid, RefusedBody},
    },
    issue_token,
};
use jiff::Timestamp;
use task_model::{
    TenantName,
    access::Token,
    api::{
        BrowserLogin, CurrentSession, DeviceLogin, LoginProof, LoginProvider, RedirectRequest,
        Session, SessionRequest,
    },
};
use task_records::Login;
use tls::SealingKey;
use utoipa_axum::{router::OpenApiRouter, routes};

use self::provider::{Completion, Provider, refuse_login};
pub use self::{
    renewal::renew_regularly,
    rules::GroupRule,
    settings::{LoginParameters, ProviderUrl, warn_about_settings},
};
use crate::{Config, EntrypointService, error_responses::LoginErrors};

/// Longest session, and longest time between two checks.
const MAX_TIME: Duration = Duration::from_hours(366 * 24);
/// Shortest time between two checks.
const MIN_CHECK_TIME: Duration = Duration::from_secs(4);

/// The provider, and the rules for the people whom it confirms.
pub struct Sessions {
    context: Context,
    provider: Provider,
    rules: Vec<GroupRule>,
    /// Time for which a confirmation is valid.
    check_time: Duration,
    /// Time after which a person has to log in again.
    length: Duration,
}

/// Returns the routes.
pub fn routes() -> OpenApiRouter<EntrypointService> {
    OpenApiRouter::new()
        .routes(routes!(read_provider))
        .routes(routes!(begin_in_browser))
        .routes(routes!(begin_on_device))
        .routes(routes!(create_session))
        .routes(routes!(read_session, end_session))
}

/// Get the login provider
#[utoipa::path(
    get, path = "/sessions/provider", tag = "login", operation_id = "login_provider", security(()),
    responses(
        (status = 200, description = "The provider.", body = LoginProvider),
        (status = 404, description = "The installation has no provider."),
        Invalid,
    ),
)]
async fn read_provider(
    State(service): State<EntrypointService>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<LoginProvider>, HttpError> {
    Ok(Json(LoginProvider {
        issuer: service.sessions()?.provider.issuer().to_owned(),
    }))
}

/// Begin a login in a browser
#[utoipa::path(
    post, path = "/sessions/redirect", tag = "login", operation_id = "begin_browser_login", security(()),
    request_body(content = RedirectRequest, description = "Where the browser returns to."),
    responses((status = 200, description = "Where to send the browser.", body = BrowserLogin), Invalid, RefusedBody, LoginErrors),
)]
async fn begin_in_browser(
    State(service): State<EntrypointService>,
    Query(NoParameters {}): Query<NoParameters>,
    Body(request): Body<RedirectRequest>,
) -> Result<Json<BrowserLogin>, HttpError> {
    service
        .sessions()?
        .provider
        .connect()
        .await?
        .begin_in_browser(request.redirect_uri)
        .map(Json)
}

/// Begin a login on a device without a browser
#[utoipa::path(
    post, path = "/sessions/device", tag = "login", operation_id = "begin_device_login", security(()),
    responses((status = 200, description = "What to show to the person.", body = DeviceLogin), Invalid, LoginErrors),
)]
async fn begin_on_device(
    State(service): State<EntrypointService>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<DeviceLogin>, HttpError> {
    service
        .sessions()?
        .provider
        .connect()
        .await?
        .begin_on_device()
        .await
        .map(Json)
}

/// Complete a login
///
/// Returns a token for a tenant that the person's groups allow.
#[utoipa::path(
    post, path = "/sessions", tag = "login", operation_id = "create_session", security(()),
    request_body(content = SessionRequest, description = "What the provider has answered."),
    responses(
        (status = 201, description = "Logged in.", body = Session),
        (status = 409, description = "The person has not confirmed the login yet."),
        Invalid, RefusedBody, LoginErrors,
    ),
)]
async fn create_session(
    State(service): State<EntrypointService>,
    Query(NoParameters {}): Query<NoParameters>,
    Body(SessionRequest { proof, tenant }): Body<SessionRequest>,
) -> Result<(StatusCode, Json<Session>), HttpError> {
    let sessions = service.sessions()?;
    let asked = Timestamp::now();
    let connection = sessions.provider.connect().await?;

    let completion = match proof {
        LoginProof::Browser {
            code,
            state,
            verifier,
            redirect_uri,
        } => {
            connection
                .complete_in_browser(code, &state, verifier, redirect_uri)
                .await?
        }
        LoginProof::Device(code) => connection.complete_on_device(&code).await?,
    };

    Ok((
        StatusCode::CREATED,
        Json(sessions.open_session(completion, tenant, asked).await?),
    ))
}

/// Get the sender
///
/// Returns the person or the token that has sent the request.
#[utoipa::path(
    get, path = "/sessions/current", tag = "login", operation_id = "read_session",
    responses((status = 200, description = "The sender.", body = CurrentSession), Denied, Invalid),
)]
async fn read_session(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<CurrentSession>, HttpError> {
    let token_name = service
        .context
        .records
        .access()
        .read_token_note(&caller.actor)
        .await?;

    let tenant = caller.tenant.name.clone();
    let namespace = caller.tenant.default_namespace().to_owned();
    Ok(Json(CurrentSession {
        cluster_wide: caller.tenant.cluster_wide,
        person: caller.actor,
        token_name,
        tenant,
        scopes: caller.scopes,
        namespace,
    }))
}

/// Log out
///
/// Revokes the token of a person's login. Any other token stays valid.
#[utoipa::path(
    delete, path = "/sessions/current", tag = "login", operation_id = "end_session",
    responses((status = 204, description = "Logged out."), Denied, Invalid),
)]
async fn end_session(
    State(service): State<EntrypointService>,
    headers: HeaderMap,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    let header = headers
        .get(header::AUTHORIZATION)
        .and_then(|value| value.to_str().ok())
        .ok_or(AccessError::Missing)?;
    // A token that has expired while the provider is down would become valid again.
    let token = service.context.access.verify_token(header).await?;

    if token.person.is_some() {
        service
            .context
            .records
            .access()
            .revoke_token(&token.id)
            .await?;
        service.context.access.refresh();
    }
    Ok(StatusCode::NO_CONTENT)
}

impl EntrypointService {
    fn sessions(&self) -> Result<&Sessions, HttpError> {
        self.sessions.as_ref().ok_or_else(|| {
            HttpError::not_found(
                "this installation has no login provider; ask an administrator for a token",
            )
        })
    }
}

impl Sessions {
    /// Returns `None` if the settings name no provider.
    pub fn new(context: &Context, config: &Config) -> Option<Self> {
        Some(Self {
            context: context.clone(),
            provider: Provider::new(config)?,
            rules: config.oidc_groups.clone(),
            check_time: Duration::from_secs(config.oidc_check_seconds)
                .clamp(MIN_CHECK_TIME, MAX_TIME),
            length: Duration::from_secs(config.oidc_session_hours.max(1).saturating_mul(3_600))
                .min(MAX_TIME),
        })
    }

    /// Stores a token and a login for a person whom the provider has confirmed after `confirmed`.
    async fn open_session(
        &self,
        Completion {
            person,
            refresh,
            has_device_client,
        }: Completion,
        wanted: Option<TenantName>,
        confirmed: Timestamp,
    ) -> Result<Session, HttpError> {
        let mut tenants = vec![];
        let mut missing = None;
        for name in rules::list_tenants(&self.rules, &person.membership) {
            if self.context.access.find_tenant(name).await?.is_some() {
                tenants.push(name.clone());
            } else {
                tracing::warn!(tenant = %name, "the setting `oidc_groups` names a tenant that does not exist");
                missing = Some(name);
            }
        }

        if tenants.is_empty()
            && let Some(name) = missing
        {
            let reason = format!(
                "your group belongs to tenant `{name}`, which does not exist; tell an administrator"
            );
            return Err(refuse_login(reason));
        }

        let Some(place) = tenants
            .iter()
            .position(|name| wanted.as_ref().is_none_or(|wanted| wanted == name))
        else {
            return Err(refuse_login(rules::explain_refusal(
                &self.rules,
                &person,
                wanted.as_ref(),
                &tenants,
            )));
        };
        let tenant = tenants.remove(place);

        let scopes = rules::collect_scopes(&self.rules, &person.membership, &tenant);
        let ends = confirmed
            + if refresh.is_some() {
                self.length
            } else {
                self.check_time
            };
        let expires = Some(ends.min(confirmed + self.check_time));
        let (token, secret) = issue_token(
            tenant.clone(),
            scopes.iter().copied(),
            expires,
            String::new(),
        );
        let token = Token {
            person: Some(person.name.clone()),
            ..token
        };
        let sealed_refresh =
            refresh.map(|refresh| self.derive_keys(&token.id)[0].seal(refresh.into_bytes()));

        // The login comes first, because renewal deletes a token only with its login.
        let login = Login {
            token: token.id.clone(),
            subject: person.subject,
            sealed_refresh,
            confirmed,
            ends,
            membership: person.membership,
            has_device_client,
        };

        self.context.records.access().put_login(&login).await?;
        self.context.records.access().put_token(&token).await?;
        self.context.access.refresh();
        tracing::info!(token = token.id, %tenant, actor = person.name, "person logged in");

        let token = secret.expose().to_owned();
        Ok(Session {
            token,
            person: person.name,
            tenant,
            scopes,
            other_tenants: tenants,
            ends,
        })
    }

    /// Returns the keys that open the refresh token of a login. The first one seals it.
    fn derive_keys(&self, token: &str) -> Vec<SealingKey> {
        let admin = &self.context.platform.admin_token;
        // `marea up` has another internal token after each start.
        let secret = if admin.is_empty() {
            &self.context.internal_token
        } else {
            admin
        };
        let entries = secret.list_entries().chain([secret.expose()]);
        entries
            .map(|entry| SealingKey::derive(entry, &format!("login {token}")))
            .collect()
    }
}
