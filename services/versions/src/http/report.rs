//! `POST /versions`: a pipeline reports a deployment.

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, HttpError,
    http::{
        self,
        error_responses::{Denied, Invalid, RefusedBody},
    },
};
use jiff::Timestamp;
use task_model::{Problem, access::Scope};
use version_board::{
    DeploymentReport, Name, ReportBody, ReportEffect, VersionBoard, api::ReportReceipt,
};

use crate::{Versions, history_store::ServiceKey};

/// Maximum number of rows on the board of a tenant.
const MAX_SERVICES: usize = 5_000;
/// Maximum number of histories of a tenant, because all are in memory.
const MAX_HISTORIES: usize = 50_000;
/// Maximum number of columns on the board of a tenant.
const MAX_ENVIRONMENTS: usize = 50;
/// Maximum number of a tenant's removals from environments where the service was never deployed. They are stored
/// because the report of the deployment may arrive late.
const MAX_NEEDLESS_REMOVALS: usize = 1_000;

bootstrap::error_responses! {
    /// Response to a report without permission or room. List it after [`Denied`], whose 403 it replaces.
    pub DeniedReport { 403 => "The token lacks the scope, or the tenant has reached a limit of its version board." }
}

/// Report a deployment
///
/// Says what should run in an environment from now on. Send it before the deployment begins. New services and
/// environments appear by themselves. Repeated reports change nothing, and late ones only complete the history.
#[utoipa::path(
    post, path = "/versions", tag = "versions", operation_id = "report_version",
    request_body(content = ReportBody, description = "Service, environment, and the version, commit or image that will run there."),
    responses(
        (status = 201, description = "The report is stored.", body = ReportReceipt),
        (status = 200, description = "The report was known.", body = ReportReceipt),
        Invalid,
        Denied,
        DeniedReport,
        RefusedBody,
    ),
)]
pub async fn report_deployment(
    State(versions): State<Versions>,
    caller: Caller,
    http::Json(body): http::Json<ReportBody>,
) -> Result<(StatusCode, Json<ReportReceipt>), HttpError> {
    caller.require_scope(Scope::Write)?;
    let report = body.check(Timestamp::now()).map_err(refuse)?;
    versions.store_report(&caller, report).await
}

/// Answers 400 with all problems of a report.
pub fn refuse(problems: Vec<Problem>) -> HttpError {
    let shown = problems
        .first()
        .map(|problem| format!("`{}`: {}", problem.field, problem.message));
    HttpError::bad_request(
        "invalid-json",
        format!("the report is not valid: {}", shown.unwrap_or_default()),
    )
    .with_problems(problems)
}

impl Versions {
    /// Adds a report to the history of its service.
    pub async fn store_report(
        &self,
        caller: &Caller,
        report: DeploymentReport,
    ) -> Result<(StatusCode, Json<ReportReceipt>), HttpError> {
        let tenant = &caller.tenant.name;
        let key = ServiceKey {
            tenant: tenant.clone(),
            service: report.service.clone(),
        };
        self.check_history_limit(&key)?;
        if report.entry.release.is_some() {
            self.check_board_limits(&key, &report.environment)?;
        } else {
            self.check_removal_limit(&key, &report.environment)?;
        }

        let outcome = self
            .0
            .histories
            .change(&key, |history| report.clone().add_to(history))
            .await?;
        self.expire_board(tenant);
        metrics::counter!("versions_reports_total", "outcome" => outcome.as_str()).increment(1);

        let status = if outcome == ReportEffect::Repeated {
            StatusCode::OK
        } else {
            StatusCode::CREATED
        };
        let DeploymentReport {
            service,
            environment,
            ..
        } = report;
        Ok((
            status,
            Json(ReportReceipt {
                service,
                environment,
                outcome,
            }),
        ))
    }

    /// Checks that the service has a history or may get one.
    fn check_history_limit(&self, key: &ServiceKey) -> Result<(), HttpError> {
        let summaries = self.0.histories.summaries();
        let services = summaries.get(&key.tenant);
        if services.is_some_and(|services| {
            services.len() >= MAX_HISTORIES && !services.contains_key(&key.service)
        }) {
            return Err(exceed_quota(format!(
                "{MAX_HISTORIES} services were reported, the maximum, including removed ones"
            )));
        }
        Ok(())
    }

    /// Checks that a removal is about a known deployment, or that there is room for it.
    fn check_removal_limit(&self, key: &ServiceKey, environment: &Name) -> Result<(), HttpError> {
        if self
            .find_row(&key.tenant, &key.service)
            .is_ok_and(|row| row.cells.contains_key(environment))
        {
            return Ok(());
        }

        let summaries = self.0.histories.summaries();
        let Some(services) = summaries.get(&key.tenant) else {
            return Ok(());
        };
        let is_known = services
            .get(&key.service)
            .is_some_and(|known| known.summary.last_deployment(environment).is_some());
        if is_known {
            return Ok(());
        }

        let removals = services
            .values()
            .map(|known| known.summary.count_needless_removals())
            .sum::<usize>();
        if removals < MAX_NEEDLESS_REMOVALS {
            return Ok(());
        }
        Err(exceed_quota(format!(
            "`{}` was never deployed to `{environment}`, and {MAX_NEEDLESS_REMOVALS} such removals are stored, \
             the maximum; check both names",
            key.service
        )))
    }

    /// Checks that the board shows the service and the environment, or has room for them.
    fn check_board_limits(&self, key: &ServiceKey, environment: &Name) -> Result<(), HttpError> {
        let refuse_new = |limit: usize, items: &str| {
            Err(exceed_quota(format!(
                "the board has {limit} {items}, the maximum; report old ones as removed"
            )))
        };

        let board = self.board(&key.tenant).board.clone();
        let VersionBoard {
            environments,
            services,
        } = &*board;

        if services.len() >= MAX_SERVICES && services.iter().all(|row| row.name != key.service) {
            return refuse_new(MAX_SERVICES, "services");
        }
        if environments.len() >= MAX_ENVIRONMENTS
            && environments.iter().all(|one| one.name != *environment)
        {
            return refuse_new(MAX_ENVIRONMENTS, "environments");
        }
        Ok(())
    }
}

fn exceed_quota(detail: String) -> HttpError {
    HttpError::new(StatusCode::FORBIDDEN, "quota-exceeded", detail)
}
