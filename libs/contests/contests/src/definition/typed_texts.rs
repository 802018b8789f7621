//! Texts that people type into a field without `values`: which ones are the same, renamed or removed.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
};

use sha2::{Digest as _, Sha256};

use super::{BallotField, Definition, FieldType, choices::ChoiceIndex};
use crate::spelling::{fold_typed, normalized, straighten_quotes};

/// Maximum number of renamed texts of such a field, and of removed ones. They must fit into a contest's file.
pub const MAX_EDITED_TEXTS: usize = 500;
/// Begins an item of `removed` that is the digest of a text, so that readers of the definition do not see the text.
const DIGEST_PREFIX: &str = "sha256:";

/// Index of the `renamed` and `removed` of such a field.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct TypedTexts {
    /// Current names, by the [comparable form](BallotField::to_comparable) of themselves and of earlier names.
    current_names: HashMap<String, String>,
    /// Digests of the removed texts.
    removed: HashSet<String>,
    /// For a field with `values`, the index of these instead.
    pub(super) choices: ChoiceIndex,
}

impl TypedTexts {
    pub(super) fn index(field: &BallotField) -> Self {
        if !field.is_typed() {
            return Self {
                choices: ChoiceIndex::new(field),
                ..Self::default()
            };
        }

        let names = field
            .renamed
            .iter()
            .flat_map(|(old, new)| [(old, new), (new, new)]);
        Self {
            current_names: names
                .map(|(name, new)| (field.to_comparable(name).into_owned(), new.clone()))
                .collect(),
            removed: field
                .removed
                .iter()
                .map(|item| field.to_removed_item(item))
                .collect(),
            choices: ChoiceIndex::default(),
        }
    }

    pub(super) fn find_current_name(&self, field: &BallotField, text: &str) -> Option<&str> {
        if self.current_names.is_empty() {
            return None;
        }
        self.current_names
            .get(&*field.to_comparable(text))
            .map(String::as_str)
    }

    pub(super) fn is_removed(&self, field: &BallotField, text: &str) -> bool {
        !self.removed.is_empty()
            && field
                .list_digests(text)
                .iter()
                .any(|digest| self.removed.contains(digest))
    }
}

impl Definition {
    /// Returns this definition as contests from 0.7.0 on read it: `ignore_case` also makes typographic quotes and dashes
    /// equal plain ones. The contest's records say whether that applies, so that earlier results and revisions stay.
    #[must_use]
    pub fn with_plain_quotes(mut self) -> Self {
        for field in self
            .fields
            .iter_mut()
            .filter(|field| field.merges_spellings())
        {
            field.has_plain_quotes = true;
            field.typed = TypedTexts::index(field);
        }
        self
    }

    /// Returns true if [`Definition::with_plain_quotes`] has changed it.
    pub fn has_plain_quotes(&self) -> bool {
        self.fields.iter().any(|field| field.has_plain_quotes)
    }
}

fn hash_text(text: &str, folds: bool) -> String {
    let form = if folds {
        fold_typed(text).into()
    } else {
        normalized(text)
    };
    let hash: [u8; 32] = Sha256::new()
        .chain_update([u8::from(folds)])
        .chain_update(&*form)
        .finalize()
        .into();
    format!(
        "{DIGEST_PREFIX}{:032x}",
        u128::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
    )
}

fn is_digest(item: &str) -> bool {
    item.strip_prefix(DIGEST_PREFIX)
        .is_some_and(|hex| hex.len() == 32 && hex.bytes().all(|b| b.is_ascii_hexdigit()))
}

impl BallotField {
    /// Returns true for a text field without `values`.
    pub fn is_typed(&self) -> bool {
        matches!(&self.field_type, FieldType::Text { values, .. } if values.is_empty())
    }

    /// Returns true if typed texts that differ in letter case or spacing are one text.
    pub fn merges_spellings(&self) -> bool {
        self.ignores_case && self.is_typed()
    }

    /// Returns the form in which texts of this field are compared.
    pub fn to_comparable<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if self.merges_spellings() {
            fold_typed(&self.unify_quotes(text)).into()
        } else {
            normalized(text)
        }
    }

    fn unify_quotes<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if self.has_plain_quotes {
            straighten_quotes(text)
        } else {
            text.into()
        }
    }

    /// Returns all digests that may hide a text, because `ignore_case` may have changed since its removal.
    fn list_digests(&self, text: &str) -> [String; 3] {
        [
            hash_text(text, false),
            hash_text(text, true),
            hash_text(&self.unify_quotes(text), true),
        ]
    }

    /// Returns the item of `removed` that hides a typed text.
    pub(crate) fn hash_removed_text(&self, text: &str) -> String {
        hash_text(&self.unify_quotes(text), self.ignores_case)
    }

    /// Returns the digest that an item of `removed` is, or stands for.
    fn to_removed_item(&self, item: &str) -> String {
        if is_digest(item) {
            item.to_owned()
        } else {
            self.hash_removed_text(item)
        }
    }

    /// Adds the removals that commands have made in an earlier revision, and its renames unless this field has its own.
    /// Returns true if there were any to add.
    pub(crate) fn keep_edits_of(&mut self, earlier: &Self) -> bool {
        let before = self.removed.len() + self.renamed.len();
        let lost: Vec<_> = earlier
            .removed
            .iter()
            .filter(|item| is_digest(item) && !self.removed.contains(item))
            .collect();
        self.removed.extend(lost.into_iter().cloned());
        if self.renamed.is_empty() {
            self.renamed.clone_from(&earlier.renamed);
        }
        self.removed.len() + self.renamed.len() > before
    }

    /// Returns true if this item of `removed` hides a typed text.
    pub(crate) fn hides_text(&self, item: &str, text: &str) -> bool {
        self.list_digests(text)
            .contains(&self.to_removed_item(item))
    }
}
