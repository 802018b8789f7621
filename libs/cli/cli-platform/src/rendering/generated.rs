//! Gives the values that a chart generates in each rendering their live values, in all their copies. Pure.
//!
//! A text that differs between two renderings has generated *parts*. Short texts come first, so that a password is
//! known by the time that it is found within an address.

mod parts;
pub(super) mod recipes;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use bstr::ByteSlice as _;
use cli_base::failure::Failure;
use jiff::Timestamp;
use manifests::{
    Place, REDACTED,
    annotations::{KEEP_VALUES, REPLACE_VALUES},
    is_never_updated, list_places,
};
use serde_json::Value;
use task_model::api::{LookupAnswer, Withheld};

use self::parts::{find_parts, is_hash, locate_parts, replace_value, sort_bytes};
use super::lookups::FOREIGN_SECRET;
use super::objects::{
    add_to_annotation, escape_for_query, find_key, is_annotation, is_secret, mark_generated,
    name_object, read_text, read_text_by_path, write_text,
};
use crate::options::RegenerateTarget;

/// Live objects by the index of the rendered one.
pub(super) type LiveObjects = BTreeMap<usize, LookupAnswer>;

/// Text that differs between two renderings.
pub(super) struct VaryingText {
    /// Index of the object.
    pub object: usize,
    pub place: Place,
    /// `Kind/name` of the object.
    name: String,
    /// Key of a ConfigMap or Secret.
    key: Option<String>,
    role: Role,
    is_secret: bool,
    text: Vec<u8>,
    again: Vec<u8>,
    live: LiveText,
    /// True if the live object is not the task's.
    is_foreign: bool,
    is_regenerated: bool,
    is_never_updated: bool,
    /// Indexes of the parts that it has or copies.
    parts: Vec<usize>,
}

/// In the order in which the texts are handled.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    /// A name or a label. It is random so that the object is a new one.
    Identity,
    /// Its parts are kept.
    Value,
    /// A field of a Job or a Pod, which runs once.
    SingleRun,
    /// It is random so that pods restart.
    Annotation,
}

enum LiveText {
    Absent,
    /// It exists, but the token may not read it.
    Unread,
    Known(Vec<u8>),
}

/// Generated part of a text.
struct Part {
    /// Index of the text in which it was found first.
    text: usize,
    /// Index of its line in the text that is sent.
    line: usize,
    /// Its versions in the two renderings.
    versions: [Vec<u8>; 2],
    /// The version that is sent.
    value: Vec<u8>,
    origin: Origin,
    is_hash: bool,
}

/// Where the value of a part comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    /// The first rendering, because there is no live value.
    New,
    /// The first rendering, because of `--regenerate`.
    Regenerated,
    Live,
    /// The server inserts the live value, which the command line does not have.
    Server,
}

/// The generated values of a rendering.
#[derive(Default)]
pub(super) struct GeneratedValues {
    pub texts: Vec<VaryingText>,
    parts: Vec<Part>,
}

impl GeneratedValues {
    /// Finds the texts that differ in `again`, which has the same objects from a second rendering.
    pub(super) fn find(objects: &[Value], again: &[Value]) -> Self {
        let mut texts = vec![];
        for (index, (object, other)) in objects.iter().zip(again).enumerate() {
            if object == other {
                continue;
            }
            // The function `keys` returns a random order, so a text may only have moved.
            let other_texts: BTreeSet<_> = list_places(other)
                .iter()
                .filter_map(|place| Some(sort_bytes(&read_text(other, &place.pointer)?)))
                .collect();

            for place in list_places(object) {
                if let Some((text, again)) =
                    read_text(object, &place.pointer).zip(read_text(other, &place.pointer))
                    && !other_texts.contains(&sort_bytes(&text))
                {
                    texts.push(VaryingText::new(index, object, place, text, again));
                }
            }
        }
        Self {
            texts,
            parts: vec![],
        }
    }

    /// Returns the indexes of the objects whose live versions [`Self::keep`] needs.
    pub(super) fn list_objects(&self) -> BTreeSet<usize> {
        let values = self.texts.iter().filter(|text| text.role == Role::Value);
        values.map(|text| text.object).collect()
    }

    /// Writes the live values into the objects, and marks the generated keys of settings.
    ///
    /// # Errors
    /// If a live value cannot be read or found, although an object needs it.
    pub(super) fn keep(
        &mut self,
        objects: &mut [Value],
        live: &LiveObjects,
        targets: &[RegenerateTarget],
        now: Timestamp,
    ) -> Result<(), Failure> {
        for text in self
            .texts
            .iter_mut()
            .filter(|text| text.role == Role::Value)
        {
            text.is_regenerated = targets
                .iter()
                .any(|target| target.covers(&text.name, text.key.as_deref()));
            if let Some(answer) = live.get(&text.object) {
                text.read_live(answer);
            }
        }
        self.texts.sort_by_key(|text| {
            let is_new = matches!(text.live, LiveText::Absent) && !text.is_regenerated;
            (
                text.role,
                is_new,
                text.text.len(),
                !text.is_regenerated,
                !text.is_secret,
            )
        });

        for index in 0..self.texts.len() {
            self.replace_copies(index)?;
            self.keep_own_parts(index, now)?;
        }
        for text in self.texts.iter().filter(|text| !text.parts.is_empty()) {
            write_text(&mut objects[text.object], &text.place.pointer, &text.text);
            self.mark_key(text, &mut objects[text.object]);
        }
        Ok(())
    }

    /// Inserts the values of the known parts into both versions of a text.
    fn replace_copies(&mut self, index: usize) -> Result<(), Failure> {
        for (number, part) in self.parts.iter().enumerate() {
            let text = &mut self.texts[index];
            // Somebody may have changed one of two equal passwords.
            let has_own_value = text.text == part.versions[0]
                && text.is_secret
                && !matches!(text.live, LiveText::Absent)
                && part.origin != Origin::Regenerated;
            if has_own_value {
                continue;
            }
            let value = text.choose_form(part);
            let first = replace_value(&text.text, &part.versions[0], &value);
            let Some((first, again)) =
                first.zip(replace_value(&text.again, &part.versions[1], &value))
            else {
                continue;
            };

            (text.text, text.again) = (first, again);
            text.parts.push(number);
            if part.origin == Origin::Server && !text.is_never_updated {
                let reason = format!("{} has a copy of it", text.name);
                return Err(self.texts[part.text].refuse_unread(&reason));
            }
        }
        Ok(())
    }

    /// Adds the parts that still differ, and inserts their live values.
    fn keep_own_parts(&mut self, index: usize, now: Timestamp) -> Result<(), Failure> {
        let text = &mut self.texts[index];
        let found = find_parts(&text.text, &text.again, now);
        if found.is_empty() || text.role == Role::Annotation {
            return Ok(());
        }

        let ranges: Vec<_> = found.iter().map(|[own, _]| own.clone()).collect();
        let (origin, live_values) = text.choose_origin(&ranges)?;
        let mut kept: Vec<u8> = vec![];
        let mut end = 0;
        for (number, [own, other]) in found.into_iter().enumerate() {
            let generated = &text.text[own.clone()];
            let value = live_values.get(number).copied().unwrap_or(generated);
            let before = &text.text[end..own.start];
            kept.extend(before);
            self.parts.push(Part {
                text: index,
                line: kept.find_iter("\n").count(),
                versions: [generated.to_vec(), text.again[other].to_vec()],
                value: value.to_vec(),
                origin,
                is_hash: is_hash(before, generated),
            });
            kept.extend(value);
            end = own.end;
        }

        kept.extend(&text.text[end..]);
        text.text = kept;
        text.parts
            .extend(self.parts.len() - ranges.len()..self.parts.len());
        Ok(())
    }

    fn mark_key(&self, text: &VaryingText, object: &mut Value) {
        let Some(key) = &text.key else { return };
        let mut parts = text.parts.iter().map(|number| &self.parts[*number]);
        if parts
            .clone()
            .all(|part| self.texts[part.text].role == Role::Identity)
        {
            return;
        }

        mark_generated(object, key);
        if parts.clone().any(|part| part.origin == Origin::Server) {
            add_to_annotation(object, KEEP_VALUES, key);
        } else if matches!(text.live, LiveText::Known(_))
            || parts.any(|part| part.origin == Origin::Regenerated)
        {
            add_to_annotation(object, REPLACE_VALUES, key);
        }
    }

    /// Returns the values that are kept from one revision to the next.
    pub(super) fn list_values(&self) -> impl Iterator<Item = &[u8]> {
        let kept = self
            .parts
            .iter()
            .filter(|part| self.texts[part.text].role == Role::Value);
        kept.map(|part| &part.value[..])
    }

    /// Returns true if a Secret has a generated value. Any other such value may then be computed from it.
    pub(super) fn has_secrets(&self) -> bool {
        self.texts
            .iter()
            .any(|text| text.is_secret && !text.parts.is_empty())
    }

    /// Returns the values that are generated again because of `--regenerate`.
    pub(super) fn list_regenerated(&self) -> impl Iterator<Item = &[u8]> {
        let regenerated = self
            .parts
            .iter()
            .filter(|part| part.origin == Origin::Regenerated);
        regenerated.map(|part| &part.value[..])
    }

    /// Returns true if this target has made a difference.
    pub(super) fn has_regenerated(&self, target: &RegenerateTarget) -> bool {
        self.texts.iter().any(|text| {
            target.covers(&text.name, text.key.as_deref())
                && text
                    .parts
                    .iter()
                    .any(|number| self.parts[*number].origin == Origin::Regenerated)
        })
    }

    /// Returns true if a value has no live version yet.
    pub(super) fn has_new_values(&self) -> bool {
        self.parts.iter().any(|part| part.origin == Origin::New)
    }

    /// Returns true if the next revision will have the same text at this place.
    pub(super) fn is_kept(&self, object: usize, place: &Place) -> bool {
        self.texts.iter().any(|text| {
            (text.object, &text.place) == (object, place)
                && !text.parts.is_empty()
                && text
                    .parts
                    .iter()
                    .all(|number| self.texts[self.parts[*number].text].role == Role::Value)
        })
    }
}

impl VaryingText {
    fn new(index: usize, object: &Value, place: Place, text: Vec<u8>, again: Vec<u8>) -> Self {
        let key = find_key(object, &place).map(str::to_owned);
        let role = if is_annotation(&place) {
            Role::Annotation
        } else if place.pointer.contains("/metadata/") {
            Role::Identity
        } else if object["kind"] == "Job" || object["kind"] == "Pod" {
            Role::SingleRun
        } else {
            Role::Value
        };

        Self {
            object: index,
            name: name_object(object),
            key,
            role,
            is_secret: is_secret(object),
            place,
            text,
            again,
            live: LiveText::Absent,
            is_foreign: false,
            is_regenerated: false,
            is_never_updated: is_never_updated(object),
            parts: vec![],
        }
    }

    fn read_live(&mut self, answer: &LookupAnswer) {
        let live = answer.objects.first();
        self.is_foreign = answer.withheld == Some(Withheld::Permission);
        self.is_never_updated |= answer.kept_keys.is_some() || live.is_some_and(is_never_updated);

        let is_withheld = answer
            .keys
            .iter()
            .flatten()
            .any(|key| Some(key) == self.key.as_ref());
        self.live = match live.and_then(|live| read_text_by_path(live, &self.place)) {
            Some(text) if text.contains_str(REDACTED) => LiveText::Unread,
            Some(text) => LiveText::Known(text),
            None if is_withheld => LiveText::Unread,
            None => LiveText::Absent,
        };
    }

    /// Escapes a value if the live text does. Generated letters do not show whether the template would.
    fn choose_form(&self, part: &Part) -> Vec<u8> {
        let is_ambiguous = escape_for_query(&part.versions[0]) == part.versions[0];
        let escaped = escape_for_query(&part.value);
        match &self.live {
            LiveText::Known(live)
                if is_ambiguous
                    && live.contains_str(&escaped)
                    && !live.contains_str(&part.value) =>
            {
                escaped
            }
            _ => part.value.clone(),
        }
    }

    /// Decides where the values of these parts come from, and returns the live ones.
    fn choose_origin(&self, parts: &[Range<usize>]) -> Result<(Origin, Vec<&[u8]>), Failure> {
        let is_whole = matches!(parts, [only] if only.len() >= self.text.trim_ascii().len());
        let origin = match &self.live {
            LiveText::Absent if !self.is_regenerated => Origin::New,
            _ if self.is_regenerated && self.is_never_updated => {
                return Err(Failure::failed(format!(
                    "{} is marked as never updated, so nothing was sent; remove the mark to generate its values again",
                    self.name
                )));
            }
            _ if self.is_regenerated => Origin::Regenerated,
            LiveText::Known(live) => match locate_parts(&self.text, parts, live) {
                Some(values) => return Ok((Origin::Live, values)),
                None if self.is_never_updated => Origin::Server,
                None => {
                    return Err(
                        self.refuse("the text before it has changed, so Marea cannot find it")
                    );
                }
            },
            _ if self.is_never_updated || (self.is_secret && is_whole) => Origin::Server,
            _ => return Err(self.refuse_unread("it is part of a longer text")),
        };
        Ok((origin, vec![]))
    }

    /// Returns `Kind/name` with the key or the field.
    fn describe(&self) -> String {
        let field = self.key.as_deref().unwrap_or(&self.place.pointer);
        format!("`{field}` of {}", self.name)
    }

    fn refuse(&self, reason: &str) -> Failure {
        let name = &self.name;
        let remedies = match &self.key {
            Some(key) => format!(
                "To keep all values of {name} as they are, give it the annotation `marea.dev/update=never`. To replace \
                 this key, add `--regenerate {name}/{key}`; `--regenerate {name}` also replaces its other passwords"
            ),
            None => format!("Set it with --values, or replace it with `--regenerate {name}`"),
        };
        Failure::failed(format!(
            "nothing was sent, because the generated value in {} cannot be kept: {reason}. {remedies}",
            self.describe()
        ))
    }

    fn refuse_unread(&self, reason: &str) -> Failure {
        let name = &self.name;
        let remedy = if self.is_foreign {
            FOREIGN_SECRET.to_owned()
        } else {
            format!(
                "use a token with the scope `secrets`, or replace the value with `--regenerate {name}`"
            )
        };
        Failure::failed(format!(
            "nothing was sent, because the generated value in {} must be read to keep it, as {reason}: {remedy}",
            self.describe()
        ))
    }
}
