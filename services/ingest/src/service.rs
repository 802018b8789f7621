//! The service: its parts, its start and end, and its work in the background.

use std::{
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bootstrap::{CoreContext, Secret};
use contests::api::SharedAddress;
use document::amounts::format_phrase;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    active_contests::ActiveContests,
    config::{Config, DRAIN_TIMEOUT},
    group_commit::{BatchSettings, GroupCommit},
    large_bodies::LargeBodies,
    request_metrics::RequestCounters,
};

/// Maximum time that [`Ingest::start`] waits for queues and contests. After it, the service starts but is not ready.
const PREPARE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between attempts to create the queues.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The ingest service. Cheap to clone.
#[derive(Clone)]
pub struct Ingest(pub(crate) Arc<ServiceParts>);

pub(crate) struct ServiceParts {
    pub(crate) context: CoreContext,
    pub(crate) commit: Arc<GroupCommit>,
    pub(crate) contests: Arc<ActiveContests>,
    pub(crate) draw_key: Secret,
    pub(crate) trusted_proxies: Vec<ipnet::IpNet>,
    pub(crate) requests: RequestCounters,
    pub(crate) large_bodies: LargeBodies,
    /// Contest for votes if a path names none.
    pub(crate) votes_contest: String,
    /// Contest for scores if a path names none.
    pub(crate) scores_contest: String,
    shared_address: OnceLock<watch::Receiver<SharedAddress>>,
    /// True once the queues exist.
    queues_exist: Arc<AtomicBool>,
}

impl Ingest {
    /// Creates the service for `marea up` and tests, and waits a limited time for its queues and contests, so that it
    /// can accept ballots at once. [`run`](crate::run) does not wait for them. If a server does not answer in time, the
    /// service is not ready until [`Ingest::maintain`] has created the queues and read the contests.
    pub async fn start(context: &CoreContext, config: &Config) -> Self {
        let ingest = Self::new(context, config);
        let preparation =
            async { tokio::join!(ingest.0.contests.refresh_contests(), ingest.create_queues()) };
        // On timeout the start continues.
        let _ = tokio::time::timeout(PREPARE_TIMEOUT, preparation).await;
        ingest
    }

    pub(crate) fn new(context: &CoreContext, config: &Config) -> Self {
        let Config {
            votes_queues,
            other_queues,
            batches_in_flight,
            ..
        } = *config;
        let in_flight = context.bus.limit_unconfirmed(batches_in_flight);
        let settings = BatchSettings {
            in_flight,
            votes_queues,
            other_queues,
        };
        let commit = Arc::new(GroupCommit::new(context.bus.clone(), settings));

        let folder =
            Some(PathBuf::from(&config.contests)).filter(|path| !path.as_os_str().is_empty());
        let contests = ActiveContests::new(
            context.contest_records(),
            commit.clone(),
            folder,
            config.samples,
            config.draw_key.clone(),
        );

        let ingest = Self(Arc::new(ServiceParts {
            context: context.clone(),
            commit,
            contests: Arc::new(contests),
            draw_key: config.draw_key.clone(),
            trusted_proxies: config.trusted_proxies.clone(),
            requests: RequestCounters::default(),
            large_bodies: LargeBodies::default(),
            votes_contest: config.votes_contest.clone(),
            scores_contest: config.scores_contest.clone(),
            shared_address: OnceLock::new(),
            queues_exist: Arc::default(),
        }));

        ingest.add_readiness_checks();
        ingest
    }

    /// Returns the error of each contest file if they leave no contest in force, so that the service is not ready.
    pub fn list_blocking_problems(&self) -> Vec<String> {
        let problems = self.0.contests.list_blocking_problems();
        problems
            .iter()
            .map(|(file, problem)| format!("{file}: {problem}"))
            .collect()
    }

    /// Makes addresses for phones follow that of `marea up --share`.
    pub fn share_at(&self, address: watch::Receiver<SharedAddress>) {
        self.0.shared_address.get_or_init(|| address);
    }

    /// Returns the address at which phones reach Marea, if it is known.
    pub(crate) fn find_public_url(&self) -> Option<String> {
        let shared = self
            .0
            .shared_address
            .get()
            .map(|address| address.borrow().url.clone());
        shared.or_else(|| self.0.context.platform.find_public_url().map(str::to_owned))
    }

    /// Creates the queues, so that the first votes need not wait for them.
    async fn create_queues(&self) {
        while let Err(error) = self.0.commit.create_queues().await {
            tracing::warn!(%error, "ballot queues not created; retrying");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        self.0.queues_exist.store(true, Ordering::Relaxed);
    }

    /// Adds contests, queues and confirms to the readiness checks.
    fn add_readiness_checks(&self) {
        let ServiceParts {
            context: CoreContext { readiness, .. },
            commit,
            contests,
            queues_exist,
            ..
        } = self.0.as_ref();

        // Each check holds only the part that it needs. Holding the whole service would form a reference cycle, because
        // the service holds the checks.
        let checked = contests.clone();
        readiness.add_check("contests", move || {
            let ready = checked.check_ready();
            async move { ready }
        });

        let contests = contests.clone();
        readiness.add_details("contests", move || contests.list_problems());

        let queues_exist = queues_exist.clone();
        readiness.add_check("queues", move || {
            let exist = queues_exist.load(Ordering::Relaxed);
            async move {
                if exist {
                    Ok(())
                } else {
                    Err("the ballot queues do not exist yet".to_owned())
                }
            }
        });

        let commit = commit.clone();
        readiness.add_check("confirms", move || {
            let overdue = commit.backpressure.overdue_batches();
            async move {
                if overdue == 0 {
                    Ok(())
                } else {
                    Err(format!(
                        "{} not confirmed in time",
                        format_phrase(overdue, "batch was", "batches were")
                    ))
                }
            }
        });
    }

    /// Follows contests, gates and tokens until `shutdown`, and sends beats: empty batches, which report that all
    /// earlier ones are confirmed.
    pub async fn maintain(&self, shutdown: &CancellationToken) {
        let create_queues = async {
            if !self.0.queues_exist.load(Ordering::Relaxed) {
                shutdown.run_until_cancelled(self.create_queues()).await;
            }
        };

        let tolerate_outages = async {
            if shutdown
                .run_until_cancelled(self.0.contests.wait_until_loaded())
                .await
                .is_some()
            {
                // The store is needed only for the start, not for each vote.
                self.0.context.readiness.tolerate("records");
            }
        };

        let access = &self.0.context.access;
        tokio::join!(
            self.0.contests.follow_changes(shutdown),
            access.follow_records(shutdown),
            create_queues,
            tolerate_outages
        );
    }

    /// Keeps storing the numbers of accepted ballots between [`Self::maintain`] and the end of the last request.
    pub async fn store_counts_until(&self, requests_ended: &CancellationToken) {
        requests_ended
            .run_until_cancelled(self.0.contests.store_counts_regularly())
            .await;
    }

    /// Waits until all batches are confirmed, stores their counts, and announces that no more will follow. Call after
    /// the last request.
    pub async fn finish(&self) {
        let contests = &self.0.contests;
        let is_drained = tokio::select! {
            biased;
            drained = tokio::time::timeout(DRAIN_TIMEOUT, self.0.commit.drain()) => drained.is_ok(),
            () = contests.store_counts_regularly() => false,
        };

        if is_drained {
            tokio::join!(contests.store_last_counts(), contests.publish_last_beats());
        } else {
            tracing::error!("last ballots not confirmed by the broker; their senders got an error");
            contests.store_last_counts().await;
        }
    }
}
