//! Requests about the history of a task, and about the repository that it follows.

use reqwest::Method;
use task_model::{
    Revision,
    api::{FileComparison, FollowReport, FollowStatus, FollowedTask, HistoryPage},
};

use crate::{Accepted, Client, Error, RevisionOptions, Upload, tasks::present_parameters};

impl Client {
    /// Returns the newest revisions below `before`.
    pub async fn get_history(
        &self,
        task: &str,
        before: Option<Revision>,
        limit: usize,
    ) -> Result<HistoryPage, Error> {
        let before = before.map(|before| before.to_string());
        let limit = limit.to_string();
        let query = present_parameters(
            [("before", before.as_deref()), ("limit", Some(&limit))].into_iter(),
        );
        self.get_json(self.build_url(&["yaml", task, "history"], &query)?)
            .await
    }

    /// Returns true if files have the same objects as those of a revision.
    pub async fn compare_files(
        &self,
        task: &str,
        revision: Revision,
        upload: &Upload,
    ) -> Result<bool, Error> {
        let revision = revision.to_string();
        let query = [
            ("revision", Some(revision.as_str())),
            ("namespace", upload.options.namespace.as_deref()),
        ];
        let url = self.build_url(
            &["yaml", task, "comparison"],
            &present_parameters(query.into_iter()),
        )?;
        let FileComparison { same } = self
            .request_json(Method::POST, url, |r| upload.attach_files(r))
            .await?;
        Ok(same)
    }

    /// Returns the last check of a task's repository; `None` if it follows none.
    pub async fn find_follow(&self, task: &str) -> Result<Option<FollowStatus>, Error> {
        match self
            .get_json(self.build_url(&["yaml", task, "follow"], &[])?)
            .await
        {
            Err(error) if error.status() == Some(404) => Ok(None),
            answer => answer.map(Some),
        }
    }

    /// Returns the tasks that follow a repository.
    pub async fn list_follows(&self) -> Result<Vec<FollowedTask>, Error> {
        self.get_json(self.build_url(&["yaml", "-", "follows"], &[])?)
            .await
    }

    /// Reports a check of a task's repository.
    pub async fn report_follow(&self, task: &str, report: &FollowReport) -> Result<(), Error> {
        self.send(
            &Method::PUT,
            &self.build_url(&["yaml", task, "follow"], &[])?,
            |r| r.json(report),
        )
        .await
        .map(drop)
    }

    /// Reverts a task. Fails unless its latest revision is `latest`.
    pub async fn revert_from(
        &self,
        task: &str,
        to: Revision,
        latest: Revision,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.revert_url(task, to, options, &[])?;
        self.send_task_command(Method::PUT, url, |r| r.header("if-match", latest))
            .await
    }
}
