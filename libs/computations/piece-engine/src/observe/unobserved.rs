//! For reused results that were not observed, names the files of the working folder that may have outdated them.

use std::{
    collections::{BTreeMap, HashSet},
    path::{Path, PathBuf},
};

use pieces::{
    RawText, Record, Start,
    format::{format_count, format_examples},
    template::names::remove_dots,
};
use walkdir::WalkDir;

use super::places::is_incidental_entry;
use crate::{follow::fingerprint::read_change_time, sources::OwnOutputs};

/// Maximum number of entries of the working folder that are looked at.
const MAX_ENTRIES: usize = 20_000;
/// Maximum number of files that the note names.
const MAX_NAMED_FILES: usize = 5;
/// By this many microseconds, the time of a file may lag behind the clock.
const CLOCK_TICK: u64 = 12_000;

/// The reused results of a start that were not fully observed.
#[derive(Default)]
pub(crate) struct UnobservedResults {
    count: u32,
    /// For each start, when the first of them began and the last one ended, in microseconds since 1970.
    periods: BTreeMap<Start, (u64, u64)>,
    /// The paths that their commands name.
    followed: HashSet<PathBuf>,
}

impl UnobservedResults {
    pub fn add(&mut self, record: &Record) {
        self.count += 1;
        let period = self
            .periods
            .entry(record.start)
            .or_insert((record.start * 1_000, record.start * 1_000));
        period.1 = period.1.max(record.ended);
        self.followed.extend(
            record
                .seen
                .iter()
                .map(|seen| seen.path.as_path().to_owned()),
        );
    }

    /// Returns the note. `is_followed` knows the other files that a change of would repeat pieces, or that do not matter.
    pub fn describe(
        &self,
        own: &OwnOutputs,
        is_followed: impl Fn(&Path) -> bool,
    ) -> Option<String> {
        let (oldest, _) = *self.periods.values().next()?;
        let is_wanted = |entry: &walkdir::DirEntry| {
            let path = remove_dots(entry.path());
            let name = entry.file_name().as_encoded_bytes();
            let is_own = entry.file_type().is_dir()
                && (name.starts_with(b".") || own.holds_results(entry.path()));
            entry.depth() == 0
                || !(is_own
                    || is_incidental_entry(name)
                    || self.followed.contains(&path)
                    || is_followed(&path))
        };
        let has_changed = |entry: &walkdir::DirEntry| {
            let Some(about) = entry
                .path()
                .symlink_metadata()
                .ok()
                .filter(|about| about.is_file() && !own.is_redirected(about))
            else {
                return false;
            };
            // Not the time of the last write, which `mv` and `cp -p` keep.
            let time = read_change_time((&about).into());
            // The pieces have probably written it themselves.
            let is_within = |(began, ended): &(u64, u64)| {
                (began.saturating_sub(CLOCK_TICK)..=*ended).contains(&time)
            };
            time > oldest && !self.periods.values().any(is_within)
        };
        let entries = WalkDir::new(".")
            .sort_by_file_name()
            .into_iter()
            .filter_entry(is_wanted)
            .flatten()
            .take(MAX_ENTRIES);
        let show =
            |entry: walkdir::DirEntry| RawText::from(&*remove_dots(entry.path())).to_string();
        let changed: Vec<String> = entries.filter(has_changed).map(show).collect();
        let results = format_count(self.count, "reused result");
        let opening = format!(
            "for {results}, Marea has not observed all files, and follows those that the command names"
        );
        if changed.is_empty() {
            return Some(opening);
        }

        let named = format_examples(changed.iter().take(MAX_NAMED_FILES), changed.len());
        Some(format!(
            "{opening}; these other files have changed since: {named}; if the pieces read them, name them with --input, or use --again"
        ))
    }
}
