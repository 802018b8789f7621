//! Uploads: the files of a computation, in parts that are named by their content.

use std::{
    collections::{BTreeMap, HashSet},
    path::Component,
};

use pieces::{
    RawText,
    format::{format_bytes, format_number},
    packages::MAX_REQUIREMENTS_BYTES,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// Size of each part of a file except the last.
pub const PART_BYTES: u64 = 4 << 20;
/// Maximum number of files of an upload. Their list is the body of one request.
pub const MAX_UPLOAD_FILES: u32 = 40_000;
/// Maximum number of `..` at the beginning of a path.
pub const MAX_PARENT_STEPS: usize = 16;
/// Maximum length of a path, so that it is valid below a worker's folder.
const MAX_PATH_BYTES: usize = 3_000;

/// Purpose of an uploaded file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum FileRole {
    /// Input of one piece. The pieces have the order of these files.
    Each,
    /// Has one piece per line.
    Lines,
    /// Table with a heading, in UTF-8, with one piece per row.
    Rows,
    /// Plain text, with one piece per chunk.
    Chunks,
    /// Needed by all commands. If it changes, all pieces run again.
    Input,
    /// Like `input`, but Marea has found it: a script loads it, or it is a part of a word of the command.
    Source,
    /// Needed only by `split` or `join`.
    Tool,
    /// Python packages for all commands, as in `requirements.txt`.
    Requirements,
    /// Needed by the pieces that name it, in a value or with a filled placeholder. If it changes, only they run again.
    Named,
    /// Needed by all calls of `marea.Pool`. The values of the pieces have its hash, so reuse ignores the file itself.
    Attached,
}

impl FileRole {
    /// Returns true if files of this role give the pieces.
    pub fn gives_pieces(self) -> bool {
        matches!(self, Self::Each | Self::Lines | Self::Rows | Self::Chunks)
    }
}

/// File of an upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct UploadFile {
    /// Path from the working folder; a list of bytes if it is not UTF-8.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    pub path: RawText,
    /// Purpose.
    pub role: FileRole,
    /// Size.
    pub bytes: u64,
    /// True if it may be executed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub executable: bool,
    /// SHA-256 of each 4 MiB, in hexadecimal digits.
    pub parts: Vec<String>,
}

/// The files of a computation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct FileUpload {
    /// At most 40,000 files.
    pub files: Vec<UploadFile>,
}

/// State of an upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct UploadState {
    /// Id, which depends only on the list of files.
    pub id: String,
    /// Parts that the tenant has not sent yet.
    pub missing: Vec<String>,
    /// Role of the files that give the pieces, if there are any.
    pub source: Option<FileRole>,
    /// True if a file has the role `requirements`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_requirements: bool,
    /// Space that the tenant has left when the upload is complete.
    pub free_bytes: u64,
}

/// Returns the name of a part, or the id of an encoded upload.
pub fn digest_bytes(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

/// Returns true if a text could be a result of [`digest_bytes`].
pub fn is_digest(text: &str) -> bool {
    text.len() == 64
        && text
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

impl UploadFile {
    /// Returns the number of `..` at the beginning of the path.
    pub fn count_parent_steps(&self) -> usize {
        self.path
            .as_path()
            .components()
            .take_while(|part| *part == Component::ParentDir)
            .count()
    }

    fn find_fault(&self) -> Option<String> {
        let steps = self.count_parent_steps();
        let mut names = self
            .path
            .0
            .split(|byte| *byte == b'/')
            .skip(steps)
            .peekable();
        let is_plain =
            names.peek().is_some() && names.all(|name| !matches!(name, b"" | b"." | b".."));
        if !is_plain
            || steps > MAX_PARENT_STEPS
            || self.path.0.contains(&0)
            || self.path.0.len() > MAX_PATH_BYTES
        {
            return Some(format!(
                "is not a relative path of at most {} bytes",
                format_number(MAX_PATH_BYTES as u64)
            ));
        }

        let has_parts = self.parts.len() as u64 == self.bytes.div_ceil(PART_BYTES)
            && self.parts.iter().all(|part| is_digest(part));
        (!has_parts).then(|| {
            format!(
                "needs the SHA-256 of each {} in `parts`",
                format_bytes(PART_BYTES)
            )
        })
    }
}

impl FileUpload {
    /// Returns the files with a role.
    pub fn select(&self, role: FileRole) -> impl Iterator<Item = &UploadFile> {
        self.files.iter().filter(move |file| file.role == role)
    }

    /// Returns the role of the files that give the pieces.
    pub fn find_source(&self) -> Option<FileRole> {
        self.files
            .iter()
            .map(|file| file.role)
            .find(|role| role.gives_pieces())
    }

    /// Returns the file with the Python packages.
    pub fn find_requirements(&self) -> Option<&UploadFile> {
        self.select(FileRole::Requirements).next()
    }

    /// Returns the size of each part, by its name.
    pub fn list_parts(&self) -> BTreeMap<&str, u64> {
        let mut parts = BTreeMap::new();
        for file in &self.files {
            let sizes = (0..).map(|at| PART_BYTES.min(file.bytes.saturating_sub(at * PART_BYTES)));
            for (part, bytes) in file.parts.iter().zip(sizes) {
                // A wrong size cannot make a part count as smaller than another file says.
                let known = parts.entry(part.as_str()).or_default();
                *known = bytes.max(*known);
            }
        }
        parts
    }

    /// Checks the list, and describes its first fault.
    pub fn find_fault(&self) -> Option<String> {
        if self.files.len() > MAX_UPLOAD_FILES as usize {
            return Some(format!(
                "there are more than {} files; pack them into archives",
                format_number(MAX_UPLOAD_FILES)
            ));
        }

        let mut seen = HashSet::new();
        for file in &self.files {
            if let Some(fault) = file.find_fault() {
                return Some(format!("`{}` {fault}", file.path));
            }
            if !seen.insert((&file.path, file.role)) {
                return Some(format!("`{}` is listed twice", file.path));
            }
        }

        let count = |role| self.select(role).count();
        if count(FileRole::Requirements) > 1
            || self
                .find_requirements()
                .is_some_and(|file| file.bytes > MAX_REQUIREMENTS_BYTES as u64)
        {
            return Some("expected one file as `requirements`, of at most 1 MiB".to_owned());
        }

        let sources = count(FileRole::Each).min(1)
            + count(FileRole::Lines)
            + count(FileRole::Rows)
            + count(FileRole::Chunks);
        (sources > 1).then(|| {
            "expected one source of pieces: files as `each`, or one file as `lines`, `rows` or `chunks`".to_owned()
        })
    }
}
