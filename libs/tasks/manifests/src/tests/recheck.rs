//! Tests of rendered revisions whose tenant has changed since.

use task_model::access::{Capability, Policy};

use super::*;
use crate::check_rendered;

const SERVICE: &str = "apiVersion: v1\nkind: Service\nmetadata: {name: s}\nspec: {type: NodePort, ports: [{port: 80}]}\n";

fn tenant() -> Tenant {
    Tenant {
        every_namespace: false,
        namespaces: vec!["mine".into(), "other".into()],
        ..Tenant::local()
    }
}

/// Renders as the tenant `then`, checks as `now` and returns `file:line object field code` of each problem.
fn find_revert_problems(text: &str, then: &Tenant, now: &Tenant) -> Vec<String> {
    let rendering = rendered_by(then, text);
    let rendered = rendering
        .rendered
        .unwrap_or_else(|| panic!("refused: {:#?}", rendering.problems));
    let problems = check_rendered(&rendered, now);
    assert!(problems.iter().all(Problem::is_error));
    problems
        .iter()
        .map(|p| format!("{}:{} {} {} {}", p.file, p.line, p.object, p.field, p.code))
        .collect()
}

#[test]
fn a_revision_that_is_still_permitted_has_no_problems() {
    let annotations = "annotations: {marea.dev/needs: redis, marea.dev/depends-on: Service/s}";
    let worker = deployment(
        "worker",
        &format!("labels: {{marea.dev/role: worker}}, {annotations}"),
        "",
        "",
    );
    let with_autoscaler = format!("{SERVICE}---\n{worker}---\n{}", pod(""));
    for policy in [Policy::Privileged, Policy::Baseline, Policy::Restricted] {
        let tenant = Tenant { policy, ..tenant() };
        assert_eq!(
            find_revert_problems(&with_autoscaler, &tenant, &tenant),
            Vec::<String>::new(),
            "{policy:?}"
        );
    }
}

#[test]
fn a_withdrawn_namespace_is_reported_at_the_object() {
    let now = Tenant {
        namespaces: vec!["mine".into()],
        ..tenant()
    };
    let text = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: other}\n---\n\
                apiVersion: v1\nkind: ConfigMap\nmetadata: {name: b, namespace: mine}\n";
    assert_eq!(
        find_revert_problems(text, &tenant(), &now),
        ["t.yaml:1 ConfigMap/a metadata.namespace foreign_namespace"]
    );
    // A default namespace is reported as well, because the tenant's default may have changed.
    let moved = Tenant {
        namespaces: vec!["other".into()],
        ..tenant()
    };
    let implicit = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
    assert_eq!(
        find_revert_problems(implicit, &tenant(), &moved),
        ["t.yaml:1 ConfigMap/a metadata.namespace foreign_namespace"]
    );
}

#[test]
fn a_withdrawn_permission_is_reported_at_the_field() {
    let now = Tenant {
        allow: [Capability::LoadBalancer].into(),
        ..tenant()
    };
    let ingress = "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: i}\nspec:\n  rules:\n  - host: \
                   a.example\n    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: s, port: {number: 80}}}}]}\n";
    let found = find_revert_problems(&format!("{SERVICE}---\n{ingress}"), &tenant(), &now);
    assert_eq!(
        found,
        [
            "t.yaml:1 Service/s spec.type denied",
            "t.yaml:6 Ingress/i spec.rules[0].host denied"
        ]
    );
}

#[test]
fn a_stricter_policy_reports_violations_and_missing_settings() {
    let then = Tenant {
        policy: Policy::Privileged,
        ..tenant()
    };
    let baseline = Tenant {
        policy: Policy::Baseline,
        ..tenant()
    };
    let restricted = Tenant {
        policy: Policy::Restricted,
        ..tenant()
    };
    let host = pod("  hostNetwork: true\n");
    assert_eq!(
        find_revert_problems(&host, &then, &baseline),
        ["t.yaml:1 Pod/p spec.hostNetwork pod_security"]
    );
    let fields = find_revert_problems(&pod(""), &baseline, &restricted);
    assert!(
        fields
            .iter()
            .any(|f| f.contains("runAsNonRoot pod_security")),
        "{fields:?}"
    );
    // Defaults from the first rendering satisfy the policy.
    assert_eq!(
        find_revert_problems(&pod(""), &restricted, &restricted),
        Vec::<String>::new()
    );
}

#[test]
fn an_autoscaler_added_by_marea_must_respect_a_lower_replica_limit() {
    let now = Tenant {
        max_replicas: 4,
        ..tenant()
    };
    let worker = deployment("worker", "", "", "");
    let expected = [":0 HorizontalPodAutoscaler/worker spec.maxReplicas annotation_value"];
    assert_eq!(find_revert_problems(&worker, &tenant(), &now), expected);
}

#[test]
fn a_changed_service_account_is_reported() {
    let now = Tenant {
        service_account: Some("deployer".into()),
        ..tenant()
    };
    assert_eq!(
        find_revert_problems(&pod(""), &tenant(), &now),
        [":0   other_service_account"]
    );
    assert_eq!(
        find_revert_problems(&pod(""), &now, &now),
        Vec::<String>::new()
    );
}
