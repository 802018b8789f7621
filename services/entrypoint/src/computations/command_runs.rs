//! Prepares computations that consist of one command: stores their files, checks them, and writes their manifests.

use std::collections::HashMap;

use axum::{
    body::Bytes,
    http::{Method, StatusCode},
};
use bootstrap::{ApplierClient, Context, HttpError};
use computation::{
    DEFAULT_MAX_WORKERS, FileUpload, Installation, PART_BYTES, RunSpec, UploadFile, UploadState,
    Workers, check_worker_limit, digest_bytes, read_run_spec,
};
use jiff::Timestamp;
use pieces::Phase;
use task_model::{
    Problem, RunName, SourceFile, State, TaskId, TaskKey, TaskServer, Tenant, api::PodLimits,
};

use super::{
    body::{AttachedFile, SentRun},
    invalid_computation,
};
use crate::{Config, run_reader::RunReader, secrets::check_secrets};

/// Returns the upload of attached files, and the content of each part.
pub fn list_attached(files: &[AttachedFile]) -> (FileUpload, HashMap<String, Bytes>) {
    let mut upload = FileUpload::default();
    let mut parts = HashMap::new();
    for AttachedFile {
        path,
        role,
        content,
    } in files
    {
        let own: Vec<_> = content
            .chunks(PART_BYTES as usize)
            .map(|part| (digest_bytes(part), content.slice_ref(part)))
            .collect();
        // A form has no permissions.
        let executable = content.starts_with(b"#!") || content.starts_with(b"\x7fELF");
        let names = own.iter().map(|(name, _)| name.clone()).collect();

        upload.files.push(UploadFile {
            path: path.as_str().into(),
            role: *role,
            bytes: content.len() as u64,
            executable,
            parts: names,
        });
        parts.extend(own);
    }

    upload.files.sort_by(|a, b| a.path.cmp(&b.path));
    (upload, parts)
}

/// Where a computation is to run.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub tenant: &'a Tenant,
    /// Name of the cluster.
    pub target: &'a str,
    /// The task that gets it as a revision, with its manifests.
    pub last: Option<(&'a TaskKey, &'a [SourceFile])>,
    /// True if no files are stored.
    pub is_dry_run: bool,
}

/// Checks computations that consist of one command, and writes their manifests.
pub struct CommandRunWriter {
    context: Context,
    applier: ApplierClient,
    runs: RunReader,
    runner_image: String,
    spot_workers: bool,
}

impl CommandRunWriter {
    /// Uses the runner's image and the choice of nodes from the settings.
    pub fn new(context: &Context, applier: &ApplierClient, config: &Config) -> Self {
        Self {
            context: context.clone(),
            applier: applier.clone(),
            runs: RunReader::new(context, applier),
            runner_image: config.runner_image.clone(),
            spot_workers: config.spot_workers,
        }
    }

    /// Returns the manifests of a computation that the tenant may run.
    pub(super) async fn write_command_run(
        &self,
        sent: SentRun,
        place: Place<'_>,
    ) -> Result<Vec<SourceFile>, HttpError> {
        let SentRun {
            mut run,
            files: attached,
            secrets,
        } = sent;
        let Place {
            tenant,
            last,
            is_dry_run,
            ..
        } = place;
        if run.options.upload.is_some() && !attached.is_empty() {
            let problem = Problem::error(
                "upload",
                "expected either an upload or files in the request",
            );
            return Err(invalid_computation(vec![problem.at("upload")]));
        }

        let default = Workers::new(1, DEFAULT_MAX_WORKERS.min(tenant.max_replicas).max(1))
            .expect("it is at least 1");
        let workers = *run.options.workers.get_or_insert(default);
        let task = last.map(|(key, _)| key.id);
        let (upload, parts) = list_attached(&attached);
        let known = match run
            .options
            .upload
            .as_deref()
            .filter(|id| computation::is_digest(id))
        {
            Some(id) => Some(self.read_upload(tenant, id, task).await?),
            None => None,
        };

        let mut problems = run.find_problems(
            known
                .as_ref()
                .map_or_else(|| upload.find_source(), |state| state.source),
        );
        if let Some(problem) = check_worker_limit(workers, tenant.max_replicas) {
            problems.push(problem);
        }
        let limits = self.read_limits(place).await;
        if problems.is_empty() {
            problems.extend(run.find_limit_problems(&limits));
            if let Some(problem) = check_secrets(
                &self.context.records,
                &run,
                secrets.as_ref(),
                last.map(|(key, _)| key),
            )
            .await?
            {
                problems.push(problem);
            }
        }
        if let Some(fault) = upload.find_fault() {
            problems.push(Problem::error("upload", fault).at("upload"));
        }
        if !problems.is_empty() {
            return Err(invalid_computation(problems));
        }

        let earlier_task = self
            .find_earlier_run(run.options.from.as_ref().map(pieces::Parsed::text), tenant)
            .await?;
        let state = match known {
            Some(state) => state,
            None if is_dry_run => UploadState {
                id: digest_bytes(&[]),
                missing: vec![],
                source: None,
                free_bytes: 0,
                has_requirements: false,
            },
            None => self.store_attached(tenant, &upload, parts, task).await?,
        };
        self.check_runnable(&state, is_dry_run)?;
        run.options.upload = Some(state.id);

        let earlier = last.and_then(|(_, files)| read_run_spec(files));
        let is_unchanged = earlier
            .as_ref()
            .is_some_and(|earlier| earlier.run.is_like(&run) && run.is_repeatable());
        if is_unchanged
            && let Some((key, files)) = last
            && self.has_completed(key).await?
        {
            // The Job of the last start does not run again, so no pod is needed.
            return Ok(files[..1].to_vec());
        }

        let after = earlier.map_or(0, |spec| spec.start.saturating_add(1));
        let spec = RunSpec {
            larger_memories: run.list_larger_memories(&limits),
            run,
            start: Timestamp::now().as_millisecond().unsigned_abs().max(after),
            max_bytes: state.free_bytes,
            earlier_task,
            has_packages: state.has_requirements,
        };
        Ok(spec.write_manifests(&Installation {
            runner_image: self.runner_image.clone(),
            prefers_spot: self.spot_workers,
            limits,
            default_requests: tenant.default_requests.clone(),
        }))
    }

    /// Returns true if the latest start of a task has succeeded, and its revision has not failed afterwards.
    async fn has_completed(&self, key: &TaskKey) -> Result<bool, HttpError> {
        let task = self.context.states.read_recent_status(key).await?;
        let status = self
            .runs
            .read_run_status(&self.runs.read_found_run(key.clone()).await?)
            .await?;
        Ok(status.phase == Phase::Done
            && task.is_some_and(|task| !matches!(task.state, State::Failed | State::Rejected)))
    }

    /// Returns what the tenant's namespace allows a pod. Empty while the cluster does not answer: the task waits for it.
    async fn read_limits(&self, place: Place<'_>) -> PodLimits {
        let path = ["limits", place.tenant.name.as_str()];
        let query = [("target", place.target)];
        let read = async {
            bootstrap::read_answer(
                self.applier
                    .call_storage(Method::GET, &path, &query, Bytes::new())
                    .await?,
            )
            .await
        };
        read.await.unwrap_or_else(|error| {
            tracing::debug!(tenant = %place.tenant.name, error = error.detail(), "limits of pods not read");
            PodLimits::default()
        })
    }

    /// Returns the task of the complete computation that `from` names.
    async fn find_earlier_run(
        &self,
        name: Option<&str>,
        tenant: &Tenant,
    ) -> Result<Option<TaskId>, HttpError> {
        let Some(name) = name else { return Ok(None) };
        let earlier = match self
            .runs
            .find_run_of(&tenant.name, &RunName::translate(name))
            .await
        {
            Err(error) if error.status() == StatusCode::NOT_FOUND => {
                return Err(invalid_earlier_run(format!(
                    "the cluster has no run `{name}`; a step there can only follow another step there"
                )));
            }
            found => found?,
        };

        let complete =
            pieces::sources::check_earlier_run(name, &self.runs.read_run_status(&earlier).await?);
        match complete {
            Ok(()) => Ok(Some(earlier.key.id)),
            Err(error) => Err(invalid_earlier_run(
                error.describe().replacen("--from: ", "", 1),
            )),
        }
    }

    fn check_runnable(&self, upload: &UploadState, is_dry_run: bool) -> Result<(), HttpError> {
        if !self.context.platform.offers(TaskServer::Rabbitmq) {
            let detail = "this installation has no RabbitMQ for tasks; ask an administrator to set MAREA_TASK_RABBITMQ";
            return Err(HttpError::unprocessable("not-possible", detail));
        }

        if !upload.missing.is_empty() {
            let message = format!(
                "{} parts of the upload are missing; send them first",
                upload.missing.len()
            );
            return Err(invalid_computation(vec![
                Problem::error("upload", message).at("upload"),
            ]));
        }

        if upload.free_bytes == 0 && !is_dry_run {
            let detail = "the tenant's computations have used all of its storage; delete some, or ask an administrator \
                          to raise `max_storage_bytes`";
            return Err(HttpError::new(
                StatusCode::FORBIDDEN,
                "quota-exceeded",
                detail,
            ));
        }
        Ok(())
    }

    async fn read_upload(
        &self,
        tenant: &Tenant,
        id: &str,
        task: Option<TaskId>,
    ) -> Result<UploadState, HttpError> {
        let task = task.map(|task| task.to_string());
        let query: Vec<_> = task.iter().map(|task| ("task", task.as_str())).collect();
        let answer = self
            .applier
            .call_storage(
                Method::GET,
                &["uploads", tenant.name.as_str(), id],
                &query,
                Bytes::new(),
            )
            .await?;

        bootstrap::read_answer(answer)
            .await
            .map_err(|error| match error.status() {
                StatusCode::NOT_FOUND => {
                    invalid_computation(vec![Problem::error("upload", error.detail()).at("upload")])
                }
                _ => error,
            })
    }

    async fn store_attached(
        &self,
        tenant: &Tenant,
        upload: &FileUpload,
        mut parts: HashMap<String, Bytes>,
        task: Option<TaskId>,
    ) -> Result<UploadState, HttpError> {
        let list = serde_json::to_vec(upload).expect("an upload has no maps");
        let name = tenant.name.as_str();
        let answer = self
            .applier
            .call_storage(Method::POST, &["uploads", name], &[], list.into())
            .await?;
        let state: UploadState = bootstrap::read_answer(answer).await?;

        for (part, content) in state
            .missing
            .iter()
            .filter_map(|part| parts.remove_entry(part))
        {
            let answer = self
                .applier
                .call_storage(
                    Method::PUT,
                    &["uploads", name, &state.id, &part],
                    &[],
                    content,
                )
                .await?;
            bootstrap::read_answer::<()>(answer).await?;
        }

        self.read_upload(tenant, &state.id, task).await
    }
}

fn invalid_earlier_run(message: String) -> HttpError {
    invalid_computation(vec![Problem::error("pieces", message).at("from")])
}
