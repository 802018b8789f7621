//! Parses any JSON value of a ballot's field.

use std::{borrow::Cow, fmt};

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::definition::{CHOICE_SEPARATOR, MAX_VALUES};

/// JSON value, reduced to the types that a field can hold.
pub(super) enum ScalarValue<'v> {
    Null,
    Integer(i64),
    /// Number with a point or an exponent, or beyond 64 bits.
    Float(f64),
    Flag(bool),
    Text(Cow<'v, str>),
    /// List of texts and whole numbers, joined by [`CHOICE_SEPARATOR`].
    Texts(String),
    /// Description of a value that no field can hold.
    Other(&'static str),
}

impl ScalarValue<'_> {
    /// Returns the value of `id` or `voter`, for which a whole number is its digits.
    pub(super) fn into_name(self) -> Self {
        if let Self::Integer(number) = self {
            Self::Text(number.to_string().into())
        } else {
            self
        }
    }

    /// Names the type for error messages.
    pub(super) fn describe_type(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Integer(_) => "a number",
            Self::Float(_) => "a number with a fraction, or beyond 2^53",
            Self::Flag(_) => "true or false",
            Self::Text(_) => "a text",
            Self::Texts(_) => "a list",
            Self::Other(description) => description,
        }
    }
}

/// Parses a [`ScalarValue`].
pub(super) struct ScalarReader;

impl<'de> DeserializeSeed<'de> for ScalarReader {
    type Value = ScalarValue<'de>;

    fn deserialize<D: Deserializer<'de>>(
        self,
        deserializer: D,
    ) -> Result<ScalarValue<'de>, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ScalarReader {
    type Value = ScalarValue<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<ScalarValue<'de>, E> {
        Ok(ScalarValue::Null)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<ScalarValue<'de>, E> {
        Ok(ScalarValue::Flag(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<ScalarValue<'de>, E> {
        Ok(ScalarValue::Integer(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<ScalarValue<'de>, E> {
        Ok(i64::try_from(number).map_or_else(
            |_| ScalarValue::Text(number.to_string().into()),
            ScalarValue::Integer,
        ))
    }

    fn visit_f64<E>(self, number: f64) -> Result<ScalarValue<'de>, E> {
        Ok(ScalarValue::Float(number))
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<ScalarValue<'de>, E> {
        Ok(ScalarValue::Text(Cow::Borrowed(text)))
    }

    fn visit_str<E>(self, text: &str) -> Result<ScalarValue<'de>, E> {
        Ok(ScalarValue::Text(Cow::Owned(text.to_owned())))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<ScalarValue<'de>, A::Error> {
        let mut joined = String::new();
        let mut items = 0;
        // Raw, so that the depth of nested lists has no limit.
        while let Some(item) = seq.next_element::<&RawValue>()? {
            items += 1;
            let refusal = if items > MAX_VALUES {
                "a list of more than 256 items"
            } else if let Some(text) = read_item(item.get()) {
                joined.push_str(&text);
                joined.push(CHOICE_SEPARATOR);
                continue;
            } else {
                "a list"
            };

            while seq.next_element::<IgnoredAny>()?.is_some() {}
            return Ok(ScalarValue::Other(refusal));
        }
        Ok(ScalarValue::Texts(joined))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<ScalarValue<'de>, A::Error> {
        while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
        Ok(ScalarValue::Other("an object"))
    }
}

/// Returns an item of a list if it is a text or a whole number.
fn read_item(json: &str) -> Option<String> {
    if json.starts_with('"') {
        serde_json::from_str(json).ok()
    } else {
        Some(json.parse::<i64>().ok()?.to_string())
    }
}
