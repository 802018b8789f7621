//! Annotations and labels under `marea.dev/` that a manifest may have. Others under that domain are rejected so that a
//! misspelled key is not silently ignored.

pub mod ignored;

use std::collections::BTreeSet;

use document::duration;
use jiff::SignedDuration;
use schema::kinds::{AllowedKind, Kind};
use task_model::TaskServer;
pub use task_model::annotations::*;

use self::ignored::{EXPECTED_ENTRIES, IGNORE_CHANGES, IGNORE_EDITS, parse_ignored_fields};
use crate::{field::Field, object::Object, report::Report};

/// Label by which Kueue finds the queue of a Job or a pod.
pub const QUEUE_LABEL: &str = "kueue.x-k8s.io/queue-name";
/// Scheduling gate with which Kueue holds a pod back.
pub const QUEUE_GATE: &str = "kueue.x-k8s.io/admission";
/// Labels of spot nodes: those of Marea's Terraform, GKE, Karpenter, EKS and AKS. Their taints have the same keys.
pub const SPOT_LABELS: [(&str, &str); 5] = [
    ("marea.dev/spot", "true"),
    ("cloud.google.com/gke-spot", "true"),
    ("karpenter.sh/capacity-type", "spot"),
    ("eks.amazonaws.com/capacityType", "SPOT"),
    ("kubernetes.azure.com/scalesetpriority", "spot"),
];

const KNOWN_KEYS: [&str; 29] = [
    IGNORE_EDITS,
    IGNORE_CHANGES,
    RUN,
    UPDATE,
    GENERATED,
    GENERATED_FROM,
    KEEP_VALUES,
    REPLACE_VALUES,
    SECRET_COPIES,
    ENCRYPTED,
    OVERLAP_FOR,
    RESTART,
    ROLLOUT,
    CANARY_REPLICAS,
    CANARY_FOR,
    AUTOSCALE,
    MIN_REPLICAS,
    MAX_REPLICAS,
    CPU_PERCENT,
    ROLE,
    WAIT,
    REPLACE,
    ON_DELETE,
    NEEDS,
    DEPENDS_ON,
    COMPUTATION,
    UPLOAD,
    FROM,
    PRIORITY,
];
const SCALING_KEYS: [&str; 5] = [AUTOSCALE, MIN_REPLICAS, MAX_REPLICAS, CPU_PERCENT, ROLE];

/// Returns true for a label that only Marea may set.
pub fn is_own_label(key: &str) -> bool {
    matches!(key, TASK | TENANT | SERVES) || key.starts_with(NEEDS_LABEL_PREFIX)
}

/// Returns the servers in the value of [`NEEDS`]; `None` if one is unknown.
pub fn parse_needs(text: &str) -> Option<BTreeSet<TaskServer>> {
    text.split(',')
        .map(|name| name.trim().parse().ok())
        .collect()
}

/// Returns the kinds and names in the value of [`DEPENDS_ON`]; `None` if one is malformed.
///
/// The kind of an object in another namespace begins with that namespace and `/`.
pub fn parse_dependencies(text: &str) -> Option<Vec<(&str, &str)>> {
    text.split(',').map(parse_dependency).collect()
}

/// Splits one entry of a list of dependencies into its kind and name.
fn parse_dependency(object: &str) -> Option<(&str, &str)> {
    let (kind, name) = object.trim().rsplit_once('/')?;
    let is_kind = match kind.split_once('/') {
        Some((_, kind)) => {
            kind.starts_with(|c: char| c.is_ascii_uppercase()) && !kind.contains('/')
        }
        None => !kind.is_empty(),
    };
    (is_kind && !name.is_empty()).then_some((kind, name))
}

/// Returns the namespaces and the kind under which a dependency is searched, for an object in the `own` namespace. The
/// second namespace is empty, for kinds that belong to the whole cluster.
pub fn locate_dependency<'a>(own: &'a str, kind: &'a str) -> [(&'a str, &'a str); 2] {
    let (namespace, kind) = kind.split_once('/').unwrap_or((own, kind));
    [(namespace, kind), ("", kind)]
}

/// Returns the duration in the value of [`CANARY_FOR`]; `None` if it has none of at most a day.
pub fn parse_canary_time(text: &str) -> Option<SignedDuration> {
    let time = duration::require_unit(text).and_then(duration::parse)?;
    SignedDuration::try_from(time)
        .ok()
        .filter(|time| *time <= SignedDuration::from_hours(24))
}

/// Returns the duration in the value of [`OVERLAP_FOR`]; `None` if it has none of at most ten minutes.
pub fn parse_overlap_time(text: &str) -> Option<SignedDuration> {
    parse_canary_time(text).filter(|time| *time <= SignedDuration::from_mins(10))
}

/// Checks the keys under `marea.dev/` in an object's own metadata.
pub fn check_object_metadata(
    object: &Object,
    metadata: &Field<'_>,
    is_cluster_wide: bool,
    report: &mut Report,
) {
    /// An operator marks the platform around Marea with these.
    const OPERATOR_LABELS: [&str; 3] = ["marea.dev/gateway", "marea.dev/part", "marea.dev/scrapes"];

    for (key, field) in metadata.map("annotations") {
        if key.starts_with("marea.dev/") {
            check_annotation(object.kind, key, &field, report);
        }
    }
    for (key, field) in metadata.map("labels") {
        match key {
            ROLE => check_annotation(object.kind, key, &field, report),
            SCALING_RULES if object.kind.id == Kind::ConfigMap => {}
            _ if is_cluster_wide && OPERATOR_LABELS.contains(&key) => {}
            _ if key.starts_with("marea.dev/") => refuse_key(key, "label", &field, report),
            _ => {}
        }
    }
}

/// Rejects all keys under `marea.dev/` in a template's metadata, where they have no effect.
pub fn check_template_metadata(metadata: &Field<'_>, report: &mut Report) {
    for (map, what) in [("annotations", "annotation"), ("labels", "label")] {
        for (key, field) in metadata.map(map) {
            if KNOWN_KEYS.contains(&key) {
                let map = if key == ROLE { map } else { "annotations" };
                let message = format!(
                    "{key} belongs in the object's own metadata.{map}, not in a template's metadata"
                );
                report.error(&field, "reserved_annotation", message);
            } else if key.starts_with("marea.dev/") {
                refuse_key(key, what, &field, report);
            }
        }
    }
}

fn check_annotation(kind: &AllowedKind, key: &str, field: &Field<'_>, report: &mut Report) {
    if !KNOWN_KEYS.contains(&key) {
        return refuse_key(key, "annotation", field, report);
    }

    let text = field.text().unwrap_or_default();
    let number = text.parse::<u32>().unwrap_or(0);
    let expected = match key {
        GENERATED | GENERATED_FROM | KEEP_VALUES | REPLACE_VALUES => None,
        SECRET_COPIES => crate::SecretCopies::parse(text)
            .is_none()
            .then_some("the text that the command line has written"),
        AUTOSCALE | REPLACE | RESTART | ENCRYPTED if matches!(text, "true" | "false") => None,
        AUTOSCALE | REPLACE | RESTART | ENCRYPTED => Some("\"true\" or \"false\", in quotes"),
        MIN_REPLICAS | MAX_REPLICAS => (number == 0).then_some("a whole number from 1, in quotes"),
        CPU_PERCENT | CANARY_REPLICAS => {
            (!(1..=100).contains(&number)).then_some("a whole number from 1 to 100, in quotes")
        }
        ROLE if kind.id == Kind::Job => (!matches!(text, "worker" | "check")).then_some("check"),
        ROLE => (text != "worker").then_some("worker, or check on a Job"),
        ROLLOUT => (!matches!(text, "blue-green" | "canary")).then_some("blue-green or canary"),
        CANARY_FOR => (text != "manual" && parse_canary_time(text).is_none())
            .then_some("a duration of 0s to 24h, for example 5m, or manual"),
        OVERLAP_FOR => parse_overlap_time(text)
            .is_none()
            .then_some("a duration of 0s to 10m, for example 30s"),
        RUN => (text != "each-revision").then_some("each-revision"),
        IGNORE_EDITS | IGNORE_CHANGES => parse_ignored_fields(text)
            .is_none()
            .then_some(EXPECTED_ENTRIES),
        UPDATE => (text != "never").then_some("never"),
        WAIT if kind.is_extra || kind.id == Kind::Pod => {
            (!matches!(text, "started" | "complete")).then_some("started or complete")
        }
        WAIT => (text != "started").then_some("started"),
        NEEDS => parse_needs(text)
            .is_none()
            .then_some("rabbitmq, redis or storage, separated by commas"),
        DEPENDS_ON => parse_dependencies(text)
            .is_none()
            .then_some("Kind/name of other objects, separated by commas"),
        COMPUTATION => (!matches!(text, "programs" | "command")).then_some("programs or command"),
        UPLOAD => (text.len() != 64 || !text.bytes().all(|b| b.is_ascii_hexdigit()))
            .then_some("the id of an upload"),
        FROM => text
            .parse::<task_model::TaskId>()
            .is_err()
            .then_some("the id of a task"),
        PRIORITY => task_model::api::Priority::parse(text)
            .is_none()
            .then_some("low, normal or high"),
        _ => (!matches!(text, "keep" | KEEP_WHEN_PRUNED | KEEP_WHEN_DELETED))
            .then_some("keep, keep-when-pruned or keep-when-deleted"),
    };
    if let Some(expected) = expected {
        return report.error(
            field,
            "annotation_value",
            format!("invalid value of {key}: expected {expected}"),
        );
    }

    let is_unused = match key {
        WAIT if kind.id == Kind::Pod => text == "started",
        WAIT => kind.id != Kind::Job && !kind.is_extra,
        REPLACE => !kind.id.can_complete(),
        RUN => kind.id != Kind::Job,
        UPDATE | GENERATED => !matches!(kind.id, Kind::ConfigMap | Kind::Secret),
        PRIORITY => kind.template.is_none() && !kind.is_extra,
        COMPUTATION => kind.id != Kind::Deployment,
        ROLE if text == "check" => false,
        RESTART => !kind.id.has_rollouts() && !matches!(kind.id, Kind::ConfigMap | Kind::Secret),
        _ => SCALING_KEYS.contains(&key) && !kind.id.is_scalable(),
    };
    if is_unused && key == UPDATE {
        refuse_never_mark(key, field, report);
    } else if is_unused {
        report.warn(
            field,
            "annotation_unused",
            format!("{key} has no effect on a {}; remove it", kind.kind),
        );
    }
}

/// Refuses a mark against updates on an object that would be updated nevertheless.
pub(crate) fn refuse_never_mark(key: &str, field: &Field<'_>, report: &mut Report) {
    let message = format!(
        "{key} protects only a ConfigMap or Secret; remove it, or name the fields to keep in marea.dev/ignore-changes"
    );
    report.error(field, "annotation_value", message);
}

fn refuse_key(key: &str, what: &str, field: &Field<'_>, report: &mut Report) {
    let message = match key {
        TASK | TENANT | SERVES => format!("Marea sets the label {key}; remove it"),
        _ if is_own_label(key) => {
            format!("Marea sets the label {key}; write the annotation {NEEDS} instead")
        }
        _ if KNOWN_KEYS.contains(&key) => {
            format!("{key} is an annotation; move it to metadata.annotations")
        }
        SCALING_RULES => format!(
            "{key} belongs in the metadata.labels of a ConfigMap; move it there, or remove it"
        ),
        _ => match document::find_nearest(key, KNOWN_KEYS) {
            Some(near) => format!("unknown {what} {key}: did you mean {near}?"),
            None => format!("unknown {what} {key}; remove it (marea.dev/ is reserved for Marea)"),
        },
    };
    report.error(field, "reserved_annotation", message);
}
