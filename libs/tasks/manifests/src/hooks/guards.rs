//! Finds the workloads behind a task's own webhooks and API services. The cluster cannot check or store the objects that
//! these guard until the workloads run.

use schema::other_kinds::DEFINITION;
use serde_json::Value;

use crate::{object::Object, service_selectors::selects};

/// Webhook or API service of the task.
pub struct Guard<'v> {
    /// Rules in the form of a webhook's.
    rules: Vec<Value>,
    /// Namespace of its Service.
    namespace: &'v str,
    /// Indexes of the workloads behind that Service.
    pub workloads: Vec<usize>,
}

impl Guard<'_> {
    /// Returns true if the guard names the object's group. A wildcard does not count, because it also covers what the
    /// workloads need. Neither do other kinds than custom ones in the guard's own namespace, which webhooks exempt.
    pub fn covers(&self, object: &Object, namespace: &str) -> bool {
        let kind = object.kind;
        let is_exempt = !kind.is_custom
            && (namespace == self.namespace || !kind.is_namespaced || kind.tier < 3);

        !is_exempt
            && self.rules.iter().any(|rule| {
                let has =
                    |key: &str, wanted: &str| list(&rule[key]).iter().any(|item| item == wanted);
                has("apiGroups", kind.group)
                    && [kind.plural, "*", "*/*"]
                        .iter()
                        .any(|name| has("resources", name))
            })
    }
}

/// Returns the guards among the objects. `values` are the objects as applied.
pub fn find_guards<'v>(objects: &[Object], values: &'v [Value]) -> Vec<Guard<'v>> {
    let mut guards = vec![];

    for (object, value) in objects.iter().zip(values) {
        let spec = &value["spec"];
        let cover_group = |resource: &Value| {
            vec![serde_json::json!({"apiGroups": [spec["group"]], "resources": [resource]})]
        };
        let services = if object.kind.is("APIService") {
            vec![(&spec["service"], cover_group(&"*".into()))]
        } else if object.kind.is(DEFINITION) {
            vec![(
                &spec["conversion"]["webhook"]["clientConfig"]["service"],
                cover_group(&spec["names"]["plural"]),
            )]
        } else if object.kind.is("MutatingWebhookConfiguration")
            || object.kind.is("ValidatingWebhookConfiguration")
        {
            let webhooks = list(&value["webhooks"]).iter();
            webhooks
                .map(|webhook| {
                    (
                        &webhook["clientConfig"]["service"],
                        list(&webhook["rules"]).to_vec(),
                    )
                })
                .collect()
        } else {
            continue;
        };

        for (service, rules) in services {
            if let Some(namespace) = service["namespace"].as_str() {
                guards.push(Guard {
                    rules,
                    namespace,
                    workloads: find_workloads(service, objects, values),
                });
            }
        }
    }

    guards
}

fn find_workloads(reference: &Value, objects: &[Object], values: &[Value]) -> Vec<usize> {
    let is_neighbour = |value: &Value| value["metadata"]["namespace"] == reference["namespace"];
    let Some(service) = values.iter().find(|value| {
        value["kind"] == "Service"
            && value["metadata"]["name"] == reference["name"]
            && is_neighbour(value)
    }) else {
        return vec![];
    };

    (0..objects.len())
        .filter(|i| objects[*i].kind.id.has_rollouts() && is_neighbour(&values[*i]))
        .filter(|i| {
            selects(
                service,
                &values[*i]["spec"]["template"]["metadata"]["labels"],
            )
        })
        .collect()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
