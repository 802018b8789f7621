//! `/yaml/{id}/capabilities` and `/yaml/{id}/lookup`: shows the cluster to a chart that a client renders. This is the
//! only way by which the value of a Secret leaves the server.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use axum::{Json, extract::State};
use bootstrap::{
    Caller, Context, HttpError,
    http::{
        Json as Body, Path, Query,
        error_responses::{Denied, Invalid, RefusedBody},
    },
    read_answer,
};
use parking_lot::Mutex;
use serde::Deserialize;
use task_history::{ChartContext, InternalLookup};
use task_model::{
    Action, OnFailure, TaskName,
    access::Scope,
    api::{Capabilities, LookupAnswer, LookupRequest},
};
use task_records::Records;
use utoipa::IntoParams;

use crate::{
    EntrypointService,
    parameters::parse_options,
    task_reads::{read_recent_history, task_finder},
};

/// Time for which further reads of a Secret by the same caller and task leave no line in the audit log.
const AUDIT_PAUSE: Duration = Duration::from_hours(1);
/// Maximum length of each argument of a `lookup`, which is that of a name in Kubernetes.
const MAX_ARGUMENT_BYTES: usize = 253;

/// Times at which this process has last recorded reads of Secrets.
#[derive(Default)]
pub struct AuditedReads(Mutex<HashMap<String, Instant>>);

/// Query parameters of both routes.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ChartQuery {
    /// Cluster to look at; by default that of the task.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    target: Option<String>,
}

/// Get the capabilities of a task's cluster
///
/// Returns what Helm needs for `.Capabilities`. Needs the scope `write`.
#[utoipa::path(
    get, path = "/yaml/{id}/capabilities", tag = "tasks", operation_id = "read_capabilities",
    params(("id" = String, Path, description = "Name of the task, which need not exist yet."), ChartQuery),
    responses(
        (status = 200, description = "The version and the resources.", body = Capabilities),
        Invalid,
        Denied,
        (status = 422, description = "The cluster has refused the request."),
        (status = 429, description = "Too many requests; try again."),
    ),
)]
pub async fn read_capabilities(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(query): Query<ChartQuery>,
) -> Result<Json<Capabilities>, HttpError> {
    caller.require_scope(Scope::Write)?;
    let chart =
        find_chart_context(&service.context, &service.targets, &caller, &name, query).await?;

    read_answer(
        service
            .applier
            .post("/internal/capabilities", &chart)
            .await?,
    )
    .await
    .map(Json)
}

/// Look up objects for a chart
///
/// Answers Helm's function `lookup`. Needs the scope `write`. Sees only accepted kinds in the tenant's namespaces. A
/// Secret also needs the scope `secrets`, and is read only by name: if the task owns it or takes it over, or if an
/// operator has listed it. The same holds for copies of its values in other objects. Such a read appears in the audit log.
#[utoipa::path(
    post, path = "/yaml/{id}/lookup", tag = "tasks", operation_id = "look_up",
    params(("id" = String, Path, description = "Name of the task, which need not exist yet."), ChartQuery),
    request_body(content = LookupRequest, description = "Each text has at most 253 bytes."),
    responses(
        (status = 200, description = "The objects, or the reason why they are withheld.", body = LookupAnswer),
        Invalid,
        Denied,
        RefusedBody,
        (status = 422, description = "The cluster has refused the request."),
        (status = 429, description = "Too many requests; try again."),
    ),
)]
pub async fn look_up(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(query): Query<ChartQuery>,
    Body(request): Body<LookupRequest>,
) -> Result<Json<LookupAnswer>, HttpError> {
    caller.require_scope(Scope::Write)?;
    let arguments = [
        &request.api_version,
        &request.kind,
        &request.namespace,
        &request.name,
    ];
    if arguments.iter().any(|text| text.len() > MAX_ARGUMENT_BYTES) {
        let detail = format!("expected texts of at most {MAX_ARGUMENT_BYTES} bytes");
        return Err(HttpError::bad_request("invalid-json", detail));
    }

    let chart =
        find_chart_context(&service.context, &service.targets, &caller, &name, query).await?;
    let lookup = InternalLookup {
        chart,
        request,
        may_read_secrets: caller.scopes.contains(&Scope::Secrets),
    };
    let answer: LookupAnswer =
        read_answer(service.applier.post("/internal/lookup", &lookup).await?).await?;

    let has_secret_values = answer
        .objects
        .iter()
        .any(|object| manifests::redact(object) != *object);
    if has_secret_values {
        service
            .audited_reads
            .audit_read(&service.context.records, &caller, &lookup)
            .await?;
    }
    Ok(Json(answer))
}

async fn find_chart_context(
    context: &Context,
    targets: &[String],
    caller: &Caller,
    name: &str,
    query: ChartQuery,
) -> Result<ChartContext, HttpError> {
    let name: TaskName = name
        .parse()
        .map_err(|_| HttpError::invalid_parameter("id", "expected the name of a task"))?;
    let target = parse_options(OnFailure::Keep, None, query.target.as_deref(), targets)?.target;
    let mut chart = ChartContext {
        tenant: (*caller.tenant).clone(),
        task: None,
        name,
        target,
    };

    let Some(key) = task_finder(context, &caller.tenant.name)
        .find_named(&chart.name)
        .await?
    else {
        return Ok(chart);
    };
    let (history, last) = match read_recent_history(context, &key).await {
        Err(error) if error.status() == axum::http::StatusCode::NOT_FOUND => return Ok(chart),
        read => read?,
    };
    if last.action != Action::Delete {
        chart.task = Some(key.id);
        if chart.target.is_empty() {
            chart.target = history.read_target(&last).await?;
        }
    }
    Ok(chart)
}

impl AuditedReads {
    /// Records the read of a Secret. If that fails, the caller does not get the Secret.
    async fn audit_read(
        &self,
        records: &Records,
        caller: &Caller,
        lookup: &InternalLookup,
    ) -> Result<(), HttpError> {
        let InternalLookup { chart, request, .. } = lookup;
        let subject = format!("{}/{}", request.namespace, request.name);
        let read = format!(
            "{} {} {} {} {subject}",
            caller.tenant.name, caller.actor, chart.name, chart.target
        );
        {
            let mut audited = self.0.lock();
            audited.retain(|_, time| time.elapsed() < AUDIT_PAUSE);
            if audited.contains_key(&read) {
                return Ok(());
            }
        }

        let entry = caller.describe_change(
            "secret.read",
            &subject,
            &format!("for the chart of task {}", chart.name),
        );
        records.audit_log().add_entry(&entry).await?;
        self.0.lock().insert(read, Instant::now());
        Ok(())
    }
}
