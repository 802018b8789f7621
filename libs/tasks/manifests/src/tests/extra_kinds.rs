//! Tests of kinds that an administrator allowed a tenant.

use serde_json::json;
use task_model::{ExtraKind, access::Policy};

use super::*;
use crate::check_rendered;

fn tenant() -> Tenant {
    let name = "jobsets.jobset.x-k8s.io".parse().unwrap();
    let api_versions = vec![
        "jobset.x-k8s.io/v1beta1".to_owned(),
        "jobset.x-k8s.io/v1alpha2".to_owned(),
    ];
    Tenant {
        extra_kinds: vec![ExtraKind {
            name,
            kind: "JobSet".to_owned(),
            api_versions,
            cluster_scoped: false,
        }],
        ..Tenant::local()
    }
}

fn job_set(version: &str, metadata: &str) -> String {
    format!(
        "apiVersion: jobset.x-k8s.io/{version}\nkind: JobSet\nmetadata: {{name: s, {metadata}}}\n\
         spec: {{replicatedJobs: [{{name: w, template: {{}}}}], custom: null}}\nstatus: {{restarts: 1}}\n"
    )
}

#[test]
fn only_tenants_with_the_permission_may_use_an_extra_kind() {
    assert_eq!(
        errors(&job_set("v1alpha2", "")),
        ["2 kind kind_not_allowed"]
    );
    let rendered = rendered_by(&tenant(), &job_set("v1alpha2", ""))
        .rendered
        .unwrap();
    let manifest = &rendered.objects[0].manifest;
    assert_eq!(
        manifest["spec"],
        json!({"replicatedJobs": [{"name": "w", "template": {}}], "custom": null})
    );
    assert!(manifest.get("status").is_none());
    assert_eq!(manifest["metadata"]["namespace"], "default");
    assert_eq!(
        manifest["metadata"]["labels"]["marea.dev/task"],
        task().to_string()
    );
}

#[test]
fn a_revision_keeps_the_definitions_of_its_extra_kinds() {
    let rendered = |text: &str| rendered_by(&tenant(), text).rendered.unwrap();
    let with_kind = rendered(&job_set("v1alpha2", ""));
    let mut used = tenant().extra_kinds;
    used[0].api_versions = vec!["jobset.x-k8s.io/v1alpha2".to_owned()];
    assert_eq!(
        (with_kind.extra_kinds, with_kind.pod_security),
        (used, Some(Policy::Baseline))
    );
    // A revision without extra kinds is stored in the form that older replicas know, without these fields.
    let stored = serde_json::to_value(rendered(&pod(""))).unwrap();
    assert!(
        stored.get("extra_kinds").is_none() && stored.get("pod_security").is_none(),
        "{stored}"
    );
}

#[test]
fn a_version_that_the_cluster_does_not_serve_is_refused() {
    let found = rendered_by(&tenant(), &job_set("v1", ""));
    assert_eq!(errors_of(&found), ["1 apiVersion api_version"]);
    assert!(
        found.problems[0]
            .message
            .contains("as `jobset.x-k8s.io/v1beta1` or"),
        "{:?}",
        found.problems
    );
}

#[test]
fn the_metadata_of_an_extra_kind_is_checked() {
    for (metadata, expected) in [
        ("finalizers: [x/y]", "3 metadata.finalizers refused_field"),
        ("label: {a: b}", "3 metadata.label unknown_field"),
        ("labels: {a: 1}", "3 metadata.labels.a wrong_type"),
        (
            "namespace: kube-system",
            "3 metadata.namespace foreign_namespace",
        ),
        (
            "annotations: {marea.dev/wait: ready}",
            "3 metadata.annotations[marea.dev/wait] annotation_value",
        ),
    ] {
        assert_eq!(
            errors_of(&rendered_by(&tenant(), &job_set("v1alpha2", metadata))),
            [expected],
            "{metadata}"
        );
    }
    for wait in ["started", "complete"] {
        let text = job_set(
            "v1alpha2",
            &format!("annotations: {{marea.dev/wait: {wait}}}"),
        );
        let codes = rendered_by(&tenant(), &text)
            .problems
            .into_iter()
            .map(|p| p.code)
            .collect::<Vec<_>>();
        assert_eq!(codes, ["dropped_field"], "only the status is reported");
    }
}

#[test]
fn a_revert_needs_the_permission_and_the_policy_of_today() {
    let rendered = rendered_by(&tenant(), &job_set("v1alpha2", ""))
        .rendered
        .unwrap();
    let codes = |now: &Tenant| {
        check_rendered(&rendered, now)
            .into_iter()
            .map(|p| p.code)
            .collect::<Vec<_>>()
    };
    assert_eq!(codes(&tenant()), Vec::<String>::new());
    assert_eq!(codes(&Tenant::local()), ["kind_not_allowed"]);
    assert_eq!(
        codes(&Tenant {
            policy: Policy::Restricted,
            ..tenant()
        }),
        ["pod_security"]
    );
}

#[test]
fn a_hook_of_an_extra_kind_is_refused_if_it_would_have_to_run_again() {
    let list_errors = |events: &str| {
        let text = job_set(
            "v1alpha2",
            &format!("annotations: {{helm.sh/hook: '{events}'}}"),
        );
        let problems = rendered_by(&tenant(), &text).problems.into_iter();
        problems
            .filter(|problem| problem.is_error())
            .map(|problem| problem.code)
            .collect::<Vec<_>>()
    };

    assert_eq!(
        list_errors("pre-install,pre-upgrade"),
        ["hook_not_repeatable"]
    );
    assert_eq!(list_errors("post-install"), [""; 0]);
}
