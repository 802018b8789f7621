//! Warns when pieces on a cluster give less than they would on this computer.

use std::path::Component;

use cli_base::ui::escape_controls;
use pieces::{RawText, RunStatus};

/// Maximum number of missed files that get a warning.
const MAX_MISSED_FILES: usize = 10;

/// Remembers which warnings have been given.
#[derive(Default)]
pub(super) struct FileWarnings {
    has_named_strays: bool,
    /// Number of the paths that pieces have looked for and that have been examined.
    examined: usize,
    missed: usize,
}

impl FileWarnings {
    /// Returns the warnings that a status adds.
    pub fn list_new(&mut self, status: &RunStatus) -> Vec<String> {
        let strays = if self.has_named_strays {
            None
        } else {
            status.describe_stray_files()
        };
        if strays.is_some() {
            self.has_named_strays = true;
        }

        let sought = status
            .sought_files
            .iter()
            .skip(self.examined)
            .filter(|path| exists_here(path))
            .take(MAX_MISSED_FILES - self.missed);
        let missed: Vec<String> = sought.map(describe_missed_file).collect();
        self.examined = self.examined.max(status.sought_files.len());
        self.missed += missed.len();

        strays
            .into_iter()
            .chain(missed)
            .map(|text| escape_controls(&text))
            .collect()
    }
}

/// Returns whether `path` is relative, and exists on this computer.
fn exists_here(path: &RawText) -> bool {
    let is_relative = path
        .as_path()
        .components()
        .all(|part| matches!(part, Component::Normal(_) | Component::ParentDir));
    is_relative && path.as_path().file_name().is_some() && path.as_path().exists()
}

fn describe_missed_file(path: &RawText) -> String {
    format!(
        "warning: a piece has looked for {path}, which exists here but was not sent, so its result may differ; add --input {}",
        path.quote()
    )
}
