//! Routes under `/tokens`.

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid, RefusedBody},
    },
    issue_token,
};
use jiff::Timestamp;
use serde::Deserialize;
use task_model::{
    TenantName,
    access::{Scope, Token},
    api::{CreatedToken, TokenRequest},
};
use utoipa::IntoParams;

use crate::EntrypointService;

/// Maximum length of a note in bytes: 250 characters of up to 4 bytes each.
const MAX_NOTE_BYTES: usize = 1_000;

/// Query parameters of `GET /tokens`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TokenQuery {
    /// Show only tokens of this tenant.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$")]
    tenant: Option<TenantName>,
}

/// List tokens
#[utoipa::path(
    get, path = "/tokens", tag = "administration", operation_id = "list_tokens",
    params(TokenQuery),
    responses(
        (status = 200, description = "The tokens, without their secrets.", body = Vec<Token>),
        Denied,
        Invalid,
    ),
)]
pub async fn list_tokens(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(query): Query<TokenQuery>,
) -> Result<Json<Vec<Token>>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let records = &service.context.records;
    let tokens = match &query.tenant {
        Some(tenant) => records.access().list_tokens_of(tenant).await?,
        None => records.access().list_tokens().await?,
    };
    Ok(Json(tokens.into_iter().map(without_hash).collect()))
}

/// Removes the hash, which no client needs.
fn without_hash(token: Token) -> Token {
    Token {
        hash: String::new(),
        ..token
    }
}

/// Create a token
#[utoipa::path(
    post, path = "/tokens", tag = "administration", operation_id = "create_token",
    request_body(content = TokenRequest, description = "Tenant and scopes of the token. `expires` and `note` are optional."),
    responses(
        (status = 201, description = "Created. The token is shown only once.", body = CreatedToken),
        (status = 404, description = "The tenant does not exist."),
        (status = 422, description = "The scopes, expiry time or note are not valid."),
        Denied,
        Invalid,
        RefusedBody,
    ),
)]
pub async fn create_token(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
    Body(request): Body<TokenRequest>,
) -> Result<(StatusCode, Json<CreatedToken>), HttpError> {
    caller.require_scope(Scope::Admin)?;
    let TokenRequest {
        tenant,
        scopes,
        expires,
        note,
    } = request;

    let access = &service.context.access;
    if access.find_tenant(&tenant).await?.is_none() {
        // Another replica may have created it a moment ago.
        access.refresh();
        if access.find_tenant(&tenant).await?.is_none() {
            return Err(HttpError::not_found(format!(
                "tenant `{tenant}` not found; create it first"
            )));
        }
    }

    let has_expired = expires.is_some_and(|end| end <= Timestamp::now());
    if scopes.is_empty() || has_expired || note.len() > MAX_NOTE_BYTES {
        let detail = "expected at least one scope, an expiry time in the future, and a note of at most 1,000 bytes";
        return Err(HttpError::unprocessable("useless-token", detail));
    }

    let (stored, token) = issue_token(tenant, scopes, expires, note);
    service.context.records.access().put_token(&stored).await?;
    service.context.access.refresh();
    tracing::info!(token = stored.id, tenant = %stored.tenant, actor = caller.actor, "token created");
    caller
        .record_change(
            &service.context.records,
            "token.created",
            &stored.id,
            &describe_token(&stored),
        )
        .await;

    let Token {
        id,
        hash: _,
        person: _,
        tenant,
        scopes,
        expires,
        created,
        note,
    } = stored;
    let token = token.expose().to_owned();
    Ok((
        StatusCode::CREATED,
        Json(CreatedToken {
            token,
            id,
            tenant,
            scopes,
            expires,
            created,
            note,
        }),
    ))
}

/// Revoke a token
#[utoipa::path(
    delete, path = "/tokens/{id}", tag = "administration", operation_id = "revoke_token",
    params(("id" = String, Path, description = "Public id of the token.")),
    responses(
        (status = 204, description = "Revoked. All services reject the token within 10 s."),
        Denied,
        Invalid,
        Absent,
    ),
)]
pub async fn revoke_token(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Admin)?;

    let records = &service.context.records;
    let detail = match records.access().read_token(&id).await {
        // An invalid record can be deleted, too.
        Err(blobs::Error::Corrupt { .. }) => String::new(),
        token => describe_token(
            &token?
                .ok_or_else(|| HttpError::not_found("token not found; GET /tokens lists them"))?,
        ),
    };

    records.access().revoke_token(&id).await?;
    service.context.access.refresh();
    tracing::info!(token = id, actor = caller.actor, "token revoked");
    caller
        .record_change(records, "token.revoked", &id, &detail)
        .await;
    Ok(StatusCode::NO_CONTENT)
}

fn describe_token(token: &Token) -> String {
    let rights = format!("{} for {}", Scope::join(&token.scopes), token.tenant);
    match token.person.as_ref().unwrap_or(&token.note) {
        note if note.is_empty() => rights,
        note => format!("{rights}: {note}"),
    }
}
