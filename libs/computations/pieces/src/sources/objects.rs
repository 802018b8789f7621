//! `--each s3://…`: one piece per object in a bucket. The crate `buckets` sends the requests.

use std::{fmt, str::FromStr};

use crate::{
    Error, ObjectVersion, Piece, PieceInput, PieceKind, PieceList, Result,
    format::format_count,
    pattern::{expand_braces, is_pattern, matches_key},
};

/// Maximum number of objects of a run.
pub const MAX_OBJECTS: u32 = 1_000_000;
/// Longest key in S3.
const MAX_KEY_BYTES: usize = 1_024;
/// Maximum number of patterns that the braces of an address stand for.
const MAX_PATTERNS: usize = 1_000;
const SCHEME: &str = "s3://";

/// Place in a bucket: `s3://BUCKET/PREFIX`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketAddress {
    /// Name of the bucket.
    pub bucket: String,
    /// Beginning of the keys, or a pattern; may be empty.
    pub prefix: String,
}

impl BucketAddress {
    /// Returns true if a path on the command line is meant as an address, even with a wrong scheme.
    pub fn is_meant(path: &std::path::Path) -> bool {
        let text = path.to_string_lossy();
        let is_scheme = |scheme: &str| !scheme.is_empty() && scheme.chars().all(|c| c.is_ascii_alphanumeric());
        text.starts_with("s3:/") || text.split_once("://").is_some_and(|(scheme, _)| is_scheme(scheme))
    }

    /// Returns the prefix as a folder: empty, or with a slash at its end.
    pub fn to_folder(&self) -> String {
        let folder = self.prefix.trim_end_matches('/');
        if folder.is_empty() { String::new() } else { format!("{folder}/") }
    }

    /// Returns the beginnings of keys to list, until one of them gives objects: a folder comes before an object of
    /// its name.
    pub fn list_prefixes(&self) -> Vec<String> {
        match self.prefix.find(['*', '?', '[', '{']) {
            Some(wildcard) => vec![self.prefix[..wildcard].to_owned()],
            None if self.to_folder() == self.prefix => vec![self.prefix.clone()],
            None => vec![self.to_folder(), self.prefix.clone()],
        }
    }
}

impl FromStr for BucketAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let rest = text.strip_prefix(SCHEME).unwrap_or_default();
        let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let is_name = bucket.starts_with(|c: char| c.is_ascii_alphanumeric())
            && bucket.len() <= 255
            && bucket.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        let folder = prefix.strip_suffix('/').unwrap_or(prefix);
        let has_odd_part = !prefix.is_empty() && folder.split('/').any(|part| matches!(part, "" | "." | ".."));
        if !is_name || has_odd_part || prefix.len() > MAX_KEY_BYTES || prefix.contains(char::is_control) {
            return Err("expected an address such as s3://bucket/folder, without `..` or an empty part".to_owned());
        }
        Ok(Self { bucket: bucket.to_owned(), prefix: prefix.to_owned() })
    }
}

impl fmt::Display for BucketAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{SCHEME}{}/{}", self.bucket, self.prefix)
    }
}

/// Turns the objects of a listing into pieces.
pub struct ObjectLister<'a> {
    address: &'a BucketAddress,
    /// Empty unless the address is a pattern.
    patterns: Vec<Vec<u8>>,
    /// Folder in which the run saves its result.
    saved: Option<String>,
    list: PieceList,
    hidden: u64,
}

impl<'a> ObjectLister<'a> {
    /// Begins a list. Objects below `save` are results, and no pieces.
    pub fn new(address: &'a BucketAddress, save: Option<&BucketAddress>) -> Result<Self> {
        let saved = save.filter(|save| save.bucket == address.bucket).map(BucketAddress::to_folder);
        let pattern = address.prefix.as_bytes();
        if saved.as_ref().is_some_and(|saved| address.to_folder().starts_with(saved)) {
            let message = "--save names a folder with the objects of --each, so the results would become inputs";
            return Err(Error::invalid(message, "save them in a folder of their own"));
        }
        let too_many = || Error::invalid(format!("the braces of {address} stand for too many patterns"), "");
        let patterns =
            if is_pattern(pattern) { expand_braces(pattern, MAX_PATTERNS).ok_or_else(too_many)? } else { vec![] };
        Ok(Self { address, patterns, saved, list: PieceList::new(PieceKind::Objects, MAX_OBJECTS)?, hidden: 0 })
    }

    /// Adds an object, unless the address leaves it out. Returns false if the address names no later one.
    pub fn add(&mut self, key: &str, version: ObjectVersion) -> Result<bool> {
        if self.patterns.is_empty() && key != self.address.prefix && !key.starts_with(&self.address.to_folder()) {
            return Ok(false);
        }
        let is_saved = self.saved.as_ref().is_some_and(|saved| key.starts_with(saved));
        let is_named = self.patterns.is_empty() || self.patterns.iter().any(|pattern| matches_key(pattern, key));
        if is_saved || !is_named {
            return Ok(true);
        }
        let named_parts = self.address.prefix.split_terminator('/').count();
        if self.patterns.is_empty() && key.split('/').skip(named_parts).any(|part| part.starts_with('.')) {
            self.hidden += 1;
            return Ok(true);
        }
        self.list.push_with_input(&Piece(vec![key.into()]), Some(&PieceInput::Object(version)))?;
        Ok(key != self.address.prefix)
    }

    /// Returns true until an object is a piece.
    pub fn is_empty(&self) -> bool {
        self.list.count() == 0
    }

    /// Returns the pieces. Fails if there is none.
    pub fn finish(mut self) -> Result<PieceList> {
        if self.is_empty() {
            return Err(Error::invalid(format!("--each: {} has no objects", self.address), ""));
        }
        let hidden = format_count(self.hidden, "hidden object");
        self.list.notes.extend((self.hidden > 0).then(|| format!("--each: left out {hidden}")));
        Ok(self.list)
    }
}
