//! The history and the journal of a run as one stream, from which a client plans the next start.

use std::{
    fs::File,
    io::{self, Read, Write},
};

use serde::{Deserialize, Serialize};

use crate::{
    JournalIndex,
    frames::FileCursor,
    plan::History,
    stored::{Stored, decode_object, encode_object},
};

/// What a planner needs to know about earlier starts, apart from their records.
#[derive(Default, Serialize, Deserialize)]
pub struct EarlierStarts {
    /// The editions. Older clients read only these fields.
    #[serde(flatten)]
    pub history: History,
    /// The last image that was named by a tag, and its digest.
    pub image: Option<(String, String)>,
}

impl Stored for EarlierStarts {}

/// Writes all that a planner needs to know about earlier starts: the history, and then a journal.
pub fn write_earlier_starts(
    starts: &EarlierStarts,
    journal: &File,
    output: &mut dyn Write,
) -> io::Result<()> {
    let history = encode_object(starts);
    output.write_all(&(history.len() as u32).to_le_bytes())?;
    output.write_all(&history)?;
    io::copy(
        &mut FileCursor {
            file: journal,
            offset: 0,
        },
        output,
    )
    .map(drop)
}

/// Reads what [`write_earlier_starts`] has written.
pub fn read_earlier_starts(mut input: impl Read) -> io::Result<(EarlierStarts, JournalIndex)> {
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let mut history = vec![];
    (&mut input)
        .take(u32::from_le_bytes(length).into())
        .read_to_end(&mut history)?;
    let mut journal = tempfile::tempfile()?;
    io::copy(&mut input, &mut journal)?;
    Ok((decode_object(&history)?, JournalIndex::read(journal)?))
}
