//! Leases, by which one process at a time does some work.

use std::time::Duration;

use jiff::Timestamp;
use mongodb::bson::{Document, doc};
use uuid::Uuid;

use super::{Store, to_binary, to_date};
use crate::Error;

pub(super) async fn set_lease(
    store: &Store,
    work: &str,
    holder: Uuid,
    time: Duration,
) -> Result<bool, Error> {
    let leases = store
        .collections()
        .database
        .collection::<Document>("leases");
    let now = Timestamp::now();
    let lease = doc! { "holder": to_binary(holder), "until": to_date(now + time) };

    let available = doc! { "_id": work, "$or": [{ "holder": to_binary(holder) }, { "until": { "$lte": to_date(now) } }] };
    if leases
        .update_one(available, doc! { "$set": lease.clone() })
        .await?
        .matched_count
        == 1
    {
        return Ok(true);
    }

    let first = leases
        .update_one(doc! { "_id": work }, doc! { "$setOnInsert": lease })
        .upsert(true)
        .await?;
    Ok(first.upserted_id.is_some())
}
