//! A tally with embedded or real stores, and a new contest.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use ballots::{BallotStore, embedded::EmbeddedBallots, mongo::MongoBallots};
use blobs::embedded::EmbeddedBlobs;
use bootstrap::{Access, Context};
use bytes::Bytes;
use contests::{
    Ballot, Definition, FieldValue,
    batch::{BatchHeader, append_single_ballot},
    standings::Counts,
};
use counters::{CounterSet, EmbeddedCounterStore, RedisCounterStore};
use embedded::Database;
use jiff::Timestamp;
use messaging::{embedded::EmbeddedBus, topology::VOTES};
use tally::{BatchCounter, Config, CountError, DeliveredBatch, Stores, TallyService};
use task_model::Tenant;
use task_records::Records;
use task_states::embedded::EmbeddedStateStore;
use testkit::{Mongo, RedisCluster, TIMED_OUT};
use testkit_blobs::RecordedBlobs;
use uuid::Uuid;

pub const LONG: Duration = Duration::from_secs(60);
/// Time that standings wait for the first audit of a contest. After that, they are shown as not settled.
pub const FIRST_AUDIT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
pub enum Kind {
    Embedded,
    Real,
}

pub struct Harness {
    pub tally: TallyService,
    pub context: Context,
    pub stores: Stores,
    pub blobs: Arc<RecordedBlobs>,
    pub contest: Definition,
    pub config: Config,
    number: AtomicU64,
    ballots: AtomicU64,
}

/// Id, name and voter of a ballot.
pub type Cast<'a> = (&'a str, &'a str, Option<&'a str>);

impl Harness {
    pub async fn embedded(voters: &str) -> Self {
        Self::new(Kind::Embedded, voters)
            .await
            .expect("embedded parts are always there")
    }

    /// Returns `None`, with a message, if the servers are not installed.
    pub async fn new(kind: Kind, voters: &str) -> Option<Self> {
        let database = Database::open_temporary().expect("a database");
        let stores = match kind {
            Kind::Embedded => Stores {
                ballots: Arc::new(
                    EmbeddedBallots::open(database.clone())
                        .await
                        .expect("tables"),
                ),
                counters: Arc::new(
                    EmbeddedCounterStore::open(database.clone())
                        .await
                        .expect("tables"),
                ),
            },
            Kind::Real => {
                let (mongo, redis) = (Mongo::shared().await?, RedisCluster::shared().await?);
                Stores {
                    ballots: Arc::new(
                        MongoBallots::connect(&mongo.url(&random_name()))
                            .await
                            .expect("it answers"),
                    ),
                    counters: Arc::new(
                        RedisCounterStore::connect(&redis.url())
                            .await
                            .expect("it answers"),
                    ),
                }
            }
        };
        Some(Self::with_stores(stores, database, voters).await)
    }

    pub async fn with_stores(stores: Stores, database: Database, voters: &str) -> Self {
        let blobs = RecordedBlobs::new(Arc::new(
            EmbeddedBlobs::open(database.clone()).await.expect("tables"),
        ));
        let records = Records::new(blobs.clone());
        let states = Arc::new(
            EmbeddedStateStore::open(database.clone())
                .await
                .expect("tables"),
        );
        let bus = Arc::new(EmbeddedBus::open(database).await.expect("tables"));
        let access = Access::allow_local(records.clone(), Tenant::local());
        let context = Context::new("tally", bus, records, states, access);
        // Tests with real servers share the counters in Redis, so each needs its own contest.
        let contest = definition(&format!("c{}", &random_name()[..20]), voters);
        context
            .contest_records()
            .put_definition(&contest)
            .await
            .expect("stored");
        let config = Config {
            listen: None,
            sweep_seconds: 1,
            ..Config::default()
        };
        let tally = TallyService::new(&context, stores.clone(), &config);
        Self {
            tally,
            context,
            stores,
            blobs,
            contest,
            config,
            number: AtomicU64::new(0),
            ballots: AtomicU64::new(0),
        }
    }

    /// Replaces the ballot log.
    pub fn with_log(mut self, ballots: Arc<dyn BallotStore>) -> Self {
        self.stores.ballots = ballots;
        self.tally = TallyService::new(&self.context, self.stores.clone(), &self.config);
        self
    }

    /// Returns another replica with the same stores.
    pub fn new_replica(&self) -> BatchCounter {
        TallyService::new(&self.context, self.stores.clone(), &self.config).batch_counter()
    }

    pub fn new_counter(&self) -> BatchCounter {
        self.tally.batch_counter()
    }

    pub fn batch(&self, casts: &[Cast<'_>]) -> DeliveredBatch {
        self.batch_with_header(casts, |_| {})
    }

    /// Returns the next batch of the only producer.
    pub fn batch_with_header(
        &self,
        casts: &[Cast<'_>],
        change: impl FnOnce(&mut BatchHeader),
    ) -> DeliveredBatch {
        let mut segments = Vec::new();
        for (id, name, voter) in casts {
            // If the contest limits the ballots per voter, every ballot needs a voter.
            let voter = voter.or(self.contest.voters.max_ballots.and(Some(id)));
            let values = vec![FieldValue::Text((*name).into()), FieldValue::Integer(3)];
            let ballot = Ballot {
                id: Some((*id).into()),
                voter: voter.map(|voter| voter.to_owned().into()),
                values,
            };
            append_single_ballot(&mut segments, "", Uuid::nil(), &ballot);
        }
        self.batch_of_segments(u32::try_from(casts.len()).expect("few"), &segments, change)
    }

    /// Returns a batch of ballots that are already encoded.
    pub fn batch_of_segments(
        &self,
        ballots: u32,
        segments: &[u8],
        change: impl FnOnce(&mut BatchHeader),
    ) -> DeliveredBatch {
        let number = self.number.fetch_add(1, Ordering::Relaxed) + 1;
        let mut header = BatchHeader {
            batch: Uuid::now_v7(),
            contest: self.contest.name.clone(),
            kind: self.contest.kind,
            revision: self.contest.revision(),
            words: vec![],
            producer: Uuid::from_u128(7),
            number,
            ballots,
            cumulative: self.ballots.fetch_add(ballots.into(), Ordering::Relaxed)
                + u64::from(ballots),
            confirmed: number - 1,
            last: false,
            time: Timestamp::now(),
            fields: self.contest.field_headers(),
        };
        change(&mut header);
        DeliveredBatch {
            group: &VOTES,
            body: Bytes::from(header.encode(segments)),
        }
    }

    /// Returns the counts, without cached values.
    pub async fn read_counts(&self) -> Counts {
        let gate = contests::Gate::default();
        let state = testkit::until("standings", LONG, || async {
            let uncached = TallyService::new(&self.context, self.stores.clone(), &self.config);
            uncached
                .read_standings_data(Arc::new(self.contest.clone()), &gate)
                .await
        });
        state.await.expect("standings").counts().clone()
    }

    /// Returns a generation of the contest's counters.
    pub fn counter_set(&self, generation: u32) -> CounterSet {
        let contest = self.contest.name.clone();
        CounterSet {
            contest,
            generation,
        }
    }

    /// Deletes the first generation of counters, as a loss of Redis does.
    pub async fn lose_counters(&self) {
        let deleted = self.stores.counters.delete_set(&self.counter_set(1)).await;
        deleted.expect("deleted");
    }

    pub async fn count_votes(&self, name: &str) -> i64 {
        self.read_counts()
            .await
            .counters
            .get(&format!("names\u{1f}{name}"))
            .copied()
            .unwrap_or(0)
    }

    /// Waits until ledger, log and counters agree.
    pub async fn expect_agreement(&self) {
        let verified = testkit::until("all agree", LONG, || async {
            let verified = self
                .tally
                .verify(&self.contest.name, false)
                .await
                .map_err(|e| e.to_string())?;
            if verified.agrees {
                Ok(())
            } else {
                Err(format!("{verified:?}"))
            }
        });
        verified.await.expect("ledger, log and counters agree");
    }
}

/// Checks that all batches were counted. It is a time-out only if each error is a missed deadline.
#[track_caller]
pub fn expect_counted(results: &[Result<(), CountError>]) {
    assert!(!results.is_empty(), "each batch has a result");
    let errors: Vec<&CountError> = results
        .iter()
        .filter_map(|result| result.as_ref().err())
        .collect();
    let is_late = |error: &&CountError| {
        let signs = [
            "no answer within",
            "timed out",
            "took too long",
            "MaxTimeMSExpired",
        ];
        matches!(error, CountError::Retry(reason) if signs.iter().any(|sign| reason.contains(sign)))
    };
    assert!(
        errors.is_empty(),
        "{}{errors:?}",
        if errors.iter().all(is_late) {
            TIMED_OUT
        } else {
            ""
        }
    );
}

/// Returns the mark of a time-out if a deadline of tally has passed, and otherwise an empty text.
pub fn mark_if_late(began: Instant, limit: Duration) -> &'static str {
    if began.elapsed() >= limit {
        TIMED_OUT
    } else {
        ""
    }
}

fn random_name() -> String {
    Uuid::now_v7().simple().to_string().chars().rev().collect()
}

pub fn definition(name: &str, voters: &str) -> Definition {
    let file = format!(
        "name: {name}\ntitle: C\nkind: votes\nfields:\n  name: {{type: string}}\n  rank: {{type: integer, min: 1, max: 5}}\n\
         tallies:\n  names: {{by: [name]}}\n  sums: {{by: [name], sum: rank}}\nhidden: [voter]\n{voters}"
    );
    Definition::parse(&file).expect("a contest")
}

/// Makes a test of each function, with embedded parts and with real servers.
#[macro_export]
macro_rules! on_both {
    ($voters:literal: $($name:ident),+ $(,)?) => {
        mod embedded {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $name() {
                super::$name($crate::harness::Harness::embedded($voters).await).await;
            })+
        }
        mod real {
            $(#[tokio::test(flavor = "multi_thread")]
            #[ignore = "servers"]
            async fn $name() {
                let harness = $crate::harness::Harness::new($crate::harness::Kind::Real, $voters).await;
                if let Some(harness) = harness {
                    super::$name(harness).await;
                }
            })+
        }
    };
}
