//! Plans a revision: renders it like a real one, then sends it to the cluster as a dry run.

use std::collections::BTreeMap;

use apply_engine::{SendDeadline, Session, StepError, Task, WriteRules, summarize_plan};
use axum::{
    Json,
    extract::{Request, State},
};
use bootstrap::{HttpError, http::read_body};
use jiff::Timestamp;
use manifests::{Occasion, Placement, Rendering};
use serde::{Deserialize, Serialize};
use task_history::History;
use task_model::{
    Options, Problem, Rendered, Revision, SourceFile, TaskId, TaskKey, TaskName, Tenant,
    api::{DryRunResult, PlanSummary},
};
use utoipa::ToSchema;

use super::{
    InternalApi, RETRY_TIME, Shared, convert_error,
    error_responses::{ClusterRefusal, Rejected, Unavailable},
};
use crate::{
    inventory::read_inventory, owner_lookup::create_owner_lookup, unpruned::read_unpruned,
};

/// Request for a plan.
#[derive(Deserialize, ToSchema)]
pub(super) struct PlanRequest {
    tenant: Tenant,
    /// Id of the task, if it exists.
    #[serde(default)]
    task: Option<TaskId>,
    #[serde(default)]
    #[schema(value_type = Option<String>)]
    name: Option<TaskName>,
    /// Files of the revision. Empty for a revert.
    #[serde(default)]
    files: Vec<SourceFile>,
    #[serde(default)]
    options: Options,
    /// Revision to revert to, if the plan is for a revert.
    #[serde(default)]
    revision: Option<Revision>,
    /// True if the plan is for the deletion of the task.
    #[serde(default)]
    deletes: bool,
}

/// Dry run of a revision.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct PlanResponse {
    #[serde(flatten)]
    plan: DryRunResult,
    /// Objects that would be applied, without values of Secrets.
    rendered: Rendered,
    /// True if the task has never been healthy, but takes over a workload, so that the hooks for an upgrade run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    upgrade: bool,
}

/// Plan a revision
#[utoipa::path(
    post,
    path = "/internal/plan",
    tag = "internal",
    operation_id = "plan",
    request_body(content = PlanRequest, description = "The files of a new revision, or the revision to revert to."),
    responses(
        (status = 200, description = "The plan. Its problems include objects that would be refused.", body = PlanResponse),
        (status = 400, description = "The body is invalid, or the target does not exist."),
        (status = 404, description = "The revision does not exist or was not rendered."),
        ClusterRefusal,
        Unavailable,
        Rejected,
    ),
)]
pub(super) async fn plan_revision(
    State(api): Shared,
    http_request: Request,
) -> Result<Json<PlanResponse>, HttpError> {
    let body = read_body(http_request).await?;
    // Errors of serde_json may repeat a Secret's value, so only the position is reported.
    let request = serde_json::from_slice(&body).map_err(|e| {
        HttpError::bad_request(
            "invalid-json",
            format!(
                "the body is not a valid request for a plan (line {}, column {})",
                e.line(),
                e.column()
            ),
        )
    })?;
    api.create_plan(request).await.map(Json)
}

fn refuse(problems: Vec<Problem>) -> PlanResponse {
    PlanResponse {
        plan: DryRunResult {
            problems,
            ..DryRunResult::default()
        },
        ..PlanResponse::default()
    }
}

impl InternalApi {
    async fn create_plan(&self, request: PlanRequest) -> Result<PlanResponse, HttpError> {
        let key = TaskKey {
            tenant: request.tenant.name.clone(),
            id: request.task.unwrap_or_else(TaskId::new),
        };
        let history = History::read(&self.context.records, &key).await?;
        let next = history.last_revision().unwrap_or(0) + 1;
        if request.deletes {
            return self.plan_deletion(&request, &key, &history, next).await;
        }

        let has_live_revision = history.live_below(next).await?.is_some();
        let is_installed = request.options.upgrade || has_live_revision;
        let mut rendering = self
            .render_revision(&request, &key, &history, is_installed)
            .await?;
        let Some(first) = &rendering.rendered else {
            return Ok(refuse(rendering.problems));
        };
        let session = self
            .open_planning_session(&request, &key, &history, next, first)
            .await?;

        let upgrade = !is_installed
            && request.options.take_over
            && request.revision.is_none()
            && session
                .takes_over_workload(first)
                .await
                .map_err(convert_error)?;
        if upgrade {
            rendering = self.render_revision(&request, &key, &history, true).await?;
        }
        let Rendering { problems, rendered } = rendering;
        let Some(rendered) = rendered else {
            return Ok(PlanResponse {
                upgrade,
                ..refuse(problems)
            });
        };

        let earlier = read_unpruned(&history, next).await?;
        // The plan contains the generation of the credentials, because a new one restarts pods, but not the credentials
        // themselves.
        let generation = if request.options.rotate_credentials {
            next
        } else if rendered.needs.is_empty() {
            1
        } else {
            history.credentials_generation(next).await?
        };
        let session = session
            .with_credentials(BTreeMap::new(), generation)
            .following(history.read_live_below(next).await?);
        let mut plan = session
            .plan(&rendered, &earlier, &request.options)
            .await
            .map_err(convert_error)?;

        let is_tested = request.revision.is_none() || request.options.continues_revision();
        let mut trial = None;
        if is_tested && has_live_revision && !plan.problems.iter().any(Problem::is_error) {
            match Box::pin(session.plan_trial(&rendered, &plan)).await {
                Ok(planned) => trial = planned,
                Err(StepError::Failed(refusals)) => plan.problems.extend(refusals),
                Err(error) => return Err(convert_error(error)),
            }
        }

        let summary = summarize_plan(&rendered, &plan, trial.as_ref(), is_tested);
        plan.summary = Some(PlanSummary {
            upgrade: is_installed || upgrade,
            ..summary
        });
        // After a failure, the hooks have to run although the files are those of the live revision.
        let in_force = history.command_in_force().await?;
        if request.revision.is_none()
            && in_force.map(|command| command.revision) == history.live_below(next).await?
            && let Some(live) = history.read_live_below(next).await?
        {
            apply_engine::hide_repeated_hooks(&mut plan, &rendered, &live);
        }
        plan.problems.splice(0..0, problems);
        Ok(PlanResponse {
            plan,
            rendered: manifests::redact_rendered(rendered),
            upgrade,
        })
    }

    async fn plan_deletion(
        &self,
        request: &PlanRequest,
        key: &TaskKey,
        history: &History<'_>,
        next: Revision,
    ) -> Result<PlanResponse, HttpError> {
        let Some(newest) = history.newest_rendered(next).await? else {
            return Ok(PlanResponse::default());
        };

        let session = self
            .open_planning_session(request, key, history, next, &newest)
            .await?;
        let inventory = read_inventory(history, &history.written_below(next).await?).await?;
        let plan = session
            .plan_deletion(&inventory)
            .await
            .map_err(convert_error)?;

        Ok(PlanResponse {
            plan,
            ..PlanResponse::default()
        })
    }

    /// Opens a session with the account of `rendered`.
    async fn open_planning_session(
        &self,
        request: &PlanRequest,
        key: &TaskKey,
        history: &History<'_>,
        next: Revision,
        rendered: &Rendered,
    ) -> Result<Session, HttpError> {
        let engine = if request.revision.is_some() || request.deletes {
            self.clusters
                .find_revert_engine(&request.options.target, next, history)
                .await?
        } else {
            self.clusters.get_engine(&request.options.target)
        };

        let engine = engine
            .ok_or_else(|| HttpError::invalid_parameter("target", "the target does not exist"))?;
        let task = Task {
            key: key.clone(),
            name: request
                .name
                .clone()
                .unwrap_or_else(|| TaskName::generated(key.id)),
        };
        let mut rules = WriteRules::new(
            &request.options,
            Timestamp::now(),
            request.revision.is_some(),
        );
        if let Some(to) = request.revision {
            rules.unproven_since = history.find_unproven_time(to).await?;
        }

        Ok(engine
            .session(
                task,
                rendered.run_as.as_deref(),
                SendDeadline::unlimited(),
                RETRY_TIME,
            )
            .with_rules(rules)
            .with_options(&request.options)
            .with_owner_lookup(create_owner_lookup(&self.context.records)))
    }

    /// Returns the objects that would be applied, or none if the revision would be rejected.
    async fn render_revision(
        &self,
        request: &PlanRequest,
        key: &TaskKey,
        history: &History<'_>,
        is_installed: bool,
    ) -> Result<Rendering, HttpError> {
        let Rendering {
            mut problems,
            rendered,
        } = match request.revision {
            Some(n) => {
                let found = history.rendered(n).await?;
                let found = found.ok_or_else(|| {
                    HttpError::not_found(format!("revision {n} was not rendered"))
                })?;
                let problems = manifests::check_rendered(&found, &request.tenant);
                Rendering {
                    rendered: problems.is_empty().then_some(found),
                    problems,
                }
            }
            None => {
                let occasion = if is_installed {
                    Occasion::Upgrade
                } else {
                    Occasion::Install
                };
                let earlier = history
                    .read_placed_below(Revision::MAX, &request.options)
                    .await?;
                let mut served_kinds = vec![];
                if request.tenant.cluster_wide
                    && let Some(engine) = self.clusters.get_engine(&request.options.target)
                {
                    served_kinds = engine
                        .list_served_kinds(super::RETRY_TIME)
                        .await
                        .map_err(convert_error)?;
                }
                let placement = Placement {
                    served_kinds,
                    namespace: request.options.namespace.clone(),
                    earlier,
                };
                manifests::render_placed(
                    &request.files,
                    &request.tenant,
                    key.id,
                    occasion,
                    &placement,
                )
            }
        };

        let missing = rendered
            .as_ref()
            .map(|rendered| self.context.platform.check_needs(rendered))
            .unwrap_or_default();
        let is_accepted = missing.is_empty();
        problems.extend(missing);
        Ok(Rendering {
            problems,
            rendered: if is_accepted { rendered } else { None },
        })
    }
}
