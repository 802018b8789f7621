//! Shows the chart of a task its cluster. entrypoint has checked the caller.

use apply_engine::{Engine, SendDeadline, Task};
use axum::{Json, extract::State};
use bootstrap::{HttpError, http};
use task_history::{ChartContext, InternalLookup};
use task_model::{
    TaskId, TaskKey,
    api::{Capabilities, LookupAnswer},
};

use super::{InternalApi, RETRY_TIME, Shared, convert_error};
use crate::owner_lookup::create_owner_lookup;

pub(super) async fn read_capabilities(
    State(api): Shared,
    http::Json(chart): http::Json<ChartContext>,
) -> Result<Json<Capabilities>, HttpError> {
    find_engine(&api, &chart)?
        .read_capabilities(RETRY_TIME)
        .await
        .map(Json)
        .map_err(convert_error)
}

pub(super) async fn list_served_kinds(
    State(api): Shared,
    http::Json(chart): http::Json<ChartContext>,
) -> Result<Json<Vec<task_model::ExtraKind>>, HttpError> {
    find_engine(&api, &chart)?
        .list_served_kinds(RETRY_TIME)
        .await
        .map(Json)
        .map_err(convert_error)
}

pub(super) async fn look_up(
    State(api): Shared,
    http::Json(InternalLookup {
        chart,
        request,
        may_read_secrets,
    }): http::Json<InternalLookup>,
) -> Result<Json<LookupAnswer>, HttpError> {
    let key = TaskKey {
        tenant: chart.tenant.name.clone(),
        id: chart.task.unwrap_or_else(TaskId::new),
    };
    let run_as = manifests::impersonated_user(&chart.tenant);

    let session = find_engine(&api, &chart)?
        .session(
            Task {
                key,
                name: chart.name.clone(),
            },
            run_as.as_deref(),
            SendDeadline::unlimited(),
            RETRY_TIME,
        )
        .with_owner_lookup(create_owner_lookup(&api.context.records));
    session
        .look_up(&chart.tenant, &request, may_read_secrets)
        .await
        .map(Json)
        .map_err(convert_error)
}

fn find_engine<'a>(api: &'a InternalApi, chart: &ChartContext) -> Result<&'a Engine, HttpError> {
    let engine = api.clusters.get_engine(&chart.target);
    engine.ok_or_else(|| HttpError::invalid_parameter("target", "the target does not exist"))
}
