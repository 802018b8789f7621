//! Requests about the flow of work through Marea's services.

use system_report::api::{BallotFlow, Flow};

use crate::{Client, Error};

impl Client {
    /// Returns the figures of all services, queues and stores, optionally with those of the last 15 minutes.
    pub async fn get_flow(&self, with_history: bool) -> Result<Flow, Error> {
        let query: &[_] = if with_history {
            &[]
        } else {
            &[("history", "false")]
        };
        self.get_json(self.build_url(&["system", "flow"], query)?)
            .await
    }

    /// Returns the rates and the backlog of the ballots of all contests.
    pub async fn get_ballot_flow(&self) -> Result<BallotFlow, Error> {
        self.get_json(self.build_url(&["system", "ballots"], &[])?)
            .await
    }
}
