//! Validates and renders submitted revisions.
//!
//! Consumes `task.submitted` and writes the record `report`. For a valid revision, also writes `rendered` and publishes
//! `task.validated`; otherwise, writes `outcome` and publishes `task.rejected`.
//!
//! A revision is rendered only once: when a message is delivered again, the fact is created from the existing records
//! and published again. This service never contacts a cluster.

mod handler;
mod new_task;
mod revision;

use std::{net::SocketAddr, sync::Arc};

use bootstrap::{CoreContext, app, listen, serve};
use messaging::topology::YAML_MANAGER;
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;

use crate::handler::SubmissionHandler;

bootstrap::settings! {
    /// Settings of yaml-manager, in addition to the shared ones.
    pub struct Config {
        /// Address for health checks and metrics.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8082))),
    }
}

/// Consumes messages until `shutdown`, then finishes the current ones.
pub async fn run(
    context: CoreContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let handler = Arc::new(SubmissionHandler::new(context.clone()));

    let serving = async {
        let Some(address) = config.listen else {
            return anyhow::Ok(());
        };
        let listener = listen(&context, address).await?;
        serve(
            listener,
            app(&context, OpenApiRouter::new()),
            context.platform.max_connection_age(),
            shutdown.clone(),
        )
        .await;
        Ok(())
    };

    let consuming = context
        .bus
        .consume(&YAML_MANAGER, handler, shutdown.clone());
    tokio::try_join!(serving, async {
        consuming.await;
        Ok(())
    })
    .map(drop)
}
