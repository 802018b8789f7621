//! What counting processes share: leases, and reports about their batches in flight.
//!
//! Stored names are older than those in the code: `turn` is `check`, `touched` is `busy_contests`, and the collection
//! `hands` has the reports.

use std::{collections::BTreeMap, time::Duration};

use async_trait::async_trait;
use jiff::Timestamp;
use mongodb::bson::{Document, doc};
use uuid::Uuid;

use super::{
    MongoBallots, Store,
    commands::read_all,
    fields::{read_number, read_time, read_uuid, to_binary, to_date, to_i64},
};
use crate::{Coordination, Error, InFlightReport};

#[async_trait]
impl Coordination for MongoBallots {
    async fn set_lease(&self, work: &str, holder: Uuid, time: Duration) -> Result<bool, Error> {
        let (holder, now) = (to_binary(holder), Timestamp::now());
        let available = doc! { "_id": work, "$or": [{ "holder": &holder }, { "until": { "$lte": to_date(now) } }] };
        let lease = doc! { "holder": holder, "until": to_date(now + time) };
        let taken = self.0.leases.upsert(available, lease);
        self.run_operation("lease", taken).await
    }

    async fn publish_report(&self, report: &InFlightReport) -> Result<(), Error> {
        let mut document = doc! {
            "turn": to_i64(report.check),
            "touched": encode_numbers(&report.busy_contests),
            "busy_since": encode_numbers(&report.busy_since),
            "markers": encode_numbers(&report.markers),
            "subscriptions": to_i64(report.subscriptions),
        };
        if let Some(read_at) = report.stale_gates {
            document.insert("stale_gates", to_date(read_at));
        }

        let stored = self
            .0
            .reports
            .upsert(select_process(report.process), document);
        self.run_operation("report", stored).await.map(drop)
    }

    async fn list_reports(&self) -> Result<Vec<InFlightReport>, Error> {
        // A stored report without these fields was left by a process that ended before the upgrade.
        let is_complete = doc! { "busy_since": { "$exists": true }, "markers": { "$exists": true }, "subscriptions": { "$exists": true } };
        let read = async { read_all(self.0.reports.find(is_complete), read_report).await };
        self.run_operation("hands", read).await
    }

    async fn withdraw_report(&self, process: Uuid) -> Result<(), Error> {
        let deleted = self.0.reports.delete([select_process(process)]);
        self.run_operation("withdraw", deleted).await.map(drop)
    }
}

fn select_process(process: Uuid) -> Document {
    doc! { "_id": to_binary(process) }
}

fn read_report(row: &Document) -> Result<InFlightReport, Error> {
    let stale_gates = row
        .get("stale_gates")
        .map(|_| read_time(row, "stale_gates"));
    Ok(InFlightReport {
        process: read_uuid(row, "_id")?,
        check: read_number(row, "turn")?,
        busy_contests: decode_numbers(row.get_document("touched")?)?,
        busy_since: decode_numbers(row.get_document("busy_since")?)?,
        markers: decode_numbers(row.get_document("markers")?)?,
        subscriptions: read_number(row, "subscriptions")?,
        stale_gates: stale_gates.transpose()?,
    })
}

fn encode_numbers(numbers: &BTreeMap<String, u64>) -> Document {
    let fields = numbers.iter();
    Document::from_iter(fields.map(|(name, number)| (name.clone(), to_i64(*number).into())))
}

fn decode_numbers(numbers: &Document) -> Result<BTreeMap<String, u64>, Error> {
    let names = numbers.keys();
    Result::from_iter(names.map(|name| Ok((name.clone(), read_number(numbers, name)?))))
}

/// Sends a write that changes nothing.
pub(super) async fn try_write(store: &Store) -> mongodb::error::Result<()> {
    let (nobody, change) = (select_process(Uuid::nil()), doc! { "$set": { "turn": 0 } });
    store.reports.untimed.update_one(nobody, change).await?;
    Ok(())
}
