//! Reads, converts and digests the rows of a file on another thread, while earlier rows are being sent.

use std::{io, mem, panic::resume_unwind, vec};

use tokio::{sync::mpsc, task::JoinHandle};

use super::{
    Fields,
    content::{USUAL_BALLOT_BYTES, digest_content, own_id},
    records::{FileBallot, Records},
    values::ValueTypes,
};

/// Bytes of the file whose rows the thread hands over together.
const GROUP_BYTES: usize = 32 << 10;
/// Number of groups that the thread reads ahead: enough for the largest request.
const MAX_WAITING_GROUPS: usize = 16;

/// Row of a file.
pub struct PreparedRow {
    /// See [`FileBallot::line`].
    pub line: u64,
    /// The ballot, or its problem; `None` for an empty row.
    pub ballot: Option<Result<PreparedBallot, String>>,
    /// Original text, if it was asked for.
    pub text: Vec<u8>,
}

/// Ballot whose values have the contest's types.
pub struct PreparedBallot {
    /// A JSON object, which has the key `id` only with `own_id`.
    pub json: Vec<u8>,
    /// Digest of its fields.
    pub content: i64,
    /// Digest of the id that it has in the file.
    pub own_id: Option<i64>,
}

struct RowGroup {
    rows: Vec<PreparedRow>,
    bytes_read: u64,
}

/// Rows in the order of the file. The thread ends when this is dropped.
pub struct RowReader {
    groups: mpsc::Receiver<RowGroup>,
    rows: vec::IntoIter<PreparedRow>,
    thread: JoinHandle<io::Result<Records>>,
    /// Number of bytes of the file up to about the last row.
    pub bytes_read: u64,
}

impl RowReader {
    /// Starts reading. `keeps_texts` is true if the original texts are needed.
    pub fn start(records: Records, types: ValueTypes, keeps_texts: bool) -> Self {
        let (sender, groups) = mpsc::channel(MAX_WAITING_GROUPS);
        let thread =
            tokio::task::spawn_blocking(move || read_groups(records, &types, keeps_texts, &sender));
        Self {
            groups,
            rows: vec::IntoIter::default(),
            thread,
            bytes_read: 0,
        }
    }

    /// Returns the next row. After the last one, [`RowReader::finish`] says whether the file has ended.
    pub async fn next(&mut self) -> Option<PreparedRow> {
        while self.rows.len() == 0 {
            let group = self.groups.recv().await?;
            self.rows = group.rows.into_iter();
            self.bytes_read = group.bytes_read;
        }
        self.rows.next()
    }

    /// Returns the reader of the file, or the error that stopped it.
    pub async fn finish(self) -> io::Result<Records> {
        drop(self.groups);
        match self.thread.await {
            Ok(result) => result,
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            Err(error) => Err(error.into()),
        }
    }
}

fn read_groups(
    mut records: Records,
    types: &ValueTypes,
    keeps_texts: bool,
    sender: &mpsc::Sender<RowGroup>,
) -> io::Result<Records> {
    let mut rows = Vec::new();
    let mut bytes = 0;
    loop {
        let record = records.next()?;
        let has_ended = record.is_none();
        if let Some(FileBallot { line, ballot, text }) = record {
            bytes += text.len();
            rows.push(PreparedRow {
                line,
                ballot: ballot.map(|ballot| types.convert(ballot?).map(PreparedBallot::new)),
                text: if keeps_texts { text } else { Vec::new() },
            });
        }

        if has_ended || bytes >= GROUP_BYTES {
            bytes = 0;
            let group = RowGroup {
                rows: mem::take(&mut rows),
                bytes_read: records.bytes_read(),
            };
            if sender.blocking_send(group).is_err() || has_ended {
                return Ok(records);
            }
        }
    }
}

impl PreparedBallot {
    fn new(mut ballot: Fields) -> Self {
        let own_id = own_id(&ballot);
        if own_id.is_none() {
            ballot.remove("id");
        }

        let mut json = Vec::with_capacity(USUAL_BALLOT_BYTES);
        serde_json::to_writer(&mut json, &ballot).expect("a vector takes any value");
        Self {
            json,
            content: digest_content(&ballot),
            own_id,
        }
    }

    /// Adds a generated id, which has no character that JSON escapes.
    pub fn add_id(&mut self, id: &str) {
        self.json.pop();
        if self.json != b"{" {
            self.json.push(b',');
        }
        for part in [r#""id":""#, id, r#""}"#] {
            self.json.extend_from_slice(part.as_bytes());
        }
    }
}
