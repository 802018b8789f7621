//! Reads the fields of a [`CommandRun`]. With `#[serde(flatten)]`, an error would name neither the wrong field nor the
//! known ones.

use std::fmt;

use pieces::RunOptions;
use serde::{
    Deserialize, Deserializer,
    de::{
        DeserializeSeed, Error, IntoDeserializer as _, MapAccess, Visitor,
        value::{self, MapAccessDeserializer},
    },
};
use task_model::TaskName;

use super::CommandRun;

impl<'de> Deserialize<'de> for CommandRun {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(RunVisitor)
    }
}

struct RunVisitor;

impl<'de> Visitor<'de> for RunVisitor {
    type Value = CommandRun;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a computation")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<CommandRun, A::Error> {
        let mut fields = OptionFields {
            map,
            name: None,
            image: None,
        };
        let options = RunOptions::deserialize(MapAccessDeserializer::new(&mut fields))?;
        Ok(CommandRun {
            name: fields.name.ok_or_else(|| Error::missing_field("name"))?,
            image: fields.image.ok_or_else(|| Error::missing_field("image"))?,
            options,
        })
    }
}

/// Keeps the name and the image, and passes all other fields on.
struct OptionFields<A> {
    map: A,
    name: Option<TaskName>,
    image: Option<String>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for OptionFields<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        let unused_seed = match self.map.next_key_seed(KeySeed(seed))? {
            None => return Ok(None),
            Some(FieldKey::Other(key)) => return Ok(Some(key)),
            Some(FieldKey::Name(seed)) => {
                set_once("name", &mut self.name, self.map.next_value()?).map(|()| seed)
            }
            Some(FieldKey::Image(seed)) => {
                set_once("image", &mut self.image, self.map.next_value()?).map(|()| seed)
            }
        };
        unused_seed.and_then(|seed| self.next_key_seed(seed))
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}

fn set_once<T, E: Error>(name: &'static str, field: &mut Option<T>, value: T) -> Result<(), E> {
    field
        .replace(value)
        .map_or(Ok(()), |_| Err(E::duplicate_field(name)))
}

/// Reads a key with the seed of the options, or returns that seed unused.
struct KeySeed<K>(K);

enum FieldKey<K, V> {
    Name(K),
    Image(K),
    Other(V),
}

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for KeySeed<K> {
    type Value = FieldKey<K, K::Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        match String::deserialize(deserializer)?.as_str() {
            "name" => Ok(FieldKey::Name(self.0)),
            "image" => Ok(FieldKey::Image(self.0)),
            key => self
                .0
                .deserialize(key.into_deserializer())
                .map(FieldKey::Other)
                .map_err(|unknown: value::Error| {
                    Error::custom(
                        unknown
                            .to_string()
                            .replace("expected one of ", "expected one of `name`, `image`, "),
                    )
                }),
        }
    }
}
