//! Requests about scaling rules.

use jiff::Timestamp;
use reqwest::{Method, header};
use scaling::{RecordedDecision, replay::ReplayReport};

use crate::{Client, Error, MeasurementSeries, RuleStatus, ScalingOverview};

/// Periods are lengths of time until now, such as `24h`.
impl Client {
    /// Returns all scaling rules.
    pub async fn scaling_rules(&self) -> Result<ScalingOverview, Error> {
        self.get_json(self.build_url(&["scaling"], &[])?).await
    }

    /// Returns one scaling rule.
    pub async fn scaling_rule(&self, rule: &str) -> Result<RuleStatus, Error> {
        self.get_json(self.build_url(&["scaling", rule], &[])?)
            .await
    }

    /// Returns the decisions of a rule in a period, newest first.
    pub async fn scaling_decisions(
        &self,
        rule: &str,
        since: &str,
    ) -> Result<Vec<RecordedDecision>, Error> {
        self.get_json(self.build_url(&["scaling", rule, "decisions"], &[("since", since)])?)
            .await
    }

    /// Returns the decisions of all rules in a period, newest first.
    pub async fn recent_scaling_decisions(
        &self,
        since: &str,
    ) -> Result<Vec<RecordedDecision>, Error> {
        self.get_json(self.build_url(&["scaling", "-", "decisions"], &[("since", since)])?)
            .await
    }

    /// Returns the values of a rule's metrics in a period.
    pub async fn scaling_measurements(
        &self,
        rule: &str,
        since: &str,
    ) -> Result<Vec<MeasurementSeries>, Error> {
        self.get_json(self.build_url(&["scaling", rule, "measurements"], &[("since", since)])?)
            .await
    }

    /// Pauses a rule, or only its steps down. Without an end, the pause lasts until somebody resumes the rule.
    pub async fn pause_scaling(
        &self,
        rule: &str,
        until: Option<Timestamp>,
        down_only: bool,
    ) -> Result<RuleStatus, Error> {
        let until = until.map(|until| until.to_string());
        let query = until.iter().map(|until| ("until", until.as_str()));
        let query: Vec<_> = query
            .chain(down_only.then_some(("down_only", "true")))
            .collect();
        self.request_json(
            Method::POST,
            self.build_url(&["scaling", rule, "pause"], &query)?,
            |r| r,
        )
        .await
    }

    /// Ends a pause, and forgets a number of replicas that was set by hand.
    pub async fn resume_scaling(&self, rule: &str) -> Result<RuleStatus, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["scaling", rule, "resume"], &[])?,
            |r| r,
        )
        .await
    }

    /// Runs a rule file over the measurements of a period. `start_up` is the time until a new replica is ready.
    pub async fn replay_scaling(
        &self,
        rules: &str,
        since: &str,
        start_up: &str,
    ) -> Result<Vec<ReplayReport>, Error> {
        let url = self.build_url(
            &["scaling", "-", "replay"],
            &[("since", since), ("start_up", start_up)],
        )?;
        self.request_json(Method::POST, url, |r| {
            r.header(header::CONTENT_TYPE, "application/yaml")
                .body(rules.to_owned())
        })
        .await
    }
}
