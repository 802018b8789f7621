//! Normalizes objects as the API server stores them: its Go types drop unknown and empty fields, and write each
//! quantity in its canonical form.

use base64::{Engine, engine::general_purpose::STANDARD};
use schema::{
    Primitive, TypeSchema, ValueSchema,
    kinds::Kind,
    quantity::{Quantity, canonical_text},
};
use serde_json::{Map, Value};

use crate::{
    json::{as_map, get_or_insert, remove},
    resource::Resource,
};

/// Fields that Go writes even if they are zero or empty, because they are pointers or have no `omitempty`.
const KEPT_WHEN_ZERO: &[&str] = &[
    "activeDeadlineSeconds",
    "allocateLoadBalancerNodePorts",
    "allowPrivilegeEscalation",
    "automountServiceAccountToken",
    "availableReplicas",
    "averageUtilization",
    "backoffLimit",
    "backoffLimitPerIndex",
    "blockOwnerDeletion",
    "collisionCount",
    "completions",
    "controller",
    "currentHealthy",
    "currentNumberScheduled",
    "desiredNumberScheduled",
    "numberMisscheduled",
    "numberReady",
    "default",
    "defaultMode",
    "desiredHealthy",
    "desiredReplicas",
    "disruptionsAllowed",
    "enableServiceLinks",
    "exitCode",
    "expectedPods",
    "expirationSeconds",
    "failedJobsHistoryLimit",
    "failed",
    "fsGroup",
    "generation",
    "gracePeriodSeconds",
    "hostProcess",
    "hostUsers",
    "immutable",
    "ingressClassName",
    "key",
    "kind",
    "lun",
    "manualSelector",
    "maxFailedIndexes",
    "maxReplicas",
    "maxSurge",
    "maxUnavailable",
    "minAvailable",
    "minReplicas",
    "mode",
    "name",
    "optional",
    "parallelism",
    "partition",
    "path",
    "priority",
    "privileged",
    "progressDeadlineSeconds",
    "procMount",
    "ready",
    "readOnlyRootFilesystem",
    "replicas",
    "restartCount",
    "revision",
    "revisionHistoryLimit",
    "runAsGroup",
    "runAsNonRoot",
    "runAsUser",
    "seconds",
    "serviceName",
    "setHostnameAsFQDN",
    "shareProcessNamespace",
    "stabilizationWindowSeconds",
    "started",
    "start",
    "startingDeadlineSeconds",
    "status",
    "storageClassName",
    "succeededCount",
    "successfulJobsHistoryLimit",
    "suspend",
    "terminating",
    "terminationGracePeriodSeconds",
    "topologyKey",
    "tolerationSeconds",
    "ttlSecondsAfterFinished",
    "type",
];

/// Converts an object into the API server's form.
pub(crate) fn normalize_object(resource: &Resource, object: &mut Value) {
    if resource.id == Kind::Secret {
        encode_string_data(object);
    }
    normalize_fields(resource.schema(), object);
}

/// Moves `stringData`, encoded, into `data`.
fn encode_string_data(object: &mut Value) {
    let Value::Object(plain) = remove(object, "stringData") else {
        return;
    };
    let data = as_map(get_or_insert(object, "data"));
    data.extend(
        plain
            .into_iter()
            .map(|(k, v)| (k, STANDARD.encode(v.as_str().unwrap_or_default()).into())),
    );
}

fn normalize_fields(ty: &TypeSchema, value: &mut Value) {
    let Some(fields) = value.as_object_mut() else {
        return;
    };
    fields.retain(|name, value| {
        let Some(schema) = ty.fields.get(name) else {
            return ty.is_open;
        };
        normalize_value(schema, value);
        !is_dropped(name, schema, value)
    });
}

fn is_dropped(name: &str, schema: &ValueSchema, value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(list) => list.is_empty(),
        // An empty struct has a meaning: emptyDir, podSelector.
        Value::Object(map) => map.is_empty() && schema.reference.is_none(),
        Value::Bool(false) => !KEPT_WHEN_ZERO.contains(&name),
        Value::Number(number) => number.as_i64() == Some(0) && !KEPT_WHEN_ZERO.contains(&name),
        Value::String(text) => text.is_empty() && !KEPT_WHEN_ZERO.contains(&name),
        Value::Bool(true) => false,
    }
}

fn normalize_value(schema: &ValueSchema, value: &mut Value) {
    if let Some(ty) = schema.referenced_type() {
        return normalize_fields(ty, value);
    }
    match (schema.primitive, value) {
        (Some(Primitive::List), Value::Array(items)) => {
            schema
                .items
                .iter()
                .for_each(|s| items.iter_mut().for_each(|v| normalize_value(s, v)));
        }
        (Some(Primitive::Map), Value::Object(values)) => normalize_map(schema, values),
        (Some(Primitive::Bytes), Value::String(base64)) => {
            base64.retain(|digit| !matches!(digit, '\n' | '\r'))
        }
        (Some(Primitive::Quantity), value) => *value = canonical_quantity(value),
        _ => {}
    }
}

fn normalize_map(schema: &ValueSchema, values: &mut Map<String, Value>) {
    let Some(item) = &schema.values else { return };
    for value in values.values_mut() {
        normalize_value(item, value);
        if value.is_null() && item.primitive == Some(Primitive::String) {
            *value = "".into();
        }
    }
}

/// Writes a quantity as the API server does; returns any other value unchanged.
pub(super) fn canonical_quantity(value: &Value) -> Value {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => return value.clone(),
    };
    canonical_text(&text).map_or_else(|| value.clone(), Value::String)
}

/// Parses a quantity that is written as text or a number.
pub(super) fn parse_quantity(value: &Value) -> Option<Quantity> {
    match value {
        Value::String(text) => Quantity::parse(text),
        value => Quantity::parse(&value.to_string()),
    }
}
