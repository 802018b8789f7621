//! Publishes facts about commands, and stores their outcomes.

use bootstrap::{Context, state_log, trace};
use jiff::Timestamp;
use messaging::{HandlerError, PublishError};
use task_history::{History, create_fact, create_outcome_bodies, publish_fact};
use task_model::{Command, Fact, Outcome, record::Ending};
use tracing::Span;

/// Publishes a fact that continues a trace.
pub(crate) async fn publish_traced(
    context: &Context,
    fact: &Fact,
    traceparent: Option<&str>,
) -> Result<(), PublishError> {
    let traceparent = trace::outgoing_traceparent(&Span::current(), traceparent);
    publish_fact(&*context.bus, fact, traceparent.as_deref()).await
}

/// Ends a command: stores its outcome and publishes the facts about it. If the command already has an outcome, that one
/// stays valid, and its facts are published instead. `started` is the time of the command's first step.
pub(crate) async fn end_command(
    context: &Context,
    command: &Command,
    history: &History<'_>,
    started: Timestamp,
    outcome: &Outcome,
    traceparent: Option<&str>,
) -> Result<(), HandlerError> {
    let valid = context
        .records
        .put_outcome(&command.key(), command.revision, outcome)
        .await?;
    // Any replica may repeat the last step.
    if !history.existing_records(command.revision).outcome {
        log_outcome(command, &valid, traceparent);
    }

    for body in create_outcome_bodies(&valid) {
        publish_traced(
            context,
            &create_fact(command, valid.time, body),
            traceparent,
        )
        .await?;
    }
    // The metric measures the whole command, although its name says `step`.
    let ending = name_ending(valid.ending);
    let took = Timestamp::now().duration_since(started).as_secs_f64();
    metrics::histogram!("marea_task_step_duration_seconds", "ending" => ending).record(took);
    Ok(())
}

fn log_outcome(command: &Command, outcome: &Outcome, traceparent: Option<&str>) {
    if outcome.ending == Ending::Superseded {
        state_log::log_superseded("cluster-applier", &command.to_fact(), traceparent);
    }
    for body in create_outcome_bodies(outcome) {
        state_log::log_fact(
            "cluster-applier",
            &create_fact(command, outcome.time, body),
            traceparent,
        );
    }
}

fn name_ending(ending: Ending) -> &'static str {
    match ending {
        Ending::Applied => "applied",
        Ending::Rejected => "rejected",
        Ending::Failed => "failed",
        Ending::Reverted => "reverted",
        Ending::RolledBack => "rolled_back",
        Ending::Superseded => "superseded",
    }
}
