//! The data that released versions have stored.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// Returns the folder with the data and the interfaces of a released version.
pub fn locate_version(version: &str) -> PathBuf {
    crate::workspace().join("services/marea/tests/released").join(version)
}

/// Unpacks an archive of a released version.
pub fn unpack(archive: &Path, folder: &Path) {
    let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(folder).status().expect("tar runs");
    assert!(unpacked.success(), "{}", archive.display());
}
