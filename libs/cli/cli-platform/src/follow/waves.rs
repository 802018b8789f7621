//! Lets an Application wait for those of earlier sync waves.

use std::{collections::BTreeMap, time::Duration};

use cli_base::failure::Failure;
use client::Client;
use task_model::{State, TaskName, api::Accepted};
use tokio::{sync::watch, time::timeout};

use super::check::{EarlierWave, HeadCheck, HeadState};

/// Longest wait for another check. Two checks can wait for each other if a commit swaps their waves.
const CHECK_TIMEOUT: Duration = Duration::from_mins(10);

/// For each Application on the way from the folder, its name and the wave of the next one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct WavePath(Vec<(String, i64)>);

impl WavePath {
    /// Returns the path of an object of `parent`, whose own path this is.
    pub(super) fn descend(&self, parent: &str, wave: i64) -> Self {
        Self([&self.0[..], &[(parent.to_owned(), wave)]].concat())
    }

    pub(super) fn passes_through(&self, parent: &str) -> bool {
        self.0.iter().any(|(own, _)| own == parent)
    }

    /// Returns true if the ways part at one Application, in which this one has the lower wave.
    pub(super) fn precedes(&self, other: &Self) -> bool {
        let parting = self
            .0
            .iter()
            .zip(&other.0)
            .find(|(own, other)| own != other);
        parting.is_some_and(|((parent, wave), (other_parent, other_wave))| {
            parent == other_parent && wave < other_wave
        })
    }
}

/// What an Application means for those of later waves.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Progress {
    /// Its check has not ended.
    Unknown,
    /// They need not wait.
    Ready,
    /// This revision is on its way.
    Sent(Accepted),
    /// It will go on by itself.
    Waiting,
    /// It needs a person.
    Stuck,
}

impl Progress {
    pub(super) fn of_check(result: &Result<HeadCheck, Failure>) -> Self {
        let Ok(check) = result else {
            return Self::Stuck;
        };

        match &check.state {
            HeadState::Current(revision) if check.is_in_progress() => Self::Sent(revision.clone()),
            // The object that it waits for may have to leave a task of a later wave.
            HeadState::Blocked(_) if check.awaits_owner => Self::Ready,
            HeadState::Current(_)
            | HeadState::Behind {
                is_installed: true, ..
            } => Self::Ready,
            HeadState::Contended
            | HeadState::Blocked(Duration::MAX)
            | HeadState::AwaitsWave(Duration::MAX) => Self::Waiting,
            HeadState::Blocked(_)
            | HeadState::AwaitsWave(_)
            | HeadState::Behind { .. }
            | HeadState::Held(_)
            | HeadState::Refused
            | HeadState::Unreadable => Self::Stuck,
        }
    }
}

/// The progress of all Applications.
pub(super) type ProgressBoard = BTreeMap<TaskName, watch::Sender<Progress>>;

/// Waits for the checks of the `earlier` Applications, and returns one that later waves have to wait for.
pub(super) async fn find_unfinished(
    client: &Client,
    earlier: &ProgressBoard,
) -> Option<EarlierWave> {
    let mut found = None;

    for (name, sender) in earlier {
        let mut updates = sender.subscribe();
        let checked = timeout(
            CHECK_TIMEOUT,
            updates.wait_for(|progress| *progress != Progress::Unknown),
        )
        .await;
        let mut progress = checked
            .ok()
            .and_then(Result::ok)
            .map_or(Progress::Waiting, |known| known.clone());
        if found.is_none()
            && let Progress::Sent(sent) = &progress
            && let Some(end) = read_end(client, sent).await
        {
            sender.send_if_modified(|known| {
                let is_same = *known == progress;
                if is_same {
                    *known = end.clone();
                }
                is_same
            });
            progress = end;
        }

        match progress {
            Progress::Ready => {}
            Progress::Stuck => {
                return Some(EarlierWave {
                    name: name.clone(),
                    is_stuck: true,
                });
            }
            _ => {
                found = found.or(Some(EarlierWave {
                    name: name.clone(),
                    is_stuck: false,
                }))
            }
        }
    }

    found
}

/// Returns `None` while a revision is in progress, or the server does not answer.
async fn read_end(client: &Client, sent: &Accepted) -> Option<Progress> {
    let task = client.get_status(&sent.id.to_string()).await.ok()?;
    let revision = task.find_revision(sent.revision)?;
    match revision.state {
        State::Done => Some(Progress::Ready),
        _ if super::conflicts::has_failed_briefly(revision) => None,
        state if state.is_final() => Some(Progress::Stuck),
        _ => None,
    }
}
