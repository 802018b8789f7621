//! Seals are stored as JSON, and compared as text.

use contests::seal::Seal;

use crate::Error;

pub(crate) fn encode_seal(seal: &Seal) -> String {
    serde_json::to_string(seal).expect("the keys of a seal are texts")
}

pub(crate) fn decode_seal(text: &str) -> Result<Seal, Error> {
    serde_json::from_str(text).map_err(|error| Error(format!("invalid seal: {error}")))
}
