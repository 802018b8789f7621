//! `GET /audit-log`: who has changed tenants, tokens and contests.

use std::collections::BTreeSet;

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Query,
        error_responses::{Denied, Invalid},
    },
};
use serde::Deserialize;
use task_model::{Tenant, access::Scope, api::AuditPage};
use utoipa::IntoParams;

use crate::EntrypointService;

const DEFAULT_LIMIT: usize = 100;
const MAX_LIMIT: usize = 1_000;
const MAX_CURSOR_BYTES: usize = 64;

/// Query parameters of `GET /audit-log`.
#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// `next` of the previous page.
    #[param(nullable = false)]
    cursor: Option<String>,
    /// Maximum number of entries; by default 100.
    #[param(nullable = false, minimum = 1, maximum = 1000)]
    limit: Option<usize>,
}

/// List changes of tenants, tokens and contests
#[utoipa::path(
    get, path = "/audit-log", tag = "administration", operation_id = "audit_log",
    params(AuditQuery),
    responses((status = 200, description = "The changes, newest first.", body = AuditPage), Denied, Invalid),
)]
pub async fn read_audit_log(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(AuditQuery { cursor, limit }): Query<AuditQuery>,
) -> Result<Json<AuditPage>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let limit = limit.unwrap_or(DEFAULT_LIMIT);
    if !(1..=MAX_LIMIT).contains(&limit) {
        return Err(HttpError::invalid_parameter(
            "limit",
            "expected a number from 1 to 1000",
        ));
    }
    if !cursor.as_deref().is_none_or(is_cursor) {
        return Err(HttpError::invalid_parameter(
            "cursor",
            "expected `next` of the previous page",
        ));
    }

    Ok(Json(
        service
            .context
            .records
            .audit_log()
            .read_page(cursor.as_deref(), limit)
            .await?,
    ))
}

fn is_cursor(text: &str) -> bool {
    text.len() <= MAX_CURSOR_BYTES && text.chars().all(|c| c.is_ascii_hexdigit() || c == '-')
}

/// Returns the settings in which two versions of a tenant differ: `max_tasks: 10 → 20`.
pub fn describe_differences(before: &Tenant, after: &Tenant) -> String {
    let [before, after] =
        [before, after].map(|tenant| serde_json::to_value(tenant).unwrap_or_default());
    let keys: BTreeSet<_> = [&before, &after]
        .into_iter()
        .filter_map(|t| t.as_object())
        .flat_map(|t| t.keys())
        .collect();
    let changed = keys.into_iter().filter(|key| before[key] != after[key]);
    let lines = changed.map(|key| {
        format!(
            "{key}: {} → {}",
            show_value(&before[key]),
            show_value(&after[key])
        )
    });
    lines.collect::<Vec<_>>().join("; ")
}

fn show_value(value: &serde_json::Value) -> String {
    if value.is_null() {
        "not set".to_owned()
    } else {
        value.to_string()
    }
}
