//! Requests about the version board.

use std::time::Duration;

use reqwest::{Method, header};
use version_board::{DeployedRelease, ReportBody, VersionBoard};

use crate::{Client, Error, ReportReceipt, ServiceVersions};

/// Part of the version board. By default, all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BoardSelection {
    /// Environments, separated by commas. All if empty.
    pub environments: String,
    /// Text that a service has in any field. All services if empty.
    pub search: String,
    /// Leaves out services without a problem.
    pub problems: bool,
    /// Leaves out services that run the deployed version.
    pub drift: bool,
}

impl BoardSelection {
    fn query(&self) -> Vec<(&str, &str)> {
        let texts = [
            ("environment", self.environments.as_str()),
            ("search", self.search.as_str()),
        ];
        let flags = [("problems", self.problems), ("drift", self.drift)];
        let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
        texts
            .chain(
                flags
                    .into_iter()
                    .filter(|(_, set)| *set)
                    .map(|(key, _)| (key, "true")),
            )
            .collect()
    }
}

/// Version board with the tag of its content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaggedBoard {
    /// Board.
    pub board: VersionBoard,
    /// Tag, which changes with the board.
    pub tag: String,
}

impl Client {
    /// Returns the selected part of the version board.
    pub async fn versions(&self, selection: &BoardSelection) -> Result<VersionBoard, Error> {
        self.get_json(self.build_url(&["versions"], &selection.query())?)
            .await
    }

    /// Returns the selected part of the version board once its tag differs from `known`. Returns `None` if it has not
    /// changed after `wait`, which must be shorter than a minute.
    pub async fn wait_for_versions(
        &self,
        selection: &BoardSelection,
        known: &str,
        wait: Duration,
    ) -> Result<Option<TaggedBoard>, Error> {
        let wait = format!("{}s", wait.as_secs().max(1));
        let url = self.build_url(
            &["versions"],
            &[selection.query(), vec![("wait", wait.as_str())]].concat(),
        )?;

        let answer = self
            .send(&Method::GET, &url, |request| {
                let request = request.header(header::ACCEPT, "application/json");
                if known.is_empty() {
                    request
                } else {
                    request.header(header::IF_NONE_MATCH, known)
                }
            })
            .await;
        let response = match answer {
            Err(error) if error.status() == Some(304) => return Ok(None),
            answer => answer?,
        };

        let tag = response
            .headers()
            .get(header::ETAG)
            .and_then(|tag| tag.to_str().ok())
            .unwrap_or_default()
            .to_owned();
        let body = response.bytes().await.map_err(|e| self.unreachable(&e))?;
        let board = serde_json::from_slice(&body).map_err(|e| Error::Unexpected {
            path: url.path().to_owned(),
            reason: e.to_string(),
        })?;
        Ok(Some(TaggedBoard { board, tag }))
    }

    /// Returns one service in all environments, with its workloads.
    pub async fn service_versions(&self, service: &str) -> Result<ServiceVersions, Error> {
        self.get_json(self.build_url(&["versions", service], &[])?)
            .await
    }

    /// Returns the latest deployments of a service, newest first.
    pub async fn version_history(
        &self,
        service: &str,
        limit: usize,
    ) -> Result<Vec<DeployedRelease>, Error> {
        let limit = limit.to_string();
        self.get_json(self.build_url(&["versions", service, "history"], &[("limit", &limit)])?)
            .await
    }

    /// Reports a deployment. A repeated report changes nothing.
    pub async fn record_version(&self, report: &ReportBody) -> Result<ReportReceipt, Error> {
        self.request_json(Method::POST, self.build_url(&["versions"], &[])?, |r| {
            r.json(report)
        })
        .await
    }
}
