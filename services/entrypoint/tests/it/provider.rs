//! A stand-in for an OpenID Connect provider, which also issues the invalid ID tokens that a real one does not.

use std::sync::Arc;

use axum::{
    Json, Router,
    extract::State,
    http::StatusCode,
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
    /// Claims that replace those of a valid ID token.
    pub claims: Value,
    /// Seed of the published key.
    pub published_key: u8,
    /// Seed of the key that signs.
    pub signing_key: u8,
    /// Status and error of the token endpoint.
    pub error: Option<(u16, &'static str)>,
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
        let provider = Self(Arc::new(Mutex::new(Behavior { issuer, ..Behavior::default() })));
        let routes = Router::new().route("/.well-known/openid-configuration", get(describe_provider));
        let routes = routes.route("/keys", get(list_keys)).route("/token", post(issue_tokens));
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
        "response_types_supported": ["code"], "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["EdDSA"],
    }))
}

async fn list_keys(State(provider): State<Provider>) -> Json<Value> {
    let key = URL_SAFE_NO_PAD.encode(create_key(provider.0.lock().published_key).public_key());
    Json(json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "use": "sig", "x": key}]}))
}

async fn issue_tokens(State(provider): State<Provider>) -> (StatusCode, Json<Value>) {
    let behavior = provider.0.lock();
    if let Some((status, error)) = behavior.error {
        return (StatusCode::from_u16(status).expect("a status"), Json(json!({ "error": error })));
    }
    let now = Timestamp::now().as_second();
    let mut claims = json!({
        "iss": behavior.issuer, "aud": "marea", "sub": "1", "iat": now, "exp": now + 60,
        "preferred_username": "user-a", "email": "other@example.org", "groups": ["team-a"],
    });
    claims.as_object_mut().expect("a map").extend(behavior.claims.as_object().cloned().unwrap_or_default());
    let signed = [json!({"alg": "EdDSA"}), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let token =
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(create_key(behavior.signing_key).sign(signed.as_bytes())));
    let tokens = json!({"access_token": "a", "token_type": "Bearer", "refresh_token": "long-lived", "id_token": token});
    (StatusCode::OK, Json(tokens))
}
