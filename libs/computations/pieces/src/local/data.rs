//! Reads the pieces and outputs in the folder of a run.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, Read},
    sync::Arc,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::RunFolder;
use crate::{
    Bundles, Error, Extent, IoContext as _, JournalIndex, ListedPiece, PieceId, PieceKind,
    PieceTail, Record, Result, Start,
    frames::{FileCursor, FrameReader},
    plan::EditionId,
    results::{PieceState, RunData},
    stored::{Stored, decode_object, take_positional},
};

/// Maximum number of open bundles.
const MAX_OPEN_BUNDLES: usize = 64;

/// First value of the file `plan`.
#[derive(Serialize, Deserialize)]
pub struct PlanHead {
    /// The start that wrote it.
    pub start: Start,
    /// Number of pieces.
    pub total: u32,
    /// Edition of the results.
    pub edition: EditionId,
    /// What the values are; `None` for a start of an earlier version.
    #[serde(default)]
    pub kind: Option<PieceKind>,
    /// True if pieces are appended while the run is in progress, so that `total` does not count them.
    #[serde(default)]
    pub is_growing: bool,
}

impl Stored for PlanHead {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        take_positional(bytes).map(|((start, total), rest)| {
            (
                Self {
                    start,
                    total,
                    edition: 0,
                    kind: None,
                    is_growing: false,
                },
                rest,
            )
        })
    }
}

/// Value of the file `plan` for one piece.
#[derive(Serialize, Deserialize)]
pub struct PlannedPiece {
    /// The piece.
    pub listed: ListedPiece,
    /// True if the record of an earlier start counts.
    pub is_reused: bool,
}

impl Stored for PlannedPiece {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        let (listed, rest) = ListedPiece::take_format1(bytes)?;
        take_positional(rest).map(|(is_reused, rest)| (Self { listed, is_reused }, rest))
    }
}

/// The file `plan`.
pub struct Plan {
    file: File,
    head: PlanHead,
    first_piece: u64,
}

impl Plan {
    /// Opens the plan of the latest start. Fails if there is none.
    pub fn open(folder: &RunFolder) -> Result<Self> {
        let path = folder.join("plan");
        let missing = || Error::invalid("the run has no pieces yet", "");
        let file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(missing()),
            file => file.on_path("read", &path)?,
        };
        let mut reader = FrameReader::new(&file);
        let head = reader
            .read_value()
            .on_path("read", &path)?
            .ok_or_else(missing)?;
        let first_piece = reader.offset;
        Ok(Self {
            file,
            head,
            first_piece,
        })
    }

    /// Returns the pieces in their order.
    pub fn read_pieces(&self) -> impl Iterator<Item = Result<PlannedPiece>> + Send + '_ {
        let mut reader = FrameReader::at(&self.file, self.first_piece, 1 << 16);
        let total = if self.head.is_growing {
            u32::MAX
        } else {
            self.head.total
        };
        (0..total).map_while(
            move |_| match reader.read_value().during("read the list of pieces") {
                Ok(None) if !self.head.is_growing => Some(Err(Error::invalid(
                    "the stored list of pieces is damaged",
                    "run the same command again",
                ))),
                read => read.transpose(),
            },
        )
    }
}

/// Pieces and outputs of the latest start of a run, as they were when it was opened.
pub struct LocalData {
    plan: Plan,
    journal: JournalIndex,
    joined: Option<Record>,
    bundles: LocalBundles,
}

/// The bundles in the folder of a run.
pub struct LocalBundles {
    folder: RunFolder,
    open: Mutex<HashMap<u64, Arc<File>>>,
}

impl LocalBundles {
    /// Opens each bundle when it is first read.
    pub fn new(folder: &RunFolder) -> Self {
        Self {
            folder: folder.clone(),
            open: Mutex::default(),
        }
    }
}

impl RunFolder {
    /// Returns what the pieces that run or were interrupted have printed.
    pub fn read_tails(&self) -> Vec<PieceTail> {
        let paths = fs::read_dir(self.join("live"))
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path());
        // A file disappears when its piece ends.
        paths
            .filter(|path| path.extension().is_none())
            .filter_map(|path| decode_object(&fs::read(path).ok()?).ok())
            .collect()
    }

    /// Opens the pieces and outputs. The run may be in progress.
    pub fn open_data(&self) -> Result<LocalData> {
        self.read_description()?;
        let plan = Plan::open(self)?;
        let path = self.join("journal");
        let journal = File::open(&path)
            .and_then(JournalIndex::read)
            .on_path("read", &path)?;
        let joined = journal
            .find(PieceId::JOIN, plan.head.edition, false)
            .on_path("read", &path)?;
        let joined = joined.filter(|record| record.start == plan.head.start);
        Ok(LocalData {
            plan,
            journal,
            joined,
            bundles: LocalBundles::new(self),
        })
    }

    /// Opens bytes of a bundle, without reading the journal.
    pub fn open_extent(&self, extent: Extent) -> io::Result<impl Read + use<>> {
        Ok(FileCursor {
            file: File::open(self.bundle_path(extent.bundle))?,
            offset: extent.offset,
        }
        .take(extent.bytes))
    }
}

impl LocalData {
    /// Returns the records of all starts.
    pub fn journal(&self) -> &JournalIndex {
        &self.journal
    }

    /// Returns the records of `--join` from all starts.
    pub fn list_joins(&self) -> Result<Vec<Record>> {
        self.journal
            .find_all(PieceId::JOIN)
            .during("read the journal")
    }
}

impl RunData for LocalData {
    fn kind(&self) -> Option<&PieceKind> {
        self.plan.head.kind.as_ref()
    }

    fn read_pieces(&self) -> Box<dyn Iterator<Item = Result<PieceState>> + '_> {
        Box::new(self.plan.read_pieces().map(|planned| {
            let PlannedPiece { listed, is_reused } = planned?;
            let record = self
                .journal
                .find(listed.id, self.plan.head.edition, is_reused)
                .during("read the journal")?;
            Ok(PieceState {
                listed,
                record: record.filter(|record| is_reused || record.start == self.plan.head.start),
            })
        }))
    }

    fn joined(&self) -> Option<&Record> {
        self.joined.as_ref()
    }

    fn read_tails(&self, _: Option<u32>) -> Result<Vec<PieceTail>> {
        Ok(self.bundles.folder.read_tails())
    }
}

impl Bundles for LocalData {
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>> {
        self.bundles.open_extent(extent)
    }
}

impl Bundles for LocalBundles {
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>> {
        let mut bundles = self.open.lock();
        if !bundles.contains_key(&extent.bundle) {
            if bundles.len() == MAX_OPEN_BUNDLES {
                bundles.clear();
            }
            bundles.insert(
                extent.bundle,
                Arc::new(File::open(self.folder.bundle_path(extent.bundle))?),
            );
        }
        Ok(Box::new(FileCursor {
            file: Arc::clone(&bundles[&extent.bundle]),
            offset: extent.offset,
        }))
    }
}
