//! Detects the encoding of bodies. JSON is UTF-8, but programs on Windows may add a byte-order mark or save UTF-16.

use axum::body::Bytes;
use bootstrap::HttpError;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use task_model::encoding::{self, DecodeError};

use crate::refusal::Refusal;

#[cfg(test)]
mod tests;

/// Length of the longest byte-order mark.
const MARK_BYTES: usize = 3;

/// Converts a body with a byte-order mark to UTF-8 without it. Returns any other body unchanged and unchecked.
pub(super) fn convert_to_utf8(body: Bytes) -> Result<Bytes, Refusal> {
    match Encoding::for_bom(&body) {
        None => Ok(body),
        Some((encoding, mark)) if encoding == UTF_8 => Ok(body.slice(mark..)),
        Some(_) => encoding::decode_text(&body)
            .map(|text| Bytes::from(text.into_owned()))
            .map_err(|e| encoding_refusal(&e, "body")),
    }
}

/// Returns the encoding error of a refused ballot, if it has one.
pub(super) fn encoding_error(bytes: &[u8]) -> Option<DecodeError> {
    encoding::decode_text(bytes).err()
}

/// Returns the refusal of bytes that are not UTF-8. `place` says where the error is.
pub(super) fn encoding_refusal(error: &DecodeError, place: &str) -> Refusal {
    HttpError::bad_request("invalid-json", format!("expected UTF-8 ({place}): {error}")).into()
}

/// Encoding of a stream, detected from its first bytes.
#[derive(Default)]
pub(super) enum StreamEncoding {
    /// No byte has arrived yet.
    #[default]
    Unknown,
    /// The received bytes could be the start of a byte-order mark.
    PartialMark(Vec<u8>),
    /// Pieces pass unchanged.
    Utf8,
    /// Pieces are converted.
    Utf16(Box<Decoder>),
}

impl StreamEncoding {
    /// Converts the next piece to UTF-8.
    pub(super) fn decode_piece(&mut self, piece: Bytes) -> Result<Bytes, Refusal> {
        match self {
            Self::Utf8 => Ok(piece),
            Self::Utf16(decoder) => convert_utf16(decoder, &piece, false),
            Self::Unknown | Self::PartialMark(_) => self.detect_encoding(piece),
        }
    }

    /// Returns the remaining bytes at the end of the stream.
    pub(super) fn decode_rest(&mut self) -> Result<Bytes, Refusal> {
        match std::mem::replace(self, Self::Utf8) {
            Self::PartialMark(start) => Ok(start.into()),
            Self::Utf16(mut decoder) => convert_utf16(&mut decoder, &[], true),
            Self::Unknown | Self::Utf8 => Ok(Bytes::new()),
        }
    }

    fn detect_encoding(&mut self, piece: Bytes) -> Result<Bytes, Refusal> {
        let start = match std::mem::take(self) {
            Self::PartialMark(start) => Bytes::from([start.as_slice(), &piece].concat()),
            _ => piece,
        };

        if let Some((encoding, mark)) = Encoding::for_bom(&start) {
            *self = if encoding == UTF_8 {
                Self::Utf8
            } else {
                Self::Utf16(Box::new(encoding.new_decoder()))
            };
            let rest = if encoding == UTF_8 {
                start.slice(mark..)
            } else {
                start
            };
            return self.decode_piece(rest);
        }

        let is_part = start.len() < MARK_BYTES
            && [&b"\xef\xbb"[..], b"\xff", b"\xfe"]
                .iter()
                .any(|m| m.starts_with(&start));
        *self = if is_part {
            Self::PartialMark(start.to_vec())
        } else {
            Self::Utf8
        };
        Ok(if is_part { Bytes::new() } else { start })
    }
}

fn convert_utf16(decoder: &mut Decoder, piece: &[u8], last: bool) -> Result<Bytes, Refusal> {
    let mut text = vec![
        0;
        decoder
            .max_utf8_buffer_length_without_replacement(piece.len())
            .unwrap_or_default()
    ];
    let (result, _, written) = decoder.decode_to_utf8_without_replacement(piece, &mut text, last);
    if matches!(result, DecoderResult::Malformed(..)) {
        let detail = "the stream started as UTF-16 but has invalid characters; send it as UTF-8";
        return Err(HttpError::bad_request("invalid-json", detail).into());
    }

    text.truncate(written);
    Ok(text.into())
}
