//! Hides the contests of deleted tenants from everybody but administrators.

use axum::{
    extract::{FromRequestParts as _, RawPathParams, Request, State},
    middleware::Next,
    response::Response,
};
use bootstrap::{Caller, HttpError};
use task_model::access::Scope;

use super::explain_missing;
use crate::TallyService;

/// Answers as for a missing contest if the path names such a contest.
pub async fn hide_orphans(
    State(tally): State<TallyService>,
    parameters: Result<RawPathParams, axum::extract::rejection::RawPathParamsRejection>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let catalog = &tally.definitions.catalog;
    let mut parameters = parameters.iter().flatten();
    let Some((_, name)) = parameters.find(|(key, _)| *key == "contest") else {
        return Ok(next.run(request).await);
    };
    if !catalog.log.read_once().await?.is_orphaned(name) {
        return Ok(next.run(request).await);
    }

    let (mut parts, body) = request.into_parts();
    let caller = Caller::from_request_parts(&mut parts, &()).await?;
    if !caller.scopes.contains(&Scope::Admin) {
        return Err(explain_missing(name));
    }
    Ok(next.run(Request::from_parts(parts, body)).await)
}
