//! Computes the hashes of format 1, to see whether a run of that format is still valid. Nothing here may change.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use pieces::{IoContext as _, Piece, PieceId, PieceKind, RawText, Result, Signature};
use sha2::{Digest as _, Sha256};

use super::InputFiles;

/// Files up to this size were compared by content.
const MAX_COMPARED_BYTES: u64 = 16 << 20;

/// Completes the signature of a command with its inputs, and with the files that the `stored` one names.
pub(super) fn sign(
    mut signature: Signature,
    inputs: &[InputFiles],
    stored: &Signature,
) -> Result<Signature> {
    for (argument, files) in inputs {
        let name = format!("--input {}", RawText::from(&**argument));
        for path in files.paths() {
            signature.add(&name, &(RawText::from(path), fingerprint_file(path)?));
        }
    }
    for name in stored.list_names().filter(|name| Path::new(name).is_file()) {
        let fingerprint = fingerprint_file(Path::new(name))?;
        let mut part = Signature::default();
        part.add(name, &fingerprint);
        // A script that is also the program was added twice.
        if !part.has_same_part(stored, name) {
            part.add(name, &fingerprint);
        }
        signature.copy_part(&part, name);
    }
    Ok(signature)
}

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

fn fingerprint_file(path: &Path) -> Result<u64> {
    if fs::metadata(path).on_path("read", path)?.len() > MAX_COMPARED_BYTES {
        return Ok(stamp_file(path));
    }
    Ok(PieceId::from_hash(Sha256::new_with_prefix(
        fs::read(path).on_path("read", path)?,
    ))
    .to_number())
}
