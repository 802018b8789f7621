//! Turns the bytes of a file into text.

use std::borrow::Cow;

use crate::{
    Problem,
    encoding::{decode_text, strip_byte_order_mark},
};

/// Decodes a file in UTF-8 or UTF-16 and removes its byte-order mark.
///
/// # Errors
/// A problem with the position of the first invalid byte.
#[expect(clippy::result_large_err, reason = "a file is decoded once")]
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Problem> {
    match decode_text(bytes) {
        Ok(Cow::Borrowed(text)) => Ok(Cow::Borrowed(strip_byte_order_mark(text))),
        Ok(owned) => Ok(owned),
        Err(error) => {
            let problem = Problem::error("encoding", error.to_string());
            Err(Problem {
                line: error.line,
                column: error.column,
                ..problem
            })
        }
    }
}
