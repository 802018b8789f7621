//! Finds what makes a piece in a pod give less than on the user's computer: files that it leaves outside `{out}`, and files
//! that it looks for in vain.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use observer::{Access, FileStat};
use piece_engine::{MAX_SOUGHT_FILES, MAX_STRAY_FILES, PieceTrace};
use pieces::{OBJECT_FOLDER, RawText, template::names::remove_dots};
use walkdir::WalkDir;

/// After a search of the working folder, the next one waits this many times as long. The files stay until then.
const REST_FACTOR: u32 = 50;

/// Files that the worker has fetched, with their states then.
pub type FetchedFiles = HashMap<RawText, FileStat>;

/// Returns true if a file is as it was fetched.
pub fn is_unchanged(path: &Path, fetched: &FetchedFiles) -> bool {
    fetched.get(&path.into()).is_some_and(|before| {
        path.metadata()
            .is_ok_and(|now| before.has_same_content(FileStat::from(&now)))
    })
}

/// Looks for files that pieces have written in the working folder, until it has found some.
#[derive(Default)]
pub struct StraySearch {
    has_found: bool,
    rests_until: Option<Instant>,
}

impl StraySearch {
    /// Lets the next search happen at once, because a written file is about to be removed.
    pub fn end_rest(&mut self) {
        self.rests_until = None;
    }

    /// Returns the first such files. `is_expected` knows those that were fetched or are collected.
    pub fn find_files(&mut self, is_expected: impl Fn(&Path) -> bool) -> Vec<RawText> {
        let began = Instant::now();
        if self.has_found || self.rests_until.is_some_and(|until| began < until) {
            return vec![];
        }

        // Hidden files are caches and settings rather than results.
        let entries = WalkDir::new(".")
            .sort_by_file_name()
            .into_iter()
            .filter_entry(|entry| {
                let name = entry.file_name();
                entry.depth() == 0
                    || !(name.as_encoded_bytes().starts_with(b".") || name == "__pycache__")
            })
            .flatten();

        let files = entries
            .filter(|entry| entry.file_type().is_file())
            .map(|entry| remove_dots(entry.path()));
        let strays: Vec<RawText> = files
            .filter(|path| !is_expected(path))
            .take(MAX_STRAY_FILES)
            .map(|path| path.as_path().into())
            .collect();

        self.has_found = !strays.is_empty();
        // A small folder is searched after every piece.
        self.rests_until = Some(
            Instant::now() + began.elapsed().saturating_sub(Duration::from_millis(1)) * REST_FACTOR,
        );
        strays
    }
}

/// Returns the paths from the working folder that a piece has looked for in vain, and has not created.
pub fn list_sought_files(trace: &PieceTrace, working_folder: &Path) -> Vec<RawText> {
    let writes = [
        Access::Write,
        Access::Append,
        Access::MakeFolder,
        Access::Remove,
    ];
    let uses = trace
        .opening
        .iter()
        .chain([&trace.own])
        .flat_map(|trace| &trace.files);

    let missing =
        uses.filter(|used| used.found.is_none() && !used.has_any(&writes) && !used.path.exists());
    missing
        .filter_map(|used| shorten_path(used, working_folder))
        .filter(|path| {
            !path.iter().any(|name| {
                ["__pycache__", ".git", OBJECT_FOLDER]
                    .iter()
                    .any(|own| name == *own)
            })
        })
        .take(MAX_SOUGHT_FILES)
        .map(|path| path.as_path().into())
        .collect()
}

/// Returns the path of a used file relative to the working folder, or `None` if it lies too far outside.
fn shorten_path(used: &observer::FileUse, working_folder: &Path) -> Option<PathBuf> {
    let steps = if used.is_relative {
        computation::MAX_PARENT_STEPS
    } else {
        0
    };
    let mut folders = working_folder.ancestors().take(steps + 1).enumerate();
    let (steps, rest) =
        folders.find_map(|(steps, folder)| Some((steps, used.path.strip_prefix(folder).ok()?)))?;
    Some(
        std::iter::repeat_n("..", steps)
            .collect::<PathBuf>()
            .join(rest),
    )
}
