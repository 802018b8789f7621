//! Finds out who has changed a path while a piece ran: that piece, many pieces, or somebody else.
//!
//! Marea sees only the states before and after a piece. In doubt, a change counts as somebody else's, which repeats the
//! piece.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use xxhash_rust::xxh3::xxh3_64;

use crate::{Change, Fingerprint, RawText, Record, SeenPath, Usage, seen::find_seen};

/// Counts changes that did not overlap in time. One edit by a person is seen by all pieces that run at that moment.
#[derive(Default, Clone, Copy)]
struct Rounds {
    count: u32,
    /// End of the last piece that was counted.
    end: u64,
}

impl Rounds {
    fn add(&mut self, record: &Record) {
        if record.began >= self.end {
            *self = Self {
                count: self.count + 1,
                end: record.ended,
            };
        }
    }
}

/// Activity on the paths of one word of the command during this start.
#[derive(Default)]
struct WordActivity {
    pieces: u32,
    /// Pieces during which their path was written.
    writes: u32,
    rounds: Rounds,
}

impl WordActivity {
    /// Returns true if the writes are too regular to be a person's.
    fn is_regular(&self) -> bool {
        let is_always = self.rounds.count >= 2 && self.writes == self.pieces;
        self.writes >= 3
            && (is_always || (self.rounds.count >= 3 && 2 * self.writes >= self.pieces))
    }
}

/// Activity on a path that was written during some piece.
#[derive(Default)]
struct PathActivity {
    /// Part of the id of the first such piece.
    first_piece: u64,
    has_many_pieces: bool,
    was_created: bool,
    /// What an earlier start has seen.
    earlier: Change,
    rounds: Rounds,
    /// Content after the latest write of this start.
    content: Option<(u64, u64)>,
}

/// Knows which words of a command name outputs, and which paths are logs.
#[derive(Default)]
pub struct Writers {
    pub(super) written_words: BTreeSet<u32>,
    /// Paths that count as logs.
    pub logs: BTreeSet<RawText>,
    words: HashMap<u32, WordActivity>,
    paths: HashMap<u64, PathActivity>,
    /// For each word, the latest path whose change is not explained.
    unexplained: BTreeMap<u32, SeenPath>,
}

impl Writers {
    pub(super) fn new(written_words: BTreeSet<u32>, logs: BTreeSet<RawText>) -> Self {
        Self {
            written_words,
            logs,
            ..Self::default()
        }
    }

    /// Returns true for a path that many pieces write. Reuse ignores it.
    pub fn is_log(&self, seen: &SeenPath) -> bool {
        !matches!(seen.usage, Usage::Input | Usage::SharedFolder) && self.logs.contains(&seen.path)
    }

    /// Returns true if the word that names a path is known to name outputs.
    pub fn is_written(&self, seen: &SeenPath) -> bool {
        seen.usage == Usage::Read && self.written_words.contains(&seen.word)
    }

    /// Notes the writes that an earlier start has seen.
    pub fn remember(&mut self, record: &Record) {
        for seen in record
            .seen
            .iter()
            .filter(|seen| seen.change != Change::None)
        {
            self.add_writer(&seen.path, record).earlier = seen.change;
        }
    }

    fn add_writer(&mut self, path: &RawText, record: &Record) -> &mut PathActivity {
        let piece = record.id.to_number();
        let activity = self.paths.entry(xxh3_64(&path.0));
        let activity = activity.or_insert_with(|| PathActivity {
            first_piece: piece,
            ..PathActivity::default()
        });
        activity.has_many_pieces |= activity.first_piece != piece;
        activity
    }

    /// Returns the paths for the record of a piece, from their states `before` and `after` it. `earlier` has those of
    /// its last record.
    pub fn explain_changes(
        &mut self,
        record: &Record,
        before: &[SeenPath],
        after: Vec<SeenPath>,
        earlier: &[SeenPath],
    ) -> Vec<SeenPath> {
        after
            .into_iter()
            .filter_map(|seen| {
                let is_expected = find_seen(earlier, &seen.path)
                    .is_some_and(|old| old.change != Change::None)
                    || before
                        .iter()
                        .filter(|other| matches!(other.usage, Usage::Write | Usage::Append))
                        .any(|output| output.path.as_path().starts_with(seen.path.as_path()));

                let before = find_seen(before, &seen.path).and_then(|before| before.state);
                let change = match seen.usage {
                    Usage::Unfollowed => return None,
                    Usage::SharedFolder => Change::None,
                    _ if self.is_log(&seen) => return None,
                    _ => self.explain_change(record, &seen, before, is_expected),
                };

                let counts = seen.state.is_some() && (seen.usage.has_content() || !seen.is_shared);
                (counts || change != Change::None).then_some(SeenPath { change, ..seen })
            })
            .collect()
    }

    fn explain_change(
        &mut self,
        record: &Record,
        seen: &SeenPath,
        before: Option<Fingerprint>,
        is_expected: bool,
    ) -> Change {
        let differs =
            before.map(|state| state.identify()) != seen.state.map(|state| state.identify());
        let is_touched =
            before.map(Fingerprint::identify_write) != seen.state.map(Fingerprint::identify_write);

        let word = self.words.entry(seen.word).or_default();
        word.pieces += 1;
        if is_touched && seen.usage != Usage::Input {
            word.writes += 1;
            word.rounds.add(record);
            let is_created = before.is_none();
            let is_regular = word.is_regular();
            if seen.usage == Usage::Read && (is_regular || (is_created && !seen.is_shared)) {
                self.written_words.insert(seen.word);
            }

            let has_grown = before
                .zip(seen.state)
                .is_some_and(|(before, after)| after.bytes > before.bytes);
            self.look_for_log(record, seen, is_created, has_grown);
            if is_created || seen.usage != Usage::Read || self.is_written(seen) || is_expected {
                return Change::Written;
            }
        }

        if differs {
            self.unexplained.insert(seen.word, seen.clone());
            Change::Unexplained
        } else {
            Change::None
        }
    }

    fn look_for_log(
        &mut self,
        record: &Record,
        seen: &SeenPath,
        is_created: bool,
        has_grown: bool,
    ) {
        let is_written = self.is_written(seen);
        let path = self.add_writer(&seen.path, record);
        path.was_created |= is_created;
        path.rounds.add(record);
        path.content = if seen.usage.has_content() {
            seen.state.map(Fingerprint::identify)
        } else {
            None
        };

        let is_repeated =
            path.rounds.count >= 2 && (path.was_created || seen.usage == Usage::Write);
        let is_continued =
            path.earlier == Change::Written || (path.earlier == Change::Unexplained && has_grown);
        if path.has_many_pieces
            && (is_written || is_repeated || is_continued || !seen.usage.has_content())
        {
            self.logs.insert(seen.path.clone());
        }
    }

    /// Returns true if this start has written any path that a command names.
    pub fn has_writes(&self) -> bool {
        self.paths.values().any(|path| path.content.is_some())
    }

    /// Finds an input of a reused piece that another piece has changed during this start.
    pub fn find_replaced_input<'r>(&self, reused: &'r Record) -> Option<&'r RawText> {
        reused
            .seen
            .iter()
            .find(|seen| {
                let content = self
                    .paths
                    .get(&xxh3_64(&seen.path.0))
                    .and_then(|path| path.content);
                let is_input =
                    seen.change == Change::None && seen.usage.has_content() && !self.is_log(seen);
                is_input && content.is_some() && content != seen.state.map(Fingerprint::identify)
            })
            .map(|seen| &seen.path)
    }

    /// Returns a remark about a change during this start that may be somebody else's.
    pub fn describe_unexplained(&self) -> Option<String> {
        let mut unexplained = self.unexplained.values();
        let seen = unexplained.find(|seen| !self.is_log(seen) && !self.is_written(seen))?;
        let advice = if seen.usage == Usage::Input {
            "; write results to {out}"
        } else {
            ""
        };
        Some(format!(
            "files such as {} changed while their pieces ran, so the same command runs those pieces again{advice}",
            seen.path
        ))
    }
}
