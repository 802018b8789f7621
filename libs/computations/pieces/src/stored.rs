//! The formats of stored values, in the state folder and in object storage.
//!
//! - Format 1 is positional (`postcard`). `format1` has its types, which never change.
//! - Format 2 is MessagePack with the names of the fields. A new field needs a default, and no new format.
//!
//! Every value says which format it has, so one run may contain both.

pub(crate) mod format1;
#[cfg(test)]
mod tests;

use std::io;

use serde::{Serialize, de::DeserializeOwned};

/// Version of the files of a run that this program writes.
pub const FORMAT: u32 = 2;
/// Beginning of an object of format 2. `postcard` never writes these bytes for a number.
const MARK: [u8; 3] = [0x80, 0x00, 2];

/// A value that is stored in format 2, and may be found in format 1.
pub trait Stored: Serialize + DeserializeOwned {
    /// Reads a value of format 1 from the beginning of the bytes, and returns the rest. Fails for a type that format 1
    /// did not have.
    fn take_format1(_bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        Err(io::ErrorKind::InvalidData.into())
    }
}

impl<T: Stored> Stored for Vec<T> {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        let (count, mut rest) = take_positional::<u32>(bytes)?;
        let mut items = vec![];
        for _ in 0..count {
            let (item, after) = T::take_format1(rest)?;
            items.push(item);
            rest = after;
        }
        Ok((items, rest))
    }
}

/// Reads a positional value from the beginning of the bytes, and returns the rest.
pub fn take_positional<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<(T, &[u8])> {
    postcard::take_from_bytes(bytes).map_err(io::Error::other)
}

pub(crate) fn append_named(buffer: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) {
    rmp_serde::encode::write_named(buffer, value).expect("a Vec takes all that is written");
}

pub(crate) fn read_named<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    rmp_serde::from_slice(bytes).map_err(io::Error::other)
}

/// Returns a value as an object of format 2.
pub fn encode_object(value: &(impl Serialize + ?Sized)) -> Vec<u8> {
    let mut bytes = MARK.to_vec();
    append_named(&mut bytes, value);
    bytes
}

/// Reads an object of any format.
pub fn decode_object<T: Stored>(bytes: &[u8]) -> io::Result<T> {
    match bytes.strip_prefix(&MARK) {
        Some(named) => read_named(named),
        None if bytes.starts_with(&MARK[..2]) => {
            Err(io::Error::other("a newer version of Marea stored this run"))
        }
        None => T::take_format1(bytes).map(|(value, _)| value),
    }
}

/// Returns true for a field that need not be stored.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
