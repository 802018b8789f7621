//! Connects to the clusters that tasks can be applied to.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use apply_engine::{ConnectError, Engine, Source};
use bootstrap::Readiness;
use task_history::History;
use task_model::{Action, Command, Revision};

use crate::config::Config;

/// Engines by target. Cheap to clone.
#[derive(Clone)]
pub struct Clusters {
    default: Engine,
    others: Arc<BTreeMap<String, Engine>>,
}

impl Clusters {
    /// Uses one cluster for all tasks.
    pub fn single(engine: Engine) -> Self {
        Self {
            default: engine,
            others: Arc::default(),
        }
    }

    /// Adds a cluster for tasks that name it as their target.
    #[must_use]
    pub fn with_target(mut self, target: impl Into<String>, engine: Engine) -> Self {
        Arc::make_mut(&mut self.others).insert(target.into(), engine);
        self
    }

    /// Creates a client for each configured cluster. Sends no requests to the clusters.
    pub(crate) async fn connect(config: &Config) -> Result<Self, ConnectError> {
        let path = (!config.kubeconfig.is_empty()).then(|| PathBuf::from(&config.kubeconfig));
        let context = (!config.kube_context.is_empty()).then(|| config.kube_context.clone());
        let source = if path.is_none() && context.is_none() {
            Source::Infer
        } else {
            Source::Kubeconfig {
                path: path.clone(),
                context,
            }
        };

        let default = config.create_engine(&apply_engine::connect(&source).await?);
        let mut others = BTreeMap::new();
        for (name, context) in &config.targets {
            let source = Source::Kubeconfig {
                path: path.clone(),
                context: Some(context.clone()),
            };
            let connection = apply_engine::connect(&source).await?;
            others.insert(name.clone(), config.create_engine(&connection));
        }
        Ok(Self {
            default,
            others: Arc::new(others),
        })
    }

    /// Adds the API server of the default cluster to the readiness checks.
    pub fn add_readiness_checks(&self, readiness: &Readiness) {
        let engine = self.default.clone();
        readiness.add_check("cluster", move || {
            let engine = engine.clone();
            async move { engine.check_ready().await }
        });
    }

    /// Returns the engine of tasks that name no target.
    pub(crate) fn default_engine(&self) -> &Engine {
        &self.default
    }

    /// Returns the engine of a target.
    pub(crate) fn get_engine(&self, target: &str) -> Option<&Engine> {
        if target.is_empty() {
            Some(&self.default)
        } else {
            self.others.get(target)
        }
    }

    /// Returns the engine of a command, or `None` if its target does not exist. A deletion runs where the task was last
    /// applied, even if a later revision named a target that does not exist.
    pub(crate) async fn find_engine(
        &self,
        command: &Command,
        history: &History<'_>,
    ) -> Result<Option<&Engine>, blobs::Error> {
        let target = &command.options.target;
        match command.action {
            Action::Apply { .. } => Ok(self.get_engine(target)),
            Action::Revert { .. } => {
                self.find_revert_engine(target, command.revision, history)
                    .await
            }
            Action::Delete => self
                .find_last_engine(command.revision, history)
                .await
                .map(Some),
        }
    }

    /// Returns the engine of a revert, or `None` if its target does not exist. With an empty target, the task stays in
    /// the cluster of the last accepted revision below `revision` whose target exists. This is not always the default
    /// cluster, because an earlier version of Marea may have stored the revert without its cluster.
    pub(crate) async fn find_revert_engine(
        &self,
        target: &str,
        revision: Revision,
        history: &History<'_>,
    ) -> Result<Option<&Engine>, blobs::Error> {
        if target.is_empty() {
            return self.find_last_engine(revision, history).await.map(Some);
        }
        Ok(self.get_engine(target))
    }

    /// Returns the engine of the last accepted revision below `revision` whose target exists.
    async fn find_last_engine(
        &self,
        revision: Revision,
        history: &History<'_>,
    ) -> Result<&Engine, blobs::Error> {
        // With a single cluster, which is the usual case, no records are needed.
        if self.others.is_empty() {
            return Ok(&self.default);
        }
        let target = history
            .find_existing_target_below(revision, |target| self.get_engine(target).is_some())
            .await?;
        Ok(target
            .and_then(|target| self.get_engine(&target))
            .unwrap_or(&self.default))
    }

    /// Returns the engines of all clusters.
    pub(crate) fn engines(&self) -> impl Iterator<Item = &Engine> {
        std::iter::once(&self.default).chain(self.others.values())
    }
}
