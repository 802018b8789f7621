//! Defaults of kinds that have a pod template.

use serde_json::{Value, json};

use super::{pod, set_claim_defaults};
use crate::json::{at, get_or_insert, items_mut, put, put_default};

pub(super) fn set_template_defaults(template: &str, object: &mut Value) {
    if at(object, template).is_object() {
        put_default(object, &format!("{template}.metadata"), json!({}));
        pod::set_pod_spec_defaults(object, &format!("{template}.spec"));
    }
}

pub(super) fn set_deployment_defaults(object: &mut Value) {
    let spec = get_or_insert(object, "spec");
    put_default(spec, "replicas", 1);
    put_default(spec, "strategy.type", "RollingUpdate");
    if at(spec, "strategy.type") == "RollingUpdate" {
        put_default(spec, "strategy.rollingUpdate.maxUnavailable", "25%");
        put_default(spec, "strategy.rollingUpdate.maxSurge", "25%");
    }
    put_default(spec, "revisionHistoryLimit", 10);
    put_default(spec, "progressDeadlineSeconds", 600);
}

pub(super) fn set_daemon_set_defaults(object: &mut Value) {
    let spec = get_or_insert(object, "spec");
    put_default(spec, "updateStrategy.type", "RollingUpdate");
    if at(spec, "updateStrategy.type") == "RollingUpdate" {
        put_default(spec, "updateStrategy.rollingUpdate.maxUnavailable", 1);
        put_default(spec, "updateStrategy.rollingUpdate.maxSurge", 0);
    }
    put_default(spec, "revisionHistoryLimit", 10);
}

pub(super) fn set_stateful_set_defaults(object: &mut Value) {
    let spec = get_or_insert(object, "spec");
    put_default(spec, "podManagementPolicy", "OrderedReady");
    put_default(spec, "serviceName", "");

    if at(spec, "updateStrategy.type").is_null() {
        put_default(spec, "updateStrategy.type", "RollingUpdate");
        put_default(spec, "updateStrategy.rollingUpdate", json!({}));
    }
    if at(spec, "updateStrategy.type") == "RollingUpdate"
        && at(spec, "updateStrategy.rollingUpdate").is_object()
    {
        put_default(spec, "updateStrategy.rollingUpdate.partition", 0);
    }

    put_default(
        spec,
        "persistentVolumeClaimRetentionPolicy.whenDeleted",
        "Retain",
    );
    put_default(
        spec,
        "persistentVolumeClaimRetentionPolicy.whenScaled",
        "Retain",
    );
    put_default(spec, "replicas", 1);
    put_default(spec, "revisionHistoryLimit", 10);

    for template in items_mut(spec, "volumeClaimTemplates") {
        put(template, "apiVersion", "v1");
        put(template, "kind", "PersistentVolumeClaim");
        set_claim_defaults(template);
    }
}

pub(super) fn set_job_defaults(object: &mut Value) {
    let labels = at(object, "spec.template.metadata.labels").clone();
    let own = at(object, "metadata.labels");
    if labels.is_object() && own.as_object().is_none_or(serde_json::Map::is_empty) {
        put(object, "metadata.labels", labels);
    }
    set_job_spec_defaults(get_or_insert(object, "spec"));
    let spec = get_or_insert(object, "spec");
    put_default(spec, "completionMode", "NonIndexed");
    put_default(spec, "suspend", false);
    let replacement = if at(spec, "podFailurePolicy").is_object() {
        "Failed"
    } else {
        "TerminatingOrFailed"
    };
    put_default(spec, "podReplacementPolicy", replacement);
    put_default(spec, "manualSelector", false);
    put_default(spec, "backoffLimit", 6);
}

fn set_job_spec_defaults(spec: &mut Value) {
    if at(spec, "completions").is_null() && at(spec, "parallelism").is_null() {
        put_default(spec, "completions", 1);
    }
    put_default(spec, "parallelism", 1);
    if at(spec, "backoffLimitPerIndex").is_number() {
        put_default(spec, "backoffLimit", i32::MAX);
    }
    for rule in items_mut(spec, "podFailurePolicy.rules") {
        items_mut(rule, "onPodConditions")
            .iter_mut()
            .for_each(|pattern| put_default(pattern, "status", "True"));
    }
}

pub(super) fn set_cron_job_defaults(object: &mut Value) {
    let spec = get_or_insert(object, "spec");
    put_default(spec, "concurrencyPolicy", "Allow");
    put_default(spec, "suspend", false);
    put_default(spec, "successfulJobsHistoryLimit", 3);
    put_default(spec, "failedJobsHistoryLimit", 1);
    put_default(spec, "jobTemplate.metadata", json!({}));
}
