//! The pieces that a function handles at the same time. Their process has one trace, so only their values show which of
//! them has used a path.

use std::collections::HashMap;

use super::value_paths::ValueTexts;

/// Pieces, by their positions.
#[derive(Default)]
pub(super) struct Companions {
    pub texts: Vec<ValueTexts>,
    /// The pieces by the rarest word of each of their texts, so that a path is compared with only a few.
    index: HashMap<Vec<u8>, Vec<usize>>,
}

/// Returns the words of a text. A number may have zeros in front.
fn split_words(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let words = text.chunk_by(|a, b| {
        a.is_ascii_alphanumeric()
            && a.is_ascii_digit() == b.is_ascii_digit()
            && b.is_ascii_alphanumeric()
    });
    let words = words.filter(|word| word[0].is_ascii_alphanumeric() || !word[0].is_ascii());
    words.map(|word| &word[word.iter().take_while(|byte| **byte == b'0').count()..])
}

impl Companions {
    pub fn new(texts: Vec<ValueTexts>) -> Self {
        let mut counts: HashMap<&[u8], usize> = HashMap::new();
        texts
            .iter()
            .flat_map(ValueTexts::list)
            .flat_map(split_words)
            .for_each(|word| *counts.entry(word).or_default() += 1);
        let mut index: HashMap<Vec<u8>, Vec<usize>> = HashMap::new();
        for (position, own) in texts.iter().enumerate() {
            for word in own
                .list()
                .filter_map(|text| split_words(text).min_by_key(|word| counts[word]))
            {
                index.entry(word.to_vec()).or_default().push(position);
            }
        }
        Self { texts, index }
    }

    /// Returns the pieces whose values may be in a path.
    pub fn list_candidates(&self, path: &[u8]) -> Vec<usize> {
        let mut positions: Vec<usize> = split_words(path)
            .filter_map(|word| self.index.get(word))
            .flatten()
            .copied()
            .collect();
        positions.sort_unstable();
        positions.dedup();
        positions
    }

    /// Returns the piece whose values lead to a path better than those of any other.
    pub fn find_writer(&self, path: &[u8]) -> Option<usize> {
        let mut rated: Vec<_> = self
            .list_candidates(path)
            .into_iter()
            .filter_map(|position| {
                let form = self.texts[position].find_form(path)?;
                let length: usize = form
                    .slots
                    .iter()
                    .map(|slot| self.texts[position].text(slot.text).len())
                    .sum();
                Some((
                    (form.slots.len(), form.shape.len() + length, length),
                    position,
                ))
            })
            .collect();

        rated.sort_unstable();
        let (best, position) = rated.pop()?;
        rated
            .last()
            .is_none_or(|(second, _)| *second < best)
            .then_some(position)
    }
}
