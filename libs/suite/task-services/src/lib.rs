//! Creates what tasks need on the servers for tasks: virtual hosts on RabbitMQ, users on Redis, and folders in object
//! storage, each with credentials that are valid for nothing else.
//!
//! Every operation may be repeated, also by several processes at the same time. Nothing is stored outside the servers.

mod account;
mod error;
mod pod_certificates;
mod rabbitmq;
mod redis;
mod seal;
mod settings;
mod simulated;
mod storage;
mod time_limit;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use futures::future::{OptionFuture, try_join_all};
use jiff::Timestamp;
use piece_store::{RunStore, UploadStore};
use task_model::{Problem, Revision, TaskId, TaskServer, TenantName};

use self::{
    account::{Account, account_name},
    rabbitmq::RabbitMq,
    redis::Redis,
    storage::{Storage, UPLOADS_FOLDER},
    time_limit::limit_time,
};
pub use self::{
    error::Error,
    settings::{RabbitMqSettings, RedisSettings, Settings, SettingsError, StorageSettings},
    storage::TaskResult,
};

/// Limits of a tenant's tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of queues of a task.
    pub max_queues: u32,
    /// Maximum total size of the messages in one of these queues, in bytes.
    pub max_queue_bytes: u64,
    /// Tenant whose uploads the task may read, if it needs any.
    pub uploads_of: Option<TenantName>,
    /// Task of the same tenant whose pieces and outputs the task may read.
    pub outputs_of: Option<TaskId>,
}

/// Access of a task to its servers.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ServerAccess {
    /// Variables for the task's pods, by name.
    pub variables: BTreeMap<String, String>,
    /// Warnings for the owner of the task.
    pub warnings: Vec<Problem>,
}

impl fmt::Debug for ServerAccess {
    /// Shows only the names of the variables, because values may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerAccess")
            .field("variables", &self.variables.keys())
            .field("warnings", &self.warnings)
            .finish()
    }
}

/// The servers for tasks.
#[derive(Clone)]
pub struct TaskServers(Arc<Servers>);

struct Servers {
    rabbitmq: Option<RabbitMq>,
    redis: Option<Redis>,
    storage: Option<Storage>,
    secret: String,
    python_index: Option<String>,
    /// True if the addresses are placeholders, to which nothing may connect.
    is_simulated: bool,
}

impl TaskServers {
    /// Creates the clients without connecting them.
    ///
    /// # Errors
    /// If a setting is not valid.
    pub fn new(settings: Settings) -> Result<Self, SettingsError> {
        Ok(Self(Arc::new(Servers::new(settings, false)?)))
    }

    /// Returns servers that do not exist. Tasks get the same variables, with addresses that nothing answers.
    pub fn simulated() -> Self {
        let servers = Servers::new(simulated::placeholder_settings(), true);
        Self(Arc::new(servers.expect("a test checks the placeholders")))
    }

    /// Returns the operator's index of Python packages.
    pub fn python_index(&self) -> Option<&str> {
        self.0.python_index.as_deref()
    }

    /// Creates what the task needs, or brings it up to date. May be repeated at any time.
    ///
    /// A higher `generation` changes all passwords. `known` contains the variables of the task's Secret, or nothing if
    /// the Secret has another generation. The storage shows a secret key only once, so if `known` lacks the key, the
    /// task gets a new one and the old one becomes invalid. A new key is returned only when the storage accepts it.
    pub async fn provide(
        &self,
        task: TaskId,
        needs: &BTreeSet<TaskServer>,
        generation: Revision,
        limits: &Limits,
        known: &BTreeMap<String, String>,
    ) -> Result<ServerAccess, Error> {
        let requests = needs.iter().map(|need| async move {
            let account = Account::derive(&self.0.secret, task, generation, *need);
            match need {
                TaskServer::Rabbitmq => {
                    limit_time(*need, self.0.provide_rabbitmq(&account, limits)).await
                }
                TaskServer::Redis => limit_time(*need, self.0.provide_redis(task, &account)).await,
                TaskServer::Storage => {
                    limit_time(*need, self.0.provide_storage(task, limits, known)).await
                }
            }
        });

        let mut all = ServerAccess::default();
        for provided in try_join_all(requests).await? {
            all.variables.extend(provided.variables);
            all.warnings.extend(provided.warnings);
        }
        Ok(all)
    }

    /// Deletes everything of the task: users, virtual host, keys and files. Succeeds if nothing exists. If one server
    /// fails, the others are still cleaned.
    pub async fn remove(&self, task: TaskId) -> Result<(), Error> {
        let Servers {
            rabbitmq,
            redis,
            storage,
            is_simulated,
            ..
        } = &*self.0;
        if *is_simulated {
            return Ok(());
        }

        let name = account_name(task);
        let rabbitmq = rabbitmq
            .as_ref()
            .map(|server| limit_time(TaskServer::Rabbitmq, server.remove(&name)));
        let redis = redis
            .as_ref()
            .map(|server| limit_time(TaskServer::Redis, server.remove(task)));
        let storage = storage
            .as_ref()
            .map(|server| limit_time(TaskServer::Storage, server.remove(&name)));

        let rabbitmq = OptionFuture::from(rabbitmq);
        let redis = OptionFuture::from(redis);
        let storage = OptionFuture::from(storage);
        let (rabbitmq, redis, storage) = tokio::join!(rabbitmq, redis, storage);
        [rabbitmq, redis, storage].into_iter().flatten().collect()
    }

    /// Creates the users of existing tasks on Redis nodes that lack them, for example after a restart, updates their
    /// allowed commands, and deletes the users of deleted tasks. Call this regularly.
    pub async fn repair_redis_users(&self) -> Result<(), Error> {
        match &self.0.redis {
            Some(redis) if !self.0.is_simulated => redis.repair_users().await,
            _ => Ok(()),
        }
    }

    /// Checks that the Redis for tasks does not hold Marea's own state. `state_incarnation` names the servers of that
    /// state, as returned by `StateStore::read_incarnation`.
    ///
    /// # Errors
    /// [`Error::SharedRedis`] if it does; another error if a server does not answer.
    pub async fn check_redis(&self, state_incarnation: &str) -> Result<(), Error> {
        match &self.0.redis {
            Some(redis) if !self.0.is_simulated => {
                limit_time(TaskServer::Redis, redis.check_separate(state_incarnation)).await
            }
            _ => Ok(()),
        }
    }

    /// Returns why tasks have no results, if the servers are simulated.
    pub fn explain_simulation(&self) -> Option<&'static str> {
        self.0.is_simulated.then_some(simulated::EXPLANATION)
    }

    /// Returns true if only one tenant may use the storage, because its key opens the files of all tasks.
    pub fn has_storage_for_one_tenant(&self) -> bool {
        self.real_storage()
            .is_some_and(|storage| storage.is_for_one_tenant)
    }

    fn real_storage(&self) -> Option<&Storage> {
        if self.0.is_simulated {
            None
        } else {
            self.0.storage.as_ref()
        }
    }

    /// Opens the pieces and outputs of a task's computation; `None` without a storage.
    pub fn open_run(&self, task: TaskId) -> Option<RunStore> {
        Some(RunStore::new(
            &self.real_storage()?.folder.join(&account_name(task)),
        ))
    }

    /// Opens the uploads of a tenant; `None` without a storage.
    pub fn open_uploads(&self, tenant: &TenantName) -> Option<UploadStore> {
        Some(UploadStore::new(
            self.real_storage()?
                .folder
                .join(UPLOADS_FOLDER)
                .join(tenant.as_str()),
        ))
    }

    /// Deletes the uploads that no task has used since a day before `now`. Call this regularly.
    pub async fn delete_expired_uploads(&self, now: Timestamp) -> Result<(), Error> {
        let Some(all) = self
            .real_storage()
            .map(|storage| storage.folder.join(UPLOADS_FOLDER))
        else {
            return Ok(());
        };

        let mut result = Ok(());
        for tenant in UploadStore::list_tenants(&all)
            .await
            .map_err(storage::failed)?
        {
            result = result.and(
                UploadStore::new(all.join(&tenant))
                    .delete_expired(now)
                    .await
                    .map_err(storage::failed),
            );
        }
        result
    }

    /// Opens the result: the newest file in the task's folder whose name begins with `result`.
    pub async fn open_result(&self, task: TaskId) -> Result<Option<TaskResult>, Error> {
        match self.real_storage() {
            Some(storage) => storage.open_result(&account_name(task)).await,
            None => Ok(None),
        }
    }
}

impl Servers {
    fn new(settings: Settings, is_simulated: bool) -> Result<Self, SettingsError> {
        let Settings {
            rabbitmq,
            redis,
            storage,
            secret,
            python_index,
        } = settings;
        if (rabbitmq.is_some() || redis.is_some()) && secret.len() < settings::MIN_SECRET_LENGTH {
            let reason = format!(
                "expected at least {} random characters",
                settings::MIN_SECRET_LENGTH
            );
            return Err(SettingsError::new("task_secret", reason));
        }

        Ok(Self {
            rabbitmq: rabbitmq.as_ref().map(RabbitMq::new).transpose()?,
            redis: redis.as_ref().map(Redis::new).transpose()?,
            storage: storage
                .as_ref()
                .map(|storage| Storage::new(storage, &secret))
                .transpose()?,
            secret,
            python_index,
            is_simulated,
        })
    }

    async fn provide_rabbitmq(
        &self,
        account: &Account,
        limits: &Limits,
    ) -> Result<ServerAccess, Error> {
        let rabbitmq = self
            .rabbitmq
            .as_ref()
            .ok_or(Error::NotConfigured(TaskServer::Rabbitmq))?;
        let mut variables = rabbitmq.certificates.read_variables()?;
        if !self.is_simulated {
            rabbitmq.create(account, limits).await?;
        }
        variables.extend(rabbitmq.list_variables(account));
        Ok(ServerAccess {
            variables,
            warnings: vec![],
        })
    }

    async fn provide_redis(&self, task: TaskId, account: &Account) -> Result<ServerAccess, Error> {
        let redis = self
            .redis
            .as_ref()
            .ok_or(Error::NotConfigured(TaskServer::Redis))?;
        let mut variables = redis.certificates.read_variables()?;
        if !self.is_simulated {
            redis.create(task, account).await?;
        }
        variables.extend(redis.list_variables(account));
        Ok(ServerAccess {
            variables,
            warnings: vec![],
        })
    }

    async fn provide_storage(
        &self,
        task: TaskId,
        limits: &Limits,
        known: &BTreeMap<String, String>,
    ) -> Result<ServerAccess, Error> {
        let storage = self
            .storage
            .as_ref()
            .ok_or(Error::NotConfigured(TaskServer::Storage))?;
        let name = account_name(task);
        if self.is_simulated {
            return Ok(ServerAccess {
                variables: storage.list_shared_variables(&name),
                warnings: vec![],
            });
        }

        let uploads = limits
            .uploads_of
            .as_ref()
            .map(|tenant| ("STORAGE_UPLOADS", format!("{UPLOADS_FOLDER}/{tenant}")));
        let outputs = limits
            .outputs_of
            .map(|task| ("STORAGE_FROM", format!("{}/run", account_name(task))));
        storage
            .provide(
                &name,
                &uploads.into_iter().chain(outputs).collect::<Vec<_>>(),
                known,
            )
            .await
    }
}
