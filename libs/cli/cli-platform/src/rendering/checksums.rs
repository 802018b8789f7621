//! Replaces the checksums of generated values, which would restart pods in each revision. Pure.
//!
//! The first half of the replacement is a hash of the settings without their generated keys. The second half stays
//! as it is in the cluster until one of these keys is generated again.

use bstr::ByteSlice as _;
use manifests::{Place, list_places};
use serde_json::Value;
use sha2::{Digest as _, Sha512};

use super::objects::{find_key, is_checksum, read_text, read_text_by_path, write_text};

/// What the checksums of a rendering are computed from.
pub(super) struct ChecksumInputs {
    settings: Vec<Setting>,
    /// Values of the Secrets that the chart reads and does not define.
    foreign_values: Vec<u8>,
}

/// ConfigMap or Secret with a generated value.
struct Setting {
    /// Name in JSON, with quotes.
    name: String,
    /// The other keys, with their values.
    content: Vec<u8>,
    is_regenerated: bool,
}

/// Returns true if the value at a place differs in one of the other renderings that have the object.
fn varies(others: &[&[Value]], index: usize, object: &Value, place: &Place) -> bool {
    let mut versions = others.iter().map(|objects| &objects[index]);
    versions.any(|other| {
        !other.is_null() && other.pointer(&place.pointer) != object.pointer(&place.pointer)
    })
}

/// Returns the checksums that vary, with the indexes of their objects.
pub(super) fn find_varying_checksums(
    objects: &[Value],
    others: &[&[Value]],
) -> Vec<(usize, Place)> {
    let mut found = vec![];
    for (index, object) in objects.iter().enumerate() {
        for place in list_places(object) {
            if is_checksum(object, &place) && varies(others, index, object, &place) {
                found.push((index, place));
            }
        }
    }
    found
}

impl ChecksumInputs {
    /// `objects` are those of the first rendering, and `regenerated` the values that replace live ones.
    pub(super) fn new(
        objects: &[Value],
        others: &[&[Value]],
        regenerated: &[&[u8]],
        foreign_values: Vec<u8>,
    ) -> Self {
        let mut settings = vec![];
        for (index, object) in objects.iter().enumerate() {
            let (mut content, mut generated) = (vec![], vec![]);
            for place in list_places(object) {
                let Some((key, text)) =
                    find_key(object, &place).zip(read_text(object, &place.pointer))
                else {
                    continue;
                };
                let list = if varies(others, index, object, &place) {
                    &mut generated
                } else {
                    &mut content
                };
                list.extend([key.as_bytes(), b"\0", &text, b"\0"].concat());
            }

            if !generated.is_empty() {
                settings.push(Setting {
                    name: object["metadata"]["name"].to_string(),
                    content,
                    is_regenerated: regenerated
                        .iter()
                        .any(|value| generated.contains_str(value)),
                });
            }
        }
        Self {
            settings,
            foreign_values,
        }
    }

    /// Replaces a checksum, unless the live object has it already.
    pub(super) fn replace_checksum(&self, object: &mut Value, place: &Place, live: Option<&Value>) {
        let mut checksum = read_text(object, &place.pointer).unwrap_or_default();
        let live = live.and_then(|live| read_text_by_path(live, place));
        if live.as_ref() == Some(&checksum) {
            return;
        }

        let spec = object["spec"].to_string();
        let mut settings: Vec<_> = self
            .settings
            .iter()
            .filter(|setting| spec.contains(&setting.name))
            .collect();
        if settings.is_empty() {
            settings.extend(&self.settings);
        }
        if let Some(live) = live
            && live.len() == checksum.len()
            && !settings.iter().any(|setting| setting.is_regenerated)
        {
            checksum = live;
        }

        let mut hash = Sha512::new_with_prefix(&self.foreign_values);
        settings
            .iter()
            .for_each(|setting| hash.update(&setting.content));
        let half = checksum.len() / 2;
        for (own, digit) in checksum[..half]
            .iter_mut()
            .zip(hex::encode(hash.finalize()).bytes())
        {
            *own = digit;
        }
        write_text(object, &place.pointer, &checksum);
    }
}
