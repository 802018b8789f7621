//! PodDisruptionBudgets.

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Reconciliation, View, new_condition, pods};
use crate::{
    json::{at, int},
    store::Key,
};

/// Seconds after which the status is computed again. Changes of pods do not trigger that.
const SYNC_PERIOD_SECONDS: i64 = 15;

pub(super) fn reconcile(view: View, key: &Key, object: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let selected = pods::select_pods(view, &key.namespace, at(object, "spec.selector"));
    let healthy =
        i64::try_from(selected.iter().filter(|pod| pods::is_ready(pod)).count()).unwrap_or(0);
    let expected = i64::try_from(selected.len()).unwrap_or(0);

    let desired = match (
        at(object, "spec.minAvailable"),
        at(object, "spec.maxUnavailable"),
    ) {
        (Value::Null, Value::Null) => expected,
        (Value::Null, max) => expected - pods::resolve_percentage(max, expected, true),
        (min, _) => pods::resolve_percentage(min, expected, true),
    };
    let desired = desired.max(0);

    let (value, reason) = if healthy > desired {
        ("True", "SufficientPods")
    } else {
        ("False", "InsufficientPods")
    };
    let status = json!({
        "observedGeneration": int(object, "metadata.generation", 1), "currentHealthy": healthy,
        "desiredHealthy": desired, "expectedPods": expected, "disruptionsAllowed": (healthy - desired).max(0),
        "conditions": [new_condition(object, "DisruptionAllowed", value, (reason, ""), view.now())],
    });
    plan.set_status(key, object, status);

    // Several reconciliations within a period plan the same time, so that only one follows.
    let periods = view.now().as_second() / SYNC_PERIOD_SECONDS + 1;
    plan.next_run = Timestamp::from_second(periods * SYNC_PERIOD_SECONDS).ok();
    plan
}
