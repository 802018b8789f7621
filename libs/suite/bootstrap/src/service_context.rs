//! Prepares the context of a service before it runs.

use tokio_util::sync::CancellationToken;

use crate::{
    ConnectError, Context, CoreContext, MissingSettings, Platform, ProcessContext, Readiness,
    RecordsContext, connect,
};

/// First argument of a service's `run`. Its type determines the servers that the program connects to.
pub trait ServiceContext: Sized {
    /// Returns true if the program accepts this setting of [`Platform`]. By default it accepts all, because services
    /// share one configuration, which also has settings for servers that this program does not use.
    fn has_setting(_key: &str) -> bool {
        true
    }

    /// Adds the settings without which [`Self::prepare`] cannot connect.
    fn find_missing(_platform: &Platform, _missing: &mut MissingSettings) {}

    /// Connects to the servers that the service uses. Waits for servers that do not answer yet.
    fn prepare(
        service: &'static str,
        platform: &Platform,
        stopping: CancellationToken,
    ) -> impl Future<Output = Result<Self, ConnectError>>;
}

/// Settings of a service that uses no servers.
const SETTINGS_WITHOUT_SERVERS: [&str; 6] = [
    "log",
    "log_format",
    "otlp",
    "drain_seconds",
    "connection_seconds",
    "stored_format",
];

impl ServiceContext for ProcessContext {
    fn has_setting(key: &str) -> bool {
        SETTINGS_WITHOUT_SERVERS.contains(&key)
    }

    async fn prepare(
        service: &'static str,
        platform: &Platform,
        stopping: CancellationToken,
    ) -> Result<Self, ConnectError> {
        Ok(Self {
            service,
            readiness: Readiness::default(),
            stopping,
            platform: platform.clone().into(),
        })
    }
}

impl ServiceContext for RecordsContext {
    fn find_missing(platform: &Platform, missing: &mut MissingSettings) {
        platform.require_blobs(missing);
    }

    async fn prepare(
        service: &'static str,
        platform: &Platform,
        stopping: CancellationToken,
    ) -> Result<Self, ConnectError> {
        Ok(Self {
            stopping,
            ..connect::connect_records_context(service, platform).await?
        })
    }
}

impl ServiceContext for CoreContext {
    fn find_missing(platform: &Platform, missing: &mut MissingSettings) {
        platform.require_blobs(missing);
        platform.require_amqp(missing);
    }

    async fn prepare(
        service: &'static str,
        platform: &Platform,
        stopping: CancellationToken,
    ) -> Result<Self, ConnectError> {
        Ok(Self {
            stopping,
            ..connect::connect_core_context(service, platform).await?
        })
    }
}

impl ServiceContext for Context {
    fn find_missing(platform: &Platform, missing: &mut MissingSettings) {
        platform.require_blobs(missing);
        platform.require_amqp(missing);
        platform.require_redis(missing);
    }

    async fn prepare(
        service: &'static str,
        platform: &Platform,
        stopping: CancellationToken,
    ) -> Result<Self, ConnectError> {
        let mut context = connect::connect_context(service, platform).await?;
        context.stopping = stopping;
        Ok(context)
    }
}
