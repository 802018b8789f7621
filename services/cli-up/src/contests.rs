//! Contest services in this process: ingest takes ballots, and tally counts them.

use std::{sync::Arc, time::Duration};

use audience::{Texts, show_message};
use axum::{
    Router,
    http::{HeaderMap, StatusCode},
    routing::get,
};
use bootstrap::{Context, http::public_app};
use cli_base::failure::Failure;
use contests::api::SharedAddress;
use ingest::{FrontService, Ingest};
use messaging::{Bus, topology::ballot_groups};
use tally::{Stores, TallyService};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;

use crate::settings::Settings;

/// Time limit for counting the remaining ballots at the end. The next start counts the others.
const COUNT_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between two checks of the queues.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Ingest and tally.
pub struct Contests {
    ingest: Ingest,
    tally: TallyService,
    counting: tally::Config,
    bus: Arc<dyn Bus>,
}

impl Contests {
    /// Reads the contests, and prepares both services.
    pub async fn start(context: &Context, settings: &Settings, stores: Stores) -> Self {
        let tally = TallyService::new(context, stores, &settings.tally);
        tally.add_readiness_checks();
        let ingest = Ingest::start(context, &settings.ingest).await;
        Self {
            ingest,
            tally,
            counting: settings.tally.clone(),
            bus: context.bus.clone(),
        }
    }

    /// Fails if every contest file has an error, because ingest would not become ready.
    pub fn check_files(&self) -> Result<(), Failure> {
        let problems = self.ingest.list_blocking_problems();
        if problems.is_empty() {
            return Ok(());
        }
        Err(
            Failure::failed(format!("no contest is valid: {}", problems.join("; "))).hint(
                "correct the file; `{marea} contest check FILE` shows each problem in its line",
            ),
        )
    }

    /// Returns the routes of both services.
    pub fn routes(&self) -> OpenApiRouter {
        ingest::routes(&self.ingest).merge(tally::routes(&self.tally))
    }

    /// Returns the server on the port: ingest handles ballots over HTTP and gRPC, and the router everything else.
    pub fn front(&self, router: Router) -> FrontService {
        FrontService::new(self.ingest.clone(), router)
    }

    /// Returns the server for `--share`. None of its handlers knows a caller or a scope.
    pub fn serve_public_pages(&self) -> FrontService {
        let ingest = self.ingest.clone();
        let start = get(async move |headers: HeaderMap| ingest.show_open_contests(&headers));
        let pages =
            ingest::audience_routes(&self.ingest).merge(tally::audience_routes(&self.tally));
        let pages = pages
            .route("/", start)
            .fallback(async |headers: HeaderMap| {
                show_message(Texts::for_request(&headers), StatusCode::NOT_FOUND)
            });
        FrontService::for_public_pages(self.ingest.clone(), public_app(pages))
    }

    /// Makes addresses for phones follow that of `--share`.
    pub fn share_at(&self, address: watch::Receiver<SharedAddress>) {
        self.ingest.share_at(address.clone());
        self.tally.share_at(address);
    }

    /// Returns the names of the contests that have an audience.
    pub fn list_public_names(&self) -> Vec<String> {
        self.ingest.list_public_names()
    }

    /// Takes ballots until `stop`. After `requests_ended`, waits until every ballot is confirmed, and cancels
    /// `ballots_confirmed`.
    pub fn take_ballots(
        &self,
        stop: CancellationToken,
        requests_ended: CancellationToken,
        ballots_confirmed: CancellationToken,
    ) -> impl Future<Output = ()> + use<> {
        let ingest = self.ingest.clone();
        async move {
            ingest.maintain(&stop).await;
            ingest.store_counts_until(&requests_ended).await;
            ingest.finish().await;
            ballots_confirmed.cancel();
        }
    }

    /// Counts ballots until `ballots_confirmed` is cancelled and the queues are empty.
    pub fn count_ballots(self, ballots_confirmed: CancellationToken) -> impl Future<Output = ()> {
        let Self {
            tally,
            counting,
            bus,
            ..
        } = self;

        let stop = CancellationToken::new();
        let ending = {
            let stop = stop.clone();
            async move {
                ballots_confirmed.cancelled().await;
                if tokio::time::timeout(COUNT_TIMEOUT, wait_until_empty(&*bus))
                    .await
                    .is_err()
                {
                    tracing::warn!(target: "marea", "time limit reached; the remaining ballots will be counted after the next start");
                }
                stop.cancel();
            }
        };

        async move {
            tokio::join!(tally::run_counting(&tally, &counting, stop), ending);
        }
    }
}

/// Waits until the queues of ballots are empty.
async fn wait_until_empty(bus: &dyn Bus) {
    loop {
        let mut left = false;
        for group in ballot_groups() {
            left |= !bus
                .queue_depth(group.name)
                .await
                .is_ok_and(|depth| depth.ready + depth.unacknowledged == 0);
        }
        if !left {
            return;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
