//! Faults that must fire alerts, one after the other.

use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;
use messaging::{
    Bus as _, Message, Route,
    rabbitmq::{Config, RabbitMqBus},
    topology::VOTES,
};
use testkit::until;

use super::super::cluster::Cluster;

/// Time limit for an alert to fire: its `for`, a scrape and the interval of a rule, doubled for a busy machine.
const FIRE_TIMEOUT: Duration = Duration::from_secs(420);
/// Time limit for an alert to end: the longest window of its query, doubled.
const END_TIMEOUT: Duration = Duration::from_secs(420);

/// Causes all faults. Returns a sentence about each.
pub async fn cause_faults(cluster: &Cluster) -> Result<Vec<String>> {
    Ok(vec![
        send_unreadable_message(cluster)
            .await
            .context("a dead letter")?,
        stop_consumer(cluster)
            .await
            .context("a queue without a consumer")?,
        silence_broker(cluster).await.context("a silent broker")?,
    ])
}

/// Puts an unreadable message into a queue.
async fn send_unreadable_message(cluster: &Cluster) -> Result<String> {
    let bus = RabbitMqBus::connect(Config::new(cluster.amqp())).await?;
    let body = b"not a batch".to_vec();
    let message = Message::binary(
        contests::batch::EVENT_TYPE,
        "by-hand".to_owned(),
        "contests/bands",
        Timestamp::now(),
        body.into(),
    );

    bus.publish(
        &Route::Ballots {
            key: "votes.bands".into(),
            group: &VOTES,
            index: 0,
        },
        message,
    )
    .await?;

    let fired = wait_until_firing(cluster, "DeadLetters").await?;
    for letter in cluster.admin.dead_letters(100).await? {
        cluster.admin.drop_dead_letter(&letter.id).await?;
    }
    Ok(format!(
        "{fired}, {}",
        wait_until_ended(cluster, "DeadLetters").await?
    ))
}

/// Scales a service to zero.
async fn stop_consumer(cluster: &Cluster) -> Result<String> {
    cluster
        .kubectl(&["scale", "deployment/yaml-manager", "--replicas=0"])
        .await?;
    let fired = wait_until_firing(cluster, "NoConsumer").await?;
    cluster
        .kubectl(&["scale", "deployment/yaml-manager", "--replicas=1"])
        .await?;
    Ok(format!(
        "{fired}, {}",
        wait_until_ended(cluster, "NoConsumer").await?
    ))
}

/// Pauses the broker: ballots get no confirms, and commands are answered with 503.
async fn silence_broker(cluster: &Cluster) -> Result<String> {
    cluster.pause_broker();
    let fired = async {
        Ok::<_, anyhow::Error>((
            wait_until_firing(cluster, "ConfirmsAreOverdue").await?,
            wait_until_firing(cluster, "ErrorBudgetBurnsFast").await?,
        ))
    };
    let fired = fired.await;
    cluster.resume_broker();
    let (overdue, errors) = fired?;
    let overdue_end = wait_until_ended(cluster, "ConfirmsAreOverdue").await?;
    let errors_end = wait_until_ended(cluster, "ErrorBudgetBurnsFast").await?;
    Ok(format!("{overdue}, {overdue_end}; {errors}, {errors_end}"))
}

async fn wait_until_firing(cluster: &Cluster, alert: &str) -> Result<String> {
    let seconds = seconds_until(cluster, alert, true, FIRE_TIMEOUT).await?;
    Ok(format!("{alert} fired after {seconds:.0} s"))
}

async fn wait_until_ended(cluster: &Cluster, alert: &str) -> Result<String> {
    let seconds = seconds_until(cluster, alert, false, END_TIMEOUT).await?;
    Ok(format!("ended {seconds:.0} s after its cause"))
}

async fn seconds_until(
    cluster: &Cluster,
    alert: &str,
    firing: bool,
    within: Duration,
) -> Result<f64> {
    let began = tokio::time::Instant::now();
    let query = format!("ALERTS{{alertname=\"{alert}\", alertstate=\"firing\"}}");
    until(
        &format!("{alert} to {}", if firing { "fire" } else { "end" }),
        within,
        || async {
            let now = cluster.stack.prometheus.has_data(&query).await?;
            anyhow::ensure!(
                now == firing,
                "{alert} is {}",
                if now { "firing" } else { "silent" }
            );
            Ok(())
        },
    )
    .await
    .map_err(anyhow::Error::msg)?;

    eprintln!(
        "boards: {alert} {} after {:.0} s",
        if firing { "fires" } else { "has ended" },
        began.elapsed().as_secs_f64()
    );
    Ok(began.elapsed().as_secs_f64())
}
