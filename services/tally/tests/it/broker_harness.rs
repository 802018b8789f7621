//! Several processes with one RabbitMQ broker and one log.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use ballots::{BallotStore, embedded::EmbeddedBallots, mongo::MongoBallots};
use contests::{Audit, Batch, batch::EVENT_TYPE};
use counters::EmbeddedCounterStore;
use embedded::Database;
use jiff::Timestamp;
use messaging::{
    Bus, Message, Route,
    rabbitmq::{Config, RabbitMqBus},
    topology::{QueueSet, SCORES, VOTES, set_ballot_groups},
};
use tally::{DeliveredBatch, Stores, TallyService};
use testkit::{Mongo, until};
use tokio::{
    io::copy_bidirectional, net::TcpListener, net::TcpStream, sync::watch, task::JoinHandle,
};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG},
};

/// A contest whose ballots go through a broker.
pub struct BrokerHarness {
    pub harness: Harness,
    pub bus: Arc<dyn Bus>,
    accepted: AtomicU64,
}

/// A process that counts ballots.
pub struct Process {
    pub tally: TallyService,
    pub log: Arc<FlakyLog>,
    stop: CancellationToken,
    counting: JoinHandle<()>,
}

pub async fn connect(url: &str) -> Arc<dyn Bus> {
    let bus = RabbitMqBus::connect_for(Config::new(url), &[&VOTES, &SCORES])
        .await
        .expect("a usable broker");
    until("a connection to the broker", LONG, || bus.check_ready())
        .await
        .expect("the broker answers");
    Arc::new(bus)
}

impl BrokerHarness {
    /// Connects to this broker. Returns `None`, with a message, if the log's server is not installed.
    pub async fn start(url: &str) -> Option<Self> {
        let mongo = Mongo::shared().await?;
        let database = Database::open_temporary().expect("a database");
        let log = MongoBallots::connect(&mongo.url(&Uuid::now_v7().simple().to_string()))
            .await
            .expect("it answers");
        Some(Self::with_log(url, database, Arc::new(log)).await)
    }

    /// Like [`Self::start`], with a log for only one process.
    pub async fn with_embedded_log(url: &str) -> Self {
        let database = Database::open_temporary().expect("a database");
        let log = EmbeddedBallots::open(database.clone())
            .await
            .expect("tables");
        Self::with_log(url, database, Arc::new(log)).await
    }

    async fn with_log(url: &str, database: Database, ballots: Arc<dyn BallotStore>) -> Self {
        // Each further group costs several quorum queues. If tests share a process, the groups may be fixed already.
        let _ = set_ballot_groups(&[]);
        let counters = Arc::new(
            EmbeddedCounterStore::open(database.clone())
                .await
                .expect("tables"),
        );
        let mut harness = Harness::with_stores(Stores { ballots, counters }, database, "").await;
        harness.config.gone_seconds = 10;
        Self {
            harness,
            bus: connect(url).await,
            accepted: AtomicU64::new(0),
        }
    }

    /// Starts a counting process that connects to the broker at this URL.
    pub async fn start_process(&self, url: &str) -> Process {
        let bus = connect(url).await;
        let log = FlakyLog::new(self.harness.stores.ballots.clone());
        let stores = Stores {
            ballots: log.clone(),
            ..self.harness.stores.clone()
        };
        let mut context = self.harness.context.clone();
        context.bus = bus;
        let (tally, stop) = (
            TallyService::new(&context, stores, &self.harness.config),
            CancellationToken::new(),
        );
        let (counted, config, stopped) = (tally.clone(), self.harness.config.clone(), stop.clone());
        let counting =
            tokio::spawn(async move { tally::run_counting(&counted, &config, stopped).await });
        Process {
            tally,
            log,
            stop,
            counting,
        }
    }

    /// Publishes a batch until it is confirmed, as ingest does.
    pub async fn publish(&self, group: &'static QueueSet, index: usize, batch: &DeliveredBatch) {
        let decoded = Batch::decode(&batch.body).expect("a batch");
        let subject = format!("contests/{}", decoded.header.contest);
        let message = Message::binary(
            EVENT_TYPE,
            decoded.header.batch.to_string(),
            &subject,
            Timestamp::now(),
            batch.body.clone(),
        );
        let route = Route::Ballots {
            key: "votes.test".into(),
            group,
            index,
        };
        until("it is confirmed", LONG, || {
            self.bus.publish(&route, message.clone())
        })
        .await
        .expect("it is confirmed");
        self.accepted
            .fetch_add(u64::from(decoded.header.ballots), Ordering::SeqCst);
    }

    /// Publishes a batch with one ballot.
    pub async fn publish_ballot(&self, index: usize) {
        let id = Uuid::now_v7().to_string();
        self.publish(
            &VOTES,
            index,
            &self.harness.batch(&[(id.as_str(), "x", None)]),
        )
        .await;
    }

    /// Publishes a beat, which confirms all earlier batches.
    pub async fn publish_beat(&self) {
        self.publish(&VOTES, 0, &self.harness.batch(&[])).await;
    }

    /// Audits the contest and checks that a settled audit is complete.
    pub async fn audit(&self, process: &Process) -> Audit {
        let accepted = self.accepted.load(Ordering::SeqCst);
        let audit = until("an audit", LONG, || {
            process.tally.audit(&self.harness.contest.name)
        })
        .await
        .expect("an audit");
        assert!(
            !audit.settled || audit.accepted >= accepted,
            "settled, but {accepted} were accepted: {audit:?}"
        );
        assert!(
            !audit.settled || audit.accepted == audit.received,
            "settled, but incomplete: {audit:?}"
        );
        assert_eq!(
            (audit.lost, audit.abandoned),
            (0, 0),
            "nothing was lost or given up: {audit:?}"
        );
        audit
    }

    /// Audits until the result is settled.
    pub async fn wait_until_settled(&self, process: &Process) -> Audit {
        let settled = until("a settled audit", 2 * LONG, async || {
            let audit = self.audit(process).await;
            if audit.settled {
                Ok(audit)
            } else {
                Err(format!("{audit:?}"))
            }
        });
        settled.await.expect("it settles")
    }
}

impl Process {
    /// Stops gracefully.
    pub async fn stop(self) {
        self.stop.cancel();
        testkit::await_within("draining", LONG, self.counting)
            .await
            .expect("no panic");
    }

    /// Stops immediately, including its reports.
    pub async fn abort(self) {
        self.counting.abort();
        assert!(self.counting.await.is_err_and(|error| error.is_cancelled()));
    }
}

/// Proxy between a client and a broker. Can cut connections without closing them, as if a machine had vanished.
pub struct Relay {
    pub url: String,
    cut: watch::Sender<u64>,
    open: Arc<AtomicBool>,
    relaying: JoinHandle<()>,
}

impl Relay {
    /// Forwards to the broker at this URL.
    pub async fn start(url: &str) -> Self {
        let (credentials, target) = url
            .trim_start_matches("amqp://")
            .split_once('@')
            .expect("credentials");
        let (address, vhost) = target.split_once('/').expect("a virtual host");
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port of loopback is free");
        let own = listener
            .local_addr()
            .expect("a bound listener has an address");
        let (cut, open, address) = (
            watch::Sender::new(0),
            Arc::new(AtomicBool::new(true)),
            address.to_owned(),
        );
        let relaying = tokio::spawn(relay(listener, address, cut.subscribe(), open.clone()));
        Self {
            url: format!("amqp://{credentials}@{own}/{vhost}"),
            cut,
            open,
            relaying,
        }
    }

    /// Cuts all connections without notifying either end.
    pub fn cut_off(&self) {
        self.cut.send_modify(|cuts| *cuts += 1);
    }

    /// Refuses new connections from now on.
    pub fn close(&self) {
        self.open.store(false, Ordering::SeqCst);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.relaying.abort();
    }
}

async fn relay(
    listener: TcpListener,
    address: String,
    cut: watch::Receiver<u64>,
    open: Arc<AtomicBool>,
) {
    while let Ok((mut client, _)) = listener.accept().await {
        if !open.load(Ordering::SeqCst) {
            continue;
        }
        let Ok(mut broker) = TcpStream::connect(&address).await else {
            continue;
        };
        let mut cut = cut.clone();
        cut.mark_unchanged();
        tokio::spawn(async move {
            tokio::select! {
                _ended = copy_bidirectional(&mut client, &mut broker) => {}
                _cut = cut.changed() => tokio::time::sleep(Duration::from_mins(10)).await,
            }
        });
    }
}
