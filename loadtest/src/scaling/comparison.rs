//! Compares Marea's autoscaler with `HorizontalPodAutoscaler`s: the time to a decision after a step in load, and
//! growing numbers of users who create tasks and vote.

use std::{collections::BTreeMap, fmt::Write as _};

use anyhow::Result;

use super::{
    cluster::Cluster,
    plot::{self, Line},
    scaler::Scaler,
    step::{self, StepTimes},
    study::{Level, USERS, level_points, measure_levels},
    write,
};
use crate::report::{NO_GOAL, Row, percentile};

/// Goal for the median time to a decision, in seconds.
const MAX_DECISION_SECONDS: f64 = 2.0;

/// Runs each number of users for this many seconds. `think` is the range of pauses between two requests.
///
/// # Errors
/// Fails if a server, a service or Locust does not start, or a load is not followed in time.
pub async fn measure(seconds: u32, think: &str) -> Result<Vec<Row>> {
    let mut levels = vec![];
    let mut samples = BTreeMap::new();
    let mut times = StepTimes::default();
    for scaler in [Scaler::HorizontalPodAutoscalers, Scaler::Rules] {
        let cluster = Box::pin(Cluster::start(scaler)).await?;
        levels.extend(measure_levels(&cluster, scaler, seconds, think).await?);
        samples.insert(scaler, cluster.observer.samples());
        if scaler == Scaler::Rules {
            times = step::measure(&cluster).await?;
        }
    }

    write(
        "comparison.json",
        &serde_json::to_string(&(&times, &levels, &samples))?,
    )?;
    for (scaler, file) in [
        (Scaler::HorizontalPodAutoscalers, "hpa"),
        (Scaler::Rules, "rules"),
    ] {
        plot::replicas(&format!("comparison-{file}.svg"), &samples[&scaler])?;
    }

    let lines = [Scaler::HorizontalPodAutoscalers, Scaler::Rules].map(|scaler| Line {
        name: describe_scaler(scaler).to_owned(),
        points: level_points(&levels, scaler, |level| level.millis[3] as f64),
    });
    plot::lines(
        "comparison-latency.svg",
        "milliseconds per request, p95",
        &USERS,
        &lines,
    )?;

    println!("{}", to_markdown(&levels));
    Ok(summarize_steps(times))
}

/// Measures only the time to a decision after a step in load.
///
/// # Errors
/// Fails if a server or a service does not start, or a load is not followed in time.
pub async fn measure_reaction() -> Result<Vec<Row>> {
    let cluster = Box::pin(Cluster::start(Scaler::Rules)).await?;
    step::measure(&cluster).await.map(summarize_steps)
}

fn describe_scaler(scaler: Scaler) -> &'static str {
    match scaler {
        Scaler::None => "one pod each",
        Scaler::HorizontalPodAutoscalers => "HorizontalPodAutoscaler",
        Scaler::Rules => "Marea's autoscaler",
    }
}

fn summarize_steps(mut times: StepTimes) -> Vec<Row> {
    let other = percentile(&mut times.autoscaler, 50.0);
    let default = percentile(&mut times.default_rule, 50.0);
    let fast = percentile(&mut times.rule, 50.0);

    let what = "step in load until more replicas are requested (p50)";
    let alike = Row {
        what: format!("{what}, both through Prometheus every 15 s"),
        ours: format!("{default:.1} s"),
        bare: format!("HorizontalPodAutoscaler: {other:.1} s"),
        ratio: format!("{:.2}", default / other),
        goal: NO_GOAL,
        met: true,
    };
    let direct = Row {
        what: format!("{what}, straight from the source every second"),
        ours: format!("{fast:.1} s"),
        bare: NO_GOAL.to_owned(),
        ratio: NO_GOAL.to_owned(),
        goal: "≤ 2 s",
        met: fast <= MAX_DECISION_SECONDS,
    };

    vec![alike, direct]
}

fn to_markdown(levels: &[Level]) -> String {
    let mut text = String::from(
        "| users | scaled by | requests | failed | p50 | p95 | replica-seconds | most pods |\n|---|---|---|---|---|---|---|---|\n",
    );

    for level in levels {
        let pods = level.pods.iter().filter(|(_, count)| **count > 1);
        let pods: Vec<String> = pods
            .map(|(service, count)| format!("{service} {count}"))
            .collect();
        let failed = level.failures as f64 * 100.0 / level.requests.max(1) as f64;
        let _ = writeln!(
            text,
            "| {} | {} | {} | {failed:.2} % | {} ms | {} ms | {:.0} | {} |",
            level.users,
            describe_scaler(level.scaler),
            level.requests,
            level.millis[0],
            level.millis[3],
            level.replica_seconds,
            if pods.is_empty() {
                "1 each".to_owned()
            } else {
                pods.join(", ")
            },
        );
    }

    text
}
