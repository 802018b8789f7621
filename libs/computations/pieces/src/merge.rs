//! Merges the `{out}` folders of all pieces into one, without losing a file.

use std::{collections::HashMap, ffi::OsString, fmt, path::PathBuf};

use sha2::{Digest as _, Sha256};

use crate::{PieceId, RawText};

/// Stands for a folder in the place of the piece that wrote a name. All pieces may use a folder.
const FOLDER: u32 = u32::MAX;

/// Two pieces have written the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    path: RawText,
    /// Position of the piece that came first, or [`FOLDER`].
    first: u32,
    second: u32,
}

impl fmt::Display for Conflict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            path,
            first,
            second,
        } = self;
        match *first {
            FOLDER => write!(
                formatter,
                "piece #{second} wrote the file {path}, which is a folder of another piece"
            ),
            _ => write!(formatter, "pieces #{first} and #{second} both wrote {path}"),
        }
    }
}

/// Gives each file a path that no earlier one has. Keeps only hashes, so that a million files need little memory.
#[derive(Default)]
pub struct FileMerger {
    owners: HashMap<[u8; 12], u32>,
}

impl FileMerger {
    /// Returns the path of a file of the piece at `index`. If `a.txt` is taken, that is `a.piece-7.txt`.
    pub fn place(&mut self, index: u32, path: &RawText) -> (RawText, Option<Conflict>) {
        let mut placed = PathBuf::new();
        let mut conflict = None;
        let mut parts = path.as_path().iter().peekable();
        while let Some(part) = parts.next() {
            let owner = if parts.peek().is_some() {
                FOLDER
            } else {
                index
            };
            placed.push(part);

            loop {
                let hash = PieceId::from_hash(Sha256::new_with_prefix(
                    placed.as_os_str().as_encoded_bytes(),
                ));
                let key = std::array::from_fn(|at| hash.0[at]);
                let Some(&first) = self
                    .owners
                    .get(&key)
                    .filter(|first| (**first, owner) != (FOLDER, FOLDER))
                else {
                    self.owners.insert(key, owner);
                    break;
                };

                conflict.get_or_insert_with(|| Conflict {
                    path: placed.as_path().into(),
                    first,
                    second: index,
                });

                let mut name = OsString::from(placed.file_stem().unwrap_or_default());
                name.push(format!(".piece-{index}"));
                placed
                    .extension()
                    .into_iter()
                    .for_each(|extension| name.extend([".".as_ref(), extension]));
                placed.set_file_name(name);
            }
        }

        (placed.as_path().into(), conflict)
    }
}
