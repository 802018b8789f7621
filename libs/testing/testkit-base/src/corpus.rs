//! Test data outside the repository.

use std::path::{Path, PathBuf};

use crate::programs::report_skipped;

/// Returns the root of the workspace.
///
/// # Panics
/// Never, because this crate is three folders below the root.
pub fn workspace() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3);
    root.expect("this crate is three folders below the workspace's root")
        .to_owned()
}

/// Returns the folder of real manifests from other projects, which is next to the workspace. Returns `None`, and
/// reports a skipped test, if it is missing.
///
/// # Panics
/// If it is missing and `CI=true`.
pub fn corpus() -> Option<PathBuf> {
    let folder = workspace().join("../shared/corpus");
    if !folder.is_dir() {
        report_skipped(
            "missing: the corpus of real manifests (../shared/corpus, next to the workspace)",
        );
        return None;
    }
    folder.canonicalize().ok()
}
