//! Lists the ballots of a secret vote without ids, times and order, any of which could link a voter to a choice.

use std::{collections::BTreeMap, iter};

use axum::{
    body::Body,
    http::header,
    response::{IntoResponse as _, Response},
};
use bootstrap::HttpError;
use contests::api::BallotRow;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::Semaphore;

use super::{LogSearch, query::MAX_LIMIT};

/// Number of ballots per part of the response.
const BALLOTS_PER_PART: usize = 1_000;

/// Limits how many logs of several pages are sorted at once, because each keeps its different ballots in memory.
static LONG_LOGS: Semaphore = Semaphore::const_new(2);

/// Reads a whole log, and counts equal ballots.
struct BallotSorter {
    search: LogSearch,
    /// Numbers of ballots by their JSON.
    copies: BTreeMap<String, usize>,
}

/// Responds with one page that has all ballots. Several pages would show which ballots were cast at about the same time.
pub(super) async fn list_anonymously(
    mut search: LogSearch,
    has_limit: bool,
) -> Result<Response, HttpError> {
    search.query.limit = MAX_LIMIT;
    let mut sorter = BallotSorter {
        search,
        copies: BTreeMap::new(),
    };
    // An error on the first page gets its status. A later one aborts the response.
    sorter.add_page().await?;
    let mut permit = None;
    if sorter.search.query.cursor.is_some() {
        // A client that cuts the page at its limit would take the rest for missing.
        if has_limit {
            let detail = "a secret vote has one page with all ballots; leave it out, or upgrade the command line";
            return Err(HttpError::invalid_parameter("limit", detail));
        }
        let busy = "too many long logs of secret votes are being read; try again in a moment";
        let acquired = LONG_LOGS.try_acquire();
        permit = Some(acquired.map_err(|_| HttpError::unavailable(busy))?);
    }

    let parts = stream::try_unfold(Some(sorter), |sorter| async move {
        let Some(mut sorter) = sorter else {
            return Ok(None);
        };
        if sorter.search.query.cursor.is_none() {
            return Ok(Some((stream::iter(sorter.format_page()).boxed(), None)));
        }
        // JSON may begin with blanks. They keep clients and proxies waiting, however long the log is.
        sorter.add_page().await?;
        Ok::<_, HttpError>(Some((stream::iter([" ".to_owned()]).boxed(), Some(sorter))))
    });
    let parts = parts.map_err(move |error| {
        // The permit lasts as long as the response.
        let _permit = &permit;
        std::io::Error::other(error.detail().to_owned())
    });
    let parts = parts.map_ok(|part| part.map(Ok::<_, std::io::Error>));
    let body = Body::from_stream(parts.try_flatten());
    Ok(([(header::CONTENT_TYPE, "application/json")], body).into_response())
}

impl BallotSorter {
    async fn add_page(&mut self) -> Result<(), HttpError> {
        let definition = &self.search.contest.definition;
        let page = self.search.read_page(definition).await?;
        self.search.query.cursor = page.next;

        for ballot in page.ballots {
            let mut anonymous = BallotRow {
                id: None,
                time: None,
                ballot: None,
                ..ballot
            };
            if self.search.query.id.is_some() {
                anonymous.fields.clear();
                anonymous.removed.clear();
            }
            let json = serde_json::to_string(&anonymous).expect("a ballot has text keys only");
            *self.copies.entry(json).or_default() += 1;
        }
        Ok(())
    }

    /// Returns the JSON of a `LogPage` in parts.
    fn format_page(self) -> impl Iterator<Item = String> {
        let copies = self.copies.into_iter();
        let ballots = copies.flat_map(|(json, copies)| iter::repeat_n(json, copies));
        let separators = iter::once("").chain(iter::repeat(","));
        let mut items = separators
            .zip(ballots)
            .map(|(before, json)| before.to_owned() + &json);
        let parts = iter::from_fn(move || {
            let part: String = items.by_ref().take(BALLOTS_PER_PART).collect();
            (!part.is_empty()).then_some(part)
        });
        iter::once(r#"{"ballots":["#.to_owned())
            .chain(parts)
            .chain([r#"],"next":null}"#.to_owned()])
    }
}
