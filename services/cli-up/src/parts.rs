//! Connects to the queues, records, states, and the log and counters of ballots: embedded ones, or servers that the
//! user names.

use std::{sync::Arc, time::Duration};

use ballots::{BallotStore, embedded::EmbeddedBallots};
use blobs::embedded::EmbeddedBlobs;
use bootstrap::{Access, Context, Platform, Secret, http::Guard};
use cli_base::failure::Failure;
use counters::{CounterStore, EmbeddedCounterStore};
use embedded::Database;
use messaging::{
    Bus,
    embedded::{EmbeddedBus, MoveError, move_messages},
};
use tally::Stores;
use task_model::Tenant;
use task_records::{Records, WrappingKeys};
use task_states::{StateStore, embedded::EmbeddedStateStore};

use crate::{draw_key, options::UpOptions, settings::Settings};

#[cfg(test)]
mod tests;

/// Pause before another attempt to move messages to a broker.
const MOVE_RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Connects to everything that the services share. Waits for all servers at the same time, so that the log names each
/// one that does not answer.
pub async fn connect(
    options: &UpOptions,
    settings: &Settings,
    data: &Database,
) -> Result<(Context, Stores), Failure> {
    let platform = &settings.platform;
    let handler_database = &settings.select_handler_database(data);
    // In sequence, because both use the same Redis, whose outage should be logged once.
    let in_redis = async {
        Ok((
            open_states(platform, handler_database).await?,
            open_counters(platform, handler_database).await?,
        ))
    };
    let (records, bus, (states, counters), ballots) = tokio::try_join!(
        open_records(platform, data),
        open_bus(platform, data),
        in_redis,
        connect_ballot_log(&settings.tally, handler_database)
    )?;

    let access = if platform.admin_token.is_empty() {
        Access::allow_local(
            records.clone(),
            Tenant {
                cluster_wide: options.cluster_wide,
                ..Tenant::local()
            },
        )
    } else {
        Access::require_tokens(records.clone(), &platform.admin_token)
    };

    let mut context = Context::new("marea", bus, records, states, access);
    context.guard = Guard {
        any_host: options.insecure,
        cors_origins: platform.cors_origin.clone(),
    };
    context.internal_token = new_secret();
    Ok((context, Stores { ballots, counters }))
}

async fn connect_ballot_log(
    config: &tally::Config,
    data: &Database,
) -> Result<Arc<dyn BallotStore>, Failure> {
    if config.mongo.is_empty() {
        return Ok(Arc::new(
            EmbeddedBallots::open(data.clone())
                .await
                .map_err(Failure::failed)?,
        ));
    }
    tally::connect_ballot_log(config)
        .await
        .map_err(connect_failure)
}

async fn open_counters(
    platform: &Platform,
    data: &Database,
) -> Result<Arc<dyn CounterStore>, Failure> {
    if platform.redis.is_empty() {
        return Ok(Arc::new(
            EmbeddedCounterStore::open(data.clone())
                .await
                .map_err(Failure::failed)?,
        ));
    }
    bootstrap::connect_counters(platform)
        .await
        .map_err(connect_failure)
}

/// Sets the key for random draws to the one in the data folder, unless the settings have one.
pub async fn set_draw_key(settings: &mut Settings, data: &Database) -> Result<(), Failure> {
    let key = &mut settings.ingest.draw_key;
    if key.is_empty() {
        *key = draw_key::load_or_store(data, new_secret())
            .await
            .map_err(Failure::failed)?;
    }
    Ok(())
}

/// Returns a new secret, with which the services of this process authenticate to each other.
fn new_secret() -> Secret {
    let (_, secret) = bootstrap::issue_token(Tenant::local().name, [], None, String::new());
    secret
}

/// Opens the records in the database, or in the store that the settings name.
pub async fn open_records(platform: &Platform, data: &Database) -> Result<Records, Failure> {
    if platform.blobs.is_empty() {
        let blobs = EmbeddedBlobs::open(data.clone())
            .await
            .map_err(Failure::failed)?;
        let keys = WrappingKeys::parse(platform.secrets_key.expose()).map_err(Failure::usage)?;
        return Ok(Records::new(Arc::new(blobs)).with_wrapping_keys(keys));
    }
    bootstrap::open_checked_records(platform)
        .await
        .map_err(connect_failure)
}

async fn open_bus(platform: &Platform, data: &Database) -> Result<Arc<dyn Bus>, Failure> {
    if platform.amqp.is_empty() {
        bootstrap::set_ballot_groups(platform).map_err(connect_failure)?;
        return Ok(Arc::new(
            EmbeddedBus::open(data.clone())
                .await
                .map_err(Failure::failed)?,
        ));
    }
    let bus = bootstrap::connect_bus("marea", platform)
        .await
        .map_err(connect_failure)?;
    move_waiting_messages(data, &*bus).await?;
    Ok(bus)
}

/// Moves the messages of earlier runs without a broker from the data folder to the broker. Otherwise, they would wait
/// until a start without `--amqp`. Tries again until the broker has confirmed all.
async fn move_waiting_messages(data: &Database, bus: &dyn Bus) -> Result<(), Failure> {
    loop {
        match move_messages(data, bus).await {
            Ok(0) => return Ok(()),
            Ok(messages) => {
                tracing::info!(target: "marea", messages, "moved the messages in the data folder to RabbitMQ");
                return Ok(());
            }
            Err(MoveError::Database(error)) => return Err(Failure::failed(error)),
            Err(error) => {
                tracing::warn!(target: "marea", %error, "could not move the messages in the data folder to RabbitMQ; trying again");
            }
        }
        tokio::time::sleep(MOVE_RETRY_PAUSE).await;
    }
}

/// Reports a wrong setting as wrong usage, and a server that refuses as a failure.
fn connect_failure(error: bootstrap::ConnectError) -> Failure {
    if error.is_configuration() {
        Failure::usage(error)
    } else {
        Failure::failed(error)
    }
}

async fn open_states(platform: &Platform, data: &Database) -> Result<Arc<dyn StateStore>, Failure> {
    if platform.redis.is_empty() {
        let states = EmbeddedStateStore::open(data.clone())
            .await
            .map_err(Failure::failed)?;
        return Ok(Arc::new(if platform.blobs.is_empty() {
            states
        } else {
            states.with_separate_records()
        }));
    }
    bootstrap::connect_states(platform)
        .await
        .map_err(connect_failure)
}
