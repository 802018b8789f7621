//! Draws missing values with a keyed hash: a retry draws the same value, and nobody can predict it without the key.

use std::borrow::Cow;

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use super::{Ballot, BallotId, FieldValue};
use crate::definition::Definition;

impl Definition {
    /// Draws a value for each drawn field that the ballot lacks: HMAC-SHA256 with `key` over the contest, the tenant of
    /// the sender's token and the ballot's id, separated by zero bytes, modulo the number of values. If the contest
    /// draws several fields, the field's name is appended. Values are equally likely to within 2^-56.
    pub fn draw_missing_fields<'a>(
        &'a self,
        key: &[u8],
        tenant: &str,
        id: &BallotId<'_>,
        ballot: &mut Ballot<'a>,
    ) {
        let several = self.fields.iter().filter(|f| f.draw).count() > 1;
        for (field, value) in self.fields.iter().zip(&mut ballot.values) {
            if !field.draw || *value != FieldValue::Missing {
                continue;
            }

            let field_name = several.then_some(field.name.as_str());
            let drawn = draw_number(key, &[&self.name, tenant, &id.to_string()], field_name);
            let values = field.field_type.values();
            let index = usize::try_from(drawn % values.len().max(1) as u64).unwrap_or_default();
            if let Some(text) = values.get(index) {
                *value = FieldValue::Text(Cow::Borrowed(text));
            }
        }
    }
}

fn draw_number(key: &[u8], parts: &[&str], field_name: Option<&str>) -> u64 {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    let joined = parts
        .iter()
        .copied()
        .chain(field_name)
        .collect::<Vec<_>>()
        .join("\0");
    mac.update(joined.as_bytes());
    let hash: [u8; 32] = mac.finalize().into_bytes().into();
    u64::from_be_bytes(hash.first_chunk().copied().expect("a hash has 32 bytes"))
}
