//! Reads the settings of the servers for tasks.

use std::time::Duration;

use bootstrap::{ConnectError, Context, Platform, Secret};
use task_services::{RabbitMqSettings, RedisSettings, Settings, StorageSettings, TaskServers};

use crate::config::Config;

/// Time limit for the check of the Redis for tasks at the start. Its outage must not stop tasks that do not need it.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// Creates the client of the servers for tasks. Servers that do not answer are connected later.
///
/// # Errors
/// Fails if a setting is missing, or if the Redis for tasks is that of Marea's own state.
pub async fn connect_task_servers(context: &Context, config: &Config) -> Result<TaskServers, ConnectError> {
    let settings = read_settings(&context.platform, config)?;
    let has_redis = settings.redis.is_some();
    let servers = TaskServers::new(settings).map_err(|error| ConnectError::Setting(error.to_string()))?;
    if has_redis {
        refuse_own_redis(context, &servers).await?;
    }
    Ok(servers)
}

/// Refuses the Redis of Marea's own state, because tasks could read and delete it. The check is repeated before a task
/// gets a user.
async fn refuse_own_redis(context: &Context, servers: &TaskServers) -> Result<(), ConnectError> {
    let is_shared = async {
        let own = context.states.read_incarnation().await.map_err(|error| error.to_string())?;
        match servers.check_redis(&own).await {
            Ok(()) => Ok(false),
            Err(task_services::Error::SharedRedis) => Ok(true),
            Err(error) => Err(error.to_string()),
        }
    };
    let late = |_| Err("no answer in time".to_owned());
    match tokio::time::timeout(CHECK_TIMEOUT, is_shared).await.unwrap_or_else(late) {
        Ok(false) => Ok(()),
        Ok(true) => Err(ConnectError::Setting(task_services::Error::SharedRedis.to_string())),
        Err(error) => {
            tracing::warn!(error, "the Redis for tasks does not answer; tasks that need it will wait");
            Ok(())
        }
    }
}

fn read_settings(platform: &Platform, config: &Config) -> Result<Settings, ConnectError> {
    let Platform { task_rabbitmq, task_redis, task_storage, .. } = platform;
    let rabbitmq = non_empty(task_rabbitmq).map(|address| {
        let management = require_secret("task_rabbitmq_admin", &config.task_rabbitmq_admin, "task_rabbitmq")?;
        Ok::<_, ConnectError>(RabbitMqSettings { address, management })
    });
    let redis = non_empty(task_redis).map(|address| {
        let admin = require_secret("task_redis_admin", &config.task_redis_admin, "task_redis")?;
        Ok::<_, ConnectError>(RedisSettings { address, admin })
    });
    let options = config.task_storage_options.iter().map(|(name, value)| (name.clone(), value.expose().to_owned()));
    let iam = non_empty(&config.task_storage_iam);
    let storage = non_empty(task_storage).map(|url| StorageSettings { url, options: options.collect(), iam });
    Ok(Settings {
        rabbitmq: rabbitmq.transpose()?,
        redis: redis.transpose()?,
        storage,
        secret: config.task_secret.expose().to_owned(),
        python_index: non_empty(config.task_python_index.expose()),
    })
}

fn non_empty(text: &str) -> Option<String> {
    Some(text.to_owned()).filter(|text| !text.is_empty())
}

/// Returns the value of a setting that another one makes necessary.
fn require_secret(name: &str, value: &Secret, because_of: &str) -> Result<String, ConnectError> {
    let missing = || ConnectError::Setting(format!("the setting {name} is missing: {because_of} needs it"));
    non_empty(value.expose()).ok_or_else(missing)
}
