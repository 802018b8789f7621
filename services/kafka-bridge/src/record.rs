//! Turns a record into the JSON of a ballot. Only `ingest` decides whether that ballot fits its contest.

use std::{borrow::Cow, fmt};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{
    Serialize,
    de::{Deserializer, Error as _, MapAccess, Visitor},
};
use serde_json::value::RawValue;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::route::{TopicRoute, is_same_key};

#[cfg(test)]
mod tests;

/// Maximum size of a record's value, in bytes, as for a line of NDJSON.
pub const MAX_RECORD_BYTES: usize = 256 << 10;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// A record as Kafka delivers it.
#[derive(Debug, Clone, Copy)]
pub struct KafkaRecord<'a> {
    /// Number of its partition.
    pub partition: i32,
    /// Its offset there.
    pub offset: i64,
    /// Its timestamp in milliseconds, or -1.
    pub timestamp: i64,
    /// Its value; empty for a tombstone.
    pub value: &'a [u8],
}

impl KafkaRecord<'_> {
    /// Appends the ballot's id, `PARTITION.OFFSET.HASH`. Timestamp and value tell the record from the one at the same
    /// offset of an earlier topic of that name. If this function changed, a replay would count records again.
    fn write_id(&self, topic: &str, out: &mut Vec<u8>) {
        let seed = xxh3_64_with_seed(topic.as_bytes(), self.timestamp.cast_unsigned());
        let hash = xxh3_64_with_seed(self.value, seed).to_be_bytes();
        let mut encoded = [0; 11];
        BASE64_URL_SAFE_NO_PAD
            .encode_slice(hash, &mut encoded)
            .expect("8 bytes take 11 characters");

        for number in [self.partition.into(), self.offset] {
            write_json(&number, out);
            out.push(b'.');
        }
        out.extend_from_slice(&encoded);
    }

    /// Appends the ballot: the route's fixed fields, the record's keys, and an id unless the record has one.
    ///
    /// # Errors
    /// If the value is not a JSON object. The reason never repeats the value, and nothing is appended.
    pub fn write_ballot(&self, route: &TopicRoute, out: &mut Vec<u8>) -> Result<(), String> {
        let mut json = serde_json::Deserializer::from_str(find_object(self.value)?);
        let start = out.len();

        out.push(b'{');
        for (field, value) in &route.fixed_fields {
            write_json(field, out);
            out.push(b':');
            write_json(value, out);
            out.push(b',');
        }

        let copied = json.deserialize_map(EntryCopier { route, out });
        match copied.and_then(|has_id| json.end().map(|()| has_id)) {
            // Removes the comma after the last entry.
            Ok(true) => out.truncate(out.len() - 1),
            Ok(false) => {
                out.extend_from_slice(br#""id":""#);
                self.write_id(&route.topic, out);
                out.push(b'"');
            }
            Err(error) => {
                out.truncate(start);
                return Err(format!("expected JSON: {error}"));
            }
        }

        out.push(b'}');
        Ok(())
    }
}

fn write_json(value: &impl Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value).expect("a vector takes any text or number");
}

/// Returns the text of a value that begins like a JSON object.
fn find_object(value: &[u8]) -> Result<&str, String> {
    if value.len() > MAX_RECORD_BYTES {
        return Err(format!(
            "expected at most {MAX_RECORD_BYTES} bytes, found {}",
            value.len()
        ));
    }

    let json = match value {
        // Confluent's serializer for JSON Schema begins with a zero and the id of the schema.
        [0, _, _, _, _, json @ ..] if json.starts_with(b"{") => json,
        [0, ..] => {
            return Err(
                "expected a JSON object, found binary data such as Avro or Protobuf".to_owned(),
            );
        }
        _ => value.strip_prefix(BYTE_ORDER_MARK).unwrap_or(value),
    };
    let json = str::from_utf8(json)
        .map_err(|error| format!("expected UTF-8 (byte {})", error.valid_up_to() + 1))?;

    // For other values than objects, the parser's message would quote them.
    match json.trim_ascii_start().bytes().next() {
        Some(b'{') => Ok(json),
        Some(b'[') => Err("expected one JSON object per record, found a list".to_owned()),
        Some(_) => Err("expected a JSON object, which begins with `{`".to_owned()),
        None => Err("expected a JSON object, found an empty record".to_owned()),
    }
}

/// Appends the entries of an object as they are written, so that no digit of a number is lost. A comma follows each.
struct EntryCopier<'a> {
    route: &'a TopicRoute,
    out: &'a mut Vec<u8>,
}

impl<'de> Visitor<'de> for EntryCopier<'_> {
    /// True if an id is among the entries.
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<bool, A::Error> {
        let mut has_id = false;

        while let Some((key, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            let (key, value) = (key.get(), value.get());
            let name = unquote(key).map_err(A::Error::custom)?;
            let is_id = is_same_key("id", &name);
            if self.route.drops_key(&name) || (is_id && matches!(value, "null" | r#""""#)) {
                continue;
            }

            has_id |= is_id;
            self.out.extend_from_slice(key.as_bytes());
            self.out.push(b':');
            self.out.extend_from_slice(value.as_bytes());
            self.out.push(b',');
        }
        Ok(has_id)
    }
}

/// Returns the text of a JSON string.
fn unquote(json: &str) -> serde_json::Result<Cow<'_, str>> {
    if json.bytes().any(|byte| byte == b'\\') {
        return serde_json::from_str(json).map(Cow::Owned);
    }
    Ok(Cow::Borrowed(json.trim_matches('"')))
}
