//! Notices files of a result that are one file on a disk that ignores case, such as `Rust.txt` and `rust.txt`.

use std::{collections::HashMap, ffi::OsString, io, os::fd::OwnedFd};

use rustix::fs::{AtFlags, Mode, OFlags, openat, statat, unlinkat};
use unicode_normalization::UnicodeNormalization as _;
use xxhash_rust::xxh3::xxh3_64;

use crate::RawText;

/// The paths that were saved so far.
#[derive(Default)]
pub(super) struct Spellings {
    /// Number of paths, by a hash of their spelling in lower case.
    counts: HashMap<u64, u32>,
    /// True if the disk ignores case; unknown until two paths are alike.
    ignores_case: Option<bool>,
}

impl Spellings {
    /// Returns another name for a file in `folder` if it would replace an earlier one.
    pub fn avoid_twin(&mut self, path: &RawText, folder: &OwnedFd) -> io::Result<Option<OsString>> {
        // Such disks also ignore whether an accent is a character of its own.
        let folded = match std::str::from_utf8(&path.0) {
            Ok(text) => text
                .nfd()
                .flat_map(char::to_lowercase)
                .collect::<String>()
                .into_bytes(),
            Err(_) => path.0.to_ascii_lowercase(),
        };
        let count = *self
            .counts
            .entry(xxh3_64(&folded))
            .and_modify(|count| *count += 1)
            .or_insert(1);

        if count > 1 && self.ignores_case.is_none() {
            self.ignores_case = Some(ignores_case(folder)?);
        }
        if count == 1 || self.ignores_case != Some(true) {
            return Ok(None);
        }

        let mut name = OsString::from(path.as_path().file_stem().unwrap_or_default());
        name.push(format!(".case-{count}"));
        path.as_path()
            .extension()
            .into_iter()
            .for_each(|extension| name.extend([".".as_ref(), extension]));
        Ok(Some(name))
    }
}

fn ignores_case(folder: &OwnedFd) -> io::Result<bool> {
    let name = format!(".marea-{}.case", std::process::id());
    drop(openat(
        folder,
        &name,
        OFlags::WRONLY | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC,
        Mode::RUSR | Mode::WUSR,
    )?);
    let is_found = statat(folder, name.to_uppercase(), AtFlags::SYMLINK_NOFOLLOW).is_ok();
    unlinkat(folder, &name, AtFlags::empty())?;
    Ok(is_found)
}
