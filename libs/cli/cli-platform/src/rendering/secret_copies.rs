//! Finds the places outside Secrets to which a chart copies their values. The server hides and encrypts them. Pure.

use std::{collections::HashSet, ops::Range};

use bstr::ByteSlice as _;
use cli_base::failure::Failure;
use manifests::{Place, SecretCopies, annotations::SECRET_COPIES, list_places};
use serde_json::Value;

use super::{
    lookups::{Lookups, MIN_MASKED_LENGTH},
    objects::{
        is_checksum, is_secret, list_encoded_words, list_forms, name_object, read_text,
        set_annotation,
    },
};

/// Fields that identify an object, and that nothing can hide.
const IDENTITY: [&str; 4] = [
    "/apiVersion",
    "/kind",
    "/metadata/name",
    "/metadata/namespace",
];

/// Bytes that a text must share with a value to count as a part of it. Shorter pieces match too much by chance.
const PIECE_LENGTH: usize = 6;

/// Values that are secret in a rendering, and the evidence of where they go.
pub(super) struct CopyFinder<'a> {
    pub lookups: &'a Lookups,
    /// Values that are secret wherever they occur.
    pub values: Vec<&'a [u8]>,
    /// The objects of the first rendering, of the second, and of one with stand-ins for the values that `lookup` has
    /// read. The last are null if the chart refuses these.
    pub renderings: [&'a [Value]; 3],
    /// The objects if `lookup` finds no Secret. `None` if the stand-ins show every place, or if the chart fails.
    pub without_secrets: Option<&'a [Value]>,
}

/// Returns true if another rendering lacks a place outside the Secrets.
pub(super) fn lacks_places(objects: &[Value], others: &[Value]) -> bool {
    objects.iter().zip(others).any(|(object, other)| {
        let mut places = list_places(object).into_iter();
        !is_secret(object) && places.any(|place| other.pointer(&place.pointer).is_none())
    })
}

impl CopyFinder<'_> {
    /// Adds the annotation to each object with a copy.
    ///
    /// # Errors
    /// If a value is part of a name or a key.
    pub(super) fn mark_copies(&self, objects: &mut [Value]) -> Result<(), Failure> {
        let read_values = self.lookups.list_read_values();
        if self.values.is_empty() && read_values.is_empty() {
            return Ok(());
        }

        let pieces: HashSet<_> = read_values
            .iter()
            .flat_map(|(_, value)| value.windows(PIECE_LENGTH))
            .collect();

        for (index, object) in objects.iter_mut().enumerate() {
            self.refuse_names(index)?;
            if is_secret(object) {
                continue;
            }

            let mut copies = SecretCopies::default();
            for place in list_places(object) {
                if IDENTITY.contains(&place.pointer.as_str()) {
                    continue;
                }
                let text = object
                    .pointer(&place.pointer)
                    .and_then(Value::as_str)
                    .unwrap_or_default();
                if self.may_have_piece(index, object, &place, &pieces) {
                    copies.add(&place, text, vec![]);
                } else if let Some(parts) =
                    self.find_secret_parts(index, object, &place, &read_values)
                {
                    copies.add(&place, text, parts);
                }
            }
            if let Some(marks) = copies.encode() {
                set_annotation(object, SECRET_COPIES, marks);
            }
        }
        Ok(())
    }

    fn refuse_names(&self, index: usize) -> Result<(), Failure> {
        let [first, _, disguised] = self.renderings.map(|objects| &objects[index]);
        let places = list_places(disguised).into_iter().map(|place| place.path);
        if !places
            .chain([name_object(disguised)])
            .any(|name| self.lookups.quotes_stand_in(name.as_bytes()))
        {
            return Ok(());
        }

        Err(Failure::failed(format!(
            "nothing was sent, because the chart copies the value of a Secret into a name or a key of a {}, where \
             Marea cannot hide it; set that name with --values",
            first["kind"].as_str().unwrap_or_default()
        )))
    }

    /// Returns true if a text may be cut out of a value, such as a password out of a JSON document. Stand-ins do not show
    /// that if the chart fails with them, or leaves the place out. Then only a text that needs no Secret is open.
    fn may_have_piece(
        &self,
        index: usize,
        object: &Value,
        place: &Place,
        pieces: &HashSet<&[u8]>,
    ) -> bool {
        if self.renderings[2][index].pointer(&place.pointer).is_some() {
            return false;
        }
        if let Some(others) = self.without_secrets {
            let first = self.renderings[0][index].pointer(&place.pointer);
            return others[index].pointer(&place.pointer) != first;
        }

        let text = read_text(object, &place.pointer).unwrap_or_default();
        let has_piece = |text: &[u8]| text.windows(PIECE_LENGTH).any(|own| pieces.contains(own));
        has_piece(&text)
            || list_encoded_words(&text)
                .into_iter()
                .any(|(_, decoded)| has_piece(&decoded))
    }

    /// Returns `None` if nothing at this place is secret, and no parts if everything is.
    fn find_secret_parts(
        &self,
        index: usize,
        object: &Value,
        place: &Place,
        read_values: &[(String, Vec<u8>)],
    ) -> Option<Vec<Range<usize>>> {
        let [first, again, disguised] = self
            .renderings
            .map(|objects| objects[index].pointer(&place.pointer));
        let disguised_text =
            read_text(&self.renderings[2][index], &place.pointer).unwrap_or_default();
        let mut values = self.values.clone();
        values.retain(|value| value.len() >= MIN_MASKED_LENGTH);

        let is_changed =
            first == again && first != disguised && !self.lookups.differs_by_time(first, disguised);
        if disguised.is_none() {
            let read = read_values.iter().map(|(_, value)| value.trim_ascii());
            values.extend(read.filter(|value| value.len() >= MIN_MASKED_LENGTH));
        } else if self.lookups.quotes_stand_in(&disguised_text) || is_changed {
            let mut restored = disguised_text;
            for (stand_in, value) in read_values {
                for (own, real) in list_forms(stand_in.as_bytes())
                    .iter()
                    .zip(list_forms(value))
                {
                    if restored.contains_str(own) && !value.is_empty() {
                        values.push(value);
                    }
                    restored = restored.replace(own, real);
                }
            }
            // Otherwise the chart has converted the value.
            let is_plain_copy =
                read_text(&self.renderings[0][index], &place.pointer) == Some(restored);
            if !is_plain_copy && !is_checksum(object, place) {
                return Some(vec![]);
            }
        }

        let text = read_text(object, &place.pointer)?;
        let mut parts = vec![];
        for (word, decoded) in list_encoded_words(&text) {
            if values.iter().any(|value| decoded.contains_str(value)) {
                parts.push(word);
            }
        }
        for form in values.into_iter().flat_map(list_forms) {
            parts.extend(text.find_iter(&form).map(|start| start..start + form.len()));
        }
        if parts.is_empty() {
            None
        } else if place.pointer.starts_with("/binaryData/") {
            Some(vec![])
        } else {
            Some(parts)
        }
    }
}
