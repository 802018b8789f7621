//! Publishes batches with invalid ballots, as a faulty ingest or an intruder with the broker's password might.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use contests::{
    Ballot, FieldValue,
    batch::{BatchHeader, EVENT_TYPE, append_single_ballot},
};
use jiff::Timestamp;
use messaging::{
    Bus, Message, Route,
    rabbitmq::{Config, RabbitMqBus},
    topology::VOTES,
};
use serde_json::json;
use testkit::until;
use tokio::time::sleep;
use uuid::Uuid;

use super::clients::{BANDS, Clients};

/// Pause between two batches.
const PAUSE: Duration = Duration::from_secs(2);
/// Number of ballots per batch; every third is invalid.
const BATCH_BALLOTS: u32 = 9;
/// Maximum time to publish a batch, longer than any outage of the run.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(600);
/// Maximum number of dead letters to read.
const MAX_DEAD_LETTERS: usize = 10_000;

impl Clients {
    /// Publishes batches as one producer until `over`, each until it is confirmed.
    pub async fn publish_invalid_batches(&self, over: &AtomicBool) {
        let urls = (0..self.platform.rabbit.nodes())
            .map(|node| self.platform.rabbit.url(node))
            .collect();
        let config = Config {
            urls,
            prefix: String::new(),
            name: "poison".to_owned(),
        };
        let bus = RabbitMqBus::connect(config).await.unwrap();
        let (producer, mut number, mut last) = (Uuid::now_v7(), 0, false);
        while !last {
            last = over.load(Ordering::Relaxed);
            number += 1;
            self.publish_batch(&bus, producer, number, last).await;
            sleep(PAUSE).await;
        }
    }

    async fn publish_batch(&self, bus: &RabbitMqBus, producer: Uuid, number: u64, last: bool) {
        let (batch, records) = (Uuid::now_v7(), &self.records[BANDS]);
        let (mut segments, mut valid) = (Vec::new(), Vec::new());
        for n in 0..BATCH_BALLOTS {
            let (id, is_valid) = (format!("poison-{number}-{n}"), n % 3 != 0);
            let name = if is_valid {
                "Malacates"
            } else {
                " space before it"
            };
            let values = vec![
                FieldValue::Text(name.into()),
                FieldValue::Text("Paraíso".into()),
                FieldValue::Integer(1998),
                FieldValue::Integer(4),
            ];
            append_single_ballot(
                &mut segments,
                "",
                Uuid::nil(),
                &Ballot {
                    id: Some(id.clone().into()),
                    voter: None,
                    values,
                },
            );
            if is_valid {
                records.record_content(
                    &id,
                    &json!({"name": name, "album": "Paraíso", "year": 1998, "rank": 4}),
                    None,
                );
                valid.push(id);
            }
        }
        records.record_sent(valid.len(), 0);
        self.invalid_ballots.fetch_add(
            u64::from(BATCH_BALLOTS) - valid.len() as u64,
            Ordering::Relaxed,
        );
        self.expected_dead_letters
            .lock()
            .insert(format!("{batch}.dead.0"));
        let header = self.create_header(batch, producer, number, last);
        let subject = format!("contests/{}", header.contest);
        let message = Message::binary(
            EVENT_TYPE,
            batch.to_string(),
            &subject,
            header.time,
            header.encode(&segments).into(),
        );
        let route = Route::Ballots {
            key: "votes.bands".into(),
            group: &VOTES,
            index: usize::from(number.is_multiple_of(2)),
        };
        until("the batch is confirmed", CONFIRM_TIMEOUT, || {
            bus.publish(&route, message.clone())
        })
        .await
        .unwrap();
        valid
            .iter()
            .for_each(|id| records.record_acknowledgement(id, "broker"));
    }

    fn create_header(&self, batch: Uuid, producer: Uuid, number: u64, last: bool) -> BatchHeader {
        let definition = &self.platform.contests[BANDS];
        BatchHeader {
            batch,
            contest: definition.name.clone(),
            kind: definition.kind,
            revision: definition.revision(),
            words: vec![],
            producer,
            number,
            ballots: BATCH_BALLOTS,
            cumulative: number * u64::from(BATCH_BALLOTS),
            confirmed: number - 1,
            last,
            time: Timestamp::now(),
            fields: definition.field_headers(),
        }
    }

    /// Checks that the dead letters are exactly the expected ones, and that `dead`, a number from the audit, is the
    /// number of invalid ballots.
    pub async fn check_dead_letters(&self, dead: u64) -> Result<(), String> {
        let invalid = self.invalid_ballots.load(Ordering::Relaxed);
        if dead != invalid {
            return Err(format!(
                "{dead} ballots are dead letters, {invalid} invalid ones were published"
            ));
        }
        let bus = RabbitMqBus::connect(Config::new(self.platform.rabbit.url(0)))
            .await
            .map_err(|e| e.to_string())?;
        let letters = bus
            .list_dead_letters(MAX_DEAD_LETTERS)
            .await
            .map_err(|e| e.to_string())?;
        let found: BTreeSet<String> = letters.into_iter().map(|letter| letter.id).collect();
        let expected = self.expected_dead_letters.lock().clone();
        println!("{invalid} ballots in {} dead letters", found.len());
        if found == expected {
            Ok(())
        } else {
            Err(format!("dead letters {found:?} instead of {expected:?}"))
        }
    }
}
