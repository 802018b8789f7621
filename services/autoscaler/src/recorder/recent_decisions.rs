//! Keeps recent decisions in memory, because open pages ask for them every few seconds.

use std::collections::{BTreeMap, HashSet};

use jiff::Timestamp;
use scaling::{RecordedDecision, Recording};
use task_records::RecordingBlock;

/// Memory for decisions, enough for about 28,000.
const MAX_BYTES: usize = 16 << 20;

/// Recent decisions of this process and of earlier leaders.
#[derive(Default)]
pub(super) struct RecentDecisions {
    /// Decisions in the order of time, without measurements.
    decisions: Recording,
    /// Start of the period whose stored decisions are included. `None` before they were read.
    included_since: Option<Timestamp>,
    /// Time before which decisions were removed.
    removed_before: Timestamp,
    /// Size of each included block by its start. A larger one is a newer version.
    blocks: BTreeMap<Timestamp, u64>,
}

impl RecentDecisions {
    /// Adds a decision of this process.
    pub fn add(&mut self, decision: RecordedDecision) {
        self.decisions.add_decision(decision);
        self.limit_size();
    }

    /// Adds the content of blocks that were not included yet. `since` is the start of the period that is then complete.
    pub fn include(&mut self, since: Timestamp, blocks: &[RecordingBlock], content: &Recording) {
        if !blocks.is_empty() {
            self.decisions = sort_decisions(content.decisions().chain(self.decisions.decisions()));
            blocks.iter().for_each(|block| self.mark_included(*block));
            self.limit_size();
        }
        self.included_since = Some(since);
    }

    /// Changes the decisions.
    pub fn edit(&mut self, edit: impl Fn(&mut Recording)) {
        edit(&mut self.decisions);
    }

    /// Marks a stored block whose decisions were already added.
    pub fn mark_included(&mut self, block: RecordingBlock) {
        self.blocks.insert(block.start, block.bytes);
    }

    /// Returns true if the decisions of this version of a block were added.
    pub fn includes(&self, block: &RecordingBlock) -> bool {
        self.blocks.get(&block.start) == Some(&block.bytes)
    }

    /// Returns the start of the period whose stored decisions are included. `None` before they were read.
    pub fn included_since(&self) -> Option<Timestamp> {
        self.included_since
    }

    /// Notes that decisions of earlier leaders may be missing, until [`Self::include`] adds them.
    pub fn mark_incomplete(&mut self) {
        self.included_since = None;
    }

    /// Returns the decisions, or `None` if some since this time may be missing.
    pub fn find_since(&self, since: Timestamp) -> Option<&Recording> {
        let complete_since = self.included_since?.max(self.removed_before);
        (since >= complete_since).then_some(&self.decisions)
    }

    /// Removes the older half if there are too many decisions. The last one of each rule stays while there is space,
    /// because a decision is left out if it repeats the previous one.
    fn limit_size(&mut self) {
        if self.decisions.size() <= MAX_BYTES {
            return;
        }
        let all: Vec<_> = self.decisions.decisions().collect();
        let (old, new) = all.split_at(all.len() / 2);
        let mut rules: HashSet<&str> = new.iter().map(|one| one.rule.as_str()).collect();
        let last = old
            .iter()
            .rev()
            .filter(|one| rules.insert(one.rule.as_str()))
            .take(all.len() / 4);
        let first_kept = new.first().map_or(self.removed_before, |one| one.at);
        self.decisions = sort_decisions(last.chain(new).copied());
        self.removed_before = self.removed_before.max(first_kept);
    }
}

/// Returns the decisions in the order of time, without repetitions.
fn sort_decisions<'d>(decisions: impl Iterator<Item = &'d RecordedDecision>) -> Recording {
    let mut sorted: Vec<_> = decisions.collect();
    sorted.sort_by_key(|one| one.at);
    let mut recording = Recording::default();
    sorted
        .into_iter()
        .for_each(|one| recording.add_decision(one.clone()));
    recording
}
