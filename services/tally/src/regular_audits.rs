//! Audits all contests without a request, and finds out which closed ones are final.

use std::{
    collections::HashSet,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{BallotLog, LedgerContest};
use contest_records::ContestRecords;
use contests::audit::Signal;
use jiff::Timestamp;
use tokio_util::sync::CancellationToken;

use crate::{
    StoreError,
    audit::Auditor,
    definitions::{CurrentContest, DefinitionCache},
    standings::StandingsReader,
};

/// Interval of audits without a request. They feed the alert on audits that do not settle.
const REGULAR_AUDIT_PAUSE: Duration = Duration::from_mins(1);
/// All audits log under one target, so that one filter selects them.
const LOG_TARGET: &str = "tally::audit";

/// Runs the audits that nobody requests.
pub struct RegularAudits {
    pub(crate) ballots: Arc<dyn BallotLog>,
    pub(crate) records: ContestRecords,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) auditor: Arc<Auditor>,
    pub(crate) standings: Arc<StandingsReader>,
}

impl RegularAudits {
    /// Audits all contests regularly until `shutdown`.
    pub(crate) async fn audit_regularly(&self, shutdown: CancellationToken) {
        let audits = async {
            loop {
                if let Err(error) = self.audit_all().await {
                    tracing::debug!(target: LOG_TARGET, %error, "could not audit every contest");
                }
                tokio::time::sleep(REGULAR_AUDIT_PAUSE).await;
            }
        };
        shutdown.run_until_cancelled(audits).await;
    }

    /// Audits all contests in the ledger in sequence. The audits share a `DeliveryProof` where it suffices. Also finds
    /// out which closed contests are final.
    async fn audit_all(&self) -> Result<(), ballots::Error> {
        let (asked, mut result) = (Instant::now(), Ok(()));
        let ledger = self.ballots.list_contests().await?;
        for LedgerContest { name, .. } in &ledger {
            // The ledger entries that older releases wrote for signals.
            if name == Signal::CONTEST {
                continue;
            }
            match self.auditor.audit_since(name, Some(asked)).await {
                Ok(_) => self.check_final(name, asked).await,
                // Continues after a contest whose ledger cannot be read.
                Err(error) => result = Err(error),
            }
        }
        let counted: HashSet<&str> = ledger.iter().map(|contest| contest.name.as_str()).collect();
        // A contest without ballots is not in the ledger, but becomes final too. One that is already final is checked
        // again: a new definition or a command may have opened it or changed its close, and only its records show that.
        for name in self.records.list_contests().await.unwrap_or_default() {
            let Ok(Some(current)) = self.definitions.read_current(&name).await else { continue };
            if !counted.contains(current.log_name().as_str()) {
                self.check_final(&current.log_name(), asked).await;
            }
        }
        result
    }

    /// Finds out whether a closed contest is final, so that lists show it even if nobody reads its standings. Reuses an
    /// audit that was asked for at `asked` or later.
    async fn check_final(&self, contest: &str, asked: Instant) {
        let Ok(Some(CurrentContest { definition, gate })) = self.definitions.read_round(contest).await else {
            return;
        };
        if gate.closed_since(&definition.open, Timestamp::now()).is_none() {
            return;
        }
        // Reading the standings of a final contest also records that it is final. This needs a recent audit.
        let checked = match self.auditor.audit_since(contest, Some(asked)).await {
            Ok(_) => self.standings.read_standings_data(definition, &gate).await.map(drop),
            Err(error) => Err(StoreError::from(error)),
        };
        if let Err(error) = checked {
            tracing::debug!(target: LOG_TARGET, %error, contest, "could not find out whether the contest is final");
        }
    }
}
