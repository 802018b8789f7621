//! Requests on behalf of a chart, about the cluster of its task.

use reqwest::{Method, Url};
use task_model::api::{Capabilities, LookupAnswer, LookupRequest};

use crate::{Client, Error, tasks::present_parameters};

impl Client {
    /// Returns the version and the resources of a task's cluster. The task need not exist yet.
    pub async fn get_capabilities(
        &self,
        name: &str,
        target: Option<&str>,
    ) -> Result<Capabilities, Error> {
        self.get_json(self.chart_url(name, "capabilities", target)?)
            .await
    }

    /// Returns the objects that the chart of a task may see.
    pub async fn look_up(
        &self,
        name: &str,
        target: Option<&str>,
        request: &LookupRequest,
    ) -> Result<LookupAnswer, Error> {
        self.request_json(Method::POST, self.chart_url(name, "lookup", target)?, |r| {
            r.json(request)
        })
        .await
    }

    fn chart_url(&self, name: &str, route: &str, target: Option<&str>) -> Result<Url, Error> {
        self.build_url(
            &["yaml", name, route],
            &present_parameters([("target", target)].into_iter()),
        )
    }
}
