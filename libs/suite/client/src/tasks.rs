//! Requests about tasks: submit, replace, revert, delete, read, wait.

use std::time::Duration;

use reqwest::{
    Method, RequestBuilder,
    multipart::{Form as Multipart, Part},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use task_model::{
    OnFailure, Provenance, Rendered, Revision, SourceFile, TaskName, TaskStatus,
    api::{Explanation, FileOptions, LiveObject, PreviousRevision},
};
use uuid::Uuid;

use crate::{
    Accepted, Client, DryRunResult, Error, Form, Lines, ObjectPods, RESPONSE_TIMEOUT, TaskPage,
};

/// Files to send, with options.
#[derive(Debug, Clone, Default)]
pub struct Upload {
    /// Manifest files.
    pub files: Vec<SourceFile>,
    /// Name of a new task.
    pub name: Option<TaskName>,
    /// Options of the revision.
    pub options: RevisionOptions,
    /// Revision to replace. The request fails if the task has another one.
    pub if_match: Option<Revision>,
}

/// Options of a revision.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RevisionOptions {
    /// Reaction to a failure of the revision; `None`: the server's default.
    pub on_failure: Option<OnFailure>,
    /// Time in which running workloads must become healthy, for example `10m`.
    pub ready_deadline: Option<String>,
    /// Time for which all new containers must stay up, for example `30s`. Not for computations.
    pub stable_for: Option<String>,
    /// Target cluster; `None`: the task's current one, or the default.
    pub target: Option<String>,
    /// Namespace of the objects that name none; `None`: the tenant's first one. Only for new files.
    pub namespace: Option<String>,
    /// True if prune may delete PersistentVolumeClaims.
    pub prune_volumes: bool,
    /// Allows deleting CustomResourceDefinitions and Namespaces.
    pub prune_cluster_wide: bool,
    /// True if objects that have left the files stay the task's; `None`: no for new files, and otherwise as before.
    pub no_prune: Option<bool>,
    /// True if deleting the task leaves all its objects in the cluster.
    pub keep_objects: bool,
    /// True if prune may delete more than half of the objects.
    pub confirm_prune: bool,
    /// True if the revision takes edited fields, and objects that no live task has. Not for computations.
    pub take_over: bool,
    /// True if the revision takes edited fields of the task's own objects.
    pub undo_edits: bool,
    /// Lifetime of the task, for example `48h`. Only for new files.
    pub delete_after: Option<String>,
    /// Commit and message. Not for computations.
    pub provenance: Provenance,
}

/// Options of a deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DeletionOptions {
    /// True to leave all objects in the cluster.
    pub keep_objects: bool,
    /// True to delete volume claims and their generated Secrets, too.
    pub prune_volumes: bool,
    /// Allows deleting CustomResourceDefinitions and Namespaces.
    pub prune_cluster_wide: bool,
    /// Revision that must be the latest one.
    pub if_match: Option<Revision>,
}

impl DeletionOptions {
    fn to_query(self, is_dry_run: bool) -> Vec<(&'static str, &'static str)> {
        let flags = [
            ("dry_run", is_dry_run),
            ("keep_objects", self.keep_objects),
            ("prune_volumes", self.prune_volumes),
            ("prune_cluster_wide", self.prune_cluster_wide),
        ];
        present_parameters(
            flags
                .into_iter()
                .map(|(key, is_set)| (key, is_set.then_some("true"))),
        )
    }
}

/// Filter of a list of tasks; the default selects all.
#[derive(Debug, Clone, Copy, Default)]
pub struct TaskFilter<'a> {
    /// Only tasks in this state, spelt as in the interface.
    pub state: Option<&'a str>,
    /// Only tasks whose name contains this text.
    pub name: Option<&'a str>,
}

/// Selection of log lines of a task's pods.
#[derive(Debug, Clone, Copy, Default)]
pub struct LogSelection<'a> {
    /// `Kind/name` of an object or one of its pods; `None`: every object that has pods.
    pub object: Option<&'a str>,
    /// Name of the container; `None`: all.
    pub container: Option<&'a str>,
    /// Number of last lines per container; `None`: the server's default.
    pub tail: Option<u32>,
    /// True to follow the log.
    pub follow: bool,
}

impl RevisionOptions {
    /// Returns the query parameters that new tasks and new revisions share.
    pub(crate) fn shared_query(&self) -> [(&'static str, Option<&str>); 16] {
        let on_failure = self.on_failure.map(|f| match f {
            OnFailure::Keep => "keep",
            OnFailure::Revert => "revert",
        });
        let deadline = self.ready_deadline.as_deref();
        let target = self.target.as_deref();

        let Provenance {
            commit,
            uncommitted,
            author,
            chart,
            message,
            followed_path,
            fingerprint,
            approved_by: _,
            repair: _,
            resume: _,
        } = &self.provenance;
        let [commit, author, chart, message, followed_path, fingerprint] =
            [commit, author, chart, message, followed_path, fingerprint]
                .map(|text| Some(text.as_str()).filter(|text| !text.is_empty()));

        [
            ("on_failure", on_failure),
            ("ready_deadline", deadline),
            ("stable_for", self.stable_for.as_deref()),
            ("target", target),
            ("namespace", self.namespace.as_deref()),
            ("take_over", self.take_over.then_some("true")),
            ("delete_after", self.delete_after.as_deref()),
            (
                "no_prune",
                self.no_prune
                    .map(|is_set| if is_set { "true" } else { "false" }),
            ),
            ("keep_objects", self.keep_objects.then_some("true")),
            ("commit", commit),
            ("uncommitted", uncommitted.then_some("true")),
            ("author", author),
            ("message", message),
            ("followed_path", followed_path),
            ("fingerprint", fingerprint),
            ("chart", chart),
        ]
    }

    /// Returns the query parameters of a new revision.
    pub fn revision_query(&self) -> Vec<(&'static str, &str)> {
        let flag = |set: bool| set.then_some("true");
        let own = [
            ("prune_volumes", flag(self.prune_volumes)),
            ("prune_cluster_wide", flag(self.prune_cluster_wide)),
            ("confirm_prune", flag(self.confirm_prune)),
            ("undo_edits", flag(self.undo_edits)),
            ("repair", flag(self.provenance.repair)),
            ("resume", flag(self.provenance.resume)),
        ];
        present_parameters(self.shared_query().into_iter().chain(own))
    }
}

impl Upload {
    /// Returns the query parameters of a new task, which has nothing to prune.
    fn new_task_query(&self) -> Vec<(&'static str, &str)> {
        let name = [("name", self.name.as_ref().map(TaskName::as_str))];
        present_parameters(self.options.shared_query().into_iter().chain(name))
    }

    pub(crate) fn attach_files(&self, request: RequestBuilder) -> RequestBuilder {
        let mut form = Multipart::new();
        for file in &self.files {
            let part = Part::text(file.content.clone()).file_name(file.name.clone());
            form = form.part("files", part);
        }
        let request = match self.if_match {
            Some(revision) => request.header("if-match", format!("\"{revision}\"")),
            None => request,
        };
        request.multipart(form)
    }
}

/// Selects the parameters that have a value.
pub(crate) fn present_parameters<'a>(
    all: impl Iterator<Item = (&'static str, Option<&'a str>)>,
) -> Vec<(&'static str, &'a str)> {
    all.filter_map(|(key, value)| Some((key, value?))).collect()
}

impl Client {
    /// Sends a command for a task with an idempotency key, so that it can be repeated, and with the conditions of
    /// [`Client::for_command`].
    pub(crate) async fn send_task_command<T: DeserializeOwned>(
        &self,
        method: Method,
        url: reqwest::Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<T, Error> {
        let key = self
            .command
            .key
            .clone()
            .unwrap_or_else(|| Uuid::now_v7().to_string());

        self.request_json(method, url, |request| {
            let request = complete(request).header("idempotency-key", &key);
            match self.command.latest {
                Some(latest) => request.header("if-match", latest),
                None => request,
            }
        })
        .await
    }

    /// Submits a new task.
    pub async fn submit_task(&self, upload: &Upload) -> Result<Accepted, Error> {
        let url = self.build_url(&["yaml"], &upload.new_task_query())?;
        self.send_task_command(Method::POST, url, |r| upload.attach_files(r))
            .await
    }

    /// Submits a new revision of a task.
    pub async fn replace_task(&self, task: &str, upload: &Upload) -> Result<Accepted, Error> {
        let url = self.build_url(&["yaml", task], &upload.options.revision_query())?;
        self.send_task_command(Method::PUT, url, |r| upload.attach_files(r))
            .await
    }

    /// Returns the changes that a new task or revision would make, without making them.
    pub async fn plan_changes(
        &self,
        task: Option<&str>,
        upload: &Upload,
    ) -> Result<DryRunResult, Error> {
        let dry_run = ("dry_run", "true");
        let (method, url) = match task {
            Some(task) => (
                Method::PUT,
                self.build_url(
                    &["yaml", task],
                    &[upload.options.revision_query(), vec![dry_run]].concat(),
                )?,
            ),
            None => (
                Method::POST,
                self.build_url(
                    &["yaml"],
                    &[upload.new_task_query(), vec![dry_run]].concat(),
                )?,
            ),
        };

        self.request_json(method, url, |request| match &self.command.key {
            Some(key) => upload.attach_files(request).header("idempotency-key", key),
            None => upload.attach_files(request),
        })
        .await
    }

    /// Reverts a task to an earlier revision.
    pub async fn revert_task(
        &self,
        task: &str,
        to: Revision,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.revert_url(task, to, options, &[])?;
        self.send_task_command(Method::PUT, url, |r| r).await
    }

    /// Returns the changes that a revert would make, without making them.
    pub async fn plan_revert(
        &self,
        task: &str,
        to: Revision,
        options: &RevisionOptions,
    ) -> Result<DryRunResult, Error> {
        self.request_json(
            Method::PUT,
            self.revert_url(task, to, options, &[("dry_run", "true")])?,
            |r| r,
        )
        .await
    }

    pub(crate) fn revert_url(
        &self,
        task: &str,
        to: Revision,
        options: &RevisionOptions,
        more: &[(&'static str, &str)],
    ) -> Result<reqwest::Url, Error> {
        let to = to.to_string();
        let query = [
            &options.revision_query()[..],
            &[("revision", to.as_str())],
            more,
        ]
        .concat();
        self.build_url(&["yaml", task], &query)
    }

    /// Deletes a task.
    pub async fn delete_task(&self, task: &str) -> Result<Accepted, Error> {
        self.delete_task_with(task, DeletionOptions::default())
            .await
    }

    /// Deletes a task, with options.
    pub async fn delete_task_with(
        &self,
        task: &str,
        options: DeletionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.build_url(&["yaml", task], &options.to_query(false))?;
        self.send_task_command(Method::DELETE, url, |request| match options.if_match {
            Some(revision) => request.header("if-match", revision),
            None => request,
        })
        .await
    }

    /// Removes the records, logs and state of a deleted task.
    pub async fn purge_task(&self, task: &str) -> Result<(), Error> {
        self.send_command(Method::POST, self.build_url(&["yaml", task, "purge"], &[])?)
            .await
    }

    /// Returns the objects that a deletion would remove or keep, without changing anything.
    pub async fn plan_deletion(
        &self,
        task: &str,
        options: DeletionOptions,
    ) -> Result<DryRunResult, Error> {
        let url = self.build_url(&["yaml", task], &options.to_query(true))?;
        self.request_json(Method::DELETE, url, |r| r).await
    }

    /// Returns the last healthy revision that differs from the latest one.
    pub async fn find_previous_revision(&self, task: &str) -> Result<Option<Revision>, Error> {
        let PreviousRevision { revision } = self
            .get_json(self.build_url(&["yaml", task, "previous"], &[])?)
            .await?;
        Ok(revision)
    }

    /// Returns a revision as JSON; `None`: the latest one.
    pub async fn get_revision(
        &self,
        task: &str,
        revision: Option<Revision>,
        form: Form,
    ) -> Result<Value, Error> {
        self.get_json(self.revision_url(task, revision, form)?)
            .await
    }

    /// Returns the source files of a revision. For a revert, they are those of the earlier revision; a delete has none.
    pub async fn get_sources(
        &self,
        task: &str,
        revision: Option<Revision>,
    ) -> Result<Vec<SourceFile>, Error> {
        let value = self.get_revision(task, revision, Form::Source).await?;
        let files = value.get("files").cloned().unwrap_or(value);
        self.parse_value(task, files)
    }

    /// Returns the source files of a revision that is no deletion, with the options that were sent with them.
    pub async fn get_sources_and_options(
        &self,
        task: &str,
        revision: Revision,
    ) -> Result<(Vec<SourceFile>, FileOptions), Error> {
        let mut value = self
            .get_revision(task, Some(revision), Form::Source)
            .await?;
        let files = self.parse_value(task, value["files"].take())?;
        Ok((files, self.parse_value(task, value["options"].take())?))
    }

    /// Returns the rendered objects of a revision.
    pub async fn get_rendered(
        &self,
        task: &str,
        revision: Option<Revision>,
    ) -> Result<Rendered, Error> {
        let value = self.get_revision(task, revision, Form::Rendered).await?;
        self.parse_value(task, value)
    }

    fn parse_value<T: DeserializeOwned>(&self, task: &str, value: Value) -> Result<T, Error> {
        let path = self.build_url(&["yaml", task], &[])?.path().to_owned();
        serde_json::from_value(value).map_err(|e| Error::Unexpected {
            path,
            reason: e.to_string(),
        })
    }

    /// Returns a revision as YAML text.
    pub async fn get_revision_yaml(
        &self,
        task: &str,
        revision: Option<Revision>,
        form: Form,
    ) -> Result<String, Error> {
        self.get_text(self.revision_url(task, revision, form)?, "application/yaml")
            .await
    }

    fn revision_url(
        &self,
        task: &str,
        revision: Option<Revision>,
        form: Form,
    ) -> Result<reqwest::Url, Error> {
        let number = revision.map(|n| n.to_string());
        let mut query = vec![("form", form.as_str())];
        query.extend(number.as_deref().map(|n| ("revision", n)));
        self.build_url(&["yaml", task], &query)
    }

    /// Returns a task's status, by id, name or id suffix.
    pub async fn get_status(&self, task: &str) -> Result<TaskStatus, Error> {
        let name = task_model::RunName::translate(task);
        match self
            .get_json(self.build_url(&["status", &name], &[])?)
            .await
        {
            // An id in capitals looks like the name of a run.
            Err(error) if error.status() == Some(404) && name != task => {
                self.get_json(self.build_url(&["status", task], &[])?).await
            }
            answer => answer,
        }
    }

    /// Returns a task's status with all its revisions.
    pub async fn get_whole_status(&self, task: &str) -> Result<TaskStatus, Error> {
        self.complete_status(self.get_status(task).await?).await
    }

    /// Reads a status again with all its revisions, unless it has them.
    pub async fn complete_status(&self, status: TaskStatus) -> Result<TaskStatus, Error> {
        if !status.may_be_shortened() {
            return Ok(status);
        }
        let id = status.id.to_string();
        self.get_json(self.build_url(&["status", &id], &[("all_revisions", "true")])?)
            .await
    }

    /// Returns a task's status once its version differs from `after`, or after `wait`.
    pub async fn wait_for_status(
        &self,
        task: &str,
        after: u64,
        wait: Duration,
    ) -> Result<TaskStatus, Error> {
        let wait = format!("{}s", wait.as_secs().max(1));
        let after = after.to_string();
        self.get_json(self.build_url(&["status", task], &[("wait", &wait), ("after", &after)])?)
            .await
    }

    /// Returns one page of tasks, newest first, starting at `cursor`.
    pub async fn list_tasks(
        &self,
        wanted: TaskFilter<'_>,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<TaskPage, Error> {
        let limit = limit.to_string();
        let filters = [
            ("state", wanted.state),
            ("name", wanted.name),
            ("cursor", cursor),
            ("limit", Some(limit.as_str())),
        ];
        self.get_json(self.build_url(&["status"], &present_parameters(filters.into_iter()))?)
            .await
    }

    /// Explains why a task's objects differ from their manifests.
    pub async fn explain_status(&self, task: &str) -> Result<Value, Error> {
        self.get_json(self.build_url(&["status", task, "why"], &[])?)
            .await
    }

    /// Returns the objects of a task that have pods or are not healthy, with their pods.
    pub async fn get_pods(&self, task: &str) -> Result<Vec<ObjectPods>, Error> {
        let url = self.build_url(&["status", task, "why"], &[("healthy", "true")])?;
        Ok(self.get_json::<Explanation>(url).await?.objects)
    }

    /// Returns the object `Kind/name` of a task as the cluster has it.
    pub async fn get_live_object(
        &self,
        task: &str,
        object: &str,
        namespace: Option<&str>,
    ) -> Result<LiveObject, Error> {
        let query =
            present_parameters([("object", Some(object)), ("namespace", namespace)].into_iter());
        self.get_json(self.build_url(&["status", task, "object"], &query)?)
            .await
    }

    /// Returns the logs of a task's pods. A followed log has no time-out, because pods may be silent.
    pub async fn get_logs(&self, task: &str, wanted: LogSelection<'_>) -> Result<Lines, Error> {
        let tail = wanted.tail.map(|n| n.to_string());
        let follow = wanted.follow.then_some("true");
        let object = wanted.object;
        let container = wanted.container;
        let query = present_parameters(
            [
                ("object", object),
                ("container", container),
                ("tail", tail.as_deref()),
                ("follow", follow),
            ]
            .into_iter(),
        );

        let is_run_name = task_model::RunName::translate(task) != task;
        let task = if is_run_name {
            self.get_status(task).await?.id.to_string()
        } else {
            task.to_owned()
        };
        let url = self.build_url(&["status", &task, "logs"], &query)?;

        let client = if wanted.follow {
            self.without_timeout()?
        } else {
            self.clone()
        };
        let sent = client.send(&Method::GET, &url, |r| r.header("accept", "text/plain"));
        let response = tokio::time::timeout(RESPONSE_TIMEOUT, sent)
            .await
            .map_err(|_| self.no_answer())??;
        Ok(Lines::new(client, response))
    }
}
