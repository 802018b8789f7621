//! Requests about the Applications of Argo CD that followers report.

use reqwest::Method;
use task_model::api::{ApplicationStatus, ApplicationsReport};

use crate::{Client, Error};

impl Client {
    /// Returns the Applications of all followers.
    pub async fn list_applications(&self) -> Result<Vec<ApplicationStatus>, Error> {
        self.get_json(self.build_url(&["applications"], &[])?).await
    }

    /// Replaces the report of a follower.
    pub async fn report_applications(&self, report: &ApplicationsReport) -> Result<(), Error> {
        self.send(
            &Method::PUT,
            &self.build_url(&["applications"], &[])?,
            |r| r.json(report),
        )
        .await
        .map(drop)
    }

    /// Lets the follower of an Application release a commit.
    pub async fn approve_commit(&self, name: &str, commit: &str) -> Result<(), Error> {
        self.change_approval(&Method::POST, name, commit).await
    }

    /// Removes the approval of a commit.
    pub async fn remove_approval(&self, name: &str, commit: &str) -> Result<(), Error> {
        self.change_approval(&Method::DELETE, name, commit).await
    }

    async fn change_approval(
        &self,
        method: &Method,
        name: &str,
        commit: &str,
    ) -> Result<(), Error> {
        let url = self.build_url(&["applications", name, "approval"], &[("commit", commit)])?;
        self.send(method, &url, |r| r).await.map(drop)
    }
}
