//! `GET /versions/{service}`: one service with its workloads.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use jiff::Timestamp;
use task_model::{TenantName, access::Scope};
use version_board::{
    BoardClock, Name, ServiceRow,
    api::{ServiceVersions, ServiceWorkload},
};

use crate::Versions;

/// Show the versions of a service
#[utoipa::path(
    get, path = "/versions/{service}", tag = "versions", operation_id = "service_versions",
    params(("service" = String, Path, description = "Name of the service.")),
    responses(
        (status = 200, description = "The service in all environments.", body = ServiceVersions),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn show_service(
    State(versions): State<Versions>,
    caller: Caller,
    Path(service): Path<Name>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<ServiceVersions>, HttpError> {
    caller.require_scope(Scope::Read)?;
    versions.await_first_state().await?;
    let tenant = &caller.tenant.name;
    let row = versions.find_row(tenant, &service)?;
    Ok(Json(ServiceVersions {
        row,
        workloads: versions.list_workloads(tenant, &service),
    }))
}

impl Versions {
    /// Returns the row of a service, or status 404.
    pub fn find_row(&self, tenant: &TenantName, service: &Name) -> Result<ServiceRow, HttpError> {
        let snapshot = self.board(tenant);
        let row = snapshot
            .board
            .services
            .iter()
            .find(|row| row.name == *service);
        row.cloned().ok_or_else(|| {
            HttpError::not_found(format!(
                "the board has no service `{service}`; GET /versions lists all"
            ))
        })
    }

    fn list_workloads(&self, tenant: &TenantName, service: &Name) -> Vec<ServiceWorkload> {
        let mut clock = BoardClock::new(Timestamp::now());
        self.read_board_input(tenant, |input| {
            let found = input
                .list_workloads(service)
                .into_iter()
                .map(|one| ServiceWorkload {
                    environment: one.environment.clone(),
                    kind: one.key.kind.as_str().to_owned(),
                    namespace: one.key.namespace.to_string(),
                    name: one.key.name.to_string(),
                    image: one
                        .workload
                        .images
                        .first()
                        .map(ToString::to_string)
                        .unwrap_or_default(),
                    ready: one.workload.pods.ready,
                    desired: one.workload.pods.desired,
                    text: one
                        .workload
                        .assess_rollout(one.problem, self.0.deadline, &mut clock)
                        .text,
                });
            found.collect()
        })
    }
}
