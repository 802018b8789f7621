//! Decodes files to text: UTF-8, or UTF-16 with a byte-order mark.
//!
//! Legacy code pages are never guessed. Files that use one are rejected with the position of the first invalid byte.

use std::borrow::Cow;

use thiserror::Error;

#[cfg(test)]
mod tests;

/// Byte-order mark. Some Windows editors write it at the start of a file.
pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// Error for a file that cannot be decoded, with the position.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct DecodeError {
    /// Line, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
    message: String,
}

/// Decodes a file. UTF-8 is returned unchanged, including a byte-order mark; UTF-16 is converted and loses its mark.
///
/// # Errors
/// Fails if the file uses another encoding. The message names the likely encoding and the fix.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Err(DecodeError::at_end_of(
            "",
            "the file is in UTF-32; save it as UTF-8",
        )),
        [0xff, 0xfe, rest @ ..] => decode_utf_16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, rest @ ..] => decode_utf_16(rest, u16::from_be_bytes).map(Cow::Owned),
        [1..=255, 0, 1..=255, 0, ..] | [0, 1..=255, 0, 1..=255, ..] => Err(DecodeError::at_end_of(
            "",
            "the file is in UTF-16 and has no byte-order mark; save it as UTF-8",
        )),
        [b'P', b'K', 3, 4, ..] => Err(DecodeError::at_end_of(
            "",
            "the file is a ZIP archive; unpack it, and send the files in it",
        )),
        [0x1f, 0x8b, ..] => Err(DecodeError::at_end_of(
            "",
            "the file is compressed with gzip; decompress it first",
        )),
        _ => std::str::from_utf8(bytes)
            .map(Cow::Borrowed)
            .map_err(|error| explain_invalid_utf_8(bytes, &error)),
    }
}

/// Removes a byte-order mark from the start of the text.
pub fn strip_byte_order_mark(text: &str) -> &str {
    text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text)
}

fn decode_utf_16(bytes: &[u8], read_unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(bytes.len() / 2);
    for decoded in char::decode_utf16(pairs.iter().map(|pair| read_unit(*pair))) {
        match decoded {
            Ok(c) => text.push(c),
            Err(_) => {
                let message =
                    "the file is in UTF-16 and contains half a character here; save it as UTF-8";
                return Err(DecodeError::at_end_of(&text, message));
            }
        }
    }
    if !rest.is_empty() {
        let message = "the file is in UTF-16 and ends in the middle of a character: it is truncated, or UTF-8 was appended to it";
        return Err(DecodeError::at_end_of(&text, message));
    }
    Ok(text)
}

fn explain_invalid_utf_8(bytes: &[u8], error: &std::str::Utf8Error) -> DecodeError {
    let (valid, rest) = bytes.split_at(error.valid_up_to());
    let valid = String::from_utf8_lossy(valid);
    match (error.error_len(), rest.first()) {
        (Some(_), Some(byte)) => {
            let message = format!(
                "the byte {byte:#04X} is not UTF-8; save the file as UTF-8 (it may be in Windows-1252, shown as ANSI in some editors)"
            );
            DecodeError::at_end_of(&valid, message)
        }
        _ => DecodeError::at_end_of(
            &valid,
            "the file ends in the middle of a character: it is truncated",
        ),
    }
}

impl DecodeError {
    /// Creates an error at the position that follows the valid part of the file.
    fn at_end_of(valid: &str, message: impl Into<String>) -> Self {
        let saturate = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
        let last_line = valid.rsplit('\n').next().unwrap_or_default();
        let column = strip_byte_order_mark(last_line).chars().count() + 1;
        Self {
            line: saturate(valid.matches('\n').count() + 1),
            column: saturate(column),
            message: message.into(),
        }
    }
}
