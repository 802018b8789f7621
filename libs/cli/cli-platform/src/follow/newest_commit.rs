//! The commit that a check is about.

use std::sync::Arc;

use super::{check::EarlierWave, siblings::Siblings, snapshot::Head, source_versions::Versions};

/// Newest commit of a task's branch, with what the round knows about the repository.
pub(super) struct NewestCommit {
    pub versions: Versions,
    /// True if somebody has approved these versions.
    pub is_approved: bool,
    /// Application that has to become healthy before new files are sent.
    pub earlier_wave: Option<EarlierWave>,
    /// False if the command has no repository, so that the commit means nothing to people.
    pub has_repository: bool,
    /// Commit with the file of the Application.
    pub definitions: Option<Arc<Head>>,
    pub siblings: Arc<Siblings>,
}
