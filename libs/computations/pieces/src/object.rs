//! An object of a bucket as the input of a piece: its version, and the path of its copy.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::RawText;

/// Folder in the working folder, with one folder per bucket.
pub const OBJECT_FOLDER: &str = ".marea-s3";

/// State of an object when its piece was listed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectVersion {
    /// Size.
    pub bytes: u64,
    /// Its ETag; without one, the time of its last change.
    pub tag: String,
}

/// Returns the path of an object's copy.
pub fn locate_copy(bucket: &str, key: &RawText) -> PathBuf {
    Path::new(OBJECT_FOLDER).join(bucket).join(key.as_path())
}

/// Returns the key if a path is that of a copy, or else the path.
pub(crate) fn restore_key(path: &[u8]) -> &[u8] {
    let below = path
        .strip_prefix(OBJECT_FOLDER.as_bytes())
        .and_then(|rest| rest.strip_prefix(b"/"));
    below.map_or(path, |below| {
        below.splitn(2, |byte| *byte == b'/').nth(1).unwrap_or(b".")
    })
}
