//! The ranking and the ballots of a contest as CSV. Texts that a spreadsheet would run as a formula are escaped.

use axum::{
    body::Body,
    extract::{Path, Query},
    http::header,
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Error, LogPage, ROUND_PARAMETER};
use contests::{
    Round,
    export::{BallotTable, CsvWriter},
};
use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use serde::Deserialize;

use crate::{error::PageError, session::PageReader};

/// Makes Excel read a file as UTF-8.
const BYTE_ORDER_MARK: char = '\u{feff}';
/// Ballots per request: the most that the API returns.
const PAGE_SIZE: &str = "1000";

/// Memory for a log that is turned around. A console has little, and a ballot takes about 100 bytes.
const MAX_COLLECTED_BYTES: usize = 16 << 20;

/// Parts of a response, or of its source.
type Parts<T> = BoxStream<'static, Result<T, Error>>;

#[derive(Debug, Deserialize)]
pub struct DownloadQuery {
    /// Name of the tally; `None` is the board.
    tally: Option<String>,
    /// `None` is the current round.
    round: Option<Round>,
    /// A date in the period of the ranking; `None` is the current one.
    period: Option<String>,
}

pub async fn send_ranking(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<DownloadQuery>,
) -> Result<Response, PageError> {
    let round = asked.round.map(|round| round.to_string());
    let given = [
        ("tally", &asked.tally),
        ("round", &round),
        ("period", &asked.period),
    ];
    let query: Vec<_> = given
        .iter()
        .filter_map(|(key, value)| Some((*key, value.as_deref()?)))
        .collect();
    let standings = reader.client.standings(&name, &query).await?;
    let tally = asked.tally.as_ref().unwrap_or(&standings.board);
    let Some(ranking) = standings.tallies.get(tally) else {
        // That page says why the ranking is not shown.
        return Ok(Redirect::to(&format!("/standings/{}", standings.contest)).into_response());
    };

    // A large ranking takes several requests. Rows may move between them while ballots arrive.
    let writer = CsvWriter::new(true);
    let mut table = writer.format_ranking(ranking);
    let mut is_complete = ranking.list_warnings().is_empty();
    let mut later = reader.client.read_later_rows(&standings, tally).await?;
    while let Some(page) = later {
        if let Some(ranking) = page.tallies.get(tally) {
            let text = writer.format_ranking(ranking);
            table += text.split_once('\n').unwrap_or_default().1;
        }
        is_complete &= page.version == standings.version;
        later = reader.client.read_later_rows(&page, tally).await?;
    }

    // A table has no room for a warning.
    let mut subject = tally.clone();
    if let Some(period) = &ranking.period {
        let numbers = period
            .label
            .split(|character: char| !character.is_ascii_digit());
        subject.extend(
            numbers
                .filter(|number| !number.is_empty())
                .flat_map(|number| ["-", number]),
        );
    }
    if !is_complete {
        subject += "-incomplete";
    }
    Ok(send_table(
        &name_file(&standings.contest, asked.round, &subject),
        &table,
    ))
}

/// Sends the log page by page. An error on the first page is an error page. A later one aborts the response, so that
/// the browser reports a failed download. If the order of the ballots can decide a place, the oldest comes first, so that the
/// file can be cast again.
pub async fn send_ballots(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<DownloadQuery>,
) -> Result<Response, PageError> {
    let (_, definition) = reader.client.contest_defined(&name).await?;
    let log = LogReader {
        client: reader.client,
        name,
        round: asked.round,
        page_size: (!definition.is_secret()).then_some(PAGE_SIZE),
    };
    let first = log.read_page(None).await?;
    let heading = format!(
        "{BYTE_ORDER_MARK}{}",
        BallotTable::new(&definition, true).format_heading()
    );
    let file_name = name_file(&definition.name, asked.round, "ballots");
    let is_oldest_first = definition.ranks_by_order();
    let lines = log.stream_pages(first).map_ok(move |mut page| {
        if is_oldest_first {
            page.ballots.reverse();
        }
        let table = BallotTable::new(&definition, true);
        String::from_iter(
            page.ballots
                .iter()
                .map(|ballot| table.format_ballot(ballot)),
        )
    });
    if is_oldest_first {
        let Some(mut parts) = collect_pages(lines.boxed()).await? else {
            let text = "this log is too long for a download that begins with the oldest ballot; use `marea contest export`";
            return Err(PageError::refuse(422, text));
        };
        parts.push(heading);
        let parts = stream::iter(parts.into_iter().rev().map(Ok::<_, Error>));
        return Ok(send_file(&file_name, Body::from_stream(parts)));
    }

    let lines = lines.inspect_err(|error| tracing::warn!(%error, "download of ballots aborted"));
    Ok(send_file(
        &file_name,
        Body::from_stream(stream::iter([Ok(heading)]).chain(lines)),
    ))
}

/// Returns `None` if the pages have more than [`MAX_COLLECTED_BYTES`].
async fn collect_pages(mut pages: Parts<String>) -> Result<Option<Vec<String>>, Error> {
    let (mut all, mut bytes) = (Vec::new(), 0);
    while let Some(page) = pages.try_next().await? {
        bytes += page.capacity();
        if bytes > MAX_COLLECTED_BYTES {
            return Ok(None);
        }
        all.push(page);
    }
    Ok(Some(all))
}

fn name_file(contest: &str, round: Option<Round>, content: &str) -> String {
    format!(
        "{contest}-{}{content}",
        round
            .map(|round| format!("round-{round}-"))
            .unwrap_or_default()
    )
}

/// Reads the log of one round.
#[derive(Clone)]
struct LogReader {
    client: Client,
    name: String,
    round: Option<Round>,
    /// `None` for a secret vote, which has one page.
    page_size: Option<&'static str>,
}

impl LogReader {
    async fn read_page(&self, cursor: Option<&str>) -> Result<LogPage, Error> {
        let round = self.round.map(|round| round.to_string());
        let given = [
            ("limit", self.page_size),
            ("cursor", cursor),
            (ROUND_PARAMETER, round.as_deref()),
        ];
        let query: Vec<_> = given
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)))
            .collect();
        self.client.ballots(&self.name, &query).await
    }

    fn stream_pages(self, first: LogPage) -> Parts<LogPage> {
        let further = stream::try_unfold(first.next.clone(), move |cursor| {
            self.clone().read_next_page(cursor)
        });
        stream::iter([Ok(first)]).chain(further).boxed()
    }

    /// Returns the page at a cursor and the next cursor; `None` without a cursor.
    async fn read_next_page(
        self,
        cursor: Option<String>,
    ) -> Result<Option<(LogPage, Option<String>)>, Error> {
        let Some(cursor) = cursor else {
            return Ok(None);
        };
        let page = self.read_page(Some(&cursor)).await?;
        let next = page.next.clone();
        Ok(Some((page, next)))
    }
}

/// Sends a whole table as a file. The name has no extension, and consists of names that the API has accepted.
pub(super) fn send_table(name: &str, table: &str) -> Response {
    send_file(name, format!("{BYTE_ORDER_MARK}{table}").into())
}

fn send_file(name: &str, body: Body) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (
            header::CONTENT_DISPOSITION,
            format!("attachment; filename=\"{name}.csv\""),
        ),
    ];
    (headers, body).into_response()
}
