//! Sends votes to the sample contest, and checks that each is counted once.

use std::{cell::Cell, time::Duration};

use anyhow::{Result, anyhow, ensure};
use client::Client;
use testkit::until;

use super::deployment::Deployment;

const CONTEST: &str = "bands";
const DIFFERENT_VOTES: usize = 10_000;
const COUNT_TIMEOUT: Duration = Duration::from_mins(5);

/// Sends numbered votes.
pub struct VoteSender {
    ballots: Vec<String>,
    sent: Cell<usize>,
}

impl VoteSender {
    pub fn new() -> Self {
        Self {
            ballots: crate::contest::ballots(DIFFERENT_VOTES),
            sent: Cell::new(0),
        }
    }

    pub async fn send_one(&self, client: &Client) -> Result<()> {
        client.cast(CONTEST, self.write_next().into()).await?;
        Ok(())
    }

    pub async fn send_array(&self, client: &Client, count: usize) -> Result<()> {
        let votes: Vec<_> = (0..count).map(|_| self.write_next()).collect();
        client
            .cast(CONTEST, format!("[{}]", votes.join(",")).into())
            .await?;
        Ok(())
    }

    pub fn count_sent(&self) -> usize {
        self.sent.get()
    }

    /// Waits until the standings have exactly the votes that were sent.
    pub async fn wait_until_counted(&self, deployment: &Deployment<'_>) -> Result<()> {
        let reader = Client::new(&deployment.list_urls("tally")[0], None)?;
        let sent = self.sent.get() as u64;
        until("the standings", COUNT_TIMEOUT, || async {
            let counted = reader.standings(CONTEST, &[]).await?.totals.counted;
            ensure!(
                counted == sent,
                "{counted} votes are counted, and {sent} were accepted"
            );
            Ok(())
        })
        .await
        .map_err(|why| anyhow!(why))
    }

    /// Adds an id, because the client repeats a request whose outcome is unknown.
    fn write_next(&self) -> String {
        let number = self.sent.replace(self.sent.get() + 1);
        format!(
            r#"{{"id":"{number:09}",{}"#,
            &self.ballots[number % self.ballots.len()][1..]
        )
    }
}
