//! `GET /contests/{contest}/standings`, as JSON or as a stream of events.

mod query;
mod stream;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, accepts, client_has_tag,
        error_responses::{Denied, Invalid},
    },
};
use bytes::Bytes;
use contests::{
    Edition,
    standings::{StandingsFilter, StandingsWithHistory},
};
use parking_lot::Mutex;
use query::StandingsQuery;
use sha2::{Digest, Sha256};
pub use stream::SharedStreams;
use stream::stream_standings;

use super::{
    access::{Role, find_readable},
    explain_missing, find_contest,
};
use crate::{
    TallyService,
    history::Histories,
    rankings::{RankingsData, RankingsSource, WantedRankings},
    standings::StandingsReader,
};

const MAX_CACHED_STANDINGS: usize = 256;
/// Maximum size of all cached standings as JSON, in bytes. Standings that are larger than this are cached alone. A
/// contest may have tens of thousands of rows, and each requested part is cached.
const MAX_CACHED_BYTES: usize = 16 << 20;

/// Standings that a client requests.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct StandingsRequest {
    contest: String,
    /// A stream must not continue with another contest of the same name.
    edition: Edition,
    role: Role,
    part: StandingsQuery,
}

/// Show standings
///
/// Ranks the rows of each tally by value, highest first unless the tally has `order: ascending`. Equal values share a rank (1, 2, 2, 4) and are ordered by key,
/// unless the tallies in `then` break the tie. `offset` and `top` select a page, and `key` one row with its neighbors.
/// A tally with a `period` shows the current one, and after the close the last one with a ballot.
/// Clients that accept `text/event-stream` get server-sent events: one event `standings` per change.
///
/// While the standings are hidden, other tenants than the contest's get only the totals, and no tallies.
///
/// The history has up to 120 samples, at least 5 seconds apart, that cover the whole contest; recent ones are closer.
/// Each server process takes its own samples. After a restart, the history of a contest with more than 20,000 batches begins again.
#[utoipa::path(
    get, path = "/contests/{contest}/standings", tag = "contests", operation_id = "standings",
    params(
        ("contest" = String, Path, description = "Name of the contest."),
        StandingsQuery,
        ("key" = Option<Vec<String>>, Query, description = "Only the row with this key and its neighbors, in `tally` or else in the board. Repeat it for each field of the key. `found` has the row's rank.", nullable = false),
        ("If-None-Match" = Option<String>, Header, description = "ETag of the client's copy.", nullable = false),
    ),
    responses(
        (status = 200, description = "The standings.", content((StandingsWithHistory = "application/json"), (String = "text/event-stream")), headers(("ETag" = String, description = "Changes with the standings."))),
        (status = 304, description = "The client's copy is current."),
        Invalid,
        Denied,
        (status = 404, description = "The contest, the round, the tally or the key does not exist."),
    ),
)]
pub async fn show_standings(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    part: StandingsQuery,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    caller.require_contest_reader()?;
    part.check_limits()?;

    let (current, role) = find_readable(&tally.definitions, &caller, &name).await?;
    let request = StandingsRequest {
        contest: name,
        edition: current.gate.edition,
        role,
        part,
    };
    let body = tally.standings_cache.encode_standings(&request).await?;

    if accepts(&headers, "text/event-stream") {
        let token = headers.get(header::AUTHORIZATION).cloned();
        let streams = tally.shared_streams.clone();
        return Ok(stream_standings(streams, request, body, token));
    }

    let tag = format!("\"{}\"", body.tag);
    if client_has_tag(&headers, &tag) {
        return Ok((StatusCode::NOT_MODIFIED, [(header::ETAG, tag)]).into_response());
    }

    let headers = [
        (header::ETAG, tag),
        (header::VARY, "accept".to_owned()),
        (header::CACHE_CONTROL, "no-cache".to_owned()),
        (header::CONTENT_TYPE, "application/json".to_owned()),
    ];
    Ok((headers, body.json.clone()).into_response())
}

/// Encoded standings.
pub struct EncodedStandings {
    json: Bytes,
    /// The same as a server-sent event. All streams and `json` share its bytes.
    event: Bytes,
    /// Derived from the content: equal standings have equal tags.
    tag: String,
    /// Time taken to make them, including reading the counters.
    took: Duration,
}

/// Cached standings, so that each change is encoded once for all callers.
pub struct StandingsCache {
    reader: Arc<StandingsReader>,
    histories: Arc<Histories>,
    by_request: Mutex<HashMap<StandingsRequest, CachedStandings>>,
}

struct CachedStandings {
    /// Data that they were made from.
    source: RankingsSource,
    is_concealed: bool,
    body: Arc<EncodedStandings>,
}

impl StandingsCache {
    pub(crate) fn new(reader: &Arc<StandingsReader>, histories: &Arc<Histories>) -> Self {
        Self {
            reader: reader.clone(),
            histories: histories.clone(),
            by_request: Mutex::default(),
        }
    }

    /// Frees the memory of the standings whose rounds `keep` does not select.
    pub(crate) fn retain_rounds(&self, keep: &dyn Fn(&str) -> bool) {
        let mut all = self.by_request.lock();
        all.retain(|_, cached| keep(&cached.source.rounds[0].log_name));
    }

    async fn encode_standings(
        &self,
        request: &StandingsRequest,
    ) -> Result<Arc<EncodedStandings>, HttpError> {
        let StandingsRequest { contest, part, .. } = request;
        let current = find_contest(&self.reader.definitions, contest).await?;
        if current.gate.edition != request.edition {
            return Err(explain_missing(contest));
        }
        let (round, is_concealed) = request.role.select_round(current, part.round)?;
        let filter = part.to_filter(&round.definition)?;

        let wanted = WantedRankings {
            tally: filter.tally,
            period: part.period,
        };
        let mut data = self.reader.read_rankings(&round, wanted).await?;
        let is_concealed =
            is_concealed || (request.role == Role::Reader && data.find_hidden_part().is_some());
        if part.history && !is_concealed {
            let own = &mut data.own.data;
            own.history = self
                .histories
                .find_history(&own.log_name, &round.definition);
        }

        let cache = &self.by_request;
        if let Some(cached) = cache.lock().get(request)
            && cached.source == data.identify()
            && cached.is_concealed == is_concealed
        {
            return Ok(cached.body.clone());
        }

        let body = Arc::new(EncodedStandings::new(&data, filter, is_concealed)?);

        let mut cache = cache.lock();
        cache.remove(request);
        let bytes: usize = cache.values().map(|cached| cached.body.json.len()).sum();
        if cache.len() >= MAX_CACHED_STANDINGS || bytes + body.json.len() > MAX_CACHED_BYTES {
            cache.clear();
        }
        let cached = CachedStandings {
            source: data.identify(),
            is_concealed,
            body: body.clone(),
        };
        cache.insert(request.clone(), cached);
        Ok(body)
    }
}

impl EncodedStandings {
    fn new(
        data: &RankingsData,
        filter: StandingsFilter<'_>,
        is_concealed: bool,
    ) -> Result<Self, HttpError> {
        let began = Instant::now();
        let mut standings = data.rank(filter);
        if is_concealed {
            standings = standings.conceal();
        }
        let is_found = standings.tallies.values().any(|one| one.found.is_some());
        if filter.around.is_some() && !standings.tallies.is_empty() && !is_found {
            let detail = "the tally has no row with this key";
            return Err(HttpError::new(StatusCode::NOT_FOUND, "no-row", detail));
        }

        let warning = standings.format_warnings();
        let standings = StandingsWithHistory {
            standings,
            warning,
            history: data.own.data.history.as_deref().cloned(),
        };
        let json = serde_json::to_vec(&standings).expect("standings have string keys only");
        drop(standings);
        let tag = hex::encode(&Sha256::digest(&json)[..12]);

        // serde_json writes UTF-8 on one line, as events need it.
        let head = format!("event: standings\nid: {tag}\nretry: 1000\ndata: ");
        let event = Bytes::from([head.as_bytes(), &json, b"\n\n"].concat());
        Ok(Self {
            json: event.slice(head.len()..head.len() + json.len()),
            event,
            tag,
            took: data.own.data.took + began.elapsed(),
        })
    }
}
