//! An option whose text has a syntax.

use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A text and its value. The command line refuses an invalid text at once. JSON keeps it, so that a response can list
/// all problems of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parsed<T> {
    text: String,
    value: Result<T, String>,
}

impl<T> Parsed<T> {
    /// Returns the text as it was given.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the value; `None` if the text is not valid.
    pub fn value(&self) -> Option<&T> {
        self.value.as_ref().ok()
    }

    pub(super) fn list_errors<'p>(
        field: &'static str,
        texts: impl IntoIterator<Item = &'p Self>,
    ) -> Vec<(&'static str, String)>
    where
        T: 'p,
    {
        texts
            .into_iter()
            .filter_map(|text| Some((field, text.value.as_ref().err()?.clone())))
            .collect()
    }
}

// Not `From<String>`, which clap would prefer to `FromStr`.
impl<T: FromStr<Err = String>> Parsed<T> {
    /// Keeps a text, even an invalid one.
    pub fn new(text: String) -> Self {
        Self {
            value: text.parse(),
            text,
        }
    }
}

impl<T: FromStr<Err = String>> FromStr for Parsed<T> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self {
            text: text.to_owned(),
            value: Ok(text.parse()?),
        })
    }
}

impl<T> Serialize for Parsed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.text.serialize(serializer)
    }
}

impl<'de, T: FromStr<Err = String>> Deserialize<'de> for Parsed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::new)
    }
}
