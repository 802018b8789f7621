//! Computes the stamp that a record of format 1 has of its input. Nothing here may change.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use pieces::{Piece, PieceId, PieceKind};
use sha2::{Digest as _, Sha256};

pub(super) fn stamp_piece(kind: &PieceKind, piece: &Piece) -> u64 {
    match kind {
        PieceKind::Numbers => 0,
        _ => piece.0.iter().fold(0, |stamp, value| {
            stamp.rotate_left(1) ^ stamp_file(value.as_path())
        }),
    }
}

fn stamp_file(path: &Path) -> u64 {
    fs::metadata(path)
        .ok()
        .filter(Metadata::is_file)
        .map_or(0, |about| {
            let numbers = [
                about.len() as i64,
                about.mtime(),
                about.mtime_nsec(),
                about.ctime(),
                about.ctime_nsec(),
            ];
            let hash = numbers.iter().fold(Sha256::new(), |hash, number| {
                hash.chain_update(number.to_le_bytes())
            });
            PieceId::from_hash(hash).to_number()
        })
}
