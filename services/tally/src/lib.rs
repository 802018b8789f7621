//! Logs ballots, counts each once, and serves standings, log and audit.
//!
//! The order is: log, count, acknowledge. The log's unique keys decide which ballots count, ledger entries never
//! change, and counters are a cache of the ledger. Any process may repeat any step at any time. Only ingest decides
//! whether a contest was open.
//!
//! `batch_handler` receives batches, and `batch_counter` counts them. `repair` fits the counters to the ledger, for
//! readers and in each `sweep`. `audit` sums up the ledger, and `completeness` proves that it has every accepted ballot.
//! `catch_up` counts earlier ballots for tallies that were added later.
//! `standings` combines the audits with `counter_cache`, and `history` records how standings change. `resting` ends all
//! that for contests that are over, `erasure` removes deleted ones, and `forgetting` removes a voter.
//!
//! Below the HTTP handlers, a `contest` is the [log name](contests::round) of one of its rounds.
//!
//! Each part holds only the stores and parts that it uses. The data of a round is in its `round_state`.
//! [`TallyService::new`] connects them.

mod announcer;
mod audit;
mod batch_counter;
mod batch_handler;
mod best_values;
mod catalog;
mod catch_up;
mod completeness;
mod contest_close;
mod counter_cache;
mod definitions;
mod erasure;
mod error;
mod finalizer;
mod forgetting;
mod history;
mod http;
mod key_limits;
mod lease;
mod ledger_contests;
mod migration;
mod rankings;
mod regular_audits;
mod repair;
mod replacements;
mod resting;
mod round_state;
mod schedule;
mod seals;
mod standings;
mod stores;
mod sweep;
mod tenant_rows;
mod timed_audit;
mod timed_counters;
mod verdicts;
mod verify;

use std::{
    net::SocketAddr,
    ops::Deref,
    sync::{Arc, OnceLock},
    time::Duration,
};

use anyhow::Context as _;
use ballots::BallotStore;
use bootstrap::{CoreContext, Secret, app, listen, serve};
use contests::{
    Audit, Definition, Gate,
    api::{SharedAddress, VerifyResult},
};
use counters::CounterStore;
use messaging::topology::ballot_groups;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;
use utoipa_axum::{router::OpenApiRouter, routes};

pub use batch_counter::{BatchCounter, CountError, DeliveredBatch, EntryResult};
pub use batch_handler::BatchHandler;
pub use error::StoreError;
pub use http::audience::audience_routes;
pub use repair::{RebuildResult, RepairResult};
pub use stores::connect_ballot_log;

use crate::{
    announcer::EndAnnouncer,
    audit::Auditor,
    catch_up::CatchUp,
    completeness::{CompletenessProver, CountingProcesses, ReportPublisher},
    counter_cache::CounterCache,
    definitions::{CurrentContest, DefinitionCache},
    erasure::{ContestEraser, RoundEraser},
    finalizer::Finalizer,
    forgetting::VoterForgetter,
    history::Histories,
    http::standings::{SharedStreams, StandingsCache},
    key_limits::KeyLimits,
    lease::WorkLease,
    ledger_contests::LedgerContestCache,
    regular_audits::RegularAudits,
    repair::Repairer,
    resting::RestKeeper,
    round_state::RoundStates,
    seals::Seals,
    standings::{StandingsData, StandingsReader},
    sweep::{SweepScope, Sweeper},
    tenant_rows::TenantRows,
    verdicts::VerdictReader,
    verify::ContestVerifier,
};

bootstrap::settings! {
    /// Settings of tally in addition to those of all services.
    pub struct Config {
        /// Address to listen on.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8085))),
        /// MongoDB URL: `mongodb://user:password@host:27017,host:27017/database?replicaSet=name`, or
        /// `mongodb+srv://user:password@host/database`.
        mongo: Secret = Secret::default(),
        /// Seconds between two sweeps of the ledger.
        sweep_seconds: u64 = 10,
        /// Seconds of silence after which a tally process is considered gone. Must be longer than the broker needs to
        /// deliver the batches of that process to others.
        gone_seconds: u64 = 75,
        /// Megabytes of Redis for the rows of one tenant's rankings, beyond the first 10,000 of each. A row takes about 75
        /// bytes, and twice as much with `best` or `average`. Further rows are cut.
        tenant_row_megabytes: u32 = 256,
    }
    missing: stores::find_missing_settings
}

/// Interval at which unused contests are dropped from memory.
const MEMORY_INTERVAL: Duration = Duration::from_secs(10);

/// Stores that only tally uses.
#[derive(Clone)]
pub struct Stores {
    /// Ballot log and ledger.
    pub ballots: Arc<dyn BallotStore>,
    /// Contest counters.
    pub counters: Arc<dyn CounterStore>,
}

/// Counts ballots and answers queries. Cheap to clone.
#[derive(Clone)]
pub struct TallyService(Arc<ServiceParts>);

impl Deref for TallyService {
    type Target = ServiceParts;

    fn deref(&self) -> &ServiceParts {
        &self.0
    }
}

/// The parts of a [`TallyService`], for its HTTP handlers.
pub struct ServiceParts {
    context: CoreContext,
    stores: Stores,
    report_publisher: ReportPublisher,
    definitions: Arc<DefinitionCache>,
    rounds: Arc<RoundStates>,
    counter_cache: Arc<CounterCache>,
    batch_counter: BatchCounter,
    sweeper: Sweeper,
    repairer: Arc<Repairer>,
    eraser: ContestEraser,
    forgetter: VoterForgetter,
    verifier: ContestVerifier,
    verdicts: VerdictReader,
    hidden_reads: http::log::HiddenReads,
    auditor: Arc<Auditor>,
    regular_audits: RegularAudits,
    standings: Arc<StandingsReader>,
    histories: Arc<Histories>,
    standings_cache: Arc<StandingsCache>,
    shared_streams: Arc<SharedStreams>,
    shared_address: OnceLock<watch::Receiver<SharedAddress>>,
}

impl TallyService {
    /// Creates a tally that uses these stores.
    pub fn new(context: &CoreContext, stores: Stores, config: &Config) -> Self {
        let ballots = &stores.ballots;
        let bus = &context.bus;
        let gone_after = Duration::from_secs(config.gone_seconds);

        let definitions = Arc::new(DefinitionCache::new(&context.contest_records()));
        let rounds = Arc::new(RoundStates::default());
        let ledger_contests = Arc::new(LedgerContestCache::new(ballots.clone()));
        let eraser = Arc::new(RoundEraser {
            stores: stores.clone(),
            catalog: definitions.catalog.clone(),
            ledger_contests: ledger_contests.clone(),
            postponed: Mutex::default(),
        });
        let repairer = Arc::new(Repairer {
            stores: stores.clone(),
            ledger_contests: ledger_contests.clone(),
            eraser: eraser.clone(),
            rounds: rounds.clone(),
        });
        let counter_cache = Arc::new(CounterCache {
            stores: stores.clone(),
            ledger_contests: ledger_contests.clone(),
            repairer: repairer.clone(),
            rounds: rounds.clone(),
        });

        let processes = Arc::new(CountingProcesses::new(ballots.clone(), bus, gone_after));
        let seals = Arc::new(Seals {
            ledger: ballots.clone(),
            definitions: definitions.clone(),
            rounds: rounds.clone(),
        });
        let auditor = Arc::new(Auditor {
            ballots: ballots.clone(),
            definitions: definitions.clone(),
            seals: seals.clone(),
            prover: CompletenessProver::new(&processes),
            rounds: rounds.clone(),
        });

        let batch_counter = BatchCounter {
            stores: stores.clone(),
            bus: bus.clone(),
            definitions: definitions.clone(),
            seals: seals.clone(),
            ledger_contests: ledger_contests.clone(),
            key_limits: Arc::new(KeyLimits {
                registry: ballots.clone(),
                tenants: TenantRows {
                    counters: stores.counters.clone(),
                    ledger_contests: ledger_contests.clone(),
                    definitions: definitions.clone(),
                    max_bytes: i64::from(config.tenant_row_megabytes) * 1_000_000,
                    by_tenant: Mutex::default(),
                },
                rounds: rounds.clone(),
            }),
            counter_cache: counter_cache.clone(),
            eraser: eraser.clone(),
            rounds: rounds.clone(),
        };

        let histories = Arc::new(Histories {
            ballots: ballots.clone(),
            definitions: definitions.clone(),
            counter_cache: counter_cache.clone(),
            processes: processes.clone(),
            by_contest: Mutex::default(),
            redefined: Mutex::default(),
        });
        let standings = Arc::new(StandingsReader {
            definitions: definitions.clone(),
            counter_cache: counter_cache.clone(),
            auditor: auditor.clone(),
            finalizer: Arc::new(Finalizer {
                seals: seals.clone(),
                auditor: auditor.clone(),
                counter_cache: counter_cache.clone(),
                announcer: EndAnnouncer::new(context, &definitions, &rounds),
                rounds: rounds.clone(),
            }),
            seals,
            catch_up: Arc::new(CatchUp::new(&batch_counter, &context.stopping)),
        });
        let standings_cache = Arc::new(StandingsCache::new(&standings, &histories));

        Self(Arc::new(ServiceParts {
            context: context.clone(),
            hidden_reads: http::log::HiddenReads::default(),
            report_publisher: ReportPublisher {
                ballots: ballots.clone(),
                processes: processes.clone(),
            },
            batch_counter,
            eraser: ContestEraser::new(context, &eraser),
            forgetter: VoterForgetter {
                context: context.clone(),
                stores: stores.clone(),
                definitions: definitions.clone(),
                repairer: repairer.clone(),
                lease: WorkLease::new(ballots.clone(), "forgetting"),
            },
            sweeper: Sweeper::new(&definitions, &repairer, &processes),
            verifier: ContestVerifier {
                stores: stores.clone(),
                catch_up: standings.catch_up.clone(),
                definitions: definitions.clone(),
                ledger_contests,
                processes,
                auditor: auditor.clone(),
            },
            regular_audits: RegularAudits {
                ballots: ballots.clone(),
                definitions: definitions.clone(),
                auditor: auditor.clone(),
                standings: standings.clone(),
                rests: RestKeeper {
                    ballots: ballots.clone(),
                    definitions: definitions.clone(),
                    auditor: auditor.clone(),
                    standings: standings.clone(),
                },
                due: Notify::new(),
                stored: Mutex::default(),
            },
            shared_streams: Arc::new(SharedStreams::new(
                &standings_cache,
                &context.access,
                ballots.write_interval(),
                &context.stopping,
            )),
            shared_address: OnceLock::new(),
            verdicts: VerdictReader {
                keys: ballots.clone(),
                counter_cache: counter_cache.clone(),
                rounds: rounds.clone(),
            },
            stores,
            counter_cache,
            rounds,
            definitions,
            repairer,
            auditor,
            standings,
            histories,
            standings_cache,
        }))
    }

    /// Adds log and counters to the readiness checks.
    pub fn add_readiness_checks(&self) {
        let Stores { ballots, counters } = &self.stores;
        let readiness = &self.context.readiness;

        let log = ballots.clone();
        readiness.add_check("log", move || {
            let log = log.clone();
            async move { log.check_ready().await.map_err(|e| e.to_string()) }
        });
        let tallies = counters.clone();
        readiness.add_check("tallies", move || {
            let tallies = tallies.clone();
            async move { tallies.check_ready().await.map_err(|e| e.to_string()) }
        });

        let log = ballots.clone();
        readiness.add_write_check("log", move || {
            let log = log.clone();
            async move { log.find_write_refusal().await }
        });
        let tallies = counters.clone();
        readiness.add_write_check("tallies", move || {
            let tallies = tallies.clone();
            async move { tallies.find_write_refusal().await }
        });
    }

    /// Makes addresses for phones follow that of `marea up --share`.
    pub fn share_at(&self, address: watch::Receiver<SharedAddress>) {
        self.shared_address.get_or_init(|| address);
    }

    fn find_shared_address(&self) -> Option<SharedAddress> {
        Some(self.shared_address.get()?.borrow().clone())
    }

    /// Returns the address at which phones reach Marea, if it is known.
    fn find_public_url(&self) -> Option<String> {
        let shared = self.find_shared_address().map(|address| address.url);
        shared.or_else(|| self.context.platform.find_public_url().map(str::to_owned))
    }

    /// Returns a counter that uses the stores and caches of this service.
    pub fn batch_counter(&self) -> BatchCounter {
        self.batch_counter.clone()
    }

    /// Returns the data of a contest's standings, at most 25 ms old.
    pub async fn read_standings_data(
        &self,
        definition: Arc<Definition>,
        gate: &Gate,
    ) -> Result<StandingsData, StoreError> {
        let gate = gate.clone();
        let contest = CurrentContest { definition, gate };
        self.standings.read_standings_data(&contest).await
    }

    /// Audits a contest's current state.
    pub async fn audit(&self, contest: &str) -> Result<Audit, StoreError> {
        Ok(self.auditor.audit(contest).await?.audit.clone())
    }

    /// Runs the regular audits once. They repeat only the audits of contests that may have changed.
    pub async fn audit_all(&self) -> Result<(), StoreError> {
        self.regular_audits.audit_all().await.map(drop)
    }

    /// Compares ledger, log and counters, repeatedly while ballots arrive. For `expires`, see [`VerifyResult`].
    pub async fn verify(&self, contest: &str, expires: bool) -> Result<VerifyResult, StoreError> {
        self.verifier.verify(contest, expires).await
    }

    /// Rebuilds the counters from the whole ledger, or waits for a running rebuild in this process. Then counts the
    /// earlier ballots that tallies lack. Each step continues even if all callers stop waiting.
    pub async fn rebuild(&self, contest: &str) -> Result<RebuildResult, StoreError> {
        let rebuilt = self.repairer.rebuild(contest).await?;
        if let Some(contest) = self.definitions.read_round(contest).await? {
            self.standings.catch_up.complete_round(&contest).await?;
        }
        Ok(rebuilt)
    }

    /// Sweeps all contests once; those that rest only `after_loss`.
    pub async fn sweep(&self, after_loss: bool) -> Result<RepairResult, StoreError> {
        let scope = if after_loss {
            SweepScope::AfterLoss
        } else {
            SweepScope::All
        };
        self.sweeper.sweep(scope).await
    }
}

/// Drops the cached data of deleted and resting contests. Never returns.
async fn free_memory_regularly(parts: &ServiceParts) {
    let keep = &|log_name: &str| parts.definitions.catalog.is_active(log_name);
    loop {
        tokio::time::sleep(MEMORY_INTERVAL).await;
        parts.definitions.retain_contests(keep);
        parts.rounds.retain(keep);
        parts.report_publisher.processes.retain_rounds(keep);
        parts.standings_cache.retain_rounds(keep);
    }
}

/// Returns the HTTP routes, for a separate server or a shared one.
pub fn routes(tally: &TallyService) -> OpenApiRouter {
    use http::{admin, contests, deletion, file_casts, log, organizers, standings, strikes};
    let orphans = axum::middleware::from_fn_with_state(tally.clone(), http::orphans::hide_orphans);

    OpenApiRouter::new()
        .routes(routes!(contests::list_contests))
        .routes(routes!(contests::show_contest))
        .routes(routes!(standings::show_standings))
        .routes(routes!(log::list_ballots))
        .routes(routes!(file_casts::list_casts, file_casts::put_cast))
        .routes(routes!(contests::audit_contest))
        .routes(routes!(organizers::show_jury))
        .routes(routes!(strikes::show_strike_state))
        .routes(routes!(organizers::put_reveal))
        .routes(routes!(organizers::put_loss))
        .routes(routes!(admin::verify_contest))
        .routes(routes!(admin::rebuild_contest))
        .routes(routes!(deletion::plan_deletion, deletion::delete_contest))
        .routes(routes!(deletion::forget_voter))
        .route_layer(orphans)
        .with_state(tally.clone())
        .merge(audience_routes(tally).into())
}

/// Connects to the stores, counts and serves until `shutdown`, then finishes running work.
pub async fn run(
    context: CoreContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let stores = tokio::select! {
        stores = stores::connect(&context, &config) => stores?,
        () = shutdown.cancelled() => return Ok(()),
    };

    let tally = TallyService::new(&context, stores, &config);
    tally.add_readiness_checks();

    let serving = async {
        let Some(address) = config.listen else {
            return anyhow::Ok(());
        };
        let listener = listen(&context, address).await;
        let listener = listener.with_context(|| format!("cannot listen on {address}"))?;
        let router = app(&context, routes(&tally));
        let max_age = context.platform.max_connection_age();
        serve(listener, router, max_age, shutdown.clone()).await;
        Ok(())
    };

    let counting = async {
        run_counting(&tally, &config, shutdown.clone()).await;
        Ok(())
    };

    // An error of the server also stops counting.
    tokio::try_join!(serving, counting).map(drop)
}

/// Returns a handler for each of [`ballot_groups`], and the future that does their work. It ends after all handlers are
/// dropped.
pub fn create_batch_handlers(
    tally: &TallyService,
) -> (Vec<BatchHandler>, impl Future<Output = ()> + use<>) {
    let in_flight = &tally.report_publisher.processes.in_flight;
    batch_handler::create_handlers(tally.batch_counter(), in_flight)
}

/// Consumes all groups of queues, sweeps and audits until `shutdown`, then finishes running work.
pub async fn run_counting(tally: &TallyService, config: &Config, shutdown: CancellationToken) {
    let parts = &**tally;
    let interval = Duration::from_secs(config.sweep_seconds);
    let sweeping = sweep::sweep_regularly(&parts.sweeper, interval, shutdown.clone());
    let auditing = Box::pin(parts.regular_audits.audit_regularly(shutdown.clone()));
    let recording = history::record_regularly(&parts.histories, shutdown.clone());
    let following = Box::pin(shutdown.run_until_cancelled(async {
        tokio::join!(
            replacements::follow_replacements(parts, &shutdown),
            parts.definitions.catalog.follow_changes(&shutdown),
            Box::pin(parts.eraser.erase_regularly(&shutdown)),
            Box::pin(parts.forgetter.continue_regularly(&shutdown)),
            Box::pin(migration::migrate_when_needed(&parts.stores)),
            free_memory_regularly(parts)
        )
    }));

    if !parts.report_publisher.publish_first_report(&shutdown).await {
        return;
    }

    let finished = CancellationToken::new();
    let working = async {
        let consuming = consume_batches(tally, &shutdown);
        tokio::join!(consuming, sweeping, auditing, recording, following);
        finished.cancel();
    };
    let reporting = parts.report_publisher.publish_reports(finished.clone());
    tokio::join!(working, reporting);
}

/// Uses tasks of its own. Otherwise, each batch would wake all other work, and pass between threads several times.
async fn consume_batches(tally: &TallyService, shutdown: &CancellationToken) {
    let (handlers, running_rounds) = create_batch_handlers(tally);
    let mut tasks = JoinSet::new();
    tasks.spawn(running_rounds);

    for (group, handler) in ballot_groups().zip(handlers) {
        let bus = tally.context.bus.clone();
        let shutdown = shutdown.clone();
        tasks.spawn(async move { bus.consume(group, Arc::new(handler), shutdown).await });
    }
    tasks.join_all().await;
}
