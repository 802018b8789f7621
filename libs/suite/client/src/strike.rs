//! Requests that strike ballots or restore them, and wait for the effect.

use std::time::Duration;

use contests::strike::{StrikeCommand, StrikeState};
use reqwest::Method;
use tokio::time::{Instant, sleep, timeout};

use crate::{Client, Error};

/// Longest wait until a strike is counted.
const STRIKE_TIMEOUT: Duration = Duration::from_secs(15);
/// Longest wait until the log has a ballot that was just cast.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause between two looks meanwhile.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of entries for one command. Each strikes as many ballots as `tally` finds in some seconds.
const MAX_ENTRIES: usize = 10;

impl Client {
    /// Strikes a judge or a score, or takes that back. Returns true if the jury shows it within some seconds.
    pub async fn strike_judge(
        &self,
        contest: &str,
        command: &StrikeCommand,
    ) -> Result<bool, Error> {
        self.send_strike(contest, command).await?;
        let counted = async {
            while !self
                .jury(contest)
                .await
                .is_ok_and(|jury| jury.reflects(command))
            {
                sleep(PAUSE).await;
            }
        };
        Ok(timeout(STRIKE_TIMEOUT, counted).await.is_ok())
    }

    /// Counts the ballots that a command concerns. If there are none, waits a moment for those on their way.
    pub async fn find_strike_state(
        &self,
        contest: &str,
        command: &StrikeCommand,
    ) -> Result<StrikeState, Error> {
        let names = [("voter", &command.voter), ("ballot", &command.ballot)];
        let query: Vec<_> = names
            .into_iter()
            .filter_map(|(key, value)| Some((key, value.as_deref()?)))
            .collect();

        let deadline = Instant::now() + ARRIVAL_TIMEOUT;
        loop {
            let state = self
                .get_json(self.build_url(&["contests", contest, "strikes"], &query)?)
                .await?;
            if state != StrikeState::default() || Instant::now() > deadline {
                return Ok(state);
            }
            sleep(PAUSE).await;
        }
    }

    /// Strikes or restores the ballots that have this state. Returns their new state, which is the same one if nothing
    /// has happened within some seconds.
    pub async fn strike_ballots(
        &self,
        contest: &str,
        command: &StrikeCommand,
        mut state: StrikeState,
    ) -> Result<StrikeState, Error> {
        for _ in 0..MAX_ENTRIES {
            if state.count_changes(command) == 0 {
                break;
            }

            self.send_strike(contest, command).await?;
            let changed = async {
                loop {
                    match self.find_strike_state(contest, command).await {
                        Ok(later) if later.struck != state.struck => return later,
                        _ => sleep(PAUSE).await,
                    }
                }
            };
            let Ok(later) = timeout(STRIKE_TIMEOUT, changed).await else {
                break;
            };
            state = later;
        }

        Ok(state)
    }

    async fn send_strike(&self, contest: &str, command: &StrikeCommand) -> Result<(), Error> {
        let url = self.build_url(&["contests", contest, "strikes"], &[])?;
        self.send(&Method::POST, &url, |r| r.json(command))
            .await
            .map(drop)
    }
}
