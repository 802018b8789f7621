//! Applies validated tasks to a cluster, checks them until they are healthy, prunes, reverts and deletes them, and
//! reports their health afterwards.
//!
//! Each message requests one step of a task. The step ends with a fact, or with a delayed `task.check` message that
//! requests the next step. Any replica can run any step, because none depends on data in memory. `lifecycle.rs` has the
//! phases of a command and all transitions. The apply engine is in `libs/tasks/apply-engine`.
//!
//! An apply publishes `task.apply_started`, creates the task's own part of each server that it asks for, reads the
//! existing objects, creates the *parent* (a `ConfigMap` that owns all objects except kept ones), and applies the
//! objects stage by stage. It checks their health at once, and then after delays of 250 ms, 1, 5 or 15 s. When all are
//! healthy, it prunes, stores `outcome` and publishes `task.applied`. A delete removes the objects in reverse order,
//! the parent last, and then the task's part of the servers.
//!
//! Three rules keep steps correct after a crash:
//!
//! - **One step at a time.** A step runs under the lease of its task. If another process has the lease, the step is
//!   repeated later.
//! - **Only the newest series of steps continues.** The steps of a command form a *series*. If a message is delivered
//!   again, the process that handled it first may have crashed, or may still be continuing. So the repeated step begins
//!   a new series. Its id is stored with the command, and steps of older series then end without doing anything. The id
//!   is stored again every 5 minutes, as a sign that the command is still being handled. If no record of an unfinished
//!   command has changed for 10 minutes, the broker has probably lost a message. Then `status-worker` or `entrypoint`
//!   publishes the command again, which also begins a new series.
//! - **A last check.** If another process may have written without the lease, a step about 15 s after the end of the
//!   command compares the objects with the live revision, and repairs them.
//!
//! Watches shorten the waiting time: when the health of a workload, a pod or an object of an extra kind changes, the
//! next step can run before its message arrives. A check also says when the health may change without an event, for
//! example when new containers have stayed up for long enough, and is repeated then.
//!
//! Watches also show when a task recovers after its last command, but only if a replica is watching at that time. A new
//! replica therefore checks the tasks whose last reported health was bad, unless a lease shows that another replica was
//! already watching.

mod clusters;
mod config;
mod internal;
mod inventory;
mod lease;
mod lifecycle;
mod limiter;
mod log_excerpts;
mod notes;
mod owner_lookup;
mod publish;
mod revision_applier;
mod run_pods;
mod running_step;
mod step_action;
mod step_handler;
mod task_servers;
mod task_step;
mod unpruned;
mod usage_writer;
mod watcher;

use std::sync::Arc;

use anyhow::Context as _;
use bootstrap::Context;
pub use clusters::Clusters;
pub use config::Config;
use futures::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
pub use internal::routes;
use jiff::SignedDuration;
use messaging::topology::CLUSTER_APPLIER;
pub use task_servers::connect_task_servers;
use task_services::TaskServers;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::{step_handler::StepHandler, task_servers::maintain_servers, watcher::Watcher};

/// Runs the service on the configured clusters.
///
/// # Errors
/// Fails if a kubeconfig is invalid or the address is not available.
pub async fn run(
    context: Context,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let clusters = Clusters::connect(&config).await?;
    clusters.add_readiness_checks(&context.readiness);
    let servers = connect_task_servers(&context, &config).await?;
    let server = bind_server(&context, &clusters, &servers, &config, shutdown.clone()).await?;

    let ((), ()) = tokio::join!(run_on(context, clusters, servers, config, shutdown), server);
    Ok(())
}

/// Runs the consumer and the watches on the given clusters and servers for tasks, for `marea up` and the tests.
pub async fn run_on(
    context: Context,
    clusters: Clusters,
    servers: TaskServers,
    config: Config,
    shutdown: CancellationToken,
) {
    let blocked_after = SignedDuration::from_secs(config.rollback_seconds.into());
    let bus = context.bus.clone();
    let measuring =
        usage_writer::record_usage(context.clone(), &clusters, shutdown.clone()).boxed();
    let maintaining = maintain_servers(context.clone(), servers.clone(), shutdown.clone()).boxed();

    let handler = Arc::new(StepHandler::new(
        context,
        clusters.clone(),
        servers,
        blocked_after,
    ));
    let watcher = Watcher::new(handler.clone(), &clusters, config.watch_namespaces);
    let consuming = bus.consume(&CLUSTER_APPLIER, handler, shutdown.clone());
    let watching = watcher.run(shutdown).boxed();

    // Unlike `join!`, polls only the part that was woken. Otherwise, the work of other replicas would wake all parts.
    FuturesUnordered::from_iter([consuming, measuring, watching, maintaining])
        .count()
        .await;
}

/// Binds the internal interface and returns its server.
async fn bind_server(
    context: &Context,
    clusters: &Clusters,
    servers: &TaskServers,
    config: &Config,
    shutdown: CancellationToken,
) -> anyhow::Result<impl Future<Output = ()> + use<>> {
    let listener = match config.listen {
        None => None,
        Some(address) => Some(
            TcpListener::bind(address)
                .await
                .with_context(|| format!("cannot listen on {address}"))?,
        ),
    };

    let router = bootstrap::app(context, routes(context, clusters, servers));
    let max_age = context.platform.max_connection_age();
    Ok(async move {
        if let Some(listener) = listener {
            bootstrap::serve(listener, router, max_age, shutdown).await;
        }
    })
}
