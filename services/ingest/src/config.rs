//! Settings of ingest, and the limits of its server.

use std::{net::SocketAddr, time::Duration};

use bootstrap::{Secret, http::Limits};
use contests::ContestKind;

bootstrap::settings! {
    /// Settings of ingest, in addition to the shared ones.
    pub struct Config {
        /// Address for HTTP and gRPC.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8084))),
        /// Second address, for clients that connect without a proxy. It only takes ballots, ignores `X-Forwarded-For`,
        /// and allows half as many `connections` in addition.
        direct_listen: Option<SocketAddr> = None,
        /// Folder with one file per contest. Changes are picked up while running.
        contests: String = String::new(),
        /// Accept ballots for the two sample contests.
        samples: bool = false,
        /// Contest for `POST /votes`, which names none.
        votes_contest: String = ContestKind::Votes.default_contest().into(),
        /// Contest for `POST /scores`, which names none.
        scores_contest: String = ContestKind::Scores.default_contest().into(),
        /// Key for drawing missing values and for signing the devices and codes of audiences, the same in every process.
        /// Required by contests that do either. Another key makes all codes invalid, and lets each device vote again.
        draw_key: Secret = Secret::default(),
        /// Networks of proxies whose header `X-Forwarded-For` names the client, for example `10.0.0.0/8`.
        trusted_proxies: Vec<ipnet::IpNet> = vec![],
        /// Number of queues for votes, at most 32.
        votes_queues: usize = 4,
        /// Number of queues for each group of ballots except votes, at most 32.
        other_queues: usize = 2,
        /// Maximum number of unconfirmed batches per contest and routing key. `marea up` without `--amqp` uses 1.
        batches_in_flight: usize = 2,
        /// Maximum number of open connections; further ones wait to be accepted.
        connections: usize = 15_000,
    }
}

/// Timeout for the confirms of the last batches at shutdown.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of concurrent calls per HTTP/2 connection. Each may buffer part of a message, so this limits the
/// memory of a connection.
const MAX_STREAMS: u32 = 32;

impl Config {
    /// Returns the limits of this service's server.
    pub fn limits(&self) -> Limits {
        Limits {
            connections: self.connections,
            drain: DRAIN_TIMEOUT,
            streams: MAX_STREAMS,
            // Ending the requests of disconnected clients would save little: a vote waits at most a second for the
            // confirm of its batch, and counts even if the client has left.
            notices_disconnects: false,
            ..Limits::default()
        }
    }
}
