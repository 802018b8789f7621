//! Leases, by which one process at a time does some work.

use std::time::Duration;

use jiff::Timestamp;
use mongodb::bson::doc;
use uuid::Uuid;

use super::{Store, to_binary, to_date};
use crate::Error;

pub(super) async fn set_lease(
    store: &Store,
    work: &str,
    holder: Uuid,
    time: Duration,
) -> Result<bool, Error> {
    let now = Timestamp::now();
    let lease = doc! { "holder": to_binary(holder), "until": to_date(now + time) };

    let available = doc! { "_id": work, "$or": [{ "holder": to_binary(holder) }, { "until": { "$lte": to_date(now) } }] };
    store.collections().leases.upsert(available, lease).await
}
