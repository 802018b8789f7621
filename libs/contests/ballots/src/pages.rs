//! Streams the ledger page by page, so that no command of a store runs for long.

use std::ops::RangeInclusive;

use contests::LedgerEntry;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use uuid::Uuid;

use crate::{Error, Ledger};

/// Maximum number of ledger entries per page.
pub(crate) const MAX_PAGE_ENTRIES: usize = 500;

/// Entries of a ledger, read as they are needed.
pub type EntryStream<'a> = BoxStream<'a, Result<LedgerEntry, Error>>;

/// A part of a contest's ledger.
#[derive(Debug, Clone)]
pub enum EntryRange {
    /// All entries after this batch, ordered by batch id.
    After(Option<Uuid>),
    /// The entries of a producer that have these numbers, in ascending order.
    Numbered(Uuid, RangeInclusive<u64>),
}

impl EntryRange {
    fn continue_after(&self, last: &LedgerEntry) -> Self {
        match self {
            Self::After(_) => Self::After(Some(last.batch)),
            Self::Numbered(producer, all) => {
                Self::Numbered(*producer, last.number + 1..=*all.end())
            }
        }
    }
}

pub(crate) fn stream_range<'a>(
    ledger: &'a (impl Ledger + ?Sized),
    contest: &str,
    range: EntryRange,
) -> EntryStream<'a> {
    let pages = stream::try_unfold(
        (contest.to_owned(), range),
        move |(contest, range): (String, EntryRange)| async move {
            let page = ledger.read_entries(&contest, &range).await?;
            let rest = page
                .last()
                .map(|last| (contest, range.continue_after(last)));
            Ok::<_, Error>(rest.map(|rest| (stream::iter(page.into_iter().map(Ok)), rest)))
        },
    );
    pages.try_flatten().boxed()
}
