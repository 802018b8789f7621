//! Logs the changes of the states of tasks and contests, with the same fields in every service.
//! `docs/operation/logs.md` describes the lines.

mod cause;
#[cfg(test)]
mod tests;

use task_model::{Fact, State, TenantName};

pub use self::cause::describe_problem;
use crate::{name_platform_tenant, trace};

/// Logs the state that follows from a fact. Progress changes no state, and is not logged.
pub fn log_fact(service: &str, fact: &Fact, traceparent: Option<&str>) {
    if let Some((state, cause)) = cause::explain_fact(&fact.body) {
        log_task(service, fact, state, &cause, traceparent);
    }
}

/// Logs that the revision of a fact is superseded, for which there is no fact of its own.
pub fn log_superseded(service: &str, fact: &Fact, traceparent: Option<&str>) {
    log_task(
        service,
        fact,
        State::Superseded,
        "a later command took over",
        traceparent,
    );
}

fn log_task(service: &str, fact: &Fact, state: State, cause: &str, traceparent: Option<&str>) {
    tracing::info!(
        service,
        task.id = %fact.task,
        task.name = %fact.name,
        task.revision = fact.revision,
        tenant = %fact.tenant,
        state = state.as_str(),
        cause,
        trace.id = traceparent.and_then(trace::find_trace_id),
        "task state changed"
    );
}

/// A contest as a log line names it.
pub struct LoggedContest<'a> {
    /// Name with its edition, which differs from that of a deleted contest of the same name.
    pub id: String,
    /// Name of the contest.
    pub name: &'a str,
    /// Tenant of its organizer; `None` for a file.
    pub owner: Option<&'a TenantName>,
    /// Revision of its definition; `None` if it has none in force.
    pub revision: Option<String>,
}

/// Request that has changed a contest.
#[derive(Debug, Clone, Copy)]
pub struct LoggedRequest<'a> {
    /// Its sender.
    pub actor: &'a str,
    /// Its trace.
    pub traceparent: &'a str,
}

impl LoggedContest<'_> {
    /// Logs the new state. A change without a request is a trace of its own.
    pub fn log_state(
        &self,
        service: &str,
        state: &str,
        cause: &str,
        request: Option<LoggedRequest<'_>>,
    ) {
        let traceparent =
            request.map_or_else(trace::begin_trace, |request| request.traceparent.to_owned());
        let tenant = self.owner.cloned().unwrap_or_else(name_platform_tenant);

        tracing::info!(
            service,
            contest = self.name,
            contest_id = self.id,
            revision = self.revision,
            %tenant,
            state,
            cause,
            actor = request.map(|request| request.actor),
            trace.id = trace::find_trace_id(&traceparent),
            "contest state changed"
        );
    }
}
