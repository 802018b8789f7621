//! Validates Pods, Deployments, StatefulSets, Jobs and CronJobs.

use schema::cron;

use super::{check_optional_syntax, data, names, pod as pods, selector, time_zone};
use crate::{field::Field, object::Object, report::Report};

/// Seconds that the API server sets as `progressDeadlineSeconds` of a Deployment that has none.
const DEFAULT_PROGRESS_DEADLINE: i64 = 600;

pub fn check_pod(root: &Field<'_>, report: &mut Report) {
    match root.get("spec") {
        Some(spec) => pods::check(&spec, &[], report),
        None => report.error(&root.absent("spec"), "missing_field", "a Pod needs `spec`"),
    }
}

/// Checks a DaemonSet or a ReplicaSet.
pub fn check_pod_set(object: &Object, report: &mut Report) {
    if let Some(spec) = require_spec(&object.root(), object.kind.kind, report) {
        check_template(&spec, &["Always"], &[], report);
        selector::check_template_selector(&spec, report);
    }
}

pub fn check_deployment(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = require_spec(root, "Deployment", report) else {
        return;
    };

    check_template(&spec, &["Always"], &[], report);
    selector::check_template_selector(&spec, report);

    let seconds = |key: &str, default: i64| spec.get(key).and_then(|f| f.int()).unwrap_or(default);
    if seconds("progressDeadlineSeconds", DEFAULT_PROGRESS_DEADLINE)
        <= seconds("minReadySeconds", 0)
    {
        let field = spec.get_or_absent("progressDeadlineSeconds");
        let message = format!(
            "expected more than minReadySeconds; the default is {DEFAULT_PROGRESS_DEADLINE}"
        );
        report.error(&field, "out_of_range", message);
    }

    let Some(strategy) = spec.get("strategy") else {
        return;
    };
    let Some(rolling) = strategy.get("rollingUpdate") else {
        return;
    };
    if strategy.text_of("type") == Some("Recreate") {
        report.error(
            &rolling,
            "one_only",
            "the strategy Recreate does not accept rollingUpdate; remove it",
        );
    }

    let zero = |key: &str| {
        rolling
            .get(key)
            .is_some_and(|f| f.int() == Some(0) || f.text() == Some("0%"))
    };
    if zero("maxSurge") && zero("maxUnavailable") {
        report.error(
            &rolling,
            "out_of_range",
            "maxSurge and maxUnavailable cannot both be 0",
        );
    }
    for key in ["maxSurge", "maxUnavailable"] {
        check_percentage(&rolling, key, report);
    }
}

/// Checks that a field is a non-negative number or a percentage. Only `maxSurge` accepts more than 100 %.
pub fn check_percentage(parent: &Field<'_>, key: &'static str, report: &mut Report) {
    let Some(field) = parent.get(key) else { return };
    let is_valid_text = field.text().is_none_or(|t| {
        t.strip_suffix('%')
            .is_some_and(|d| !d.is_empty() && d.bytes().all(|b| b.is_ascii_digit()))
    });
    if field.int().is_some_and(|n| n < 0) || !is_valid_text {
        report.error(
            &field,
            "out_of_range",
            "expected a number of 0 or more, or a percentage such as 25%",
        );
    }
    let percentage = field
        .text()
        .and_then(|t| t.strip_suffix('%')?.parse::<u64>().ok());
    if key != "maxSurge" && percentage.is_some_and(|p| p > 100) {
        report.error(&field, "out_of_range", "expected at most 100%");
    }
}

pub fn check_stateful_set(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = require_spec(root, "StatefulSet", report) else {
        return;
    };

    let claims = spec.list("volumeClaimTemplates");
    let names = claims
        .iter()
        .filter_map(|c| c.get_path(&["metadata", "name"])?.text())
        .collect::<Vec<_>>();
    check_template(&spec, &["Always"], &names, report);
    selector::check_template_selector(&spec, report);

    for claim in &claims {
        if claim.get_path(&["metadata", "name"]).is_none() {
            report.error(
                &claim.get_or_absent("metadata"),
                "missing_field",
                "a volume claim template needs metadata.name",
            );
        }
        data::check_claim(claim, report);
    }

    check_optional_syntax(&spec, "serviceName", names::check_label, report);
    let strategy = spec
        .get("updateStrategy")
        .filter(|s| s.text_of("type") == Some("OnDelete"));
    if let Some(rolling) = strategy.and_then(|s| s.get("rollingUpdate")) {
        report.error(
            &rolling,
            "one_only",
            "the strategy OnDelete does not accept rollingUpdate; remove it",
        );
    }
}

pub fn check_job(object: &Object, report: &mut Report) {
    let root = object.root();
    if let Some(spec) = require_spec(&root, "Job", report) {
        check_job_spec(&spec, object.name(), report);
        check_generated_labels(&spec, object.name(), report);
    }
}

/// Reports labels that Kubernetes gives to the pods of a Job, if they belong to another Job. Such labels remain in a
/// manifest that was made from the output of `kubectl get job -o yaml`.
fn check_generated_labels(spec: &Field<'_>, name: &str, report: &mut Report) {
    if spec.bool_of("manualSelector") == Some(true) {
        return;
    }
    let Some(labels) = spec.get_path(&["template", "metadata", "labels"]) else {
        return;
    };

    for (key, field) in labels.entries() {
        let is_foreign = match key.strip_prefix("batch.kubernetes.io/").unwrap_or(key) {
            "controller-uid" => true,
            "job-name" => field.text() != Some(name),
            _ => false,
        };
        if is_foreign {
            report.error(
                &field,
                "selector",
                "Kubernetes sets this label for each Job; remove it",
            );
        }
    }
}

pub fn check_cron_job(object: &Object, report: &mut Report) {
    let root = object.root();
    let Some(spec) = require_spec(&root, "CronJob", report) else {
        return;
    };

    if let Some(schedule) = spec.get("schedule")
        && let Err(reason) = cron::check_schedule(schedule.text().unwrap_or_default())
    {
        report.error(&schedule, "schedule", reason);
    }
    if let Some(zone) = spec.get("timeZone")
        && let Some(reason) = zone.text().and_then(time_zone::find_problem)
    {
        report.error(&zone, "time_zone", reason);
    }

    match spec.get_path(&["jobTemplate", "spec"]) {
        Some(job) => check_job_spec(&job, "", report),
        None => report.error(
            &spec.get_or_absent("jobTemplate"),
            "missing_field",
            "a CronJob needs jobTemplate.spec",
        ),
    }
}

/// Checks the spec of a Job. `name` is empty for a CronJob, because Kubernetes names its Jobs.
fn check_job_spec(spec: &Field<'_>, name: &str, report: &mut Report) {
    check_template(spec, &["OnFailure", "Never"], &[], report);
    let manual = spec.bool_of("manualSelector") == Some(true);
    if !manual && let Some(selector) = spec.get("selector") {
        report.error(
            &selector,
            "selector",
            "Kubernetes sets a Job's selector; remove it",
        );
    }

    let completions = spec.get("completions").and_then(|f| f.int());
    if spec.text_of("completionMode") == Some("Indexed") {
        if completions.is_none() {
            report.error(
                &spec.absent("completions"),
                "missing_field",
                "completionMode Indexed needs completions",
            );
        }
        let host = format!("{name}-{}", completions.unwrap_or(1).max(1) - 1);
        if !name.is_empty() && names::check_label(&host).is_some() {
            let message = "the name followed by an index must be a DNS label (at most 63 characters, no dots); change the name";
            report.error(spec, "invalid_name", message);
        }
    }

    for key in ["backoffLimitPerIndex", "successPolicy"] {
        if let Some(field) = spec.get(key)
            && spec.text_of("completionMode") != Some("Indexed")
        {
            report.error(
                &field,
                "one_only",
                format!("{key} needs completionMode: Indexed"),
            );
        }
    }

    check_failure_policy(spec, report);
    if spec.get("backoffLimitPerIndex").is_none() && spec.get("maxFailedIndexes").is_some() {
        report.error(
            &spec.absent("backoffLimitPerIndex"),
            "missing_field",
            "maxFailedIndexes needs backoffLimitPerIndex",
        );
    }
}

fn check_failure_policy(spec: &Field<'_>, report: &mut Report) {
    let Some(policy) = spec.get("podFailurePolicy") else {
        return;
    };
    let Some(pod) = spec.get_path(&["template", "spec"]) else {
        return;
    };

    if pod.text_of("restartPolicy") != Some("Never") {
        report.error(
            &policy,
            "one_only",
            "podFailurePolicy needs restartPolicy: Never",
        );
    }

    let names = ["containers", "initContainers"]
        .iter()
        .flat_map(|l| pod.list(l))
        .filter_map(|c| c.text_of("name"));
    let names = names.collect::<Vec<_>>();
    for rule in policy.list("rules") {
        if rule.text_of("action") == Some("FailIndex") && spec.get("backoffLimitPerIndex").is_none()
        {
            let message = "the action FailIndex needs backoffLimitPerIndex";
            report.error(
                &spec.absent("backoffLimitPerIndex"),
                "missing_field",
                message,
            );
        }

        let Some(exit) = rule.get("onExitCodes") else {
            continue;
        };
        check_exit_codes(&exit, report);
        if let Some(name) = exit
            .get("containerName")
            .filter(|n| !n.text().is_some_and(|t| names.contains(&t)))
        {
            report.error(
                &name,
                "unknown_container",
                "the pod has no container with this name",
            );
        }
    }

    let replacement = spec
        .get("podReplacementPolicy")
        .filter(|r| r.text() == Some("TerminatingOrFailed"));
    if let Some(field) = replacement {
        report.error(
            &field,
            "one_only",
            "podFailurePolicy needs podReplacementPolicy: Failed",
        );
    }
}

/// Checks the exit codes of a rule. The schema check finds duplicates.
fn check_exit_codes(exit: &Field<'_>, report: &mut Report) {
    let Some(field) = exit.get("values") else {
        return;
    };

    let codes = field
        .items()
        .filter_map(|code| code.int())
        .collect::<Vec<_>>();
    if field.node.is_empty() {
        report.error(&field, "missing_field", "expected at least one exit code");
    } else if !codes.is_sorted() {
        report.error(
            &field,
            "out_of_range",
            "expected the exit codes in ascending order",
        );
    } else if codes.contains(&0) && exit.text_of("operator") == Some("In") {
        report.error(
            &field,
            "out_of_range",
            "exit code 0 is not a failure; remove it from the list",
        );
    }
}

fn require_spec<'n>(root: &Field<'n>, kind: &str, report: &mut Report) -> Option<Field<'n>> {
    let found = root.get("spec");
    if found.is_none() {
        report.error(
            &root.absent("spec"),
            "missing_field",
            format!("a {kind} needs `spec`"),
        );
    }
    found
}

/// Checks a pod template. `restart` lists the allowed restart policies, and `claims` the volumes that a StatefulSet
/// adds.
fn check_template(spec: &Field<'_>, restart: &[&str], claims: &[&str], report: &mut Report) {
    let Some(template) = spec.get("template") else {
        return;
    };
    let Some(pod) = template.get("spec") else {
        return report.error(
            &template.absent("spec"),
            "missing_field",
            "the template needs a `spec` with containers",
        );
    };

    pods::check(&pod, claims, report);
    let policy = pod.text_of("restartPolicy").filter(|p| !p.is_empty());
    if !restart.contains(&policy.unwrap_or("Always")) {
        let message = match restart {
            ["Always"] => "pods of this kind always restart; remove it, or use a Job".to_owned(),
            _ => format!("a Job's pods need restartPolicy: {}", restart.join(" or ")),
        };
        report.error(
            &pod.get_or_absent("restartPolicy"),
            "restart_policy",
            message,
        );
    }

    if restart == ["Always"]
        && let Some(field) = pod.get("activeDeadlineSeconds")
    {
        report.error(
            &field,
            "restart_policy",
            "pods of this kind cannot have a deadline; remove it, or use a Job",
        );
    }
}
