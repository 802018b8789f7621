//! Talks to the OpenID Connect provider, and checks its ID tokens.

use std::{borrow::Cow, error::Error, fmt::Display};

use axum::http::StatusCode;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use bootstrap::{HttpError, Secret};
use openidconnect::{
    AdditionalClaims, AdditionalProviderMetadata, AuthType, AuthorizationCode, ClientId,
    ClientSecret, CsrfToken, DeviceAuthorizationUrl, EndpointMaybeSet, EndpointNotSet, EndpointSet,
    ErrorResponse, IssuerUrl, Nonce, OAuth2TokenResponse as _, PkceCodeChallenge, PkceCodeVerifier,
    ProviderMetadata, RedirectUrl, RefreshToken, RequestTokenError, Scope, SubjectIdentifier,
    TokenResponse as _, UserInfoError, core as oidc,
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use task_model::api::{BrowserLogin, DeviceLogin};
use task_records::{Login, Membership};
use tokio::sync::{Notify, Semaphore, SemaphorePermit};

use super::{
    person::{Claims, Person},
    transport::Transport,
};
use crate::Config;

/// Maximum number of logins that talk to the provider at the same time. Anybody can begin one.
const MAX_CONNECTIONS: usize = 32;
/// Errors of a refresh that are about the client, such as a wrong secret. They must not end every login. Providers do
/// not agree on the others: Dex answers a dropped token with `invalid_request`, Entra ID with `interaction_required`.
const CLIENT_ERRORS: [&str; 7] = [
    // Auth0's answer to a wrong secret.
    "access_denied",
    "invalid_client",
    "invalid_scope",
    "server_error",
    "temporarily_unavailable",
    "unauthorized_client",
    "unsupported_grant_type",
];

#[derive(Debug, Clone, Serialize, Deserialize)]
struct DeviceEndpoint {
    device_authorization_endpoint: Option<DeviceAuthorizationUrl>,
}

impl AdditionalProviderMetadata for DeviceEndpoint {}

#[derive(Debug, Serialize, Deserialize)]
struct OtherClaims(Map<String, Value>);

impl AdditionalClaims for OtherClaims {}

type Metadata = ProviderMetadata<
    DeviceEndpoint,
    oidc::CoreAuthDisplay,
    oidc::CoreClientAuthMethod,
    oidc::CoreClaimName,
    oidc::CoreClaimType,
    oidc::CoreGrantType,
    oidc::CoreJweContentEncryptionAlgorithm,
    oidc::CoreJweKeyManagementAlgorithm,
    oidc::CoreJsonWebKey,
    oidc::CoreResponseMode,
    oidc::CoreResponseType,
    oidc::CoreSubjectIdentifierType,
>;
type Client = oidc::CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointSet,
    EndpointMaybeSet,
>;

/// A login that the provider has completed.
pub struct Completion {
    pub person: Person,
    pub refresh: Option<String>,
    /// True if the refresh token belongs to the separate client for the device flow.
    pub has_device_client: bool,
}

/// The provider's answer to a refresh token.
pub struct Confirmation {
    /// The person's groups and address; `None` if the answer is about somebody else.
    pub membership: Result<Option<Membership>, HttpError>,
    /// Refresh token that replaces the last one.
    pub refresh: Option<String>,
}

/// The provider, and Marea's clients there.
pub struct Provider {
    issuer: IssuerUrl,
    config: Config,
    transport: Transport,
    connections: Semaphore,
}

/// The provider's endpoints and keys, as they were a moment ago.
pub struct Connection<'a> {
    provider: &'a Provider,
    client: Box<Client>,
    /// The separate client for the device flow, if there is one.
    device_client: Option<Box<Client>>,
    device_endpoint: Option<DeviceAuthorizationUrl>,
    _slot: SemaphorePermit<'a>,
}

/// Returns the error for a login that the provider or Marea does not accept.
pub fn refuse_login(reason: impl Into<String>) -> HttpError {
    HttpError::new(StatusCode::UNAUTHORIZED, "login-refused", reason)
}

fn report_outage(error: &dyn Error) -> HttpError {
    let causes: Vec<_> = std::iter::successors(Some(error), |error| (*error).source())
        .map(ToString::to_string)
        .collect();
    tracing::warn!(error = causes.join(": "), "login provider not usable");
    HttpError::unavailable(
        "the login provider cannot be used at the moment; try again later, or use a token",
    )
}

fn convert_error<T: ErrorResponse + Display + 'static>(
    error: RequestTokenError<std::io::Error, T>,
) -> HttpError {
    match error {
        RequestTokenError::ServerResponse(answer) => {
            tracing::warn!(%answer, "login refused by the provider");
            refuse_login(format!("the provider has refused the login: {answer}"))
        }
        other => report_outage(&other),
    }
}

/// Returns the state or the nonce of a login. Only the browser that has its secret can complete it.
fn derive_value(purpose: &str, verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::digest(format!("{purpose} {verifier}")))
}

fn parse_redirect(address: String) -> Result<RedirectUrl, HttpError> {
    RedirectUrl::new(address)
        .map_err(|_| HttpError::bad_request("invalid-json", "`redirect_uri`: expected a URL"))
}

impl Provider {
    /// Returns `None` if the settings name no provider.
    pub fn new(config: &Config) -> Option<Self> {
        Some(Self {
            issuer: config.oidc_issuer.0.clone()?,
            config: config.clone(),
            transport: Transport::new(),
            connections: Semaphore::new(MAX_CONNECTIONS),
        })
    }

    pub fn issuer(&self) -> &str {
        self.issuer.as_str()
    }

    /// Reads the provider's endpoints and keys. Nothing is cached, so that keys can rotate at any time.
    pub async fn connect(&self) -> Result<Connection<'_>, HttpError> {
        let Ok(slot) = self.connections.try_acquire() else {
            let detail = "too many logins at a time; try again";
            return Err(HttpError::new(
                StatusCode::TOO_MANY_REQUESTS,
                "rate-limited",
                detail,
            ));
        };

        let metadata = Metadata::discover_async(self.issuer.clone(), &self.transport).await;
        let metadata = metadata.map_err(|error| report_outage(&error))?;
        let Some(token_endpoint) = metadata.token_endpoint().cloned() else {
            return Err(report_outage(&std::io::Error::other(
                "it has no token endpoint",
            )));
        };

        let config = &self.config;
        let device_endpoint = match &config.oidc_device_url.0 {
            Some(named) => Some(DeviceAuthorizationUrl::from_url(named.url().clone())),
            None => metadata
                .additional_metadata()
                .device_authorization_endpoint
                .clone(),
        };
        let create_client = |id: &String, secret: &Secret| {
            let secret =
                (!secret.is_empty()).then(|| ClientSecret::new(secret.expose().to_owned()));
            let client = oidc::CoreClient::from_provider_metadata(
                metadata.clone(),
                ClientId::new(id.clone()),
                secret,
            );
            let method = if config.oidc_secret_in_body {
                AuthType::RequestBody
            } else {
                AuthType::BasicAuth
            };
            Box::new(
                client
                    .set_token_uri(token_endpoint.clone())
                    .set_auth_type(method),
            )
        };

        Ok(Connection {
            provider: self,
            client: create_client(&config.oidc_client_id, &config.oidc_client_secret),
            device_client: (!config.oidc_device_client_id.is_empty()).then(|| {
                create_client(
                    &config.oidc_device_client_id,
                    &config.oidc_device_client_secret,
                )
            }),
            device_endpoint,
            _slot: slot,
        })
    }

    fn list_scopes(&self) -> impl Iterator<Item = Scope> {
        self.config
            .oidc_scopes
            .iter()
            .filter(|name| *name != "openid")
            .cloned()
            .map(Scope::new)
    }

    fn list_parameters(&self) -> impl Iterator<Item = (&String, &String)> {
        self.config.oidc_parameters.0.iter()
    }
}

impl Connection<'_> {
    pub fn begin_in_browser(&self, redirect: String) -> Result<BrowserLogin, HttpError> {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let verifier = verifier.into_secret();
        let state = derive_value("state", &verifier);
        let nonce = derive_value("nonce", &verifier);

        let flow = oidc::CoreAuthenticationFlow::AuthorizationCode;
        let request =
            self.client
                .authorize_url(flow, || CsrfToken::new(state), || Nonce::new(nonce));
        let request = request
            .add_scopes(self.provider.list_scopes())
            .set_pkce_challenge(challenge);
        let request = self
            .provider
            .list_parameters()
            .fold(request, |all, (name, value)| {
                all.add_extra_param(name, value)
            });
        let (url, _, _) = request
            .set_redirect_uri(Cow::Owned(parse_redirect(redirect)?))
            .url();
        Ok(BrowserLogin {
            url: url.into(),
            verifier,
        })
    }

    pub async fn complete_in_browser(
        &self,
        code: String,
        state: &str,
        verifier: String,
        redirect: String,
    ) -> Result<Completion, HttpError> {
        if state != derive_value("state", &verifier) {
            return Err(refuse_login(
                "this browser has not asked for this login; log in again",
            ));
        }

        let nonce = derive_value("nonce", &verifier);
        let request = self.client.exchange_code(AuthorizationCode::new(code));
        let request = request.set_pkce_verifier(PkceCodeVerifier::new(verifier));
        let request = request.set_redirect_uri(Cow::Owned(parse_redirect(redirect)?));
        let tokens = request
            .request_async(&self.provider.transport)
            .await
            .map_err(convert_error)?;

        self.complete_login(false, &tokens, Some(&nonce)).await
    }

    pub async fn begin_on_device(&self) -> Result<DeviceLogin, HttpError> {
        let Some(endpoint) = self.device_endpoint.clone() else {
            return Err(refuse_login(
                "the provider has no device flow; ask an administrator for a token",
            ));
        };

        let client = Box::new(
            self.choose_client(true)
                .clone()
                .set_device_authorization_url(endpoint),
        );
        let request = client
            .exchange_device_code()
            .add_scopes(self.provider.list_scopes());
        let request = self
            .provider
            .list_parameters()
            .fold(request, |all, (name, value)| {
                all.add_extra_param(name, value)
            });
        // Keycloak demands PKCE here, too, if the client has it. Other providers ignore these parameters.
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let request = request.add_extra_param("code_challenge", challenge.as_str());
        let request = request.add_extra_param("code_challenge_method", "S256");

        let answer: oidc::CoreDeviceAuthorizationResponse = request
            .request_async(&self.provider.transport)
            .await
            .map_err(convert_error)?;

        let complete = answer
            .verification_uri_complete()
            .map(|url| url.secret().clone());
        Ok(DeviceLogin {
            url: complete.unwrap_or_else(|| answer.verification_uri().to_string()),
            user_code: answer.user_code().secret().clone(),
            device_code: format!("{}.{}", verifier.secret(), answer.device_code().secret()),
            interval: answer.interval().as_secs(),
            expires_in: answer.expires_in().as_secs(),
        })
    }

    /// Asks once whether the person has confirmed the login.
    pub async fn complete_on_device(&self, code: &str) -> Result<Completion, HttpError> {
        let (verifier, code) = code
            .split_once('.')
            .ok_or_else(|| refuse_login("this is not the code of a login"))?;
        // The library wants the provider's first answer, and uses only its code and its time limit.
        let begun = json!({"device_code": code, "user_code": "", "verification_uri": self.provider.issuer, "expires_in": 60});
        let begun: oidc::CoreDeviceAuthorizationResponse =
            serde_json::from_value(begun).expect("it has all fields");

        let would_wait = Notify::new();
        let wait = |_| {
            would_wait.notify_one();
            std::future::pending()
        };
        let request = self
            .choose_client(true)
            .exchange_device_access_token(&begun);
        let request = request.add_extra_param("code_verifier", verifier);

        let tokens = tokio::select! {
            tokens = request.request_async(&self.provider.transport, wait, None) => tokens.map_err(convert_error)?,
            () = would_wait.notified() => {
                return Err(HttpError::conflict("login-pending", "the person has not confirmed the login yet"));
            }
        };

        self.complete_login(self.device_client.is_some(), &tokens, None)
            .await
    }

    /// Lets the provider confirm the person of a login again. The error is `login-refused` if the login has ended.
    pub async fn confirm_person(
        &self,
        login: &Login,
        refresh: String,
    ) -> Result<Confirmation, HttpError> {
        let client = self.choose_client(login.has_device_client);
        let refresh = RefreshToken::new(refresh);
        let tokens = client
            .exchange_refresh_token(&refresh)
            .request_async(&self.provider.transport)
            .await;
        let tokens = tokens.map_err(|error| match &error {
            RequestTokenError::ServerResponse(answer)
                if !CLIENT_ERRORS.contains(&answer.error().as_ref()) =>
            {
                convert_error(error)
            }
            _ => report_outage(&error),
        })?;

        let membership = async {
            let id_token = self.check_id_token(client, &tokens, None)?;
            if !id_token.is_null() && id_token["sub"] != login.subject {
                return Ok(None);
            }
            let claims = self
                .add_user_info(id_token, &tokens, &login.subject, &login.membership)
                .await?;
            Ok(Some(claims.update_membership(&login.membership)))
        };

        let refresh = tokens.refresh_token().map(|token| token.secret().clone());
        Ok(Confirmation {
            membership: membership.await,
            refresh,
        })
    }

    fn choose_client(&self, is_device: bool) -> &Client {
        match &self.device_client {
            Some(client) if is_device => client,
            _ => &self.client,
        }
    }

    async fn complete_login(
        &self,
        has_device_client: bool,
        tokens: &oidc::CoreTokenResponse,
        nonce: Option<&str>,
    ) -> Result<Completion, HttpError> {
        let id_token = self.check_id_token(self.choose_client(has_device_client), tokens, nonce)?;
        let subject = id_token["sub"]
            .as_str()
            .ok_or_else(|| refuse_login("the provider has sent no ID token"))?;
        let subject = subject.to_owned();
        let person = self
            .add_user_info(id_token, tokens, &subject, &Membership::default())
            .await?
            .read_person(subject);

        Ok(Completion {
            person,
            refresh: tokens.refresh_token().map(|token| token.secret().clone()),
            has_device_client,
        })
    }

    /// Checks the ID token's signature, issuer, audiences, expiry and nonce. Returns its claims, or null without one.
    fn check_id_token(
        &self,
        client: &Client,
        tokens: &oidc::CoreTokenResponse,
        nonce: Option<&str>,
    ) -> Result<Value, HttpError> {
        let Some(token) = tokens.id_token() else {
            return Ok(Value::Null);
        };

        let audiences = &self.provider.config.oidc_audiences;
        let verifier = client
            .id_token_verifier()
            .set_other_audience_verifier_fn(|found| audiences.contains(found));
        let checked = token.claims(&verifier, |found: Option<&Nonce>| match nonce {
            Some(nonce) if found.is_none_or(|found| found.secret() != nonce) => {
                Err("it is for another login".to_owned())
            }
            _ => Ok(()),
        });
        checked.map_err(|error| {
            refuse_login(format!("the provider's ID token is not valid: {error}"))
        })?;

        let payload = token
            .to_string()
            .split('.')
            .nth(1)
            .and_then(|payload| URL_SAFE_NO_PAD.decode(payload).ok());
        Ok(serde_json::from_slice(&payload.unwrap_or_default()).unwrap_or_default())
    }

    /// Asks for the user info if the ID token lacks something that the rules look at. Without a usable answer, it fails
    /// if the `last` groups or address would be lost, because that would end the login for good.
    async fn add_user_info(
        &self,
        id_token: Value,
        tokens: &oidc::CoreTokenResponse,
        subject: &str,
        last: &Membership,
    ) -> Result<Claims<'_>, HttpError> {
        let Provider {
            issuer,
            config,
            transport,
            ..
        } = self.provider;
        let claims = Claims {
            issuer,
            groups_claim: &config.oidc_groups_claim,
            id_token,
            user_info: Value::Null,
        };

        let has_all_claims = config.oidc_groups.iter().all(|rule| match rule.group() {
            Some(_) => claims.has_groups(),
            None => claims.has_address(),
        });
        if has_all_claims {
            return Ok(claims);
        }

        let request = self.client.user_info(
            tokens.access_token().clone(),
            Some(SubjectIdentifier::new(subject.into())),
        );
        let Ok(request) = request else {
            return Ok(claims);
        };

        match request
            .request_async::<OtherClaims, _, oidc::CoreGenderClaim>(transport)
            .await
        {
            Ok(info) => Ok(Claims {
                user_info: json!(info),
                ..claims
            }),
            Err(error @ UserInfoError::Request(_)) => Err(report_outage(&error)),
            Err(error) if claims.needs_user_info(last) => Err(report_outage(&error)),
            Err(error) => {
                tracing::warn!(%error, "user info not usable");
                Ok(claims)
            }
        }
    }
}
