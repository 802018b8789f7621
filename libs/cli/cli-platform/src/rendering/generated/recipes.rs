//! Refuses to keep a generated value that may depend on one that has changed. Pure.
//!
//! A certificate shows what it was made from. A salted hash does not, so its *recipe* is stored with it: its line in a
//! rendering whose random functions return constants.

use std::{collections::BTreeSet, num::NonZeroU32};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bstr::ByteSlice as _;
use cli_base::failure::Failure;
use manifests::{Certificate, annotations::GENERATED_FROM};
use ring::pbkdf2;
use serde_json::Value;

use super::{GeneratedValues, LiveObjects, Origin, Part, Role, parts::measure_block};
use crate::rendering::{
    chart_copy::FIXED_VALUES,
    objects::{add_to_annotation, list_encoded_words, read_text_by_path},
};

/// A recipe may contain a password, so its hash must not be easier to attack than bcrypt.
const HASH_ROUNDS: NonZeroU32 = NonZeroU32::new(200_000).expect("not zero");

/// Length of a piece that two random values do not share by chance in both renderings.
const OVERLAP_LENGTH: usize = 8;

/// Objects of renderings whose random functions return constants, in the order of the real ones.
#[derive(Default)]
pub(in crate::rendering) struct FixedRenderings {
    /// Two renderings, which differ where a function could not be replaced. Empty if the chart cannot be rendered so.
    pub plain: Vec<Vec<Value>>,
    /// For each call of a random function, a rendering in which it returns another constant. May be empty.
    pub by_call: Vec<Vec<Value>>,
    /// Hash of all files and values. It is the recipe of a hash that has no better one.
    pub inputs: Vec<u8>,
}

impl FixedRenderings {
    fn read_line(values: &GeneratedValues, part: &Part, objects: &[Value]) -> Option<Vec<u8>> {
        let varying = &values.texts[part.text];
        let text = read_text_by_path(&objects[varying.object], &varying.place)?;

        if text.lines().count() == varying.text.lines().count() {
            text.lines().nth(part.line).map(<[u8]>::to_vec)
        } else {
            Some(text)
        }
    }

    /// Returns the line of a part, if it is the same in each rendering.
    fn find_line(&self, values: &GeneratedValues, part: &Part) -> Option<Vec<u8>> {
        let mut lines = self
            .plain
            .iter()
            .map(|objects| Self::read_line(values, part, objects));
        let first = lines.next()??;
        lines
            .all(|line| line.as_ref() == Some(&first))
            .then_some(first)
    }

    /// Returns `None` for a part that is only random, or a PEM block.
    fn find_recipe(&self, values: &GeneratedValues, part: &Part) -> Option<Vec<u8>> {
        match self.find_line(values, part) {
            _ if part.is_block() => None,
            Some(line) if part.is_hash || !has_fixed_value(&line) => Some(line),
            None if part.is_hash => Some(self.inputs.clone()),
            _ => None,
        }
    }

    /// Returns the calls of random functions on which a part depends; `None` if they are unknown.
    fn list_calls(&self, values: &GeneratedValues, part: &Part) -> Option<BTreeSet<usize>> {
        let line = self.find_line(values, part)?;
        let renderings = self.by_call.iter().enumerate();
        let changed = renderings
            .filter(|(_, objects)| Self::read_line(values, part, objects).as_ref() != Some(&line));
        Some(changed.map(|(call, _)| call).collect())
    }
}

impl Part {
    fn is_block(&self) -> bool {
        measure_block(&self.versions[0]).is_some()
    }

    fn is_kept(&self) -> bool {
        matches!(self.origin, Origin::Live | Origin::Server)
    }
}

impl GeneratedValues {
    fn list_checked_parts(&self) -> impl Iterator<Item = &Part> + Clone {
        self.parts
            .iter()
            .filter(|part| self.texts[part.text].role != Role::Identity)
    }

    /// Returns true if [`Self::check_recipes`] needs [`FixedRenderings::plain`].
    pub(in crate::rendering) fn needs_recipes(&self) -> bool {
        self.list_checked_parts().any(|part| !part.is_block())
    }

    /// Returns true if a value is computed, and not only random.
    pub(in crate::rendering) fn has_recipes(&self, fixed: &FixedRenderings) -> bool {
        self.list_checked_parts()
            .any(|part| fixed.find_recipe(self, part).is_some())
    }

    /// Returns true if some values are kept and others are not, which needs [`FixedRenderings::by_call`].
    pub(in crate::rendering) fn is_mixed(&self) -> bool {
        let mut parts = self.list_checked_parts();
        parts.clone().any(Part::is_kept) && parts.any(|part| !part.is_kept())
    }

    /// Checks that the kept values still fit the chart, and stores the hashes of the recipes in the objects.
    /// `has_stand_ins` says that Helm has got stand-ins for the values of a Secret.
    pub(in crate::rendering) fn check_recipes(
        &self,
        objects: &mut [Value],
        live: &LiveObjects,
        fixed: &FixedRenderings,
        has_stand_ins: bool,
    ) -> Result<(), Failure> {
        for part in self.list_checked_parts() {
            let text = &self.texts[part.text];
            if text.is_never_updated && part.is_kept() {
                continue;
            }
            self.check_certificate(part)?;
            let Some(recipe) = fixed.find_recipe(self, part) else {
                continue;
            };
            if part.origin == Origin::Server || (has_stand_ins && !part.is_kept()) {
                return Err(text.refuse_unread("it is computed from other values"));
            }
            if text.role != Role::Value {
                continue;
            }

            let hash = hash_recipe(
                &recipe,
                text.text.lines().nth(part.line).unwrap_or_default(),
            );
            let stored = live.get(&text.object).and_then(|answer| {
                answer.objects.first()?["metadata"]["annotations"][GENERATED_FROM].as_str()
            });
            match stored {
                _ if part.origin != Origin::Live => {}
                Some(hashes) if !hashes.contains(&hash) => {
                    return Err(text.refuse("it may depend on a value that has changed"));
                }
                None if part.is_hash => {
                    return Err(text.refuse(
                        "it is a hash of values that are not known, and that may have changed",
                    ));
                }
                _ => {}
            }
            add_to_annotation(&mut objects[text.object], GENERATED_FROM, &hash);
        }

        self.refuse_halves(fixed)
    }

    fn check_certificate(&self, part: &Part) -> Result<(), Failure> {
        let text = &self.texts[part.text];
        let [Some(one), Some(other)] = part
            .versions
            .each_ref()
            .map(|block| parse_certificate(block))
        else {
            return Ok(());
        };

        match part.origin {
            Origin::Server => {
                Err(text.refuse_unread("it is a certificate, whose names may have changed"))
            }
            Origin::Live
                if !parse_certificate(&part.value)
                    .is_some_and(|live| live.is_equivalent(&one, &other)) =>
            {
                Err(text.refuse(
                    "it is a certificate, and the chart now asks for other names or another issuer",
                ))
            }
            _ => Ok(()),
        }
    }

    /// Fails if only one of two values that belong together is kept, such as a password and its hash.
    fn refuse_halves(&self, fixed: &FixedRenderings) -> Result<(), Failure> {
        let (kept, new): (Vec<_>, Vec<_>) =
            self.list_checked_parts().partition(|part| part.is_kept());
        for kept in kept {
            if let Some(new) = new
                .iter()
                .find(|new| self.belong_together(kept, new, fixed))
            {
                let reason = format!(
                    "it belongs to {}, which gets a new value",
                    self.texts[new.text].describe()
                );
                return Err(self.texts[kept.text].refuse(&reason));
            }
        }
        Ok(())
    }

    fn belong_together(&self, one: &Part, other: &Part, fixed: &FixedRenderings) -> bool {
        if one.is_block() || other.is_block() {
            let [one, other] = [one, other].map(|part| remove_indentation(&part.versions[0]));
            return one == other
                || depends_on_block(&one, &other)
                || depends_on_block(&other, &one);
        }

        if one
            .versions
            .iter()
            .zip(&other.versions)
            .all(|(one, other)| overlap(one, other))
        {
            return true;
        }

        // Two random values are independent even if one call in a helper has made both.
        let is_computed = [one, other]
            .iter()
            .any(|part| fixed.find_recipe(self, part).is_some());
        match (fixed.list_calls(self, one), fixed.list_calls(self, other)) {
            (Some(calls), Some(others)) if !fixed.by_call.is_empty() => {
                is_computed && !calls.is_disjoint(&others)
            }
            _ => is_computed,
        }
    }
}

/// Returns true if two values have a piece in common, whatever its case, as after `trunc` or `lower`.
fn overlap(one: &[u8], other: &[u8]) -> bool {
    let [one, other] = [one, other].map(<[u8]>::to_ascii_lowercase);
    let length = one.len().min(other.len()).clamp(3, OVERLAP_LENGTH);
    one.windows(length).any(|piece| other.contains_str(piece))
}

/// Returns true if a line has the unchanged result of a random function, with more or less base64 around it.
fn has_fixed_value(line: &[u8]) -> bool {
    let words = list_encoded_words(line);
    FIXED_VALUES.iter().any(|value| {
        line.contains_str(value)
            || STANDARD.encode(line).starts_with(value)
            || words
                .iter()
                .any(|(_, decoded)| decoded.iter().all(|byte| value.as_bytes().contains(byte)))
    })
}

/// Returns true if the first PEM block is a certificate, and the second is its key or its authority.
fn depends_on_block(one: &[u8], other: &[u8]) -> bool {
    parse_certificate(one).is_some_and(|own| {
        own.has_private_key(other)
            || parse_certificate(other).is_some_and(|authority| own.is_issued_by(&authority))
    })
}

fn parse_certificate(block: &[u8]) -> Option<Certificate> {
    Certificate::parse_all(&remove_indentation(block))
        .into_iter()
        .next()
}

/// Restores a PEM block that is part of YAML or JSON.
fn remove_indentation(block: &[u8]) -> Vec<u8> {
    bstr::join(
        "\n",
        block.replace("\\n", "\n").lines().map(<[u8]>::trim_ascii),
    )
}

fn hash_recipe(recipe: &[u8], salt: &[u8]) -> String {
    let mut hash = [0; 16];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        HASH_ROUNDS,
        salt,
        recipe,
        &mut hash,
    );
    hex::encode(hash)
}
