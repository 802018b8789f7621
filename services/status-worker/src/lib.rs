//! Computes and serves the states of tasks.
//!
//! The state of a task is computed from the set of its facts. The state store is a cache: missing or outdated states
//! are rebuilt from the records. This service does not decide what happens to a task.

mod error_responses;
mod fact_handler;
mod forwarding;
mod list;
mod log_excerpts;
mod lost_states;
mod parameters;
mod rebuild;
mod stalled_commands;
mod status_stream;
mod task_status;

use std::{net::SocketAddr, ops::Deref, sync::Arc, time::Duration};

use bootstrap::{ApplierClient, Context, app, listen, serve};
use messaging::topology::STATUS_WORKER;
use task_history::{FindError, TaskFinder};
use task_model::{TaskKey, TenantName};
use tokio_util::sync::CancellationToken;
use utoipa_axum::{router::OpenApiRouter, routes};

bootstrap::settings! {
    /// Settings of status-worker.
    pub struct Config {
        /// Address of the HTTP server.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8081))),
        /// URL of cluster-applier's internal interface.
        applier_url: String = "http://cluster-applier:8083".into(),
        /// Seconds between two searches for lost states and commands. 0 disables them.
        refold_seconds: u64 = 300,
    }
}

/// Shared state of the handlers. Cheap to clone.
#[derive(Clone)]
struct StatusService(Arc<ServiceParts>);

struct ServiceParts {
    context: Context,
    applier: ApplierClient,
    rebuild_times: rebuild::RebuildTimes,
}

impl StatusService {
    fn new(context: &Context, config: &Config) -> Self {
        let applier = ApplierClient::new(&config.applier_url, &context.internal_token);
        Self(Arc::new(ServiceParts {
            context: context.clone(),
            applier,
            rebuild_times: rebuild::RebuildTimes::default(),
        }))
    }

    /// Finds a task by its id, its name, or the end of its id.
    async fn find_task(&self, tenant: &TenantName, text: &str) -> Result<TaskKey, FindError> {
        let records = &self.context.records;
        let states = &*self.context.states;
        TaskFinder {
            records,
            states,
            tenant,
        }
        .find(text)
        .await
    }
}

impl Deref for StatusService {
    type Target = ServiceParts;

    fn deref(&self) -> &ServiceParts {
        &self.0
    }
}

/// Returns the routes, for this service's own server or for `marea up`.
pub fn routes(context: &Context, config: &Config) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(list::list_tasks))
        .routes(routes!(task_status::get_status))
        .routes(routes!(forwarding::explain_health))
        .routes(routes!(forwarding::read_logs))
        .routes(routes!(forwarding::read_live_object))
        .with_state(StatusService::new(context, config))
}

/// Consumes facts and serves requests until `shutdown`, then drains.
pub async fn run(
    context: Context,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let new_commands =
        (config.refold_seconds > 0).then(Arc::<stalled_commands::NewCommands>::default);
    let (fact_handler, adding_facts) =
        fact_handler::create_fact_handler(&context, new_commands.clone());
    let republishing = async {
        if let Some(commands) = &new_commands {
            commands.republish_regularly(&context, &shutdown).await;
        }
    };
    let consuming = context
        .bus
        .consume(&STATUS_WORKER, Arc::new(fact_handler), shutdown.clone());

    let interval = Duration::from_secs(config.refold_seconds);
    let restoring = lost_states::restore_regularly(
        StatusService::new(&context, &config),
        interval,
        shutdown.clone(),
    );

    let serving = async {
        let Some(address) = config.listen else {
            return anyhow::Ok(());
        };
        let listener = listen(&context, address).await?;
        serve(
            listener,
            app(&context, routes(&context, &config)),
            context.platform.max_connection_age(),
            shutdown.clone(),
        )
        .await;
        Ok(())
    };

    let working = async {
        tokio::join!(consuming, adding_facts, restoring, republishing);
        Ok(())
    };
    // An error of the server also ends the background work.
    tokio::try_join!(serving, working).map(drop)
}
