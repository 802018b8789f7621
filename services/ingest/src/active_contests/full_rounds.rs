//! Limits the ballots and the rulings of a round with corrections.
//!
//! A process knows its own ballots at once, and reads the stored counts of the others. No ballot waits for that, so a
//! round can get more ballots than its limit. All of them count.

use std::{collections::HashMap, sync::Arc, time::Duration};

use contest_records::AcceptedBallots;
use contests::{gate::ContestState, ledger::MAX_VERSIONS};
use futures::{StreamExt as _, stream};
use tokio::time::{sleep, timeout};

use super::{ActiveContest, ActiveContests, CONCURRENT_CALLS, REFRESH_INTERVAL};

/// Time limit for reading the counts of a round.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for which a strike waits for the store. Afterwards it is accepted, because it must work during an outage.
const RULING_TIMEOUT: Duration = Duration::from_secs(1);

/// Stored counts of a round.
#[derive(Default)]
struct RoundCounts {
    accepted: AcceptedBallots,
    /// Ballots of this process at the last successful read. Without new ones, the counts are not read again.
    own_ballots: Option<u64>,
}

impl ActiveContest {
    /// Returns true if this process knows that the round has reached its limit of ballots.
    pub(crate) fn is_round_full(&self) -> bool {
        self.definition.voters.corrections
            && self.batch_numbers.count_round_ballots() >= MAX_VERSIONS as u64
    }
}

impl ActiveContests {
    /// Follows how many ballots other processes have accepted in open rounds with corrections. Never returns.
    pub(super) async fn read_counts_regularly(&self) {
        let mut known = HashMap::<String, RoundCounts>::new();
        loop {
            let mut reads = Vec::new();
            for contest in self.list_limited_contests() {
                let counts = known.remove(&contest.log_name()).unwrap_or_default();
                reads.push(self.read_counts(contest, counts));
            }

            known = stream::iter(reads)
                .buffer_unordered(CONCURRENT_CALLS)
                .collect()
                .await;
            sleep(REFRESH_INTERVAL).await;
        }
    }

    fn list_limited_contests(&self) -> Vec<Arc<ActiveContest>> {
        let contests = self.contests.load();
        let limited = contests.values().filter(|contest| {
            contest.definition.voters.corrections && contest.current_state() == ContestState::Open
        });
        limited.cloned().collect()
    }

    /// Updates the counts of a contest's round, and returns them with its log name.
    async fn read_counts(
        &self,
        contest: Arc<ActiveContest>,
        mut counts: RoundCounts,
    ) -> (String, RoundCounts) {
        let log_name = contest.log_name();
        let own_ballots = Some(contest.batch_numbers.count_own_ballots());
        if counts.own_ballots == own_ballots {
            return (log_name, counts);
        }

        let read = self
            .records
            .follow_accepted(&log_name, &mut counts.accepted);
        match timeout(READ_TIMEOUT, read).await {
            Ok(Ok(())) => {
                let all = counts.accepted.list_counts();
                let others = all
                    .iter()
                    .filter(|count| count.producer != self.commit.producer);
                let ballots = others.map(|count| count.ballots).sum();
                contest.batch_numbers.set_ballots_elsewhere(ballots);
                counts.own_ballots = own_ballots;
            }
            // The reads of the gates report an outage.
            Ok(Err(error)) => tracing::debug!(%error, contest = log_name, "counts not read"),
            Err(error) => tracing::debug!(%error, contest = log_name, "counts not read"),
        }
        (log_name, counts)
    }

    /// Counts a strike or a restoration. Returns false if the round can have no further one.
    pub(crate) async fn admit_ruling(&self, contest: &ActiveContest) -> bool {
        if !contest.definition.voters.corrections {
            return true;
        }

        let name = &contest.definition.name;
        let records = self.records.in_edition(contest.edition);
        match timeout(RULING_TIMEOUT, records.reserve_ruling(name, contest.round)).await {
            Ok(Ok(has_room)) => return has_room,
            Ok(Err(error)) => tracing::debug!(%error, contest = name, "ruling not counted"),
            Err(error) => tracing::debug!(%error, contest = name, "ruling not counted"),
        }
        true
    }
}
