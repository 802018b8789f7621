//! Decides who sets `spec.replicas`: the autoscaler of the workload if there is one, otherwise the manifest. Pure.

use serde_json::{Value, json};
use task_model::Problem;
use task_model::annotations::SCALED_BY;

use crate::{
    computations::is_worker,
    desired::{Autoscaler, DesiredObject},
    task::TRIAL_MANAGER_SUFFIX,
    view,
};

/// Decision about `spec.replicas`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Replicas {
    /// Send the manifest unchanged.
    FromManifest,
    /// Send the manifest's number and take the field from this manager.
    TakeOver(String),
    /// Send the live number. Without the field, which only this task owns, the API server would reset the number to 1.
    KeepLive(i64),
    /// Omit the field, which stays with this manager.
    Omit(String),
}

/// Name of the field in conflicts.
const REPLICAS_FIELD: &str = ".spec.replicas";

/// Managers that set replicas for an autoscaler, not for a person.
const AUTOSCALER_MANAGERS: [&str; 3] = ["kube-controller-manager", "keda", RULE_AUTOSCALER];

/// Manager of Marea's autoscaler.
const RULE_AUTOSCALER: &str = "marea-autoscaler";

/// Managers that own `spec.replicas`.
pub(crate) fn replicas_managers(live: &Value) -> impl Iterator<Item = &str> {
    let entries = view::list(live, "/metadata/managedFields").iter();
    entries
        .filter(|e| !e["fieldsV1"]["f:spec"]["f:replicas"].is_null())
        .map(|e| view::text(e, "/manager"))
}

fn read_replicas(manifest: &Value) -> Option<i64> {
    manifest.pointer("/spec/replicas").and_then(Value::as_i64)
}

/// Returns true if the decision depends on autoscalers outside the revision: another manager set the number, or the
/// apply would remove pods.
pub(crate) fn needs_autoscaler(
    desired: &DesiredObject,
    live: Option<&Value>,
    manager: &str,
) -> bool {
    if !desired.is_scalable() || desired.autoscaler == Autoscaler::SameRevision {
        return false;
    }
    let Some(live) = live else {
        return false;
    };
    if !view::annotation(live, SCALED_BY).is_empty() {
        return false;
    }

    let others = replicas_managers(live).any(|owner| owner != manager);
    let is_ours = replicas_managers(live).any(|owner| owner == manager);
    let then = read_replicas(&desired.manifest).or(is_ours.then_some(1));
    others
        || read_replicas(live)
            .zip(then)
            .is_some_and(|(now, then)| then < now)
}

/// Decides from the managers of the live object and from its autoscaler.
pub(crate) fn decide(desired: &DesiredObject, live: Option<&Value>, manager: &str) -> Replicas {
    if !desired.is_scalable() {
        return Replicas::FromManifest;
    }
    let Some(live) = live else {
        return Replicas::FromManifest;
    };
    if !view::annotation(live, SCALED_BY).is_empty() {
        return leave_to_rule(live, manager);
    }

    let other = replicas_managers(live)
        .find(|owner| *owner != manager)
        .map(str::to_owned);
    match (other, desired.autoscaler) {
        (Some(other), Autoscaler::None) if read_replicas(&desired.manifest).is_some() => {
            Replicas::TakeOver(other)
        }
        (Some(other), _) => Replicas::Omit(other),
        (None, Autoscaler::None | Autoscaler::Unknown) => Replicas::FromManifest,
        (None, _) => match read_replicas(live) {
            Some(now) if replicas_managers(live).any(|owner| owner == manager) => {
                Replicas::KeepLive(now)
            }
            _ => Replicas::FromManifest,
        },
    }
}

/// Leaves the live number to a scaling rule, also if a person set it.
fn leave_to_rule(live: &Value, manager: &str) -> Replicas {
    let is_ours = replicas_managers(live).any(|owner| owner == manager);
    let is_shared = replicas_managers(live).any(|owner| owner != manager);
    match read_replicas(live) {
        Some(now) if is_ours && !is_shared => Replicas::KeepLive(now),
        _ => Replicas::Omit(RULE_AUTOSCALER.to_owned()),
    }
}

impl Replicas {
    /// Writes the decision into a manifest.
    pub(crate) fn write_to(&self, manifest: &mut Value) {
        match self {
            Self::FromManifest | Self::TakeOver(_) => {}
            Self::KeepLive(n) => manifest["spec"]["replicas"] = json!(n),
            Self::Omit(_) => {
                if let Some(spec) = manifest["spec"].as_object_mut() {
                    spec.remove("replicas");
                }
            }
        }
    }

    /// Returns the field if this task may take it over.
    pub(crate) fn takeover_field(&self) -> Option<String> {
        matches!(self, Self::TakeOver(_)).then(|| REPLICAS_FIELD.to_owned())
    }

    /// Returns a warning if the manifest's number is not applied, or replaces one that a person set.
    pub(crate) fn warning(&self, desired: &DesiredObject, live: Option<&Value>) -> Option<Problem> {
        let sent = read_replicas(&desired.manifest)?;
        let live = live?;
        let now = read_replicas(live);
        let rule = view::annotation(live, SCALED_BY);

        let problem = match (self, desired.autoscaler) {
            (Self::TakeOver(manager), _) if now != Some(sent) && !is_controller(manager) => {
                let before = now.map_or_else(String::new, |now| format!("{now} "));
                let text = format!(
                    "`{manager}` had set {before}replicas; reset to {sent}, as in the manifest"
                );
                Problem::warning("replicas_reset", text)
            }
            (Self::Omit(_) | Self::KeepLive(_), _) if !rule.is_empty() => {
                // Marea writes both the manifest and the rule of workers, so their user has nothing to correct.
                if now == Some(sent) || is_worker(desired) {
                    return None;
                }
                let text = format!(
                    "the scaling rule `{rule}` sets the number of replicas; {sent} from the manifest is not applied"
                );
                Problem::warning("replicas_left", text)
            }
            (Self::Omit(_) | Self::KeepLive(_), Autoscaler::Other) if now != Some(sent) => {
                let text = format!(
                    "an autoscaler sets the number of replicas; {sent} from the manifest is not applied"
                );
                Problem::warning("replicas_left", text)
            }
            (Self::Omit(manager), Autoscaler::Unknown) => {
                let text = format!(
                    "`{manager}` set the number of replicas, and Marea may not check whether an autoscaler still does \
                     (list horizontalpodautoscalers, scaledobjects.keda.sh); {sent} from the manifest is not applied"
                );
                Problem::warning("replicas_left", text)
            }
            _ => return None,
        };

        Some(desired.locate_problem(problem.at("spec.replicas")))
    }
}

/// Returns true if a person has set the number, and no autoscaler of the task will change it.
pub(crate) fn is_scaled_by_hand(desired: &DesiredObject, live: &Value) -> bool {
    desired.autoscaler == Autoscaler::None
        && view::annotation(live, SCALED_BY).is_empty()
        && replicas_managers(live).all(|manager| !is_controller(manager))
}

fn is_controller(manager: &str) -> bool {
    let is_trial = manager.starts_with("marea-") && manager.ends_with(TRIAL_MANAGER_SUFFIX);
    is_trial
        || AUTOSCALER_MANAGERS
            .iter()
            .any(|controller| manager.starts_with(controller))
}
