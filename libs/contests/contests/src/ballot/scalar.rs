//! Parses any JSON value of a ballot's field.

use std::{borrow::Cow, fmt};

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::definition::CHOICE_SEPARATOR;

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
        let mut joined = Some(String::new());
        // Raw, so that the depth of nested lists has no limit.
        while let Some(element) = seq.next_element::<&RawValue>()? {
            let digits = || {
                element
                    .get()
                    .parse::<i64>()
                    .ok()
                    .map(|number| number.to_string())
            };
            let text = serde_json::from_str::<String>(element.get())
                .ok()
                .or_else(digits);
            joined = joined
                .zip(text)
                .map(|(joined, text)| joined + &text + CHOICE_SEPARATOR.encode_utf8(&mut [0; 4]));
        }
        Ok(joined.map_or(ScalarValue::Other("a list"), ScalarValue::Texts))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<ScalarValue<'de>, A::Error> {
        while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
        Ok(ScalarValue::Other("an object"))
    }
}
