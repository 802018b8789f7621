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
    missing.require(
        "mongo",
        config.mongo.expose(),
        "mongodb://host:27017/marea?replicaSet=name",
    );
}

/// Connects to the ballot log in MongoDB, and waits until it answers.
///
/// # Errors
/// Fails if MongoDB refuses the connection, or `mongo` is missing or invalid.
pub async fn connect_ballot_log(config: &Config) -> Result<Arc<dyn BallotStore>, ConnectError> {
    MissingSettings::check(|missing| require_mongo(config, missing))?;

    let attempt = async || {
        let connected = MongoBallots::connect(config.mongo.expose())
            .await
            .map_err(|error| match error {
                mongo::ConnectError::Url => AttemptError::Setting(error.to_string()),
                mongo::ConnectError::Unreachable(reason) => AttemptError::Unavailable(reason),
                error => AttemptError::Refused(error.to_string()),
            })?;
        Ok(Arc::new(connected) as Arc<dyn BallotStore>)
    };
    Backend::new("mongo", "MongoDB", &config.mongo)
        .connect(attempt)
        .await
}
