//! Accepts ballots over HTTP and gRPC, checks them, and publishes them in batches to the queues.
//!
//! Accepted means that a quorum of the broker has the ballot. Ingest counts nothing. It stores no ballots, only how
//! many it has accepted, the definitions of contests, the commands that open and close them, their owners, and which are
//! withdrawn. Its clock alone decides whether a contest is open.
//!
//! A request passes the modules in this order: `front_service` finds its handler, `http::cast` or `grpc::cast`. The
//! handler asks `admission` whether the contest accepts ballots from this caller, reads the ballots, adds them to a
//! batch of `group_commit`, waits for its confirm and responds. `active_contests` keeps the contests up to date.

mod active_contests;
mod admission;
mod arrival_deadline;
mod ballot_admission;
mod ballot_collector;
mod config;
mod front_service;
mod group_commit;
mod grpc;
mod http;
mod large_bodies;
pub mod proto;
mod refusal;
mod request_metrics;
mod service;
mod voters;

use bootstrap::{
    CoreContext, app,
    http::{Limits, Server},
    listen,
};
use tokio_util::sync::CancellationToken;

pub use config::Config;
pub use front_service::FrontService;
pub use http::{audience_routes, routes};
pub use service::Ingest;

/// Serves until `shutdown`, then waits until the last ballots are confirmed.
pub async fn run(
    context: CoreContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let ingest = Ingest::new(&context, &config);
    let requests_ended = CancellationToken::new();

    let serve = async |address, front, limits: Limits| {
        let Some(address) = address else {
            shutdown.cancelled().await;
            return anyhow::Ok(());
        };

        // Listens at once, so that `/readyz` can report a store that is down.
        let listener = listen(&context, address).await?;
        let limits = Limits {
            max_age: context.platform.max_connection_age(),
            ..limits
        };
        Server { limits }
            .serve_service(listener, front, shutdown.clone())
            .await;
        Ok(())
    };

    let serving = async {
        let _ended = requests_ended.drop_guard_ref();
        let front = FrontService::new(ingest.clone(), app(&context, routes(&ingest)));
        let limits = Limits {
            connections: config.connections.div_ceil(2),
            ..config.limits()
        };
        let direct = serve(
            config.direct_listen,
            FrontService::for_direct_ballots(ingest.clone()),
            limits,
        );
        tokio::try_join!(serve(config.listen, front, config.limits()), direct).map(drop)
    };

    let maintaining = async {
        ingest.maintain(&shutdown).await;
        ingest.store_counts_until(&requests_ended).await;
        Ok(())
    };

    tokio::try_join!(serving, maintaining)?;
    ingest.finish().await;
    Ok(())
}
