//! Recognizes a contest that an earlier click has stored.

use std::time::Duration;

use client::{Client, Contest};
use contests::{Definition, gate::ContestState};

/// Code of the API's error for a name that another contest has.
pub(super) const NAME_TAKEN: &str = "name-taken";

/// Number of looks for a contest whose name is taken. The API shows a new contest within a second.
const MAX_LOOKS: usize = 15;
/// Pause between them.
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// Returns the contest with a taken name if the reader manages it, and it has exactly this definition.
pub(super) async fn find_stored(client: &Client, wanted: &Definition) -> Option<Contest> {
    for _ in 0..MAX_LOOKS {
        match client.contest_defined(&wanted.name).await {
            Ok((contest, stored)) => {
                let is_own = contest.is_manageable() && contest.owner().is_some();
                return (is_own && stored.revision() == wanted.revision()).then_some(contest);
            }
            Err(error) if error.status() == Some(404) => tokio::time::sleep(LOOK_PAUSE).await,
            Err(_) => break,
        }
    }
    None
}

/// Like [`find_stored`], for a contest that a click may just have created: it has not ended, and has no ballots.
pub(super) async fn find_unused(client: &Client, wanted: &Definition) -> Option<Contest> {
    let contest = find_stored(client, wanted).await?;
    if !matches!(contest.state, ContestState::Open | ContestState::Upcoming)
        || !contest.gate().round.is_first()
    {
        return None;
    }

    let standings = client.standings(&wanted.name, &[("top", "1")]).await.ok()?;
    (standings.totals.received() == 0).then_some(contest)
}
