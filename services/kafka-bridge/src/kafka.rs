//! Runs the bridge: one reader per topic, the monitor of the lag, and the HTTP server.

mod consumer;
mod log_throttle;
mod monitor;
mod reader;
mod reports;
mod round_link;
mod survey;
mod topic_id;

use std::{sync::Arc, time::Duration};

use anyhow::Context as _;
use axum::{Router, routing::get};
use bootstrap::{ConnectError, ProcessContext};
use client::Client;
use tokio::{net::TcpListener, task::JoinSet};
use tokio_util::sync::CancellationToken;

use self::{
    log_throttle::LogThrottle, monitor::Monitor, reader::TopicReader, reports::TopicReports,
    round_link::RoundLink,
};
use crate::Config;

/// Time for the last batches and for leaving the group. If Kafka or Marea is down, the next owner repeats them.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Casts the records of all topics until `shutdown`.
///
/// # Errors
/// If a setting is invalid, or the address is in use.
pub async fn run(
    process: ProcessContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let routes = config.list_routes()?;
    let options = config.list_client_options()?;
    let marea = create_client(&config)?;
    let monitor = Arc::new(Monitor::new(&options, &routes)?);

    let listener = TcpListener::bind(config.listen).await;
    let listener = listener.with_context(|| format!("cannot listen on {}", config.listen))?;
    tracing::info!(address = %listener.local_addr()?, "listening");

    let mut threads = JoinSet::new();
    let mut all_reports = vec![];
    for route in routes {
        let reports = Arc::new(TopicReports::new(&route));
        all_reports.push(reports.clone());
        let (options, marea, monitor, shutdown) = (
            options.clone(),
            marea.clone(),
            monitor.clone(),
            shutdown.clone(),
        );
        let reader = TopicReader {
            rounds: RoundLink::new(marea.clone(), &config, &route),
            route,
            options,
            marea,
            monitor,
            reports,
            shutdown,
            throttle: LogThrottle::default(),
        };
        threads.spawn_blocking(move || reader.run());
    }

    let (watched, stop) = (monitor.clone(), shutdown.clone());
    threads.spawn_blocking(move || watched.run(&stop));
    monitor.add_checks(&process.readiness);
    process.readiness.add_details("waiting", move || {
        all_reports
            .iter()
            .filter_map(|r| r.describe_wait())
            .collect()
    });

    let router = Router::new()
        .route("/lag", get(monitor::report_lag))
        .with_state(monitor);
    let app = bootstrap::app_without_servers(&process, router);
    tokio::select! {
        () = bootstrap::serve(listener, app, process.platform.max_connection_age(), shutdown.clone()) => {}
        Some(Err(error)) = threads.join_next() => return Err(error).context("a thread has failed"),
    }

    if tokio::time::timeout(STOP_TIMEOUT, threads.join_all())
        .await
        .is_err()
    {
        tracing::warn!(
            "stopping although Kafka or Marea has not answered; the next start repeats uncommitted records"
        );
    }
    Ok(())
}

fn create_client(config: &Config) -> Result<Client, ConnectError> {
    // A Secret that was made from a file often ends with a line break.
    let token = config.token.expose().trim();
    let token = (!token.is_empty()).then(|| token.to_owned());

    Client::new(&config.server, token).map_err(|error| {
        let setting = if matches!(error, client::Error::Token) {
            "token"
        } else {
            "server"
        };
        ConnectError::Setting(format!("the setting `{setting}`: {error}"))
    })
}
