//! Finds the places outside Secrets to which a chart copies their values. The server hides and encrypts them. Pure.

use std::ops::Range;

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

/// Values that are secret in a rendering, and the evidence of where they go.
pub(super) struct CopyFinder<'a> {
    pub lookups: &'a Lookups,
    /// Values that are secret wherever they occur.
    pub values: Vec<&'a [u8]>,
    /// The objects of the first rendering, of the second, and of one with stand-ins for the values that `lookup` has
    /// read. The last are null if the chart refuses these.
    pub renderings: [&'a [Value]; 3],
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
                if let Some(parts) = self.find_secret_parts(index, object, &place, &read_values) {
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
