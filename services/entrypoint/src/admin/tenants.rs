//! Routes under `/tenants`.

use std::time::Duration;

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid, RefusedBody},
    },
};
use manifests::names;
use schema::quantity::Quantity;
use serde::Deserialize;
use task_model::{
    Problem, Tenant, TenantName,
    access::{DefaultRequests, Scope},
};
use utoipa::IntoParams;

use super::{
    audit_log::describe_differences, extra_kinds::complete_extra_kinds,
    owned_namespaces::read_namespaces, tenant_purge::delete_uploads,
};
use crate::{EntrypointService, reserved_tenants::is_reserved_tenant, visible::tenant_not_found};

/// Time within which every `ingest` and `tally` learns that a contest is closed. They read that every second.
const CLOSE_TIME: Duration = Duration::from_millis(1_500);
/// Maximum number of tasks that the refusal to delete a tenant names.
const MAX_NAMED_TASKS: usize = 20;

/// Maximum number of extra kinds of a tenant. Each is watched in the cluster.
const MAX_EXTRA_KINDS: usize = 20;

/// Query parameters of `PUT /tenants/{name}`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PutTenantQuery {
    /// Give the tenant what deleted tenants have left: the tasks, usage and contests under its name, and the objects in
    /// its new namespaces.
    #[param(value_type = Option<bool>, nullable = false)]
    inherit_tasks: bool,
}

/// List tenants
#[utoipa::path(
    get, path = "/tenants", tag = "administration", operation_id = "list_tenants",
    responses(
        (status = 200, description = "All tenants.", body = Vec<Tenant>),
        Denied,
        Invalid,
    ),
)]
pub async fn list_tenants(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<Vec<Tenant>>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    Ok(Json(service.context.records.access().list_tenants().await?))
}

/// Get a tenant
#[utoipa::path(
    get, path = "/tenants/{name}", tag = "administration", operation_id = "read_tenant",
    params(("name" = String, Path, description = "Name of the tenant.")),
    responses(
        (status = 200, description = "The tenant.", body = Tenant),
        Denied,
        Invalid,
        Absent,
    ),
)]
pub async fn get_tenant(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TenantName>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<Tenant>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    service
        .context
        .records
        .access()
        .read_tenant(&name)
        .await?
        .map(Json)
        .ok_or_else(|| tenant_not_found(&name))
}

/// Create or update a tenant
///
/// A namespace can belong to only one tenant, so a namespace of another tenant is rejected. `extra_kinds` need only
/// their names; the response contains what the cluster knows about them.
#[utoipa::path(
    put, path = "/tenants/{name}", tag = "administration", operation_id = "put_tenant",
    params(("name" = String, Path, description = "Name of the tenant."), PutTenantQuery),
    request_body(content = Tenant, description = "All settings of the tenant. Missing ones get their defaults."),
    responses(
        (status = 200, description = "Updated.", body = Tenant),
        (status = 201, description = "Created.", body = Tenant),
        (status = 404, description = "The name is not a valid tenant name."),
        (status = 409, description = "A namespace belongs to another tenant, or a deleted tenant of this name has left tasks."),
        (status = 422, description = "The tenant is not valid."),
        Denied,
        Invalid,
        RefusedBody,
    ),
)]
pub async fn put_tenant(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TenantName>,
    Query(query): Query<PutTenantQuery>,
    Body(tenant): Body<Tenant>,
) -> Result<(StatusCode, Json<Tenant>), HttpError> {
    caller.require_scope(Scope::Admin)?;
    check_tenant(&name, &tenant)?;
    if tenant.monthly_budget.is_some_and(|budget| budget > 0)
        && service.accounting.prices.is_empty()
    {
        let problem = problem_at(
            "monthly_budget",
            "a budget needs prices; give entrypoint the setting `prices`",
        );
        return Err(invalid_tenant(vec![problem]));
    }

    let tenant = complete_extra_kinds(&service.context.records, &service.applier, tenant).await?;
    let records = &service.context.records;
    // An invalid record may be replaced.
    let before = records.access().read_tenant(&name).await.ok().flatten();

    let existed = Box::pin(
        service
            .admin
            .registry
            .write_tenant(&tenant, query.inherit_tasks),
    )
    .await;
    service.context.access.refresh();
    let existed = existed?;

    tracing::info!(tenant = %name, actor = caller.actor, "tenant saved");
    if before.as_ref() != Some(&tenant) {
        let detail = match before {
            Some(before) => describe_differences(&before, &tenant),
            None => serde_json::to_string(&tenant).unwrap_or_default(),
        };
        let action = if existed {
            "tenant.changed"
        } else {
            "tenant.created"
        };
        caller
            .record_change(records, action, name.as_str(), &detail)
            .await;
    }

    Ok((
        if existed {
            StatusCode::OK
        } else {
            StatusCode::CREATED
        },
        Json(tenant),
    ))
}

/// Delete a tenant
///
/// Revokes its tokens, deletes its receivers and uploads, and closes its contests. Everything else stays until the
/// tenant is purged.
#[utoipa::path(
    delete, path = "/tenants/{name}", tag = "administration", operation_id = "delete_tenant",
    params(("name" = String, Path, description = "Name of the tenant.")),
    responses(
        (status = 204, description = "Deleted. Its tokens are no longer valid."),
        (status = 409, description = "The tenant still has tasks."),
        Denied,
        Invalid,
        Absent,
    ),
)]
pub async fn delete_tenant(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TenantName>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let namespaces = read_namespaces(&service.context.records, &name)
        .await?
        .ok_or_else(|| tenant_not_found(&name))?;

    service.quotas.known_tasks().relist_repeated(&name);
    let mut tasks = service
        .quotas
        .list_task_names(&name, MAX_NAMED_TASKS + 1)
        .await?;
    if !tasks.is_empty() {
        let more = if tasks.len() > MAX_NAMED_TASKS {
            " and more"
        } else {
            ""
        };
        tasks.truncate(MAX_NAMED_TASKS);
        let detail = format!(
            "tenant `{name}` still has tasks, which may be finished runs: {}{more}; delete them first with `marea delete`, \
             and a token from `marea token create --tenant {name} --scope read --scope write`",
            tasks.join(", ")
        );
        return Err(HttpError::conflict("tenant-in-use", detail));
    }

    service
        .admin
        .registry
        .delete_tenant(&name, &namespaces)
        .await?;
    service.context.access.refresh();
    tracing::info!(tenant = %name, actor = caller.actor, "tenant deleted");
    caller
        .record_change(
            &service.context.records,
            "tenant.deleted",
            name.as_str(),
            "",
        )
        .await;

    Box::pin(service.admin.retirement.retire_tenant(&name)).await?;
    if service.admin.retirement.has_contests(&name) {
        tokio::time::sleep(CLOSE_TIME).await;
    }

    if let Err(error) = delete_uploads(&service.applier, &name).await {
        tracing::warn!(tenant = %name, error = error.detail(), "uploads not deleted; they expire, or go with a purge");
    }
    Ok(StatusCode::NO_CONTENT)
}

fn check_tenant(name: &TenantName, tenant: &Tenant) -> Result<(), HttpError> {
    let mut problems = find_name_problems(name, tenant);
    problems.extend(find_namespace_problems(tenant));
    if let Some(problem) = find_account_problem(tenant) {
        problems.push(problem);
    }
    problems.extend(find_request_problems(&tenant.default_requests));
    if tenant.extra_kinds.len() > MAX_EXTRA_KINDS {
        problems.push(problem_at(
            "extra_kinds",
            format!("expected at most {MAX_EXTRA_KINDS}"),
        ));
    }

    if problems.is_empty() {
        return Ok(());
    }
    Err(invalid_tenant(problems))
}

fn invalid_tenant(problems: Vec<Problem>) -> HttpError {
    HttpError::unprocessable("invalid-tenant", "the tenant is not valid").with_problems(problems)
}

fn find_name_problems(name: &TenantName, tenant: &Tenant) -> Vec<Problem> {
    let mut problems = vec![];
    if tenant.name != *name {
        problems.push(problem_at(
            "name",
            format!("expected `{name}`, as in the path"),
        ));
    }
    if is_reserved_tenant(name) {
        problems.push(problem_at(
            "name",
            format!("`{name}` is reserved; choose another name"),
        ));
    }
    problems
}

fn find_namespace_problems(tenant: &Tenant) -> Vec<Problem> {
    let mut problems = vec![];
    if tenant.namespaces.is_empty() {
        problems.push(problem_at(
            "namespaces",
            "expected at least one; the first is the default",
        ));
    }
    if tenant.every_namespace {
        let message = "only the local tenant of `marea up` may use every namespace; list the namespaces instead";
        problems.push(problem_at("every_namespace", message));
    }

    for namespace in &tenant.namespaces {
        if names::check_label(namespace).is_some() || namespace.starts_with("kube-") {
            let expected = "expected a valid namespace name that does not begin with `kube-`";
            problems.push(problem_at(
                "namespaces",
                format!("`{namespace}` is not allowed; {expected}"),
            ));
        }
    }
    problems
}

/// Checks the name of the ServiceAccount. The cluster would refuse every write in the name of an invalid one.
fn find_account_problem(tenant: &Tenant) -> Option<Problem> {
    let account = tenant.service_account.as_deref()?;
    let expected = names::check_subdomain(account)?;
    let message = format!(
        "`{account}` is not the name of a ServiceAccount; {expected}. To let Marea write with its own account, send \
         null, or `--service-account none` on the command line"
    );
    Some(problem_at("service_account", message))
}

/// Checks the requests that Marea adds to containers. The cluster would refuse every pod with an invalid one.
fn find_request_problems(requests: &DefaultRequests) -> Vec<Problem> {
    let mut problems = vec![];
    for (name, text, example) in [
        ("cpu", &requests.cpu, "100m"),
        ("memory", &requests.memory, "128Mi"),
    ] {
        let is_valid =
            text.is_empty() || Quantity::parse(text).is_some_and(|amount| !amount.is_negative());
        if !is_valid {
            let message = format!("`{text}` is not valid; expected for example {example}");
            problems.push(problem_at(&format!("default_requests.{name}"), message));
        }
    }
    problems
}

fn problem_at(field: &str, message: impl Into<String>) -> Problem {
    Problem::error("invalid_tenant", message).at(field)
}
