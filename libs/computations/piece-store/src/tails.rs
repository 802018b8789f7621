//! The latest outputs of the pieces that run or were interrupted.

use std::io;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use pieces::{PieceTail, Start};

use crate::{RunStore, run::MAX_REQUESTS};

/// Maximum number of tails that are read at once, of up to 128 KiB each.
const MAX_TAILS: usize = 200;

fn name_tail(start: Start, tail: &PieceTail) -> String {
    format!("{start}-{}-{}", tail.index, tail.pieces)
}

impl RunStore {
    /// Stores what a piece has printed so far.
    pub async fn write_tail(&self, start: Start, tail: &PieceTail) -> io::Result<()> {
        self.put_value(&format!("live/{}", name_tail(start, tail)), tail)
            .await
    }

    /// Deletes that after the piece has ended.
    pub async fn delete_tail(&self, start: Start, tail: &PieceTail) -> io::Result<()> {
        self.0.delete("live", [name_tail(start, tail)]).await
    }

    /// Returns the tails of a start, or only those of the piece with one index.
    pub(crate) async fn read_tails(
        &self,
        start: Start,
        wanted: Option<u32>,
    ) -> io::Result<Vec<PieceTail>> {
        let mut objects = self.0.list("live").await?;
        // A killed worker leaves its tail behind.
        objects.sort_unstable_by_key(|object| std::cmp::Reverse(object.modified));
        let names = objects
            .into_iter()
            .map(|object| object.name)
            .filter(|name| {
                parse_tail_name(name, start)
                    .is_some_and(|tail| wanted.is_none_or(|wanted| tail.covers(wanted)))
            });

        let tails: Vec<_> = stream::iter(names.take(MAX_TAILS))
            .map(async |name: String| self.get_value(&format!("live/{name}")).await)
            .buffered(MAX_REQUESTS)
            .try_collect()
            .await?;
        Ok(tails.into_iter().flatten().collect())
    }
}

/// Returns the pieces that the name of a stored tail stands for, if it belongs to `start`.
fn parse_tail_name(name: &str, start: Start) -> Option<PieceTail> {
    let (index, pieces) = name.strip_prefix(&format!("{start}-"))?.split_once('-')?;
    Some(PieceTail {
        index: index.parse().ok()?,
        pieces: pieces.parse().ok()?,
        ..PieceTail::default()
    })
}
