//! Connects to the ballot log and the counters.

use std::sync::Arc;

use ballots::{
    BallotStore,
    mongo::{self, MongoBallots},
};
use bootstrap::{AttemptError, Backend, ConnectError, CoreContext, MissingSettings, Platform};

use crate::{Config, Stores};

/// Connects to the ballot log and the counters, and waits until both answer.
///
/// # Errors
/// Fails if a server refuses the connection, or a setting is invalid.
pub async fn connect(context: &CoreContext, config: &Config) -> Result<Stores, ConnectError> {
    // Concurrently, so that a message is logged for every server that does not answer.
    let (ballots, counters) = tokio::try_join!(
        connect_ballot_log(config),
        bootstrap::connect_counters(&context.platform)
    )?;
    Ok(Stores { ballots, counters })
}

/// Adds the settings that [`connect`] lacks.
pub(crate) fn find_missing_settings(
    config: &Config,
    platform: &Platform,
    missing: &mut MissingSettings,
) {
    platform.require_redis(missing);
    require_mongo(config, missing);
}

fn require_mongo(config: &Config, missing: &mut MissingSettings) {
    let example = "mongodb://host:27017/marea?replicaSet=name";
    missing.require("mongo", config.mongo.expose(), example);
}

/// Connects to the ballot log in MongoDB, and waits until it answers.
///
/// # Errors
/// Fails if MongoDB refuses the connection, or `mongo` is missing or invalid.
pub async fn connect_ballot_log(config: &Config) -> Result<Arc<dyn BallotStore>, ConnectError> {
    MissingSettings::check(|missing| require_mongo(config, missing))?;

    let backend = Backend::new("mongo", "MongoDB", &config.mongo);
    backend.connect(async || connect_mongo(config).await).await
}

async fn connect_mongo(config: &Config) -> Result<Arc<dyn BallotStore>, AttemptError> {
    match MongoBallots::connect(config.mongo.expose()).await {
        Ok(log) => Ok(Arc::new(log) as Arc<dyn BallotStore>),
        Err(error @ mongo::ConnectError::Url) => Err(AttemptError::Setting(error.to_string())),
        Err(mongo::ConnectError::Unreachable(reason)) => Err(AttemptError::Unavailable(reason)),
        Err(error) => Err(AttemptError::Refused(error.to_string())),
    }
}
