//! Hides the values of `--secret` in logs and messages.

use std::{collections::BTreeSet, sync::Arc};

use memchr::memmem;

use crate::Error;

/// Shorter values are not masked, because they would match ordinary text.
pub const MIN_MASKED_BYTES: usize = 4;
/// The same for one line of a value with several, which a program may print with other line breaks.
const MIN_LINE_BYTES: usize = 8;

/// Replaces each byte of a secret with `*`, so that positions in a log stay. Cheap to clone.
#[derive(Clone, Default)]
pub struct Masker(Arc<[Vec<u8>]>);

impl Masker {
    /// Creates a masker for these values.
    pub fn new<V: AsRef<[u8]>>(values: impl IntoIterator<Item = V>) -> Self {
        let mut texts = BTreeSet::new();
        for value in values {
            let value = value.as_ref().trim_ascii();
            texts.extend((value.len() >= MIN_MASKED_BYTES).then(|| value.to_vec()));
            let lines = value.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
            texts.extend(
                lines
                    .filter(|line| line.len() >= MIN_LINE_BYTES)
                    .map(<[u8]>::to_vec),
            );
        }
        Self(texts.into_iter().collect())
    }

    /// Returns true if a text contains a secret.
    pub fn finds_secret(&self, text: &[u8]) -> bool {
        self.0
            .iter()
            .any(|secret| memmem::find(text, secret).is_some())
    }

    /// Masks all secrets in a text, also those that overlap.
    pub fn mask(&self, text: &mut [u8]) {
        let places: Vec<_> = self
            .0
            .iter()
            .flat_map(|secret| {
                memmem::find_iter(text, secret)
                    .map(|at| at..at + secret.len())
                    .collect::<Vec<_>>()
            })
            .collect();
        places.into_iter().for_each(|place| text[place].fill(b'*'));
    }

    /// Masks a text that will continue. Removes an end that may be the beginning of a secret.
    pub(crate) fn mask_beginning(&self, text: &mut Vec<u8>) {
        let lengths = self
            .0
            .iter()
            .filter_map(|secret| (1..secret.len()).rfind(|end| text.ends_with(&secret[..*end])));
        let open_end = lengths.max().unwrap_or_default();
        self.mask(text);
        text.truncate(text.len() - open_end);
    }

    /// Returns a masked message.
    pub fn mask_text(&self, text: String) -> String {
        let mut bytes = text.into_bytes();
        self.mask(&mut bytes);
        String::from_utf8(bytes)
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
    }

    /// Masks an error that may quote a command's output.
    pub fn mask_error(&self, error: Error) -> Error {
        match error {
            Error::Invalid { message, hint } => {
                Error::invalid(self.mask_text(message), self.mask_text(hint))
            }
            Error::ShiftedAnswers(reason) => Error::ShiftedAnswers(self.mask_text(reason)),
            error @ Error::Io { .. } => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_values_their_lines_and_overlaps_are_masked() {
        let masker = Masker::new(["abcd", "cdefgh", "no", "-----BEGIN\nsecond line\n"]);
        let mask = |text: &str| masker.mask_text(text.to_owned());
        assert_eq!(mask("no abcdefgh!"), "no ********!");
        assert_eq!(
            mask(r"'-----BEGIN\nsecond line\n'"),
            r"'**********\n***********\n'"
        );
    }

    #[test]
    fn a_secret_that_arrives_in_two_parts_never_shows() {
        let masker = Masker::new(["hunter2"]);
        let mut text = b"hunter2 and hunt".to_vec();
        masker.mask_beginning(&mut text);
        assert_eq!(text, b"******* and ");
    }
}
