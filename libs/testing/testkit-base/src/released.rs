//! The data that released versions have stored.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

/// Commits of all releases, one for each stored format.
pub const RELEASES: [&str; 7] = [
    "d982ea0",
    "c98bb28",
    "2d3e3171",
    "7afdc0a7",
    "70dba836",
    "7d283e80",
    LAST_RELEASE,
];
/// The release whose names must keep working.
pub const LAST_RELEASE: &str = "e4e3bf6c";

/// Returns the folder with the data of a released version.
pub fn locate_version(version: &str) -> PathBuf {
    crate::workspace()
        .join("services/marea/tests/released")
        .join(version)
}

/// Unpacks an archive of a released version.
pub fn unpack(archive: &Path, folder: &Path) {
    let unpacked = Command::new("tar")
        .arg("-xzf")
        .arg(archive)
        .arg("-C")
        .arg(folder)
        .status()
        .expect("tar runs");
    assert!(unpacked.success(), "{}", archive.display());
}
