//! Finds the parts of a piece's values in a path, to say whether the piece leads to it.

use pieces::{Piece, RawText, list_texts, template::names::remove_dots};

use super::places::Places;
use crate::follow::is_word_at;

/// Maximum number of texts of one value in JSON.
const MAX_JSON_TEXTS: usize = 64;
/// Folders of installed code. A value such as `json` or `3` is in their paths only by chance.
const INSTALLED_FOLDERS: [&[u8]; 4] = [b"/lib/", b"/lib64/", b"/site-packages/", b"node_modules/"];

/// The texts by which a piece may lead to files: each value, its file name, and that name without its extension.
pub(super) struct ValueTexts(Vec<Vec<u8>>);

/// A text of a piece within a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Slot {
    /// Its position among the texts.
    pub text: usize,
    /// True if it is hardly there by chance: it is a whole name, and no mere number.
    pub is_certain: bool,
}

/// How a piece leads to a path.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PathForm {
    /// The path up to its last slot, with the positions of the texts in place of these.
    pub shape: Vec<u8>,
    pub slots: Vec<Slot>,
}

impl ValueTexts {
    pub fn new(piece: &Piece, places: &Places) -> Self {
        Self::from_values(piece, |path| {
            if path.is_absolute() {
                places.shorten(path)
            } else {
                path.into()
            }
        })
    }

    pub fn from_values(piece: &Piece, shorten: impl Fn(&std::path::Path) -> RawText) -> Self {
        Self(
            piece
                .0
                .iter()
                .flat_map(list_texts)
                .take(piece.0.len() + MAX_JSON_TEXTS)
                .flat_map(|text| {
                    let path = shorten(&remove_dots(text.as_path()));
                    let parts = [path.as_path().file_name(), path.as_path().file_stem()];
                    let [name, stem] =
                        parts.map(|part| part.unwrap_or_default().as_encoded_bytes().to_vec());
                    [path.0, name, stem]
                })
                .collect(),
        )
    }

    pub fn list(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(Vec::as_slice)
    }

    pub fn text(&self, position: usize) -> &[u8] {
        self.0.get(position).map_or(&[], Vec::as_slice)
    }

    /// Finds the texts in a path, the longest first, and each at its last place.
    pub fn find_form(&self, path: &[u8]) -> Option<PathForm> {
        let is_installed = INSTALLED_FOLDERS
            .iter()
            .any(|folder| memchr::memmem::find(path, folder).is_some());
        // Once it is imported, any later piece may use a module without a look at its file.
        let is_module = path.ends_with(b".py") || path.ends_with(b".so");

        let mut order: Vec<usize> = (0..self.0.len())
            .filter(|position| !self.0[*position].is_empty())
            .collect();
        order.sort_by_key(|position| std::cmp::Reverse(self.0[*position].len()));

        let mut places: Vec<(usize, usize, usize)> = vec![];
        for position in order {
            let text = &self.0[position];
            // A number may have zeros in front.
            let is_number = text.iter().all(u8::is_ascii_digit);
            let widen = |begin: usize| {
                begin
                    - path[..begin]
                        .iter()
                        .rev()
                        .take_while(|byte| is_number && **byte == b'0')
                        .count()
            };

            let is_new_value = places.iter().all(|(.., other)| other / 3 != position / 3);
            if !is_new_value {
                continue;
            }

            let found = memchr::memmem::rfind_iter(path, text).find(|&begin| {
                let is_whole = begin == 0 && (!is_module || text.len() == path.len());
                let is_word = is_word_at(path, widen(begin), text.len() + begin - widen(begin))
                    && (is_whole || !(is_installed || is_module));
                let is_free = places
                    .iter()
                    .all(|(from, to, _)| begin + text.len() <= *from || begin >= *to);
                is_word && is_free
            });
            places.extend(found.map(|begin| (widen(begin), begin + text.len(), position)));
        }

        places.sort_unstable();
        let mut form = PathForm {
            shape: vec![],
            slots: vec![],
        };
        let mut copied = 0;
        for (begin, end, text) in places {
            form.shape.extend(
                [
                    &hide_shards(&path[copied..begin])[..],
                    b"\0",
                    &text.to_le_bytes(),
                ]
                .concat(),
            );
            copied = end;

            let is_name = matches!(path[..begin].last(), None | Some(b'/'))
                && matches!(path.get(end), None | Some(b'/' | b'.'));
            let is_number = path[begin..end]
                .iter()
                .all(|byte| byte.is_ascii_digit() || *byte == b'.');
            form.slots.push(Slot {
                text,
                is_certain: (is_name && !is_number) || (begin, end) == (0, path.len()),
            });
        }

        (!form.slots.is_empty()).then_some(form)
    }
}

/// Leaves out the names of folders such as `17` and `3f`, over which many files of one kind are spread.
fn hide_shards(text: &[u8]) -> Vec<u8> {
    text.split_inclusive(|byte| *byte == b'/')
        .flat_map(|part| {
            let is_shard = part
                .strip_suffix(b"/")
                .is_some_and(|name| name.iter().all(u8::is_ascii_hexdigit));
            if is_shard { b"/" } else { part }
        })
        .copied()
        .collect()
}
