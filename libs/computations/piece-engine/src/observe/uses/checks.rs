//! Finds the processes that compare the times of files to decide what to build again, as `make` does.

use std::collections::{HashMap, HashSet};

use observer::{FileKind, FileUse};
use pieces::RawText;

use crate::observe::{hash_quickly, places::Places};

/// The files whose times such processes have compared.
#[derive(Default)]
pub(in crate::observe) struct TimeChecks {
    /// By a hash of the path, as records have it.
    checks: HashMap<u64, TimeCheck>,
}

#[derive(Clone, Copy)]
pub(in crate::observe) struct TimeCheck {
    /// The process that has compared the time.
    pub process: i32,
    /// True if another process has opened the file.
    pub is_read: bool,
}

impl TimeChecks {
    /// A process counts if it has inspected an existing file, and another process has then written that file.
    pub(super) fn new(uses: &[FileUse], places: &Places) -> Self {
        let builders: HashSet<i32> = uses
            .iter()
            .filter(|used| {
                used.before.is_some_and(|stat| stat.kind == FileKind::File)
                    && used.writer.is_some()
                    && used.writer != used.inspector
            })
            .filter_map(|used| used.inspector)
            .collect();
        if builders.is_empty() {
            return Self::default();
        }

        // A file that the process reads itself is a script or a setting, whose time it hardly compares.
        let mut checks = HashMap::new();
        for used in uses.iter().filter(|used| used.inspector != used.reader) {
            if let Some(process) = used.inspector.filter(|process| builders.contains(process)) {
                let check = TimeCheck {
                    process,
                    is_read: used.reader.is_some(),
                };
                checks.insert(hash_quickly(&places.shorten(&used.path)), check);
            }
        }
        Self { checks }
    }

    /// Takes a normalized path.
    pub fn find(&self, path: &RawText) -> Option<TimeCheck> {
        self.checks.get(&hash_quickly(path)).copied()
    }
}
