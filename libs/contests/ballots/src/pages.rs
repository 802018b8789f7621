//! Streams the results of a query page by page, so that no command of a store runs for long.

use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};

use crate::Error;

/// Maximum number of ledger entries per page.
pub(crate) const MAX_PAGE_ENTRIES: usize = 500;

/// Streams all items after `start`. `read_page` returns the items after a position; an empty page ends the stream.
pub(crate) fn stream_pages<'a, T: Send + 'a, P: Send + 'a, F>(
    start: P,
    read_page: impl Fn(P) -> F + Send + 'a,
    position_of: fn(&T) -> P,
) -> BoxStream<'a, Result<T, Error>>
where
    F: Future<Output = Result<Vec<T>, Error>> + Send + 'a,
{
    let read_next = move |after| {
        let page = read_page(after);
        async move {
            let items = page.await?;
            let last = items.last().map(position_of);
            Ok::<_, Error>(last.map(|last| (stream::iter(items.into_iter().map(Ok)), last)))
        }
    };
    stream::try_unfold(start, read_next).try_flatten().boxed()
}
