//! 64-bit digests of ballots: equal ballots have equal digests, however their files write them.

use contests::spelling::normalized;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::Fields;

/// Digests the fields of a ballot, whose values must have the contest's types. With a million rows, one file in 37
/// million has two different ballots with the same digest.
pub fn digest_content(ballot: &Fields) -> i64 {
    let mut fields: Vec<(&String, &Value)> = ballot
        .iter()
        .filter(|(_, value)| !value.is_null())
        .collect();
    fields.sort_unstable_by_key(|(name, _)| *name);
    let mut hash = Sha256::new();
    for (name, value) in fields {
        hash.update(name);
        hash.update([0]);
        match value {
            // `5` and `"5"` are equal: the type of a field may have changed between two casts.
            Value::String(text) => hash.update(normalized(text.trim()).as_ref()),
            other => hash.update(other.to_string()),
        }
        hash.update([0]);
    }
    first_64_bits(hash)
}

/// Digests the id that a ballot has in its file.
pub fn digest_id(id: &str) -> i64 {
    first_64_bits(Sha256::new_with_prefix(id))
}

fn first_64_bits(hash: Sha256) -> i64 {
    let digest: [u8; 32] = hash.finalize().into();
    i64::from_be_bytes(
        digest
            .first_chunk()
            .copied()
            .expect("a digest has 32 bytes"),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn digest(ballot: Value) -> i64 {
        let Value::Object(fields) = ballot else {
            panic!("an object")
        };
        digest_content(&fields)
    }

    #[test]
    fn equal_ballots_have_one_digest_however_they_are_written() {
        let ballot = digest(json!({ "song": "Luna", "stars": 5 }));
        assert_eq!(
            ballot,
            digest(json!({ "stars": "5", "song": " Luna ", "year": null }))
        );
        assert_eq!(
            digest(json!({ "song": "Corazón" })),
            digest(json!({ "song": "Corazo\u{301}n" }))
        );
        for other in [
            json!({ "song": "Luna", "stars": 4 }),
            json!({ "song": "Luna" }),
            json!({ "song": "Luna5", "stars": "" }),
        ] {
            assert_ne!(ballot, digest(other));
        }
    }
}
