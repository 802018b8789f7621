//! Prepares computations that consist of one command: stores their files, checks them, and writes their manifests.

use std::collections::HashMap;

use axum::{
    body::Bytes,
    http::{Method, StatusCode},
};
use bootstrap::HttpError;
use computation::{
    CommandRun, DEFAULT_MAX_WORKERS, FileRole, FileUpload, PART_BYTES, RunSpec, UploadFile, UploadState, Workers,
    check_worker_limit, digest_bytes, read_run_spec,
};
use domain::{Problem, RunName, SourceFile, TaskId, TaskServer, Tenant};
use jiff::Timestamp;

use super::invalid_computation;
use crate::EntrypointService;

/// File in the body of a request.
pub struct AttachedFile {
    pub path: String,
    pub role: FileRole,
    pub content: Bytes,
}

/// Returns the upload of attached files, and the content of each part.
pub fn list_attached(files: &[AttachedFile]) -> (FileUpload, HashMap<String, Bytes>) {
    let (mut upload, mut parts) = (FileUpload::default(), HashMap::new());
    for AttachedFile { path, role, content } in files {
        let own: Vec<_> =
            content.chunks(PART_BYTES as usize).map(|part| (digest_bytes(part), content.slice_ref(part))).collect();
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

impl EntrypointService {
    /// Returns the manifests of a computation that the tenant may run. `last` are the id and the manifests of the task
    /// that gets them as a revision. A dry run stores no files.
    pub(super) async fn write_command_run(
        &self,
        (mut run, attached): (CommandRun, Vec<AttachedFile>),
        tenant: &Tenant,
        last: Option<(TaskId, &[SourceFile])>,
        is_dry_run: bool,
    ) -> Result<Vec<SourceFile>, HttpError> {
        if run.upload.is_some() && !attached.is_empty() {
            let problem = Problem::error("upload", "expected either an upload or files in the request");
            return Err(invalid_computation(vec![problem.at("upload")]));
        }
        let default = Workers::new(1, DEFAULT_MAX_WORKERS.min(tenant.max_replicas).max(1)).expect("it is at least 1");
        let workers = *run.workers.get_or_insert(default);
        let task = last.map(|(id, _)| id);
        let (upload, parts) = list_attached(&attached);
        let known = match run.upload.as_deref().filter(|id| computation::is_digest(id)) {
            Some(id) => Some(self.read_upload(tenant, id, task).await?),
            None => None,
        };
        let mut problems = run.find_problems(known.as_ref().map_or_else(|| upload.find_source(), |state| state.source));
        problems.extend(check_worker_limit(workers, tenant.max_replicas));
        problems.extend(upload.find_fault().map(|fault| Problem::error("upload", fault).at("upload")));
        if !problems.is_empty() {
            return Err(invalid_computation(problems));
        }
        let earlier_task = self.find_earlier_run(run.from.as_deref(), tenant).await?;
        let state = match known {
            Some(state) => state,
            None if is_dry_run => UploadState { id: digest_bytes(&[]), missing: vec![], source: None, free_bytes: 0 },
            None => self.store_attached(tenant, &upload, parts, task).await?,
        };
        self.check_runnable(&state, is_dry_run)?;
        let earlier = last.and_then(|(_, files)| read_run_spec(files)).map_or(0, |spec| spec.start);
        let start = Timestamp::now().as_millisecond().unsigned_abs().max(earlier.saturating_add(1));
        let spec = RunSpec {
            run: CommandRun { upload: Some(state.id), ..run },
            start,
            max_bytes: state.free_bytes,
            earlier_task,
        };
        Ok(spec.write_manifests(&self.runner_image))
    }

    /// Returns the task of the complete computation that `from` names.
    async fn find_earlier_run(&self, name: Option<&str>, tenant: &Tenant) -> Result<Option<TaskId>, HttpError> {
        let Some(name) = name else { return Ok(None) };
        let refuse = |message: String| invalid_computation(vec![Problem::error("pieces", message).at("from")]);
        let (key, spec) = match self.find_run_of(&tenant.name, &RunName::translate(name)).await {
            Err(error) if error.status() == StatusCode::NOT_FOUND => {
                return Err(refuse(format!(
                    "the cluster has no run `{name}`; a step there can only follow another step there"
                )));
            }
            found => found?,
        };
        let complete = pieces::sources::check_earlier_run(name, &self.read_run_status(&key, spec).await?);
        complete.map(|()| Some(key.id)).map_err(|error| refuse(error.describe().replacen("--from: ", "", 1)))
    }

    fn check_runnable(&self, upload: &UploadState, is_dry_run: bool) -> Result<(), HttpError> {
        if !self.context.platform.offers(TaskServer::Rabbitmq) {
            let detail = "this installation has no RabbitMQ for tasks; ask an administrator to set MAREA_TASK_RABBITMQ";
            return Err(HttpError::unprocessable("not-possible", detail));
        }
        if !upload.missing.is_empty() {
            let message = format!("{} parts of the upload are missing; send them first", upload.missing.len());
            return Err(invalid_computation(vec![Problem::error("upload", message).at("upload")]));
        }
        if upload.free_bytes == 0 && !is_dry_run {
            let detail = "the tenant's computations have used all of its storage; delete some, or ask an administrator \
                          to raise `max_storage_bytes`";
            return Err(HttpError::new(StatusCode::FORBIDDEN, "quota-exceeded", detail));
        }
        Ok(())
    }

    async fn read_upload(&self, tenant: &Tenant, id: &str, task: Option<TaskId>) -> Result<UploadState, HttpError> {
        let task = task.map(|task| task.to_string());
        let query: Vec<_> = task.iter().map(|task| ("task", task.as_str())).collect();
        let answer = self
            .applier
            .call_storage(Method::GET, &["uploads", tenant.name.as_str(), id], &query, Bytes::new())
            .await?;
        bootstrap::read_answer(answer).await.map_err(|error| match error.status() {
            StatusCode::NOT_FOUND => invalid_computation(vec![Problem::error("upload", error.detail()).at("upload")]),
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
        let (list, name) = (serde_json::to_vec(upload).expect("an upload has no maps"), tenant.name.as_str());
        let answer = self.applier.call_storage(Method::POST, &["uploads", name], &[], list.into()).await?;
        let state: UploadState = bootstrap::read_answer(answer).await?;
        for (part, content) in state.missing.iter().filter_map(|part| parts.remove_entry(part)) {
            let answer =
                self.applier.call_storage(Method::PUT, &["uploads", name, &state.id, &part], &[], content).await?;
            bootstrap::read_answer::<()>(answer).await?;
        }
        self.read_upload(tenant, &state.id, task).await
    }
}
