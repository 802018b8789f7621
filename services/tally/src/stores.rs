//! Connects to the ballot log and the counters.

use std::sync::Arc;

use ballots::{
    BallotLog,
    mongo::{self, MongoBallots},
};
use bootstrap::{AttemptError, Backend, ConnectError, CoreContext, MissingSettings, Platform};

use crate::{Config, Stores};

/// Minimum of `settle_seconds`. Storing and counting a round must fit into half of it.
const MIN_SETTLE_SECONDS: u64 = 10;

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

/// Checks `settle_seconds`, which matters as soon as the counters or the ballot log are on a server.
///
/// # Errors
/// Fails if the setting is too low.
pub fn check_settle_seconds(config: &Config) -> Result<(), ConnectError> {
    if config.settle_seconds >= MIN_SETTLE_SECONDS {
        return Ok(());
    }
    let reason = "otherwise a redelivered batch could be counted twice";
    let expected =
        format!("the setting `settle_seconds`: expected at least {MIN_SETTLE_SECONDS}; {reason}");
    Err(ConnectError::Setting(expected))
}

/// Connects to the ballot log in MongoDB, and waits until it answers.
///
/// # Errors
/// Fails if MongoDB refuses the connection, `mongo` is missing or invalid, or `settle_seconds` is too low.
pub async fn connect_ballot_log(config: &Config) -> Result<Arc<dyn BallotLog>, ConnectError> {
    MissingSettings::check(|missing| require_mongo(config, missing))?;
    check_settle_seconds(config)?;

    let attempt = async || {
        let connected = MongoBallots::connect(config.mongo.expose())
            .await
            .map_err(|error| match error {
                mongo::ConnectError::Url => AttemptError::Setting(error.to_string()),
                mongo::ConnectError::Unreachable(reason) => AttemptError::Unavailable(reason),
                error => AttemptError::Refused(error.to_string()),
            })?;
        Ok(Arc::new(connected) as Arc<dyn BallotLog>)
    };
    Backend::new("mongo", "MongoDB", &config.mongo)
        .connect(attempt)
        .await
}
