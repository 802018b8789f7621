//! Memories of all rules: waiting times, pauses and replicas set by hand. They survive a restart and a change of
//! leader.
//!
//! Each leader continues the chain of stored states, so that one that lost the leadership cannot overwrite the state of
//! its successor.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use scaling::{RuleMemory, WorkloadRef};
use serde::{Deserialize, Serialize};
use task_records::Records;
use tokio::sync::{Notify, watch};

#[cfg(test)]
mod tests;

/// Longest time until a change is stored. What a person changes is stored at once. A lost step is found again in the
/// workload, and replicas set by hand are noticed again.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// Pause after a failed attempt to read or store the state.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time for which the memory of a rule is kept after the rule was removed, because a file may lack it by mistake.
const KEPT_AFTER_REMOVAL: SignedDuration = SignedDuration::from_hours(7 * 24);

/// State of all rules, as stored.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct StoredState {
    /// Leadership that stored the state.
    leader: String,
    /// Memories by rule.
    rules: BTreeMap<String, StoredMemory>,
    /// Workloads whose annotation may name a rule, so that the next leader can remove it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    claimed: BTreeSet<WorkloadRef>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct StoredMemory {
    /// Time at which the rule was removed; `None` if it exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    removed: Option<Timestamp>,
    #[serde(flatten)]
    memory: RuleMemory,
}

/// Memories by rule.
pub struct RuleMemories {
    records: Records,
    state: Mutex<CurrentState>,
    /// Wakes [`Self::keep_storing`] before its next interval.
    save_request: Notify,
    /// Number of the last change that is stored.
    stored: watch::Sender<u64>,
}

struct CurrentState {
    content: StoredState,
    /// Position of the last stored state in the chain.
    position: u64,
    /// Number of changes so far.
    changes: u64,
}

impl RuleMemories {
    /// Reads the state that the previous leader left, and makes its later writes fail. Retries until that succeeds,
    /// because without the state a paused rule would scale.
    pub async fn take_over(records: &Records, leader: &str) -> Self {
        let mut is_first = true;
        loop {
            match try_take_over(records, leader).await {
                Ok(Some(state)) => {
                    let state = Mutex::new(state);
                    let stored = watch::Sender::new(0);
                    return Self {
                        records: records.clone(),
                        state,
                        save_request: Notify::new(),
                        stored,
                    };
                }
                Ok(None) => {}
                Err(error) if is_first => {
                    tracing::warn!(%error, "could not read the state of the rules; scaling begins when that succeeds");
                    is_first = false;
                }
                Err(_) => {}
            }

            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Returns the memory of a rule.
    pub fn get(&self, rule: &str) -> RuleMemory {
        let state = self.state.lock();
        state
            .content
            .rules
            .get(rule)
            .map(|stored| stored.memory.clone())
            .unwrap_or_default()
    }

    /// Replaces the memory of a rule.
    pub fn set(&self, rule: &str, mut memory: RuleMemory) {
        // JSON has no other numbers.
        memory.remembered.retain(|_, value| value.is_finite());
        let mut state = self.state.lock();
        let known = state.content.rules.get(rule);
        if known.is_some_and(|known| known.memory == memory && known.removed.is_none()) {
            return;
        }
        state.content.rules.insert(
            rule.to_owned(),
            StoredMemory {
                removed: None,
                memory,
            },
        );
        state.changes += 1;
    }

    /// Stores all changes at once. Returns `false` if that takes longer than `timeout`.
    pub async fn store_now(&self, timeout: Duration) -> bool {
        let changes = self.state.lock().changes;
        let mut stored = self.stored.subscribe();
        self.save_request.notify_one();
        let is_stored = stored.wait_for(|stored| *stored >= changes);
        matches!(tokio::time::timeout(timeout, is_stored).await, Ok(Ok(_)))
    }

    /// Marks the memories of rules that do not exist, and forgets old ones.
    pub fn mark_removed(&self, exists: impl Fn(&str) -> bool, now: Timestamp) {
        let mut state = self.state.lock();
        let before = state.content.rules.clone();
        state.content.rules.retain(|rule, stored| {
            stored.removed = if exists(rule) {
                None
            } else {
                stored.removed.or(Some(now))
            };
            stored
                .removed
                .is_none_or(|since| now.duration_since(since) < KEPT_AFTER_REMOVAL)
        });
        if before != state.content.rules {
            state.changes += 1;
        }
    }

    /// Forgets the matching rules if they are removed, also in the older stored states. Returns `false` if a write takes
    /// longer than `timeout`.
    pub async fn erase_removed(&self, matches: impl Fn(&str) -> bool, timeout: Duration) -> bool {
        self.state
            .lock()
            .content
            .rules
            .retain(|rule, stored| stored.removed.is_none() || !matches(rule));
        // Deleting them instead would let an earlier leader continue the chain.
        for _ in 0..task_records::KEPT_SCALING_STATES {
            self.state.lock().changes += 1;
            if !self.store_now(timeout).await {
                return false;
            }
        }
        true
    }

    /// Remembers workloads that rules are about to claim.
    pub fn add_claims<'w>(&self, workloads: impl IntoIterator<Item = &'w WorkloadRef>) {
        let mut state = self.state.lock();
        let before = state.content.claimed.len();
        state.content.claimed.extend(workloads.into_iter().cloned());
        if state.content.claimed.len() != before {
            state.changes += 1;
            self.save_request.notify_one();
        }
    }

    /// Returns the workloads that the matching rules scaled in their last rounds.
    pub fn find_workloads(&self, matches: impl Fn(&str) -> bool) -> Vec<WorkloadRef> {
        let state = self.state.lock();
        let matching = state.content.rules.iter().filter(|(rule, _)| matches(rule));
        matching
            .filter_map(|(_, stored)| stored.memory.workload.clone())
            .collect()
    }

    /// Returns the claimed workloads that fit.
    pub fn find_claims(&self, fits: impl Fn(&WorkloadRef) -> bool) -> Vec<WorkloadRef> {
        self.state
            .lock()
            .content
            .claimed
            .iter()
            .filter(|workload| fits(workload))
            .cloned()
            .collect()
    }

    /// Forgets a workload whose claim was removed.
    pub fn forget_claim(&self, workload: &WorkloadRef) {
        let mut state = self.state.lock();
        if state.content.claimed.remove(workload) {
            state.changes += 1;
        }
    }

    /// Stores changes until another leader has stored its own state.
    pub async fn keep_storing(&self) {
        let mut has_failed = false;
        loop {
            let _ = tokio::time::timeout(SAVE_INTERVAL, self.save_request.notified()).await;
            match self.store().await {
                Ok(true) => has_failed = false,
                Ok(false) => return,
                Err(error) => {
                    if !has_failed {
                        tracing::warn!(%error, "could not store the state of the rules; retrying");
                    }
                    has_failed = true;
                    tokio::time::sleep(RETRY_PAUSE).await;
                    self.save_request.notify_one();
                }
            }
        }
    }

    /// Stores the current state if it has changed. Returns `false` if another leader has stored its own.
    pub async fn store(&self) -> Result<bool, blobs::Error> {
        let (content, position, changes) = {
            let state = self.state.lock();
            if *self.stored.borrow() == state.changes {
                return Ok(true);
            }
            (state.content.clone(), state.position + 1, state.changes)
        };
        if !self
            .records
            .scaling()
            .create_state(position, &content)
            .await?
        {
            return self.continue_after_conflict(&content.leader).await;
        }
        self.state.lock().position = position;
        self.stored.send_replace(changes);
        Ok(true)
    }

    /// Continues the chain if this leader stored its last state: an earlier attempt may have had no response.
    async fn continue_after_conflict(&self, leader: &str) -> Result<bool, blobs::Error> {
        match self.records.scaling().read_state::<StoredState>().await? {
            Some((position, last)) if last.leader == leader => {
                self.state.lock().position = position;
                self.save_request.notify_one();
                Ok(true)
            }
            _ => Ok(false),
        }
    }
}

/// Continues the chain with the last state. Returns `None` if another process did so at the same time.
async fn try_take_over(
    records: &Records,
    leader: &str,
) -> Result<Option<CurrentState>, blobs::Error> {
    let (last, content) = records
        .scaling()
        .read_state::<StoredState>()
        .await?
        .unwrap_or_default();
    let content = StoredState {
        leader: leader.to_owned(),
        ..content
    };
    let is_created = records.scaling().create_state(last + 1, &content).await?;
    Ok(is_created.then_some(CurrentState {
        content,
        position: last + 1,
        changes: 0,
    }))
}
