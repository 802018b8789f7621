//! Consumer groups of streams.

use std::collections::BTreeMap;

use redis::{FromRedisValue, Value};

use crate::{PodValues, SourceError};

/// One entry of `XINFO GROUPS` or `XINFO CONSUMERS`.
pub(super) type Entry = BTreeMap<String, Value>;

/// Returns the entries that a group has not read yet (`stream_lag`), or those that it has read but not acknowledged
/// (`stream_pending`).
pub(super) fn read_group(
    groups: Vec<Entry>,
    name: &str,
    measure: &str,
) -> Result<f64, SourceError> {
    let group = groups
        .into_iter()
        .find(|group| read::<String>(group, "name").as_deref() == Some(name));
    let group = group.ok_or_else(|| {
        SourceError::setting("group", format!("the stream has no group `{name}`"))
    })?;

    if measure == "stream_pending" {
        return read::<u64>(&group, "pending")
            .map(|count| count as f64)
            .ok_or_else(unexpected);
    }

    // Redis 6 has no lag, and later versions cannot compute it after some entries were deleted.
    let lag = read::<Option<u64>>(&group, "lag").flatten();
    lag.map(|count| count as f64).ok_or_else(|| {
        SourceError::UnexpectedAnswer(format!(
            "the server does not know the lag of the group `{name}`"
        ))
    })
}

/// Returns the pending entries by consumer.
pub(super) fn read_consumers(consumers: Vec<Entry>) -> Result<PodValues, SourceError> {
    consumers
        .iter()
        .map(|consumer| {
            let name = read::<String>(consumer, "name").ok_or_else(unexpected)?;
            let pending = read::<u64>(consumer, "pending").ok_or_else(unexpected)?;
            Ok((name, pending as f64))
        })
        .collect()
}

fn read<T: FromRedisValue>(entry: &Entry, field: &str) -> Option<T> {
    T::from_redis_value_ref(entry.get(field)?).ok()
}

fn unexpected() -> SourceError {
    SourceError::UnexpectedAnswer("a consumer group without its numbers".to_owned())
}
