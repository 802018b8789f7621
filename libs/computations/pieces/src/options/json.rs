//! JSON forms of the options for which clap needs another type.

/// Repeated `NAME=VALUE` as an object. The last value of a name counts.
pub mod map {
    use std::collections::BTreeMap;

    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub fn serialize<S: Serializer>(
        given: &[(String, String)],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        given
            .iter()
            .cloned()
            .collect::<BTreeMap<_, _>>()
            .serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<(String, String)>, D::Error> {
        BTreeMap::<String, String>::deserialize(deserializer).map(Vec::from_iter)
    }
}

/// Repeated names as a sorted list without duplicates.
pub mod set {
    use std::collections::BTreeSet;

    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub fn serialize<S: Serializer>(given: &[String], serializer: S) -> Result<S::Ok, S::Error> {
        given.iter().collect::<BTreeSet<_>>().serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<String>, D::Error> {
        BTreeSet::<String>::deserialize(deserializer).map(Vec::from_iter)
    }
}

/// A missing number as 0.
pub mod number {

    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    pub fn serialize<S: Serializer>(given: &Option<u16>, serializer: S) -> Result<S::Ok, S::Error> {
        given.unwrap_or_default().serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<u16>, D::Error> {
        u16::deserialize(deserializer).map(|number| (number > 0).then_some(number))
    }
}
