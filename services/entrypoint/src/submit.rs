//! `POST /yaml`: submits a new task.

use axum::{
    Json,
    extract::{Request, State},
    response::{IntoResponse as _, Response},
};
use bootstrap::{Caller, HttpError, http::Query};
use computation::SecretValues;
use task_history::History;
use task_model::{
    Action, Command, Options, Revision, SourceFile, TaskId, TaskKey, TaskName, Tenant,
    access::Scope, api::Accepted,
};

use crate::{
    EntrypointService,
    accepted::respond_accepted,
    command::Origin,
    error_responses::{BodyErrors, CommandErrors, CreationErrors, ManifestErrors},
    idempotency::{bind_idempotency_key, explain_removed_request, hash_key, hash_request},
    lifetime::set_lifetime,
    names::{check_task_name, claim_task_name},
    parameters::{SubmitQuery, read_idempotency_key},
    plan::{DryRunResult, PlanSubject, is_moving_in, request_plan},
    release_acts::add_approver,
    request_files::read_files,
    secrets::{replace_secrets, require_key_for_secrets},
    task_writer::TaskWriter,
};

/// Revision number of a task's first command.
const FIRST_REVISION: Revision = 1;

/// Submit a task
///
/// Stores the manifests as a new task and responds as soon as they are safe. They are then validated against the
/// Kubernetes schemas and the tenant's policy; the status shows the result.
#[utoipa::path(
    post, path = "/yaml", tag = "tasks", operation_id = "submit",
    params(
        SubmitQuery,
        ("Idempotency-Key" = Option<String>, Header, description = "Within 24 h, a request with the same key, parameters and body counts as the same request.", min_length = 1, max_length = 255, pattern = "^[!-~]+$", nullable = false),
    ),
    request_body(
        description = "One file, or several files as multipart.",
        content((serde_json::Value = "application/yaml"), (crate::request_files::Files = "multipart/form-data")),
    ),
    responses(
        (status = 200, description = "Result of a dry run.", body = DryRunResult),
        (status = 202, description = "Stored and confirmed by a quorum. The task will run.", body = Accepted, headers(("Location" = String, description = "Status of the task."))),
        ManifestErrors,
        (status = 422, description = "The YAML is not valid, a limit is exceeded, or the idempotency key was used for another request."),
        CommandErrors,
        BodyErrors,
        CreationErrors,
    ),
)]
pub async fn submit_task(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(query): Query<SubmitQuery>,
    request: Request,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    let options = query.revision_options(&service.targets)?;
    let idempotency_key = read_idempotency_key(request.headers())?.map(str::to_owned);

    let origin = Origin::new(caller, request.headers());
    let files =
        require_key_for_secrets(&service.context.records, read_files(request).await?).await?;
    let task = NewTask {
        name: query.name,
        files,
        options,
        idempotency_key,
        computation_hash: None,
        secrets: None,
    };

    if query.dry_run {
        return service.writer.plan_task(&origin.caller, task).await;
    }
    service
        .writer
        .store_task(&origin, task)
        .await
        .map(respond_accepted)
}

/// A task to store.
pub struct NewTask {
    /// Requested name.
    pub name: Option<TaskName>,
    /// Manifests.
    pub files: Vec<SourceFile>,
    /// Options of the first revision.
    pub options: Options,
    /// Idempotency key of the request.
    pub idempotency_key: Option<String>,
    /// Hash of the computation, if the request contains one. A repeated request has the same hash, but `files` may
    /// differ, because Marea generates them and they also depend on the servers for tasks.
    pub computation_hash: Option<String>,
    /// Values of the computation's secrets.
    pub secrets: Option<SecretValues>,
}

impl NewTask {
    fn hash_submission(&self) -> String {
        let name = self.name.as_ref().map_or("", TaskName::as_str);
        match &self.computation_hash {
            Some(hash) => hash_request(&format!("run {name} {hash}"), &self.options, &[]),
            None => hash_request(&format!("submit {name}"), &self.options, &self.files),
        }
    }
}

impl TaskWriter {
    /// Stores and publishes the first command of a task.
    pub async fn store_task(&self, origin: &Origin, task: NewTask) -> Result<Accepted, HttpError> {
        let tenant = &origin.caller.tenant;
        let mut id = TaskId::new();
        if let Some(key) = &task.idempotency_key {
            let binding = bind_idempotency_key(
                &self.context.records,
                &tenant.name,
                key,
                &task.hash_submission(),
                id,
                FIRST_REVISION,
            )
            .await?;
            // A repeated request continues where the first one stopped, perhaps before it stored the command.
            id = binding.task;
            if binding.is_repeated {
                if let Some(stored) = self.read_first_command(origin, id).await? {
                    return self.commands.publish_and_wait(&stored).await;
                }
                let key = TaskKey {
                    tenant: tenant.name.clone(),
                    id,
                };
                if History::read(&self.context.records, &key)
                    .await?
                    .is_removed(FIRST_REVISION)
                    .await?
                {
                    return Err(explain_removed_request());
                }
                // This task gets the older id of the first request, and would be missing in the list of new tasks that
                // counts towards the tenant's limit.
                self.quotas.known_tasks().relist_repeated(&tenant.name);
            }
        }

        self.check_quota(tenant).await?;
        let action = Action::Apply {
            sources: task.files,
        };
        let mut command = origin.new_command(
            id,
            TaskName::generated(id),
            FIRST_REVISION,
            action,
            task.options,
        );
        command.options.upgrade =
            Box::pin(is_moving_in(&self.applier, &origin.caller, &command)).await?;
        command.name = claim_task_name(&self.context.records, &tenant.name, task.name, id).await?;
        set_lifetime(&self.context.records, &mut command).await?;
        add_approver(&self.context.records, &mut command).await?;

        if let Some(values) = &task.secrets {
            replace_secrets(&self.context.records, &self.applier, &command.key(), values).await?;
        }

        if self.commands.store_command(&command).await? {
            if tenant.max_tasks > 0 {
                self.quotas.known_tasks().add_stored(&command.key());
            }
            return self.commands.publish_new_task(&command).await;
        }

        // A concurrent request with the same key stored the command.
        match self.read_first_command(origin, id).await? {
            Some(stored) => self.commands.publish_and_wait(&stored).await,
            None => Err(HttpError::unavailable(
                "the task could not be stored; try again",
            )),
        }
    }

    /// Returns the changes that a new task would make. Fails if [`Self::store_task`] would refuse it.
    /// The repetition of a request with an idempotency key changes nothing.
    pub async fn plan_task(&self, caller: &Caller, task: NewTask) -> Result<Response, HttpError> {
        let sent = task
            .idempotency_key
            .clone()
            .map(|key| (key, task.hash_submission()));
        let plan = self.plan_new_task(caller, task).await;

        // After the plan, which may have seen the objects of a concurrent request with this key.
        let records = &self.context.records;
        let tenant = &caller.tenant.name;
        if let Some((key, digest)) = sent
            && let Some(id) = records
                .idempotency()
                .find_task(tenant, &hash_key(&key))
                .await?
            && bind_idempotency_key(records, tenant, &key, &digest, id, FIRST_REVISION)
                .await
                .is_ok()
        {
            return Ok(Json(serde_json::json!({ "objects": [], "problems": [] })).into_response());
        }
        plan
    }

    async fn plan_new_task(&self, caller: &Caller, task: NewTask) -> Result<Response, HttpError> {
        self.check_quota(&caller.tenant).await?;
        if let Some(name) = &task.name {
            check_task_name(&self.context.records, &caller.tenant.name, name).await?;
        }

        let NewTask {
            name,
            files,
            options,
            ..
        } = task;
        request_plan(
            &self.applier,
            caller,
            PlanSubject {
                task: None,
                name,
                files,
                options,
                revision: None,
                deletes: false,
            },
        )
        .await
    }

    async fn read_first_command(
        &self,
        origin: &Origin,
        task: TaskId,
    ) -> Result<Option<Command>, HttpError> {
        let key = TaskKey {
            tenant: origin.caller.tenant.name.clone(),
            id: task,
        };
        Ok(self
            .context
            .records
            .read_command(&key, FIRST_REVISION)
            .await?)
    }

    /// Returns 403 if the tenant has reached its limit or its budget.
    async fn check_quota(&self, tenant: &Tenant) -> Result<(), HttpError> {
        self.quotas.check_task_limit(tenant).await?;
        self.budgets.check_budget(tenant).await
    }
}
