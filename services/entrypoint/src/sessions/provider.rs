//! Talks to the OpenID Connect provider, and checks its ID tokens.

use std::{borrow::Cow, error::Error, fmt::Display};

use axum::http::StatusCode;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use bootstrap::{HttpError, Secret};
use domain::api::{BrowserLogin, DeviceLogin};
use openidconnect::{
    AdditionalProviderMetadata, AuthorizationCode, ClientId, ClientSecret, CsrfToken, DeviceAuthorizationUrl,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, ErrorResponse, IssuerUrl, Nonce, OAuth2TokenResponse as _,
    PkceCodeChallenge, PkceCodeVerifier, ProviderMetadata, RedirectUrl, RefreshToken, RequestTokenError, Scope,
    TokenResponse as _, core as oidc, url::Host,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Notify, Semaphore, SemaphorePermit};

use super::transport::Transport;
use crate::Config;

/// Maximum number of logins that talk to the provider at the same time. Anybody can begin one.
const MAX_CONNECTIONS: usize = 32;
/// Maximum length of a person's name in characters.
const MAX_NAME_CHARS: usize = 200;
/// The part of them for a user name.
const MAX_USER_NAME_CHARS: usize = 64;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct DeviceEndpoint {
    device_authorization_endpoint: Option<DeviceAuthorizationUrl>,
}

impl AdditionalProviderMetadata for DeviceEndpoint {}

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
type Client =
    oidc::CoreClient<EndpointSet, EndpointNotSet, EndpointNotSet, EndpointNotSet, EndpointSet, EndpointMaybeSet>;

/// Address of a provider; may be empty.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Issuer(Option<IssuerUrl>);

impl TryFrom<String> for Issuer {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.is_empty() {
            return Ok(Self(None));
        }
        let is_safe = |issuer: &IssuerUrl| match (issuer.url().scheme(), issuer.url().host()) {
            ("https", _) | ("http", Some(Host::Domain("localhost"))) => true,
            ("http", Some(Host::Ipv4(address))) => address.is_loopback(),
            _ => false,
        };
        let issuer = IssuerUrl::new(text).ok().filter(is_safe);
        Ok(Self(Some(issuer.ok_or("expected an address with https://, or with http:// on this computer")?)))
    }
}

impl Issuer {
    pub(crate) fn is_set(&self) -> bool {
        self.0.is_some()
    }
}

impl From<Issuer> for String {
    fn from(issuer: Issuer) -> Self {
        issuer.0.map(|url| url.as_str().to_owned()).unwrap_or_default()
    }
}

/// What an ID token says about a person.
pub struct Person {
    /// The provider's id, which never changes.
    pub subject: String,
    /// Verified email address, or else user name and id.
    pub name: String,
    pub groups: Vec<String>,
}

/// The provider's answer to a refresh token.
pub struct Confirmation {
    /// What its ID token says, if it has sent one.
    pub person: Result<Option<Person>, HttpError>,
    /// Refresh token that replaces the last one.
    pub refresh: Option<String>,
}

/// The provider, and Marea's client there.
pub struct Provider {
    issuer: IssuerUrl,
    client_id: ClientId,
    client_secret: Secret,
    scopes: Vec<Scope>,
    groups_claim: String,
    transport: Transport,
    connections: Semaphore,
}

/// The provider's endpoints and keys, as they were a moment ago.
pub struct Connection<'a> {
    provider: &'a Provider,
    client: Box<Client>,
    device_endpoint: Option<DeviceAuthorizationUrl>,
    _slot: SemaphorePermit<'a>,
}

/// Returns the error for a login that the provider or Marea does not accept.
pub fn refuse_login(reason: impl Into<String>) -> HttpError {
    HttpError::new(StatusCode::UNAUTHORIZED, "login-refused", reason)
}

fn report_outage(error: &dyn Error) -> HttpError {
    let causes: Vec<_> =
        std::iter::successors(Some(error), |error| (*error).source()).map(ToString::to_string).collect();
    tracing::warn!(error = causes.join(": "), "login provider not usable");
    HttpError::unavailable("the login provider cannot be used at the moment; try again later, or use a token")
}

fn convert_error<T: ErrorResponse + Display + 'static>(error: RequestTokenError<std::io::Error, T>) -> HttpError {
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
    RedirectUrl::new(address).map_err(|_| HttpError::bad_request("invalid-json", "`redirect_uri`: expected a URL"))
}

impl Provider {
    /// Returns `None` if the settings name no provider.
    pub fn new(config: &Config) -> Option<Self> {
        Some(Self {
            issuer: config.oidc_issuer.0.clone()?,
            client_id: ClientId::new(config.oidc_client_id.clone()),
            client_secret: config.oidc_client_secret.clone(),
            scopes: config.oidc_scopes.iter().filter(|name| *name != "openid").cloned().map(Scope::new).collect(),
            groups_claim: config.oidc_groups_claim.clone(),
            transport: Transport::new(),
            connections: Semaphore::new(MAX_CONNECTIONS),
        })
    }

    pub fn issuer(&self) -> &str {
        self.issuer.as_str()
    }

    /// Reads the provider's endpoints and keys. Nothing is cached, so that keys can rotate at any time.
    pub async fn connect(&self) -> Result<Connection<'_>, HttpError> {
        let busy =
            |_| HttpError::new(StatusCode::TOO_MANY_REQUESTS, "rate-limited", "too many logins at a time; try again");
        let slot = self.connections.try_acquire().map_err(busy)?;
        let metadata = Metadata::discover_async(self.issuer.clone(), &self.transport).await;
        let metadata = metadata.map_err(|error| report_outage(&error))?;
        let missing = || report_outage(&std::io::Error::other("it has no token endpoint"));
        let token_endpoint = metadata.token_endpoint().cloned().ok_or_else(missing)?;
        let device_endpoint = metadata.additional_metadata().device_authorization_endpoint.clone();
        let secret =
            (!self.client_secret.is_empty()).then(|| ClientSecret::new(self.client_secret.expose().to_owned()));
        let client = oidc::CoreClient::from_provider_metadata(metadata, self.client_id.clone(), secret);
        Ok(Connection {
            provider: self,
            client: Box::new(client.set_token_uri(token_endpoint)),
            device_endpoint,
            _slot: slot,
        })
    }
}

impl Connection<'_> {
    pub fn begin_in_browser(&self, redirect: String) -> Result<BrowserLogin, HttpError> {
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let verifier = verifier.into_secret();
        let (state, nonce) = (derive_value("state", &verifier), derive_value("nonce", &verifier));
        let flow = oidc::CoreAuthenticationFlow::AuthorizationCode;
        let request = self.client.authorize_url(flow, || CsrfToken::new(state), || Nonce::new(nonce));
        let request = request.add_scopes(self.provider.scopes.clone()).set_pkce_challenge(challenge);
        let (url, _, _) = request.set_redirect_uri(Cow::Owned(parse_redirect(redirect)?)).url();
        Ok(BrowserLogin { url: url.into(), verifier })
    }

    /// Returns the person and their refresh token.
    pub async fn complete_in_browser(
        &self,
        code: String,
        state: &str,
        verifier: String,
        redirect: String,
    ) -> Result<(Person, Option<String>), HttpError> {
        if state != derive_value("state", &verifier) {
            return Err(refuse_login("this browser has not asked for this login; log in again"));
        }
        let nonce = derive_value("nonce", &verifier);
        let request = self.client.exchange_code(AuthorizationCode::new(code));
        let request = request.set_pkce_verifier(PkceCodeVerifier::new(verifier));
        let request = request.set_redirect_uri(Cow::Owned(parse_redirect(redirect)?));
        let tokens = request.request_async(&self.provider.transport).await.map_err(convert_error)?;
        self.require_person(&tokens, Some(&nonce))
    }

    pub async fn begin_on_device(&self) -> Result<DeviceLogin, HttpError> {
        let missing = || refuse_login("the provider has no device flow; ask an administrator for a token");
        let client = Box::new(
            self.client.clone().set_device_authorization_url(self.device_endpoint.clone().ok_or_else(missing)?),
        );
        let request = client.exchange_device_code().add_scopes(self.provider.scopes.clone());
        // Keycloak demands PKCE here, too, if the client has it. Other providers ignore these parameters.
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let request = request.add_extra_param("code_challenge", challenge.as_str());
        let request = request.add_extra_param("code_challenge_method", "S256");
        let answer: oidc::CoreDeviceAuthorizationResponse =
            request.request_async(&self.provider.transport).await.map_err(convert_error)?;
        let complete = answer.verification_uri_complete().map(|url| url.secret().clone());
        Ok(DeviceLogin {
            url: complete.unwrap_or_else(|| answer.verification_uri().to_string()),
            user_code: answer.user_code().secret().clone(),
            device_code: format!("{}.{}", verifier.secret(), answer.device_code().secret()),
            interval: answer.interval().as_secs(),
            expires_in: answer.expires_in().as_secs(),
        })
    }

    /// Asks once whether the person has confirmed the login. Returns the person and their refresh token.
    pub async fn complete_on_device(&self, code: &str) -> Result<(Person, Option<String>), HttpError> {
        let (verifier, code) = code.split_once('.').ok_or_else(|| refuse_login("this is not the code of a login"))?;
        // The library wants the provider's first answer, and uses only its code and its time limit.
        let begun =
            json!({"device_code": code, "user_code": "", "verification_uri": self.provider.issuer, "expires_in": 60});
        let begun: oidc::CoreDeviceAuthorizationResponse = serde_json::from_value(begun).expect("it has all fields");
        let would_wait = Notify::new();
        let wait = |_| {
            would_wait.notify_one();
            std::future::pending()
        };
        let request = self.client.exchange_device_access_token(&begun).add_extra_param("code_verifier", verifier);
        tokio::select! {
            tokens = request.request_async(&self.provider.transport, wait, None) => {
                self.require_person(&tokens.map_err(convert_error)?, None)
            }
            () = would_wait.notified() => Err(HttpError::conflict("login-pending", "the person has not confirmed the login yet")),
        }
    }

    /// Lets the provider confirm a person again. The error is `login-refused` if the login has ended.
    pub async fn confirm_person(&self, refresh: String) -> Result<Confirmation, HttpError> {
        let refresh = RefreshToken::new(refresh);
        let tokens = self.client.exchange_refresh_token(&refresh).request_async(&self.provider.transport).await;
        let tokens = tokens.map_err(|error| match &error {
            // Other errors are about the client, such as a wrong secret, and must not end every login.
            RequestTokenError::ServerResponse(answer)
                if *answer.error() == oidc::CoreErrorResponseType::InvalidGrant =>
            {
                convert_error(error)
            }
            _ => report_outage(&error),
        })?;
        Ok(Confirmation {
            person: self.read_person(&tokens, None),
            refresh: tokens.refresh_token().map(|token| token.secret().clone()),
        })
    }

    fn require_person(
        &self,
        tokens: &oidc::CoreTokenResponse,
        nonce: Option<&str>,
    ) -> Result<(Person, Option<String>), HttpError> {
        let person =
            self.read_person(tokens, nonce)?.ok_or_else(|| refuse_login("the provider has sent no ID token"))?;
        Ok((person, tokens.refresh_token().map(|token| token.secret().clone())))
    }

    /// Checks the ID token's signature, issuer, audience, expiry and nonce, and returns its person.
    fn read_person(&self, tokens: &oidc::CoreTokenResponse, nonce: Option<&str>) -> Result<Option<Person>, HttpError> {
        let Some(token) = tokens.id_token() else { return Ok(None) };
        let check_nonce = |found: Option<&Nonce>| match nonce {
            Some(nonce) if found.is_none_or(|found| found.secret() != nonce) => {
                Err("it is for another login".to_owned())
            }
            _ => Ok(()),
        };
        let claims = token.claims(&self.client.id_token_verifier(), check_nonce);
        let claims = claims.map_err(|error| refuse_login(format!("the provider's ID token is not valid: {error}")))?;
        let subject = claims.subject().to_string();
        let email = claims.email().filter(|_| claims.email_verified() == Some(true)).map(|email| email.as_str());
        // People may choose their user names, so one alone could pass for somebody else.
        let user = claims.preferred_username().map_or("user", |name| name.as_str());
        let user: String = user.chars().take(MAX_USER_NAME_CHARS).collect();
        let name = email.map_or_else(|| format!("{user} ({subject})"), str::to_owned);
        let name = name.chars().filter(|c| !c.is_control()).take(MAX_NAME_CHARS).collect();
        Ok(Some(Person { subject, name, groups: read_groups(&token.to_string(), &self.provider.groups_claim) }))
    }
}

/// Returns the groups in a checked ID token. The claim is a text or a list, and may be nested: `realm_access.roles`.
fn read_groups(token: &str, claim: &str) -> Vec<String> {
    let payload = token.split('.').nth(1).and_then(|payload| URL_SAFE_NO_PAD.decode(payload).ok());
    let claims: Value = serde_json::from_slice(&payload.unwrap_or_default()).unwrap_or_default();
    let groups = claims.get(claim).unwrap_or_else(|| claim.split('.').fold(&claims, |value, key| &value[key]));
    let groups = groups.as_array().map_or(std::slice::from_ref(groups), Vec::as_slice);
    groups.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}
