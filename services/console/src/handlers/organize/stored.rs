//! Recognizes a contest that an earlier click has stored.

use client::Client;
use contests::Definition;

/// Code of the API's error for a name that another contest has.
pub(super) const NAME_TAKEN: &str = "name-taken";

/// Returns true if the reader manages a contest with exactly this definition.
pub(super) async fn is_stored(client: &Client, wanted: &Definition) -> bool {
    let stored = client.contest_defined(&wanted.name).await;
    stored.is_ok_and(|(contest, stored)| {
        contest.is_manageable()
            && contest.owner().is_some()
            && stored.revision() == wanted.revision()
    })
}
