//! Fetches the objects of `--each` for the pieces of one worker.

use std::{borrow::Cow, io};

use pieces::{Error, ListedPiece, PieceInput, Result, Source, locate_copy};

use super::WorkContext;
use crate::object_copy::ObjectCopy;

/// Number of pieces in a row for which a worker does not reach the bucket, at which the run ends.
const MAX_UNREACHED_PIECES: u32 = 3;

/// The copies, and the pieces with their paths as values.
type Fetched<'p> = (Vec<ObjectCopy>, Cow<'p, [ListedPiece]>);

#[derive(Default)]
pub(super) struct ObjectFetcher {
    /// Number of pieces since the bucket last answered.
    unreached_pieces: u32,
}

impl ObjectFetcher {
    /// Fetches the objects of pieces. The inner error is their failure. The halves of a batch and the retries of a piece
    /// fetch the same object again, so `is_new_piece` is false for them.
    ///
    /// # Errors
    /// If the bucket stays out of reach or refuses the key, because each of the remaining pieces would fail.
    pub fn fetch<'p>(
        &mut self,
        context: WorkContext<'_>,
        pieces: &'p [ListedPiece],
        is_new_piece: bool,
    ) -> Result<Result<Fetched<'p>, String>> {
        let error = match fetch_objects(context, pieces) {
            Ok(fetched) => {
                self.unreached_pieces = 0;
                return Ok(Ok(fetched));
            }
            Err(error) => error,
        };

        let is_unreached = error.kind() == io::ErrorKind::NotConnected;
        self.unreached_pieces = if is_unreached {
            self.unreached_pieces + u32::from(is_new_piece)
        } else {
            0
        };

        let is_hopeless = self.unreached_pieces >= MAX_UNREACHED_PIECES
            || error.kind() == io::ErrorKind::ConnectionRefused;
        if is_hopeless && !context.executor.is_stopped() {
            let message = format!("cannot fetch the objects of --each: {error}");
            return Err(Error::invalid(
                message,
                "the same command runs only what is missing",
            ));
        }
        Ok(Err(format!("its object cannot be fetched: {error}")))
    }
}

fn fetch_objects<'p>(
    context: WorkContext<'_>,
    pieces: &'p [ListedPiece],
) -> io::Result<Fetched<'p>> {
    let (Some(source), Source::Objects(address)) = (context.objects, &context.run.source) else {
        return Ok((vec![], pieces.into()));
    };

    let mut pieces = pieces.to_vec();
    let mut copies = vec![];
    for listed in &mut pieces {
        let Some(PieceInput::Object(version)) = &listed.input else {
            continue;
        };

        let key = listed.piece.value();
        let copy = ObjectCopy::open(locate_copy(&address.bucket, key), version, |file| {
            source.download(
                &String::from_utf8_lossy(&key.0),
                version,
                file,
                context.executor,
            )
        })?;
        listed.piece.0[0] = copy.path.as_path().into();
        copies.push(copy);
    }
    Ok((copies, pieces.into()))
}
