//! The pieces, outputs and progress of one computation.

use std::{collections::HashSet, fs::File, io, os::unix::fs::FileExt as _, time::Duration};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use object_store::{MultipartUpload, ObjectStoreExt as _};
use pieces::{
    Record, RunStatus, RunningPiece, Signature, Start, Step,
    plan::{EditionId, History},
    results::PieceState,
    stored::{FORMAT, Stored, decode_object, encode_object, take_positional},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use uuid::Uuid;

use crate::{StoreFolder, full_storage::convert_write_error};

/// Number of pieces in one object. It is written again when one of them ends.
pub const CHUNK_PIECES: u32 = 1_000;
/// Maximum size of the values in a chunk, which is read whole.
pub const MAX_CHUNK_VALUE_BYTES: usize = 4 << 20;
/// The same for the names of its files, as [`count_name_bytes`] counts them.
pub const MAX_CHUNK_NAME_BYTES: usize = 12 << 20;
/// Memory of a file in a record, without its name.
const FILE_BYTES: usize = 40;
/// Smallest part of a large bundle.
const MIN_PART_BYTES: u64 = 8 << 20;
/// S3 allows this many parts.
const MAX_PARTS: u64 = 10_000;
/// Number of concurrent requests.
pub(crate) const MAX_REQUESTS: usize = 16;

/// Plan of a start.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RunState {
    /// Version of the stored objects.
    pub format: u32,
    /// Start that made the plan.
    pub start: Start,
    /// Only in format 1: what the results of the pieces depend on.
    #[serde(default)]
    pub signature: Signature,
    /// The editions of the run.
    #[serde(default)]
    pub history: History,
    /// Edition of this plan.
    #[serde(default)]
    pub edition: EditionId,
    /// Number of objects with earlier results that this plan does not use.
    #[serde(default)]
    pub spares: u32,
    /// Size of their outputs.
    #[serde(default)]
    pub spare_bytes: u64,
    /// Number of pieces.
    pub total: u32,
    /// Columns, if the pieces are rows.
    pub kind: pieces::PieceKind,
    /// Hash of the command of `--join` and its files.
    pub join_stamp: u64,
    /// Record of `--join`, if it has run with these pieces.
    pub joined: Option<Record>,
    /// Remarks for the status.
    pub notes: Vec<String>,
}

impl RunState {
    /// Creates the state of a plan.
    pub fn new(
        start: Start,
        history: History,
        edition: EditionId,
        kind: pieces::PieceKind,
        total: u32,
    ) -> Self {
        Self {
            format: FORMAT,
            start,
            signature: Signature::default(),
            history,
            edition,
            spares: 0,
            spare_bytes: 0,
            total,
            kind,
            join_stamp: 0,
            joined: None,
            notes: vec![],
        }
    }

    /// Returns the number of chunks.
    pub fn count_chunks(&self) -> u32 {
        self.total.div_ceil(CHUNK_PIECES)
    }
}

/// Results that a worker has stored.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Report {
    /// Start that the worker belongs to.
    pub start: Start,
    /// Records, each with its step.
    pub records: Vec<(Step, Record)>,
    /// Why no piece can run.
    pub fatal: Option<String>,
    /// True if that error keeps the results of this start from being reused.
    #[serde(default)]
    pub discredits: bool,
    /// Steps of each message that the worker gives back: another worker has held it, or a piece needs more memory.
    #[serde(default)]
    pub returned: Vec<Vec<Step>>,
}

impl Stored for Report {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        let ((start, count), mut rest) = take_positional::<(Start, u32)>(bytes)?;
        let mut records = vec![];
        for _ in 0..count {
            let (step, after_step) = take_positional(rest)?;
            let (record, after_record) = Record::take_format1(after_step)?;
            records.push((step, record));
            rest = after_record;
        }

        take_positional(rest).map(|(fatal, rest)| {
            (
                Self {
                    start,
                    records,
                    fatal,
                    ..Self::default()
                },
                rest,
            )
        })
    }
}

impl Stored for Heartbeat {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        take_positional(bytes).map(|((start, held), rest)| {
            (
                Self {
                    start,
                    held,
                    ..Self::default()
                },
                rest,
            )
        })
    }
}

/// Sign of life of a worker.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Heartbeat {
    /// Start that the worker belongs to.
    pub start: Start,
    /// Steps that it runs, or has run and not reported yet.
    pub held: Vec<Step>,
    /// The piece that it runs, unless that has just begun.
    #[serde(default)]
    pub running: Option<RunningPiece>,
    /// Time of the sign, in milliseconds since 1970.
    #[serde(default)]
    pub sent: i64,
}

/// The folder of a computation. Cheap to clone.
#[derive(Clone)]
pub struct RunStore(pub(crate) StoreFolder);

impl RunStore {
    /// Opens the computation in the folder of a task.
    pub fn new(task_folder: &StoreFolder) -> Self {
        Self(task_folder.join("run"))
    }

    /// Opens the computation that is in this very folder.
    pub fn open(folder: StoreFolder) -> Self {
        Self(folder)
    }

    pub(crate) async fn get_json<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        Ok(self
            .0
            .get(name)
            .await?
            .map(|bytes| serde_json::from_slice(&bytes))
            .transpose()?)
    }

    pub(crate) async fn get_value<T: Stored>(&self, name: &str) -> io::Result<Option<T>> {
        self.0
            .get(name)
            .await?
            .map(|bytes| decode_object(&bytes))
            .transpose()
    }

    pub(crate) async fn put_value(
        &self,
        name: &str,
        value: &(impl Serialize + ?Sized),
    ) -> io::Result<()> {
        self.0.put(name, encode_object(value)).await
    }

    /// Reads the latest plan.
    pub async fn read_state(&self) -> io::Result<Option<RunState>> {
        let Some(state) = self.get_json::<serde_json::Value>("state.json").await? else {
            return Ok(None);
        };
        if state["format"]
            .as_u64()
            .is_some_and(|format| format > FORMAT.into())
        {
            return Err(io::Error::other("a newer version of Marea stored this run"));
        }
        let mut state: RunState = serde_json::from_value(state)?;
        if state.format == 1 {
            state.history = History::from_format1(state.signature.clone(), state.start);
        }
        Ok(Some(state))
    }

    /// Stores a plan, whose chunks must exist.
    pub async fn write_state(&self, state: &RunState) -> io::Result<()> {
        self.0.put("state.json", serde_json::to_vec(state)?).await
    }

    /// Reads the progress.
    pub async fn read_status(&self) -> io::Result<Option<RunStatus>> {
        self.get_json("status.json").await
    }

    /// Stores the progress.
    pub async fn write_status(&self, status: &RunStatus) -> io::Result<()> {
        self.0.put("status.json", serde_json::to_vec(status)?).await
    }

    /// Reads the pieces from index `number` × [`CHUNK_PIECES`] on.
    pub async fn read_chunk(&self, start: Start, number: u32) -> io::Result<Vec<PieceState>> {
        let chunk = self.get_value(&format!("pieces/{start}/{number}")).await?;
        chunk.ok_or_else(|| {
            io::Error::other(
                "the list of pieces is gone; the computation may have been started again",
            )
        })
    }

    /// Stores a chunk.
    pub async fn write_chunk(
        &self,
        start: Start,
        number: u32,
        pieces: &[PieceState],
    ) -> io::Result<()> {
        self.put_value(&format!("pieces/{start}/{number}"), pieces)
            .await
    }

    /// Deletes what the plan of a start does not need: other plans, reports, deaths, live logs, and all other bundles.
    pub async fn remove_outdated(&self, start: Start, bundles: &HashSet<u64>) -> io::Result<()> {
        let own = format!("{start}/");
        self.0
            .retain("pieces", |name| name.starts_with(&own))
            .await?;
        self.0.retain("inbox", |_| false).await?;

        let current = format!("{start}-");
        self.0
            .retain("deaths", |name| name.starts_with(&current))
            .await?;
        self.0
            .retain("stops", |name| {
                name.parse().is_ok_and(|other: Start| other >= start)
            })
            .await?;

        self.0.retain("live", |_| false).await?;
        self.0
            .retain("bundles", |name| {
                name.parse().is_ok_and(|number| bundles.contains(&number))
            })
            .await
    }

    /// Stores a report. The bundles of its records must exist.
    pub async fn write_report(&self, report: &Report) -> io::Result<()> {
        self.put_value(&format!("inbox/{}", Uuid::now_v7()), report)
            .await
    }

    /// Reads the reports whose names are not in `known`, oldest first.
    pub async fn read_reports(&self, known: &HashSet<String>) -> io::Result<Vec<(String, Report)>> {
        let names = self
            .0
            .list("inbox")
            .await?
            .into_iter()
            .map(|object| object.name);
        let names: Vec<String> = names.filter(|name| !known.contains(name)).collect();
        let reports: Vec<_> = stream::iter(names)
            .map(async |name: String| {
                let report = self.get_value(&format!("inbox/{name}")).await?;
                io::Result::Ok(report.map(|report| (name, report)))
            })
            .buffered(MAX_REQUESTS)
            .try_collect()
            .await?;
        Ok(reports.into_iter().flatten().collect())
    }

    /// Deletes reports.
    pub async fn delete_reports(&self, names: HashSet<String>) -> io::Result<()> {
        self.0.delete("inbox", names).await
    }

    /// Returns a number that no other bundle has.
    pub fn choose_bundle_number() -> u64 {
        // The second half of such an id is random.
        Uuid::now_v7().as_u64_pair().1
    }

    /// Stores a bundle.
    pub async fn write_bundle(&self, number: u64, content: bytes::Bytes) -> io::Result<()> {
        self.0.put(&format!("bundles/{number}"), content).await
    }

    /// Stores the first bytes of a file as a bundle, one part at a time.
    pub async fn upload_bundle(
        &self,
        number: u64,
        file: &File,
        place: std::ops::Range<u64>,
    ) -> io::Result<()> {
        let bytes = place.end - place.start;
        let part_bytes = MIN_PART_BYTES.max(bytes.div_ceil(MAX_PARTS));
        let read = |offset: u64| {
            let mut part = vec![0; part_bytes.min(bytes - offset) as usize];
            file.read_exact_at(&mut part, place.start + offset)
                .map(|()| bytes::Bytes::from(part))
        };

        if bytes <= part_bytes {
            return self.write_bundle(number, read(0)?).await;
        }

        let mut upload: Box<dyn MultipartUpload> = self
            .0
            .store
            .put_multipart(&self.0.locate(&format!("bundles/{number}")))
            .await
            .map_err(convert_write_error)?;

        for offset in (0..bytes).step_by(part_bytes as usize) {
            if let Err(error) = upload.put_part(read(offset)?.into()).await {
                // The parts would keep a full storage full. The first error is the one to report.
                let _ = upload.abort().await;
                return Err(convert_write_error(error));
            }
        }

        let Err(error) = upload.complete().await else {
            return Ok(());
        };
        let _ = upload.abort().await;
        Err(convert_write_error(error))
    }

    /// Stores the sign of life of a worker.
    pub async fn write_heartbeat(&self, pod: &str, heartbeat: &Heartbeat) -> io::Result<()> {
        self.put_value(&format!("workers/{pod}"), heartbeat).await
    }

    /// Deletes the signs of life of these workers.
    pub async fn delete_heartbeats(&self, pods: Vec<String>) -> io::Result<()> {
        self.0.delete("workers", pods).await
    }

    /// Returns the workers whose sign of life is younger than `max_age`, and deletes the other signs.
    pub async fn list_workers(&self, max_age: Duration) -> io::Result<Vec<String>> {
        let oldest = Timestamp::now() - max_age;
        let (alive, gone): (Vec<_>, Vec<_>) = self
            .0
            .list("workers")
            .await?
            .into_iter()
            .partition(|sign| sign.modified > oldest);
        self.delete_heartbeats(gone.into_iter().map(|sign| sign.name).collect())
            .await?;
        Ok(alive.into_iter().map(|sign| sign.name).collect())
    }

    /// Returns the signs of life that these workers have sent during a start.
    pub async fn read_heartbeats(
        &self,
        pods: &[String],
        start: Start,
    ) -> io::Result<Vec<Heartbeat>> {
        let read =
            async |pod: &String| self.get_value::<Heartbeat>(&format!("workers/{pod}")).await;
        let signs: Vec<_> = stream::iter(pods)
            .map(read)
            .buffer_unordered(MAX_REQUESTS)
            .try_collect()
            .await?;
        Ok(signs
            .into_iter()
            .flatten()
            .filter(|sign| sign.start == start)
            .collect())
    }
}

/// Returns the size of the list of files in a record.
pub fn count_name_bytes(record: &Record) -> usize {
    let paths = record
        .files
        .iter()
        .map(|file| &file.path)
        .chain(record.folders.iter().map(|folder| &folder.path));
    paths.map(|path| path.0.len() + FILE_BYTES).sum()
}

/// Turns a record into a failure, because its files exceed [`MAX_CHUNK_NAME_BYTES`].
pub fn refuse_names(record: Record) -> Record {
    let reason = "it and its neighbors wrote too many files for a cluster; pack the files of a piece into an archive";
    let ending = pieces::Ending::Other(reason.to_owned());
    Record {
        ending,
        stdout: pieces::Extent::default(),
        files: vec![],
        folders: vec![],
        stderr_bytes: 0,
        ..record
    }
}
