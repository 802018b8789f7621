//! 64-bit digests of ballots: equal ballots have equal digests, however their files write them.

use contests::spelling::normalized;
use ring::digest::{SHA256, digest};
use serde_json::Value;

use super::Fields;

/// Size for which buffers have room at once, in bytes.
pub const USUAL_BALLOT_BYTES: usize = 256;

/// Digests the fields of a ballot, whose values must have the contest's types. With a million rows, one file in 37
/// million has two different ballots with the same digest.
pub fn digest_content(ballot: &Fields) -> i64 {
    let mut bytes = Vec::with_capacity(USUAL_BALLOT_BYTES);
    // A map of `serde_json` is sorted by name.
    for (name, value) in ballot.iter().filter(|(_, value)| !value.is_null()) {
        bytes.extend_from_slice(name.as_bytes());
        bytes.push(0);
        match value {
            // `5` and `"5"` are equal: the type of a field may have changed between two casts.
            Value::String(text) => bytes.extend_from_slice(normalized(text.trim()).as_bytes()),
            other => serde_json::to_writer(&mut bytes, other).expect("a vector takes any value"),
        }
        bytes.push(0);
    }
    hash_bytes(&bytes)
}

/// Digests the id of a ballot. An id of `null` counts as none, because the server would generate a new one each time.
pub fn own_id(ballot: &Fields) -> Option<i64> {
    ballot
        .get("id")
        .filter(|id| !id.is_null())
        .map(|id| digest_id(id.as_str().unwrap_or_default()))
}

/// Digests the id that a ballot has in its file.
pub fn digest_id(id: &str) -> i64 {
    hash_bytes(id.as_bytes())
}

/// Returns the first 64 bits of SHA-256.
fn hash_bytes(bytes: &[u8]) -> i64 {
    let hash = digest(&SHA256, bytes);
    i64::from_be_bytes(*hash.as_ref().first_chunk().expect("a digest has 32 bytes"))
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
    fn digests_are_those_that_existing_journals_have() {
        let expected = 1_647_757_894_110_105_468;

        assert_eq!(digest(json!({ "stars": 5, "song": "Luna" })), expected);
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
