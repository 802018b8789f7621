//! Cluster that tasks are applied to: the simulated one, or a real one.

use std::{fmt, sync::Arc};

use apply_engine::{Connection, Engine, Limits};
use autoscaler::Autoscaler;
use bootstrap::{Context, CoreContext, Platform};
use cli_base::failure::Failure;
use embedded::Database;
use sandbox::Sandbox;
use task_services::TaskServers;
use versions::{ClusterAccess, EnvironmentPart};

use crate::{
    permissions::{self, UserPermissions},
    sandbox_journal::open_sandbox_options,
    settings::Settings,
};

/// Cluster that tasks are applied to.
pub enum Cluster {
    /// Simulated cluster.
    Simulated(Sandbox),
    /// Real cluster.
    Real {
        /// Engine that applies tasks.
        engine: Box<Engine>,
        /// Connection for scaling rules.
        connection: Box<Connection>,
        /// Name of the context in the kubeconfig.
        context: String,
        /// Namespaces and permissions of the context's user.
        permissions: UserPermissions,
    },
}

/// Connects to the cluster in the settings. Reads the user's kubeconfig only if a context is named.
pub async fn connect(settings: &Settings, data: &Database) -> Result<Cluster, Failure> {
    match settings.own.kube_context.as_str() {
        "" => start_sandbox(data).await.map(Cluster::Simulated),
        context => connect_context(context, &settings.applier).await,
    }
}

async fn start_sandbox(data: &Database) -> Result<Sandbox, Failure> {
    let options = open_sandbox_options(data.clone())
        .await
        .map_err(Failure::failed)?;
    // Reads all pods and other objects that must be in memory.
    tokio::task::spawn_blocking(|| Sandbox::new(options))
        .await
        .map_err(Failure::failed)
}

async fn connect_context(
    context: &str,
    applier: &cluster_applier::Config,
) -> Result<Cluster, Failure> {
    let source = apply_engine::Source::Kubeconfig {
        path: None,
        context: Some(context.to_owned()),
    };
    let connected = apply_engine::connect(&source).await.map_err(|e| {
        Failure::usage(e).hint("list your contexts with `kubectl config get-contexts`")
    })?;

    let permissions = permissions::read_permissions(&connected.client, &connected.namespace)
        .await
        .map_err(|e| {
            Failure::failed(format!(
                "the API server {} does not answer: {e}",
                connected.server
            ))
        })?;

    let engine = Box::new(applier.create_engine(&connected));
    Ok(Cluster::Real {
        engine,
        connection: Box::new(connected),
        context: context.to_owned(),
        permissions,
    })
}

impl Cluster {
    /// Returns the engine that applies tasks. In the sandbox it creates the namespaces of tenants; in a real cluster an
    /// administrator does.
    pub fn engine(&self) -> Engine {
        match self {
            Self::Simulated(sandbox) => {
                Engine::new(sandbox.client(), Limits::default()).making_namespaces()
            }
            Self::Real { engine, .. } => Engine::clone(engine),
        }
    }

    /// Connects to the servers that tasks can ask for, and stores their settings in `context.platform`. The simulated
    /// cluster runs no containers, so it offers every server with addresses that nothing answers.
    pub async fn connect_task_servers(
        &self,
        context: &mut Context,
        settings: &Settings,
    ) -> Result<TaskServers, Failure> {
        let platform = settings.platform.clone();
        if matches!(self, Self::Simulated(_)) {
            context.platform = Arc::new(Platform {
                task_rabbitmq: "amqp://rabbitmq.simulated:5672".to_owned(),
                task_redis: "redis-cluster://redis.simulated:6379".to_owned(),
                task_storage: "s3://simulated".to_owned(),
                ..platform
            });
            return Ok(TaskServers::simulated());
        }
        context.platform = Arc::new(platform);
        cluster_applier::connect_task_servers(context, &settings.applier)
            .await
            .map_err(Failure::usage)
    }

    /// Returns the applier's settings. If the user has permissions in a single namespace, only that one is watched.
    pub fn limit_watched_namespaces(
        &self,
        config: &cluster_applier::Config,
    ) -> cluster_applier::Config {
        let mut config = config.clone();
        if let Self::Real { permissions, .. } = self
            && config.watch_namespaces.is_empty()
        {
            config
                .watch_namespaces
                .extend(permissions.only_namespace.clone());
        }
        config
    }

    /// Creates the autoscaler for this cluster. If the user has permissions in a single namespace, it looks for rules
    /// only there. Rules of tasks may read the RabbitMQ for tasks even if it runs on this computer, whose other
    /// addresses are forbidden to them.
    pub fn create_autoscaler(
        &self,
        context: &CoreContext,
        settings: &Settings,
        rules: &str,
    ) -> Autoscaler {
        let mut config = settings.scaling.clone();
        let task_rabbitmq = &settings.applier.task_rabbitmq_admin;
        match self {
            Self::Simulated(sandbox) => Autoscaler::new(
                context,
                sandbox.client(),
                "default",
                &config,
                rules,
                task_rabbitmq,
            ),
            Self::Real {
                connection,
                permissions,
                ..
            } => {
                if config.scaling_namespaces.is_empty() {
                    config
                        .scaling_namespaces
                        .extend(permissions.only_namespace.clone());
                }
                let client = connection.client.clone();
                let namespace = &connection.namespace;
                Autoscaler::new(context, client, namespace, &config, rules, task_rabbitmq)
            }
        }
    }

    /// Lists the environments of the version board. If the settings name namespaces for an environment but no cluster,
    /// they are in this cluster. If the settings name neither for any environment, the first one is this cluster.
    pub fn list_environments(
        &self,
        config: &versions::Config,
    ) -> anyhow::Result<Vec<EnvironmentPart>> {
        let (client, only) = match self {
            Self::Simulated(sandbox) => (sandbox.client(), None),
            Self::Real {
                connection,
                permissions,
                ..
            } => (
                connection.client.clone(),
                permissions.only_namespace.as_ref(),
            ),
        };

        let mut environments = EnvironmentPart::list(config)?;
        let is_unset = environments
            .iter()
            .all(|environment| environment.cluster.is_none());
        for (index, environment) in environments.iter_mut().enumerate() {
            let is_own = matches!(
                environment.cluster,
                Some(ClusterAccess::Kubeconfig(apply_engine::Source::Infer))
            );
            if is_own || (is_unset && index == 0) {
                environment.cluster = Some(ClusterAccess::Client(client.clone()));
                if environment.namespaces.is_empty() {
                    environment.namespaces.extend(only.cloned());
                }
            }
        }

        Ok(environments)
    }

    /// Returns warnings about missing permissions.
    pub fn warnings(&self) -> Vec<String> {
        let Self::Real { permissions, .. } = self else {
            return vec![];
        };
        let only = permissions.only_namespace.as_ref().map(|only| {
            format!("permissions in the namespace {only} only; tasks in other namespaces will fail")
        });
        only.into_iter()
            .chain(permissions.missing.iter().cloned())
            .collect()
    }
}

impl fmt::Display for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Simulated(_) => {
                f.write_str("simulated, no container runs (use a real one: --kube-context NAME)")
            }
            Self::Real {
                context,
                connection,
                permissions,
                ..
            } => {
                write!(
                    f,
                    "{context}, {}, namespaces: {}",
                    connection.server, permissions.namespaces
                )
            }
        }
    }
}
