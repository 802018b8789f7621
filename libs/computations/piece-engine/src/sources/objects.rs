//! `--each s3://…`: one piece per object in a bucket. The crate `buckets` sends the requests.

use pieces::{
    Error, ObjectVersion, Piece, PieceInput, PieceKind, PieceList, Result,
    format::format_count,
    pattern::{expand_braces, is_pattern, matches_key},
    sources::BucketAddress,
};

/// Maximum number of objects of a run.
pub const MAX_OBJECTS: u32 = 1_000_000;
/// Maximum number of patterns that the braces of an address stand for.
const MAX_PATTERNS: usize = 1_000;
/// Maximum number of unusable keys that the warning names.
const MAX_NAMED_KEYS: u64 = 5;

/// Turns the objects of a listing into pieces.
pub struct ObjectLister<'a> {
    address: &'a BucketAddress,
    /// Empty unless the address is a pattern.
    patterns: Vec<Vec<u8>>,
    /// Folder in which the run saves its result.
    saved: Option<String>,
    list: PieceList,
    hidden: u64,
    /// Number of keys that cannot be the names of files, and the first of them.
    odd: (u64, Vec<String>),
}

impl<'a> ObjectLister<'a> {
    /// Begins a list. Objects below `save` are results, and no pieces.
    pub fn new(address: &'a BucketAddress, save: Option<&BucketAddress>) -> Result<Self> {
        let saved = save
            .filter(|save| save.bucket == address.bucket)
            .map(BucketAddress::to_folder);
        let pattern = address.prefix.as_bytes();
        if saved
            .as_ref()
            .is_some_and(|saved| address.to_folder().starts_with(saved))
        {
            let message = "--save names a folder with the objects of --each, so the results would become inputs";
            return Err(Error::invalid(
                message,
                "save them in a folder of their own",
            ));
        }

        let patterns = if is_pattern(pattern) {
            expand_braces(pattern, MAX_PATTERNS).ok_or_else(|| {
                Error::invalid(
                    format!("the braces of {address} stand for too many patterns"),
                    "",
                )
            })?
        } else {
            vec![]
        };

        Ok(Self {
            address,
            patterns,
            saved,
            list: PieceList::new(PieceKind::Objects, MAX_OBJECTS)?,
            hidden: 0,
            odd: (0, vec![]),
        })
    }

    /// Adds an object, unless the address leaves it out. Returns false if the address names no later one.
    pub fn add(&mut self, key: &str, version: ObjectVersion) -> Result<bool> {
        if self.patterns.is_empty()
            && key != self.address.prefix
            && !key.starts_with(&self.address.to_folder())
        {
            return Ok(false);
        }
        if !self.is_wanted(key) {
            return Ok(true);
        }

        let named_parts = self.address.prefix.split_terminator('/').count();
        if self.patterns.is_empty()
            && key
                .split('/')
                .skip(named_parts)
                .any(|part| part.starts_with('.'))
        {
            self.hidden += 1;
            return Ok(true);
        }

        self.list
            .push_with_input(&Piece(vec![key.into()]), Some(&PieceInput::Object(version)))?;
        Ok(key != self.address.prefix)
    }

    /// Notes an object whose key cannot be the name of a file.
    pub fn add_odd(&mut self, key: &str) {
        let is_inside = !self.patterns.is_empty() || key.starts_with(&self.address.to_folder());
        let (count, named) = &self.odd;
        let key_text = format!("{key:?}");
        if is_inside && self.is_wanted(key) && !named.contains(&key_text) {
            let is_named = *count < MAX_NAMED_KEYS;
            self.odd.0 += 1;
            self.odd.1.extend(is_named.then_some(key_text));
        }
    }

    fn is_wanted(&self, key: &str) -> bool {
        let is_saved = self
            .saved
            .as_ref()
            .is_some_and(|saved| key.starts_with(saved));
        !is_saved
            && (self.patterns.is_empty()
                || self
                    .patterns
                    .iter()
                    .any(|pattern| matches_key(pattern, key)))
    }

    /// Returns true until an object is a piece.
    pub fn is_empty(&self) -> bool {
        self.list.count() == 0
    }

    /// Returns the pieces. Fails if there is none.
    pub fn finish(mut self) -> Result<PieceList> {
        let (count, named) = &self.odd;
        let odd = (*count > 0).then(|| {
            let more = if *count > MAX_NAMED_KEYS { ", …" } else { "" };
            format!(
                "left out {} whose key has an empty part, `.`, `..` or a control character: {}{more}; copy such objects to other keys",
                format_count(*count, "object"),
                named.join(", ")
            )
        });
        if self.is_empty() {
            return Err(Error::invalid(
                format!("--each: {} has no objects", self.address),
                odd.unwrap_or_default(),
            ));
        }

        self.list
            .notes
            .extend(odd.map(|text| format!("warning: --each: {text}")));
        let hidden = format_count(self.hidden, "hidden object");
        self.list
            .notes
            .extend((self.hidden > 0).then(|| format!("--each: left out {hidden}")));
        Ok(self.list)
    }
}
