//! Converts the journals that interrupted casts left before journals were databases: one JSON object each.

use std::{fs, io, path::Path};

use cli_base::{CommandResult, failure::Failure};
use rusqlite::params;
use serde::Deserialize;

use super::{
    database::{journal_failure, open_database, unreadable_journal},
    to_signed,
};

/// Progress of a cast. Does not say which rows were accepted.
#[derive(Debug, Deserialize)]
struct OldJournal {
    digest: String,
    contest: String,
    #[serde(default)]
    installation: String,
    next: u64,
    accepted: u64,
    rejected: u64,
}

/// Converts a journal of the old format to the current one.
pub(super) fn convert(path: &Path) -> CommandResult {
    let failed =
        |e: io::Error| Failure::failed(format!("cannot read or write {}: {e}", path.display()));
    let bytes = match read_object(path) {
        Ok(Some(bytes)) => bytes,
        Ok(None) => return Ok(()),
        Err(error) => return Err(failed(error)),
    };
    let old: OldJournal = serde_json::from_slice(&bytes)
        .map_err(|_| unreadable_journal(&path.display().to_string()))?;
    let new = path.with_extension("marea-cast-new");
    match fs::remove_file(&new) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    write_journal(&new, &old).map_err(|e| journal_failure(&new, &e))?;
    fs::rename(&new, path).map_err(failed)
}

/// Returns the bytes of a file that begins like a JSON object.
fn read_object(path: &Path) -> io::Result<Option<Vec<u8>>> {
    use io::Read as _;
    let mut file = match fs::File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut bytes = vec![0; 1];
    if file.read(&mut bytes)? == 0 || bytes != b"{" {
        return Ok(None);
    }
    file.read_to_end(&mut bytes)?;
    Ok(Some(bytes))
}

fn write_journal(path: &Path, old: &OldJournal) -> rusqlite::Result<()> {
    let OldJournal {
        digest,
        contest,
        installation,
        ..
    } = old;
    let [next, accepted, rejected] = [old.next, old.accepted, old.rejected].map(to_signed);
    open_database(path)?.execute(
        "INSERT INTO casts (contest, installation, digest, text_digest, only_new, gave_ids, next, accepted, rejected, unlisted)
           VALUES (?1, ?2, ?3, '', 0, 1, ?4, ?5, ?6, ?4)",
        params![contest, installation, digest, next, accepted, rejected],
    )?;
    Ok(())
}
