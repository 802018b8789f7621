//! Chooses the servers of a computation that names none.

use std::collections::BTreeSet;

use task_model::{SourceFile, TaskServer};

use crate::{
    Computation, DEFAULT_NEEDS,
    manifest_files::identify_run,
    manifest_reader::{read_last_needs, read_last_start},
    part::read_parts,
};

impl Computation {
    /// Chooses servers if the computation names none: those in `offered`, and in any case the default ones.
    ///
    /// If `last`, the manifests of the last successful run, has the same programs, settings and input files, its
    /// servers stay, because others would make everything run again.
    pub fn choose_needs(
        self,
        offered: impl IntoIterator<Item = TaskServer>,
        last: &[SourceFile],
    ) -> Self {
        if self.needs.is_some() {
            return self;
        }
        let needs: BTreeSet<TaskServer> = offered.into_iter().chain(DEFAULT_NEEDS).collect();
        let unchanged = self.find_unchanged_needs(last).filter(|unchanged| {
            unchanged.is_subset(&needs)
                && DEFAULT_NEEDS
                    .iter()
                    .all(|server| unchanged.contains(server))
        });
        Self {
            needs: Some(unchanged.unwrap_or(needs)),
            ..self
        }
    }

    /// Returns the servers of the last run if this one would have the same result.
    fn find_unchanged_needs(&self, last: &[SourceFile]) -> Option<BTreeSet<TaskServer>> {
        let (last_run, _) = read_last_start(last)?;
        // The caller reports the problems when it writes the manifests.
        let parts = read_parts(self, &mut vec![])?;
        if identify_run(self, &parts) == last_run {
            read_last_needs(last)
        } else {
            None
        }
    }
}
