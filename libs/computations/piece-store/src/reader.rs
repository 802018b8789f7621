//! Reads the result of a computation from object storage, for the blocking code of `pieces`.

use std::{
    collections::VecDeque,
    io::{self, Cursor, Read},
};

use bytes::{Buf as _, Bytes};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use pieces::{
    Bundles, Extent, IoContext as _, PieceKind, PieceTail, Record,
    results::{PieceState, RunData},
};
use tokio::runtime::Handle;

use crate::{CHUNK_PIECES, RunState, RunStore, run::MAX_REQUESTS};

/// Bytes that one request fetches of a large output, and that are fetched ahead of small ones.
const WINDOW_BYTES: u64 = 4 << 20;
/// Outputs up to this size are fetched together with those of the next pieces.
const SMALL_BYTES: u64 = 1 << 20;
/// Maximum number of requests for the outputs of the next pieces.
const MAX_SPANS: usize = 256;

/// Pieces and outputs in object storage. Its methods block, so call them on a thread for blocking work.
pub struct RemoteData {
    store: RunStore,
    state: Option<RunState>,
    runtime: Handle,
    ahead: Mutex<ReadAhead>,
}

/// Fetches many small outputs at once. One request after the other would take longer than most computations.
#[derive(Default)]
struct ReadAhead {
    /// Small outputs of the current chunk that are not fetched yet, in the order of their pieces.
    upcoming: VecDeque<Extent>,
    fetched: Vec<(Extent, Bytes)>,
}

impl RunStore {
    /// Opens the pieces of a plan, or only the bundles. Must be called within a Tokio runtime.
    pub fn open_data(&self, state: Option<RunState>) -> RemoteData {
        RemoteData {
            store: self.clone(),
            state,
            runtime: Handle::current(),
            ahead: Mutex::default(),
        }
    }

    async fn read_extent(
        &self,
        Extent {
            bundle,
            offset,
            bytes,
        }: Extent,
    ) -> io::Result<Bytes> {
        self.0
            .get_range(
                &format!("bundles/{bundle}"),
                offset..offset.saturating_add(bytes),
            )
            .await
    }
}

fn contains(outer: &Extent, inner: Extent) -> bool {
    let end = |extent: &Extent| extent.offset.saturating_add(extent.bytes);
    outer.bundle == inner.bundle && outer.offset <= inner.offset && end(&inner) <= end(outer)
}

impl RemoteData {
    /// Returns the plan.
    pub fn state(&self) -> Option<&RunState> {
        self.state.as_ref()
    }

    fn read_chunk(&self, state: &RunState, number: u32) -> pieces::Result<Vec<PieceState>> {
        let chunk = self
            .runtime
            .block_on(self.store.read_chunk(state.start, number))
            .during("read the list of pieces")?;
        let records = chunk.iter().filter_map(|piece| piece.record.as_ref());
        let outputs = records.map(|record| Extent {
            bytes: record.count_bytes(),
            ..record.stdout
        });
        self.ahead.lock().upcoming = outputs
            .filter(|extent| (1..=SMALL_BYTES).contains(&extent.bytes))
            .collect();
        Ok(chunk)
    }

    /// Returns a small output; `None` if it belongs to no upcoming piece.
    fn read_small(&self, wanted: Extent) -> io::Result<Option<Bytes>> {
        let mut ahead = self.ahead.lock();
        if !ahead.fetched.iter().any(|(span, _)| contains(span, wanted)) {
            let Some(at) = ahead
                .upcoming
                .iter()
                .position(|extent| contains(extent, wanted))
            else {
                return Ok(None);
            };

            ahead.upcoming.drain(..at);
            let fetching = stream::iter(ahead.take_spans())
                .map(async |span| {
                    self.store
                        .read_extent(span)
                        .await
                        .map(|content| (span, content))
                })
                .buffer_unordered(MAX_REQUESTS);
            ahead.fetched = self.runtime.block_on(fetching.try_collect())?;
        }

        Ok(ahead
            .fetched
            .iter()
            .find(|(span, _)| contains(span, wanted))
            .map(|(span, content)| {
                let from = content.len().min((wanted.offset - span.offset) as usize);
                content.slice(from..content.len().min(from + wanted.bytes as usize))
            }))
    }
}

impl ReadAhead {
    /// Takes the next outputs, and joins those that follow each other in a bundle.
    fn take_spans(&mut self) -> Vec<Extent> {
        let mut spans = Vec::<Extent>::new();
        let mut bytes = 0;
        while bytes < WINDOW_BYTES
            && spans.len() < MAX_SPANS
            && let Some(next) = self.upcoming.pop_front()
        {
            bytes += next.bytes;
            match spans.iter_mut().find(|span| {
                (span.bundle, span.offset.saturating_add(span.bytes)) == (next.bundle, next.offset)
            }) {
                Some(span) => span.bytes += next.bytes,
                None => spans.push(next),
            }
        }
        spans
    }
}

impl RunData for RemoteData {
    fn kind(&self) -> Option<&PieceKind> {
        self.state.as_ref().map(|state| &state.kind)
    }

    fn read_pieces(&self) -> Box<dyn Iterator<Item = pieces::Result<PieceState>> + '_> {
        self.read_pieces_from(0)
    }

    fn read_pieces_from(
        &self,
        first: u32,
    ) -> Box<dyn Iterator<Item = pieces::Result<PieceState>> + '_> {
        let chunks = self.state.iter().flat_map(move |state| {
            let numbers = first / CHUNK_PIECES..state.count_chunks();
            numbers.map(|number| self.read_chunk(state, number))
        });
        Box::new(chunks.flat_map(move |chunk| {
            match chunk {
                Ok(pieces) => pieces
                    .into_iter()
                    .filter(|piece| piece.listed.index >= first)
                    .map(Ok)
                    .collect(),
                Err(error) => vec![Err(error)],
            }
        }))
    }

    fn read_tails(&self, wanted: Option<u32>) -> pieces::Result<Vec<PieceTail>> {
        let start = self.state.as_ref().map_or(0, |state| state.start);
        self.runtime
            .block_on(self.store.read_tails(start, wanted))
            .during("read the logs of running pieces")
    }

    fn joined(&self) -> Option<&Record> {
        self.state.as_ref()?.joined.as_ref()
    }
}

impl Bundles for RemoteData {
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>> {
        Ok(match self.read_small(extent)? {
            Some(content) => Box::new(Cursor::new(content)),
            None => Box::new(WindowReader {
                data: self,
                rest: extent,
                window: Bytes::new(),
            }),
        })
    }
}

/// Reads a large output, one window at a time.
struct WindowReader<'d> {
    data: &'d RemoteData,
    rest: Extent,
    window: Bytes,
}

impl Read for WindowReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.window.is_empty() && self.rest.bytes > 0 {
            let next = Extent {
                bytes: self.rest.bytes.min(WINDOW_BYTES),
                ..self.rest
            };
            self.window = self
                .data
                .runtime
                .block_on(self.data.store.read_extent(next))?;
            let fetched = next.bytes.min(self.window.len() as u64);
            self.rest = Extent {
                offset: next.offset + fetched,
                bytes: self.rest.bytes - fetched,
                ..next
            };
        }
        (&mut self.window).reader().read(buffer)
    }
}
