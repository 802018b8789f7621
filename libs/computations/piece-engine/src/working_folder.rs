//! The other name of the working folder.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

/// Returns the working folder as `PWD` has it, if that leads through a link.
pub(crate) fn find_logical_folder() -> Option<PathBuf> {
    let identify = |path: &Path| {
        fs::metadata(path)
            .ok()
            .map(|about| (about.dev(), about.ino()))
    };
    let folder = PathBuf::from(std::env::var_os("PWD")?);
    let is_other = folder.is_absolute() && std::env::current_dir().is_ok_and(|real| real != folder);
    Some(folder).filter(|folder| is_other && identify(folder) == identify(Path::new(".")))
}
