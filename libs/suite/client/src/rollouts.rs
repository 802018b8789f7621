//! Requests that release a task without new files: restart, rerun, approve, promote.

use reqwest::Method;
use task_model::{Revision, api::ContainerImage};

use crate::{Accepted, Client, DryRunResult, Error, RevisionOptions};

impl Client {
    /// Applies a revision again, and replaces its pods. Fails unless the task's latest revision is `latest`.
    pub async fn restart_task(
        &self,
        task: &str,
        revision: Revision,
        latest: Revision,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.revert_url(task, revision, options, &[("restart", "true")])?;
        self.send_task_command(Method::PUT, url, |r| r.header("if-match", latest))
            .await
    }

    /// Applies a revision again, and runs one of its Jobs again. Fails unless the task's latest revision is `latest`.
    pub async fn rerun_job(
        &self,
        task: &str,
        job: &str,
        revision: Revision,
        latest: Revision,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.revert_url(task, revision, options, &[("rerun", job)])?;
        self.send_task_command(Method::PUT, url, |r| r.header("if-match", latest))
            .await
    }

    /// Returns the changes that [`Client::replace_images`] would make, without making them.
    pub async fn plan_images(
        &self,
        task: &str,
        images: &[ContainerImage],
        options: &RevisionOptions,
    ) -> Result<DryRunResult, Error> {
        let url = self.build_url(
            &["yaml", task, "images"],
            &[options.revision_query(), vec![("dry_run", "true")]].concat(),
        )?;
        self.request_json(Method::PUT, url, |r| r.json(images))
            .await
    }

    /// Approves the canary of a revision.
    pub async fn approve_canary(&self, task: &str, revision: Revision) -> Result<Accepted, Error> {
        let url = self.build_url(
            &["yaml", task, "approval"],
            &[("revision", &revision.to_string())],
        )?;
        self.request_json(Method::POST, url, |r| r).await
    }

    /// Submits the files of the live revision with other images. Fails unless the task's latest revision is `latest`.
    pub async fn replace_images(
        &self,
        task: &str,
        images: &[ContainerImage],
        latest: Revision,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.build_url(&["yaml", task, "images"], &options.revision_query())?;
        self.send_task_command(Method::PUT, url, |r| {
            r.header("if-match", latest).json(images)
        })
        .await
    }
}
