//! Connects to the servers that the settings name.

use std::sync::Arc;

use blobs::object::{ObjectBlobs, Options};
use counters::{CounterStore, RedisCounterStore};
use messaging::{
    Bus,
    rabbitmq::{self, RabbitMqBus},
};
use task_records::{Records, WrappingKeys};
use task_states::{
    StateStore,
    redis::{self, RedisStateStore},
};

use crate::{
    Access, AccessMode, AttemptError, Backend, ConnectError, Context, CoreContext, MissingSettings,
    Platform, RecordsContext, TOKEN_HINT, backend::OutageLog, is_token, stored_format,
};

#[cfg(test)]
mod tests;

/// Opens the records, and checks that the store keeps them safely. Returns the records even if the store does not
/// answer: each later call tries to reach it again, and `/readyz` reports the outage.
///
/// # Errors
/// Fails if the settings are invalid, the store denies access, or the store would lose records or has a newer format.
pub async fn open_checked_records(platform: &Platform) -> Result<Records, ConnectError> {
    let records = open_records(platform)?;

    let checking = async {
        records.check_store().await?;
        stored_format::claim_store(&records).await
    };
    match checking.await {
        Err(blobs::Error::Refused(reason)) => Err(ConnectError::Setting(format!(
            "the setting `blobs`: {reason}"
        ))),
        Err(blobs::Error::Denied(reason)) => Err(ConnectError::Server(format!(
            "blob storage at {}: {reason}",
            platform.blobs
        ))),
        Err(error) => {
            tracing::warn!(store = platform.blobs, %error, "blob storage is unavailable; starting without it");
            tokio::spawn(stored_format::claim_store_later(records.clone()));
            Ok(records)
        }
        Ok(()) => Ok(records),
    }
}

/// Opens the records in the blob storage that the settings name.
pub fn open_records(platform: &Platform) -> Result<Records, ConnectError> {
    MissingSettings::check(|missing| platform.require_blobs(missing))?;
    let settings = platform
        .blobs_options
        .iter()
        .map(|(k, v)| (k.clone(), v.expose().to_owned()))
        .collect();
    let options = Options {
        settings,
        ..Options::default()
    };
    let opened = ObjectBlobs::open(&platform.blobs, &options)
        .map_err(|e| ConnectError::Setting(e.to_string()))?;
    let keys = WrappingKeys::parse(platform.secrets_key.expose()).map_err(ConnectError::Setting)?;
    Ok(Records::new(Arc::new(opened)).with_wrapping_keys(keys))
}

/// Connects to the records.
pub(crate) async fn connect_records_context(
    service: &'static str,
    platform: &Platform,
) -> Result<RecordsContext, ConnectError> {
    let records = open_checked_records(platform).await?;
    let access = create_access(platform, &records)?;
    let mut context = RecordsContext::with_records(service, records, access);
    context.internal_token = platform.internal_token.clone();
    context.guard.cors_origins.clone_from(&platform.cors_origin);
    context.platform = Arc::new(platform.clone());
    Ok(context)
}

/// Connects to the broker and the records.
pub async fn connect_core_context(
    service: &'static str,
    platform: &Platform,
) -> Result<CoreContext, ConnectError> {
    // At the same time, so that the log names every server that does not answer.
    let (context, bus) = tokio::try_join!(
        connect_records_context(service, platform),
        connect_bus(service, platform)
    )?;
    Ok(context.with_bus(bus))
}

/// Connects to the broker, the records and the states of tasks.
pub async fn connect_context(
    service: &'static str,
    platform: &Platform,
) -> Result<Context, ConnectError> {
    let (core, states) = tokio::try_join!(
        connect_core_context(service, platform),
        connect_states(platform)
    )?;
    Ok(Context::with_states(core, states))
}

/// Creates the check of tokens that the settings ask for.
fn create_access(platform: &Platform, records: &Records) -> Result<Access, ConnectError> {
    let admin = &platform.admin_token;
    if !admin.is_empty() && !is_token(admin) {
        return Err(ConnectError::Setting(format!(
            "the setting `admin_token` has the wrong format: {TOKEN_HINT}"
        )));
    }
    Ok(match platform.access {
        AccessMode::Tokens => Access::require_tokens(records.clone(), admin),
        AccessMode::Local => Access::allow_local(records.clone(), task_model::Tenant::local()),
    })
}

/// Sets the groups of ballot queues for this process. Call before opening an embedded bus; [`connect_bus`] does so
/// itself.
pub fn set_ballot_groups(platform: &Platform) -> Result<(), ConnectError> {
    messaging::topology::set_ballot_groups(&platform.ballot_groups)
        .map_err(|error| ConnectError::Setting(format!("the setting `ballot_groups`: {error}")))
}

/// Connects to RabbitMQ. If the broker is unreachable, returns a bus that is not ready, and that connects later.
pub async fn connect_bus(
    service: &'static str,
    platform: &Platform,
) -> Result<Arc<dyn Bus>, ConnectError> {
    MissingSettings::check(|missing| platform.require_amqp(missing))?;
    set_ballot_groups(platform)?;

    let backend = Backend::new("amqp", "RabbitMQ", &platform.amqp);
    let urls = platform
        .amqp
        .expose()
        .split(',')
        .map(|url| url.trim().to_owned())
        .collect();
    let config = rabbitmq::Config {
        urls,
        prefix: platform.amqp_prefix.clone(),
        name: service.to_owned(),
    };

    let mut outage = OutageLog::new(&backend);
    let bus = outage
        .watch_attempt(RabbitMqBus::connect(config))
        .await
        .map_err(|error| match error {
            rabbitmq::ConnectError::Url(_) => backend.setting_error(&error),
            error => backend.server_error(&error),
        })?;
    if let Err(error) = bus.check_ready().await {
        outage.log_reason(&error.to_string());
    }
    Ok(Arc::new(bus))
}

/// Connects to the states of tasks in Redis. Retries until it answers.
pub async fn connect_states(platform: &Platform) -> Result<Arc<dyn StateStore>, ConnectError> {
    Ok(Arc::new(
        connect_redis(platform, RedisStateStore::connect).await?,
    ))
}

/// Connects to the counters of contests in Redis. Retries until it answers.
pub async fn connect_counters(platform: &Platform) -> Result<Arc<dyn CounterStore>, ConnectError> {
    Ok(Arc::new(
        connect_redis(platform, RedisCounterStore::connect).await?,
    ))
}

async fn connect_redis<T>(
    platform: &Platform,
    connect: impl AsyncFn(&str) -> Result<T, redis::ConnectError>,
) -> Result<T, ConnectError> {
    MissingSettings::check(|missing| platform.require_redis(missing))?;
    let backend = Backend::new("redis", "Redis", &platform.redis);
    backend
        .connect(async || {
            connect(platform.redis.expose())
                .await
                .map_err(|error| match error {
                    redis::ConnectError::Url(_) => AttemptError::Setting(error.to_string()),
                    redis::ConnectError::Unreachable(reason) => AttemptError::Unavailable(reason),
                    error => AttemptError::Refused(error.to_string()),
                })
        })
        .await
}
