//! HTTP routes, one file per endpoint.

pub mod decisions;
pub mod forward;
pub mod list;
pub mod measurements;
mod parameters;
pub mod pause;
pub mod recent_decisions;
pub mod replay;
pub mod resume;
mod rule_status;
pub mod show;

use std::sync::Arc;

use axum::http::StatusCode;
use bootstrap::{Caller, HttpError};
use task_model::access::Scope;

use crate::{
    Autoscaler,
    controller::{Controller, LoadedRules},
    recorder::RecordingError,
    rules::NamedRule,
};

/// Rule that a request names, with the rules in force and the controller that runs them.
struct FoundRule {
    controller: Arc<Controller>,
    rules: Arc<LoadedRules>,
    name: String,
}

impl FoundRule {
    fn rule(&self) -> &NamedRule {
        &self.rules.set.rules[&self.name]
    }
}

impl Autoscaler {
    /// Returns the controller of this process, or status 503 while no replica scales.
    fn controller(&self) -> Result<Arc<Controller>, HttpError> {
        let controller = self.0.controller.load_full();
        controller
            .ok_or_else(|| HttpError::unavailable("no autoscaler has been elected yet; try again"))
    }

    /// Returns the rule with this name, or status 404. A tenant may leave out its namespace.
    fn find_rule(&self, caller: &Caller, name: &str) -> Result<FoundRule, HttpError> {
        let controller = self.controller()?;
        let rules = controller.rules();

        let visible = rules
            .set
            .rules
            .values()
            .filter(|rule| may_see(caller, rule));
        let names = visible.map(|rule| rule.name.as_str());
        let matching: Vec<&str> = names
            .filter(|known| known.rsplit('/').next() == Some(name) || *known == name)
            .collect();

        let found = match matching[..] {
            _ if matching.contains(&name) => name.to_owned(),
            [only] => only.to_owned(),
            [] => {
                let shown: String = name.chars().take(80).collect();
                return Err(HttpError::not_found(format!(
                    "there is no rule `{shown}`; GET /scaling lists all"
                )));
            }
            _ => {
                let detail = format!(
                    "several rules are named `{name}`; put the namespace and a slash in front"
                );
                return Err(HttpError::conflict("ambiguous", detail));
            }
        };

        Ok(FoundRule {
            controller,
            rules,
            name: found,
        })
    }

    /// Returns a rule that the caller may pause and resume. A tenant gets status 403 for an administrator's rule, even
    /// if it scales the tenant's workload.
    fn find_own_rule(&self, caller: &Caller, name: &str) -> Result<FoundRule, HttpError> {
        let found = self.find_rule(caller, name)?;
        if caller.scopes.contains(&Scope::Admin) || found.rule().belongs_to_tenant() {
            return Ok(found);
        }
        let detail = format!(
            "the rule `{name}` belongs to the administrator; pausing and resuming it need the scope \"admin\""
        );
        Err(HttpError::new(
            StatusCode::FORBIDDEN,
            "missing-scope",
            detail,
        ))
    }
}

/// Returns true if the caller may see a rule: an administrator, or the tenant whose workload it scales.
fn may_see(caller: &Caller, rule: &NamedRule) -> bool {
    caller.scopes.contains(&Scope::Admin)
        || caller
            .tenant
            .owns_namespace(&rule.definition.workload.namespace)
}

/// Answers 403 unless the caller has the scope or is an administrator.
fn require_scope_or_admin(caller: &Caller, scope: Scope) -> Result<(), HttpError> {
    caller
        .require_scope(Scope::Admin)
        .or_else(|_| caller.require_scope(scope))
}

impl From<RecordingError> for HttpError {
    fn from(error: RecordingError) -> Self {
        match error {
            RecordingError::Records(error) => error.into(),
            RecordingError::TooLarge => Self::new(
                StatusCode::PAYLOAD_TOO_LARGE,
                "too-large",
                error.to_string(),
            ),
        }
    }
}
