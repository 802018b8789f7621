//! A stand-in for an OpenID Connect provider. It imitates providers that cannot run here, and issues the invalid ID
//! tokens that a real one does not.

use std::{collections::BTreeMap, sync::Arc};

use axum::{
    Form, Json, Router,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    routing::{get, post},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jiff::Timestamp;
use parking_lot::Mutex;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// What the provider answers.
#[derive(Default)]
pub struct Behavior {
    issuer: String,
    /// Claims that replace those of a valid ID token. Null removes one.
    pub claims: Value,
    /// Seed of the published key.
    pub published_key: u8,
    /// Seed of the key that signs.
    pub signing_key: u8,
    /// Status and error of the token endpoint.
    pub error: Option<(u16, &'static str)>,
    /// Claims of the user info.
    pub user_info: Value,
    /// True to answer a refresh without an ID token.
    pub omits_id_token: bool,
    /// The last request of each grant type, and that of `device`. `authorization` holds this header.
    pub requests: BTreeMap<String, Fields>,
}

type Fields = BTreeMap<String, String>;

impl Behavior {
    fn record_request(&mut self, headers: &HeaderMap, mut fields: Fields) {
        if let Some(value) = headers.get(header::AUTHORIZATION) {
            fields.insert(
                "authorization".to_owned(),
                value.to_str().expect("text").to_owned(),
            );
        }
        self.requests.insert(
            fields
                .get("grant_type")
                .map_or("device", String::as_str)
                .to_owned(),
            fields,
        );
    }
}

#[derive(Clone)]
pub struct Provider(pub Arc<Mutex<Behavior>>);

fn create_key(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).expect("any seed is valid")
}

impl Provider {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let issuer = format!("http://{}", listener.local_addr().expect("bound"));
        let provider = Self(Arc::new(Mutex::new(Behavior {
            issuer,
            ..Behavior::default()
        })));
        let routes =
            Router::new().route("/.well-known/openid-configuration", get(describe_provider));
        let routes = routes
            .route("/keys", get(list_keys))
            .route("/token", post(issue_tokens));
        let routes = routes
            .route("/device", post(begin_on_device))
            .route("/user", get(describe_user));
        tokio::spawn(axum::serve(listener, routes.with_state(provider.clone())).into_future());
        provider
    }

    pub fn issuer(&self) -> String {
        self.0.lock().issuer.clone()
    }
}

async fn describe_provider(State(provider): State<Provider>) -> Json<Value> {
    let issuer = provider.issuer();
    Json(json!({
        "issuer": issuer, "authorization_endpoint": format!("{issuer}/authorize"),
        "token_endpoint": format!("{issuer}/token"), "jwks_uri": format!("{issuer}/keys"),
        "userinfo_endpoint": format!("{issuer}/user"),
        "response_types_supported": ["code"], "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["EdDSA"],
    }))
}

async fn list_keys(State(provider): State<Provider>) -> Json<Value> {
    let key = URL_SAFE_NO_PAD.encode(create_key(provider.0.lock().published_key).public_key());
    Json(json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "use": "sig", "x": key}]}))
}

/// Answers as Google does, which calls the address `verification_url`.
async fn begin_on_device(
    State(provider): State<Provider>,
    headers: HeaderMap,
    Form(fields): Form<Fields>,
) -> Json<Value> {
    provider.0.lock().record_request(&headers, fields);
    Json(
        json!({"device_code": "code", "user_code": "AB-CD", "verification_url": provider.issuer(), "expires_in": 60}),
    )
}

async fn describe_user(State(provider): State<Provider>) -> Json<Value> {
    let mut claims = json!({"sub": "1"});
    claims.as_object_mut().expect("a map").extend(
        provider
            .0
            .lock()
            .user_info
            .as_object()
            .cloned()
            .unwrap_or_default(),
    );
    Json(claims)
}

async fn issue_tokens(
    State(provider): State<Provider>,
    headers: HeaderMap,
    Form(fields): Form<Fields>,
) -> (StatusCode, Json<Value>) {
    let mut behavior = provider.0.lock();
    let has_id_token = !behavior.omits_id_token || fields["grant_type"] != "refresh_token";
    behavior.record_request(&headers, fields);
    if let Some((status, error)) = behavior.error {
        return (
            StatusCode::from_u16(status).expect("a status"),
            Json(json!({ "error": error })),
        );
    }
    let now = Timestamp::now().as_second();
    let mut claims = json!({
        "iss": behavior.issuer, "aud": "marea", "sub": "1", "iat": now, "exp": now + 60,
        "preferred_username": "user-a", "email": "other@example.org", "groups": ["team-a"],
    });
    claims
        .as_object_mut()
        .expect("a map")
        .extend(behavior.claims.as_object().cloned().unwrap_or_default());
    claims
        .as_object_mut()
        .expect("a map")
        .retain(|_, value| !value.is_null());
    let signed = [json!({"alg": "EdDSA"}), claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".");
    let token = format!(
        "{signed}.{}",
        URL_SAFE_NO_PAD.encode(create_key(behavior.signing_key).sign(signed.as_bytes()))
    );
    let token = has_id_token.then_some(token);
    let tokens = json!({"access_token": "a", "token_type": "Bearer", "refresh_token": "long-lived", "id_token": token});
    (StatusCode::OK, Json(tokens))
}
