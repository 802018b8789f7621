//! Reads the settings of the servers for tasks.

use std::time::Duration;

use bootstrap::{ConnectError, Context, MissingSettings, Platform};
use task_services::{RabbitMqSettings, RedisSettings, Settings, TaskServers};

use crate::config::Config;

/// Time limit for the check of the Redis for tasks at the start. Its outage must not stop tasks that do not need it.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// Creates the client of the servers for tasks. Servers that do not answer are connected later.
///
/// # Errors
/// Fails if a setting is missing, or if the Redis for tasks is that of Marea's own state.
pub async fn connect_task_servers(
    context: &Context,
    config: &Config,
) -> Result<TaskServers, ConnectError> {
    let settings = read_settings(&context.platform, config)?;
    let has_redis = settings.redis.is_some();
    let servers =
        TaskServers::new(settings).map_err(|error| ConnectError::Setting(error.to_string()))?;

    if has_redis {
        refuse_own_redis(context, &servers).await?;
    }
    Ok(servers)
}

/// Refuses the Redis of Marea's own state, because tasks could read and delete it. The check is repeated before a task
/// gets a user.
async fn refuse_own_redis(context: &Context, servers: &TaskServers) -> Result<(), ConnectError> {
    let is_shared = async {
        let own = context
            .states
            .read_incarnation()
            .await
            .map_err(|error| error.to_string())?;
        match servers.check_redis(&own).await {
            Ok(()) => Ok(false),
            Err(task_services::Error::SharedRedis) => Ok(true),
            Err(error) => Err(error.to_string()),
        }
    };

    let answer = tokio::time::timeout(CHECK_TIMEOUT, is_shared).await;
    match answer.unwrap_or_else(|_| Err("no answer in time".to_owned())) {
        Ok(false) => Ok(()),
        Ok(true) => Err(ConnectError::Setting(
            task_services::Error::SharedRedis.to_string(),
        )),
        Err(error) => {
            tracing::warn!(
                error,
                "the Redis for tasks does not answer; tasks that need it will wait"
            );
            Ok(())
        }
    }
}

fn read_settings(platform: &Platform, config: &Config) -> Result<Settings, ConnectError> {
    MissingSettings::check(|missing| config.require_task_servers(platform, missing))?;

    let management = config.task_rabbitmq_admin.expose().to_owned();
    let admin = config.task_redis_admin.expose().to_owned();
    Ok(Settings {
        rabbitmq: non_empty(&platform.task_rabbitmq).map(|address| RabbitMqSettings {
            address,
            management,
        }),
        redis: non_empty(&platform.task_redis).map(|address| RedisSettings { address, admin }),
        storage: config.find_task_storage(platform),
        secret: config.task_secret.expose().to_owned(),
        python_index: non_empty(config.task_python_index.expose()),
    })
}

fn non_empty(text: &str) -> Option<String> {
    Some(text.to_owned()).filter(|text| !text.is_empty())
}
