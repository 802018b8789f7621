//! The pieces of a run. The list is in a temporary file, so its size does not depend on memory.

use std::{collections::HashMap, fs::File, io::Write as _};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::{
    Error, IoContext as _, PieceInput, PieceKind, RawText, Result,
    format::{format_bytes, format_number},
    frames::{FrameReader, append_frame},
    stored::Stored,
};

/// Maximum number of pieces. A run needs some 60 bytes of memory for each.
pub const MAX_PIECES: u32 = 10_000_000;
/// Maximum size of the values of a piece. Linux allows 128 KiB per argument.
pub const MAX_VALUE_BYTES: usize = 64 << 10;
/// Maximum size of a list.
pub const MAX_LIST_BYTES: u64 = 4 << 30;
/// Bytes that are collected before they are written.
const BUFFER_BYTES: usize = 1 << 16;
/// Maximum characters of a label.
const MAX_LABEL_CHARACTERS: usize = 200;
/// Beginning of the last value of an item of `marea.Pool`.
const POOL_VALUE_MARK: &[u8] = b"marea-pickle:";

const WRITE_LIST: &str = "write the list of pieces to a temporary file";

/// Input of one command: one value, or one per column.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece(pub Vec<RawText>);

impl Piece {
    /// Stands in for the piece in the commands of `--split` and `--join`.
    pub const NONE: &'static Self = &Self(Vec::new());

    /// Returns the first value.
    pub fn value(&self) -> &RawText {
        static EMPTY: RawText = RawText(Vec::new());
        self.0.first().unwrap_or(&EMPTY)
    }

    /// Returns true for an item of `marea.Pool`. Its first value has the texts in that item.
    pub fn is_pool_item(&self) -> bool {
        self.0
            .last()
            .is_some_and(|value| value.0.starts_with(POOL_VALUE_MARK))
    }

    /// Returns a short text by which people recognize the piece.
    pub fn label(&self) -> String {
        if self.0.is_empty() {
            return "(once)".to_owned();
        }
        // The other values of an item of `marea.Pool` mean nothing to people.
        let shown = if self.is_pool_item() { 1 } else { usize::MAX };
        let text = self
            .0
            .iter()
            .take(shown)
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", ");
        match text.char_indices().nth(MAX_LABEL_CHARACTERS) {
            Some((end, _)) => format!("{}…", &text[..end]),
            None => text,
        }
    }

    fn hash_values(&self) -> Sha256 {
        self.0.iter().fold(Sha256::new(), |hash, value| {
            hash.chain_update(&value.0).chain_update([0])
        })
    }
}

/// Identifies a piece across the starts of a run, wherever it is in the list.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct PieceId(pub [u8; 16]);

impl PieceId {
    /// Id under which the records of `--join` are stored.
    pub const JOIN: Self = Self([0; 16]);

    /// Returns the beginning of a hash.
    pub fn from_hash(hash: Sha256) -> Self {
        let digest = hash.finalize();
        Self(std::array::from_fn(|at| digest[at]))
    }

    /// Returns half of the id, for hashes that need no more.
    pub fn to_number(self) -> u64 {
        u64::from_le_bytes(std::array::from_fn(|at| self.0[at]))
    }
}

/// A piece with its place in the list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedPiece {
    /// Position in the list, from 0.
    pub index: u32,
    /// Id.
    pub id: PieceId,
    /// Values.
    pub piece: Piece,
    /// Input, if the kind of the pieces has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input: Option<PieceInput>,
}

/// Gives indexes and ids to pieces that arrive while the run is in progress. The ids are those of a [`PieceList`].
#[derive(Default)]
pub struct PieceCounter {
    count: u32,
    occurrences: HashMap<u64, u32>,
}

impl PieceCounter {
    /// Gives the next piece its index and its id.
    pub fn add(&mut self, piece: Piece, uses_index: bool) -> Result<ListedPiece> {
        let index = self.count;
        check_piece(&piece, index, MAX_PIECES)?;
        self.count += 1;

        let hash = piece.hash_values();
        let seen = self
            .occurrences
            .entry(PieceId::from_hash(hash.clone()).to_number())
            .or_default();
        let number = if uses_index {
            index
        } else {
            std::mem::replace(seen, *seen + 1)
        };

        Ok(ListedPiece {
            index,
            id: identify(hash, number),
            piece,
            input: None,
        })
    }
}

fn identify(values: Sha256, number: u32) -> PieceId {
    PieceId::from_hash(values.chain_update(number.to_le_bytes()))
}

/// Pieces in their order.
pub struct PieceList {
    /// What the values are.
    pub kind: PieceKind,
    /// Remarks about what the list has skipped or assumed.
    pub notes: Vec<String>,
    file: File,
    buffer: Vec<u8>,
    bytes: u64,
    limit: u32,
    /// Hash of each piece, to find those that are listed twice.
    hashes: Vec<u64>,
}

impl PieceList {
    /// Creates an empty list for at most `limit` pieces.
    pub fn new(kind: PieceKind, limit: u32) -> Result<Self> {
        let file = tempfile::tempfile().during(WRITE_LIST)?;
        Ok(Self {
            kind,
            notes: vec![],
            file,
            buffer: vec![],
            bytes: 0,
            limit,
            hashes: vec![],
        })
    }

    /// Returns the number of pieces.
    pub fn count(&self) -> u32 {
        self.hashes.len() as u32
    }

    /// Adds a piece. Fails if it or the list is too large, or if no command could get it as an argument.
    pub fn push(&mut self, piece: &Piece) -> Result<()> {
        self.push_with_input(piece, None)
    }

    /// Adds a piece, which must have an input if its kind has one.
    pub fn push_with_input(&mut self, piece: &Piece, input: Option<&PieceInput>) -> Result<()> {
        check_piece(piece, self.count(), self.limit)?;
        self.hashes
            .push(PieceId::from_hash(piece.hash_values()).to_number());
        append_frame(&mut self.buffer, piece);
        input
            .into_iter()
            .for_each(|input| append_frame(&mut self.buffer, input));
        if self.buffer.len() > BUFFER_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> Result<()> {
        self.bytes += self.buffer.len() as u64;
        if self.bytes > MAX_LIST_BYTES {
            let message = format!(
                "the values of all pieces exceed {}",
                format_bytes(MAX_LIST_BYTES)
            );
            return Err(Error::invalid(message, "split the work into several runs"));
        }
        self.file.write_all(&self.buffer).during(WRITE_LIST)?;
        self.buffer.clear();
        Ok(())
    }

    /// Returns the pieces. If the command uses their index, it is part of their id, because it may change the result.
    pub fn read_pieces(
        &mut self,
        uses_index: bool,
    ) -> Result<impl Iterator<Item = Result<ListedPiece>> + '_> {
        self.flush()?;
        self.hashes.sort_unstable();
        let repeated = self
            .hashes
            .chunk_by(|a, b| a == b)
            .filter(|equal| equal.len() > 1);
        // Equal pieces all run, so each needs an id of its own.
        let mut occurrences: HashMap<u64, u32> = repeated.map(|equal| (equal[0], 0)).collect();

        let mut reader = FrameReader::new(&self.file);
        let has_input = self.kind.has_input();
        Ok((0..self.count()).map(move |index| {
            let piece: Piece = read_next(&mut reader)?;
            let input = has_input.then(|| read_next(&mut reader)).transpose()?;

            let hash = piece.hash_values();
            let seen = occurrences.get_mut(&PieceId::from_hash(hash.clone()).to_number());
            let occurrence = seen.map_or(0, |seen| std::mem::replace(seen, *seen + 1));
            let number = if uses_index { index } else { occurrence };
            Ok(ListedPiece {
                index,
                id: identify(hash, number),
                piece,
                input,
            })
        }))
    }
}

fn read_next<T: Stored>(reader: &mut FrameReader<'_>) -> Result<T> {
    let read = reader
        .read_value()
        .and_then(|value| value.ok_or(std::io::ErrorKind::UnexpectedEof.into()));
    read.during("read the list of pieces")
}

fn check_piece(piece: &Piece, index: u32, limit: u32) -> Result<()> {
    check_count(u64::from(index) + 1, limit)?;
    let refuse = |fault: &str, hint| Err(Error::invalid(format!("piece #{index} {fault}"), hint));
    if piece.0.iter().map(|value| value.0.len()).sum::<usize>() > MAX_VALUE_BYTES {
        let fault = format!("is longer than {}", format_bytes(MAX_VALUE_BYTES as u64));
        return refuse(&fault, "put long values into files, and use --each");
    }
    if piece.0.iter().any(|value| value.0.contains(&0)) {
        return refuse(
            "contains a zero byte",
            "expected one piece per line; if zero bytes separate them, add --null",
        );
    }
    Ok(())
}

/// Fails if a run would have more than `limit` pieces.
pub fn check_count(count: u64, limit: u32) -> Result<()> {
    if count <= u64::from(limit) {
        return Ok(());
    }
    let message = format!(
        "there are more than {} pieces, the limit of a run",
        format_number(limit)
    );
    Err(Error::invalid(
        message,
        "let each piece do more work, or split the work into several runs",
    ))
}
