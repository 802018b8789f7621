//! Leases: a key that expires, and an epoch that always increases.

use std::time::Duration;

use redis_client::Client;
use task_model::TaskKey;

use super::{scripts, task};
use crate::{Error, Lease};

fn lease_key(key: &TaskKey) -> String {
    format!("{}:lease", task::hash_key(key.id))
}

fn epoch_key(key: &TaskKey) -> String {
    format!("{}:epoch", task::hash_key(key.id))
}

fn encode_holder(lease: &Lease) -> Vec<u8> {
    format!("{}/{}", lease.epoch, lease.holder).into_bytes()
}

/// At least 1, because Redis refuses an expiry of 0.
fn encode_milliseconds(ttl: Duration) -> Vec<u8> {
    i64::try_from(ttl.as_millis().max(1))
        .unwrap_or(i64::MAX)
        .to_string()
        .into_bytes()
}

pub(super) async fn acquire(
    client: &Client,
    key: &TaskKey,
    holder: &str,
    ttl: Duration,
) -> Result<Option<Lease>, Error> {
    let keys = [lease_key(key), epoch_key(key)];
    let epoch: i64 = scripts::ACQUIRE_LEASE
        .run(client, &keys, &[holder.into(), encode_milliseconds(ttl)])
        .await?;
    Ok((epoch != 0).then(|| Lease {
        key: key.clone(),
        epoch: epoch.unsigned_abs(),
        holder: holder.to_owned(),
        taken_over: epoch < 0,
    }))
}

pub(super) async fn renew(client: &Client, lease: &Lease, ttl: Duration) -> Result<bool, Error> {
    let keys = [lease_key(&lease.key), epoch_key(&lease.key)];
    let arguments = [encode_holder(lease), encode_milliseconds(ttl)];
    let renewed: i64 = scripts::RENEW_LEASE.run(client, &keys, &arguments).await?;
    Ok(renewed == 1)
}

pub(super) async fn release(client: &Client, lease: &Lease) -> Result<bool, Error> {
    let keys = [lease_key(&lease.key), epoch_key(&lease.key)];
    let arguments = [encode_holder(lease), lease.epoch.to_string().into_bytes()];
    let released: i64 = scripts::RELEASE_LEASE
        .run(client, &keys, &arguments)
        .await?;
    Ok(released == 1)
}
