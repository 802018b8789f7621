//! Reports of counting processes about their batches in flight.
//!
//! Stored names are older than those in the code: `report` is `times_caught_up`, `turn` is `check`, `touched` is
//! `busy_contests`, and the collection `hands` has the reports.

use std::collections::BTreeMap;

use futures::TryStreamExt;
use mongodb::bson::{Bson, Document, doc};
use uuid::Uuid;

use super::{Store, fields, invalid_field, to_binary, to_date, to_i64};
use crate::{Error, InFlightReport};

fn process_id(process: Uuid) -> Document {
    doc! { "_id": Bson::from(to_binary(process)) }
}

pub(super) async fn publish_report(store: &Store, report: &InFlightReport) -> Result<(), Error> {
    let mut document = doc! {
        "report": to_i64(report.times_caught_up),
        "turn": to_i64(report.check),
        "touched": encode_numbers(&report.busy_contests),
        "busy_since": encode_numbers(&report.busy_since),
        "markers": encode_numbers(&report.markers),
        "subscriptions": to_i64(report.subscriptions),
    };
    document.extend(
        report
            .stale_gates
            .map(|read| ("stale_gates".to_owned(), to_date(read).into())),
    );
    store
        .collections()
        .reports
        .upsert(process_id(report.process), document)
        .await?;
    Ok(())
}

pub(super) async fn list_reports(store: &Store) -> Result<Vec<InFlightReport>, Error> {
    // A stored report without these fields was left by a process that ended before the upgrade.
    let is_complete = doc! { "busy_since": { "$exists": true }, "markers": { "$exists": true }, "subscriptions": { "$exists": true } };
    let found = store.collections().reports.find(is_complete).await?;
    found
        .map_err(Error::from)
        .and_then(async |row| read_report(&row))
        .try_collect()
        .await
}

fn read_report(row: &Document) -> Result<InFlightReport, Error> {
    Ok(InFlightReport {
        process: fields::read_uuid(row, "_id")?,
        times_caught_up: fields::read_number(row, "report")?,
        check: fields::read_number(row, "turn")?,
        busy_contests: decode_numbers(row, "touched")?,
        busy_since: decode_numbers(row, "busy_since")?,
        markers: decode_numbers(row, "markers")?,
        subscriptions: fields::read_number(row, "subscriptions")?,
        stale_gates: row
            .contains_key("stale_gates")
            .then(|| fields::read_time(row, "stale_gates"))
            .transpose()?,
    })
}

fn encode_numbers(numbers: &BTreeMap<String, u64>) -> Document {
    numbers
        .iter()
        .map(|(name, number)| (name.clone(), Bson::from(to_i64(*number))))
        .collect()
}

fn decode_numbers(row: &Document, field: &str) -> Result<BTreeMap<String, u64>, Error> {
    let numbers = row.get_document(field).map_err(|_| invalid_field(field))?;
    numbers
        .keys()
        .map(|name| Ok((name.clone(), fields::read_number(numbers, name)?)))
        .collect()
}

/// Sends a write that changes nothing.
pub(super) async fn try_write(store: &Store) -> mongodb::error::Result<()> {
    store
        .collections()
        .reports
        .untimed
        .update_one(process_id(Uuid::nil()), doc! { "$set": { "turn": 0_i64 } })
        .await
        .map(drop)
}

pub(super) async fn withdraw_report(store: &Store, process: Uuid) -> Result<(), Error> {
    store
        .collections()
        .reports
        .delete([process_id(process)])
        .await?;
    Ok(())
}
