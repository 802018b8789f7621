//! Tests that Marea refuses the same manifests as a real API server. Each refused manifest has a similar one that both
//! accept, so that a rule that is too strict fails, too.

use manifests::{Defaults, render};
use task_model::{SourceFile, TaskId, Tenant, access::Capability};
use uuid::Uuid;

use super::dry_run;

mod network;

/// An accepted manifest, a similar refused one, and the field and code of the expected error.
type Sample = (String, String, &'static str);

/// Returns a Deployment with these fields in its pod's spec and its container.
fn deployment(spec: &str, container: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web}}\nspec:\n  \
         selector: {{matchLabels: {{a: b}}}}\n  template:\n    metadata: {{labels: {{a: b}}}}\n    \
         spec: {{containers: [{{name: c, image: i, {container}}}], {spec}}}\n"
    )
}

fn dns_samples() -> Vec<Sample> {
    let pod = |config: &str| deployment(&format!("dnsPolicy: None, dnsConfig: {{{config}}}"), "");
    let searching = |count: usize, domain: &str| {
        pod(&format!(
            "nameservers: [10.0.0.1], searches: [{}]",
            vec![domain; count].join(", ")
        ))
    };
    let long = "a".repeat(63);
    vec![
        (
            pod("nameservers: [10.0.0.1]"),
            pod("nameservers: []"),
            "spec.template.spec.dnsConfig missing_field",
        ),
        (
            pod("nameservers: [10.0.0.1, 10.0.0.2, 10.0.0.3]"),
            pod("nameservers: [10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4]"),
            "spec.template.spec.dnsConfig.nameservers too_long",
        ),
        (
            searching(32, "a"),
            searching(33, "a"),
            "spec.template.spec.dnsConfig.searches too_long",
        ),
        (
            searching(32, &long),
            searching(32, &format!("{long}.a")),
            "spec.template.spec.dnsConfig.searches too_long",
        ),
    ]
}

fn pod_resource_samples() -> Vec<Sample> {
    let pod = |shared: &str, own: &str| {
        deployment(
            &format!("resources: {{{shared}}}"),
            &format!("resources: {{{own}}}"),
        )
    };
    let with_init_containers = |init: &str, main: &str| {
        let sidecar =
            "{name: s, image: i, restartPolicy: Always, resources: {requests: {cpu: 100m}}}";
        let init = format!("{{name: i, image: i, resources: {{requests: {{cpu: {init}}}}}}}");
        let spec =
            format!("resources: {{requests: {{cpu: 300m}}}}, initContainers: [{sidecar}, {init}]");
        deployment(&spec, &format!("resources: {{requests: {{cpu: {main}}}}}"))
    };
    let cpu = "spec.template.spec.resources.requests.cpu resources";
    vec![
        (
            pod("limits: {memory: 1Gi}", ""),
            pod("limits: {ephemeral-storage: 1Gi}", ""),
            "spec.template.spec.resources.limits.ephemeral-storage resources",
        ),
        (
            pod("", "limits: {nvidia.com/gpu: 1}"),
            pod("limits: {nvidia.com/gpu: 1}", ""),
            "spec.template.spec.resources.limits[nvidia.com/gpu] resources",
        ),
        (
            pod("requests: {cpu: 1.1m}", "requests: {cpu: 1.9m}"),
            pod("requests: {cpu: 0}", "requests: {cpu: 1n}"),
            cpu,
        ),
        (
            with_init_containers("200m", "200m"),
            with_init_containers("201m", "200m"),
            cpu,
        ),
        (
            with_init_containers("200m", "200m"),
            with_init_containers("200m", "201m"),
            cpu,
        ),
        (
            pod("limits: {memory: 1Gi}", "limits: {memory: 1Gi}"),
            pod("limits: {memory: 1Gi}", "limits: {memory: 2Gi}"),
            "spec.template.spec.containers[0].resources.limits.memory resources",
        ),
    ]
}

fn hook_samples() -> Vec<Sample> {
    let sleeping = |seconds: u32, spec: &str| {
        deployment(
            spec,
            &format!("lifecycle: {{preStop: {{sleep: {{seconds: {seconds}}}}}}}"),
        )
    };
    let error = "spec.template.spec.containers[0].lifecycle.preStop.sleep.seconds out_of_range";
    let long = "terminationGracePeriodSeconds: 60";
    vec![
        (sleeping(30, ""), sleeping(31, ""), error),
        (sleeping(60, long), sleeping(61, long), error),
    ]
}

fn pod_setting_samples() -> Vec<Sample> {
    let profile = |profile: &str| format!("securityContext: {{seccompProfile: {{{profile}}}}}");
    let spread = |policy: &str| {
        let constraint = format!(
            "{{maxSkew: 1, minDomains: 2, topologyKey: zone, whenUnsatisfiable: {policy}, labelSelector: {{}}}}"
        );
        deployment(&format!("topologySpreadConstraints: [{constraint}]"), "")
    };
    vec![
        (
            deployment(&profile("type: Localhost, localhostProfile: a.json"), ""),
            deployment(&profile("type: Localhost"), ""),
            "spec.template.spec.securityContext.seccompProfile.localhostProfile missing_field",
        ),
        (
            deployment("", &profile("type: RuntimeDefault")),
            deployment(
                "",
                &profile("type: RuntimeDefault, localhostProfile: a.json"),
            ),
            "spec.template.spec.containers[0].securityContext.seccompProfile.localhostProfile one_only",
        ),
        (
            spread("DoNotSchedule"),
            spread("ScheduleAnyway"),
            "spec.template.spec.topologySpreadConstraints[0].minDomains one_only",
        ),
    ]
}

fn volume_samples() -> Vec<Sample> {
    let volume = |source: &str| deployment(&format!("volumes: [{{name: v, {source}}}]"), "");
    let file = |reference: &str| {
        let reference = format!("resourceFieldRef: {{resource: limits.cpu{reference}}}");
        volume(&format!(
            "downwardAPI: {{items: [{{path: cpu, {reference}}}]}}"
        ))
    };
    let claim = |metadata: &str, modes: &str| {
        let spec = format!("{{accessModes: [{modes}], resources: {{requests: {{storage: 1Gi}}}}}}");
        volume(&format!(
            "ephemeral: {{volumeClaimTemplate: {{metadata: {{{metadata}}}, spec: {spec}}}}}"
        ))
    };
    vec![
        (
            file(", containerName: c"),
            file(""),
            "spec.template.spec.volumes[0].downwardAPI.items[0].resourceFieldRef.containerName missing_field",
        ),
        (
            claim("labels: {a: b}", "ReadWriteOnce"),
            claim("name: data", "ReadWriteOnce"),
            "spec.template.spec.volumes[0].ephemeral.volumeClaimTemplate.metadata.name refused_field",
        ),
        (
            claim("", "ReadWriteOnce, ReadOnlyMany"),
            claim("", "ReadWriteOncePod, ReadOnlyMany"),
            "spec.template.spec.volumes[0].ephemeral.volumeClaimTemplate.spec.accessModes one_only",
        ),
    ]
}

fn rollout_samples() -> Vec<Sample> {
    let workload = |kind: &str, spec: &str| {
        deployment("", "").replace("kind: Deployment", &format!("kind: {kind}"))
            + &format!("  {spec}\n")
    };
    let rolling = |numbers: &str| {
        workload(
            "Deployment",
            &format!("strategy: {{rollingUpdate: {{{numbers}}}}}"),
        )
    };
    let updated =
        |strategy: &str| workload("StatefulSet", &format!("updateStrategy: {{{strategy}}}"));
    let budget = |percentage: &str| {
        format!(
            "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {{name: web}}\n\
             spec: {{selector: {{matchLabels: {{a: b}}}}, minAvailable: {percentage}}}\n"
        )
    };
    vec![
        (
            rolling("maxSurge: 200%, maxUnavailable: 100%"),
            rolling("maxSurge: 100%, maxUnavailable: 200%"),
            "spec.strategy.rollingUpdate.maxUnavailable out_of_range",
        ),
        (
            budget("100%"),
            budget("101%"),
            "spec.minAvailable out_of_range",
        ),
        (
            updated("type: RollingUpdate, rollingUpdate: {partition: 1}"),
            updated("type: OnDelete, rollingUpdate: {partition: 1}"),
            "spec.updateStrategy.rollingUpdate one_only",
        ),
    ]
}

fn job_samples() -> Vec<Sample> {
    let job = |spec: &str| {
        format!(
            "apiVersion: batch/v1\nkind: Job\nmetadata: {{name: load}}\nspec:\n  template: {{spec: \
             {{restartPolicy: Never, containers: [{{name: c, image: i}}]}}}}\n  {spec}\n"
        )
    };
    let failing = |operator: &str, codes: &str| {
        let rule = format!(
            "{{action: FailJob, onExitCodes: {{operator: {operator}, values: [{codes}]}}}}"
        );
        job(&format!("podFailurePolicy: {{rules: [{rule}]}}"))
    };
    let indexed = |fields: &str| {
        job(&format!(
            "completionMode: Indexed\n  completions: 2\n  {fields}"
        ))
    };
    let by_index = "podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [1]}}]}";
    let replacing = |pods: &str| {
        job(&format!(
            "podReplacementPolicy: {pods}\n  podFailurePolicy: {{rules: []}}"
        ))
    };
    let success = "successPolicy: {rules: [{succeededCount: 1}]}";
    vec![
        (
            failing("In", "1, 42"),
            failing("In", "42, 1"),
            "spec.podFailurePolicy.rules[0].onExitCodes.values out_of_range",
        ),
        (
            failing("NotIn", "0"),
            failing("In", "0"),
            "spec.podFailurePolicy.rules[0].onExitCodes.values out_of_range",
        ),
        (
            failing("In", "1"),
            failing("In", ""),
            "spec.podFailurePolicy.rules[0].onExitCodes.values missing_field",
        ),
        (
            indexed(&format!("backoffLimitPerIndex: 1\n  {by_index}")),
            indexed(by_index),
            "spec.backoffLimitPerIndex missing_field",
        ),
        (
            replacing("Failed"),
            replacing("TerminatingOrFailed"),
            "spec.podReplacementPolicy one_only",
        ),
        (
            indexed(success),
            job(success),
            "spec.successPolicy one_only",
        ),
    ]
}

fn autoscaler_samples() -> Vec<Sample> {
    let scaled_by = |metric: &str| {
        format!(
            "apiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {{name: web}}\nspec:\n  \
             maxReplicas: 2\n  scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: web}}\n  \
             metrics: [{{{metric}}}]\n"
        )
    };
    let memory = |target: &str| {
        scaled_by(&format!(
            "type: Resource, resource: {{name: memory, target: {{{target}}}}}"
        ))
    };
    let jobs = |target: &str| {
        scaled_by(&format!(
            "type: Pods, pods: {{metric: {{name: jobs}}, target: {{{target}}}}}"
        ))
    };
    vec![
        (
            memory("type: AverageValue, averageValue: 1Gi"),
            memory("type: Value, value: 1Gi"),
            "spec.metrics[0].resource.target.averageUtilization missing_field",
        ),
        (
            memory("type: Utilization, averageValue: 1Gi"),
            memory("type: Utilization, averageValue: 1Gi, averageUtilization: 80"),
            "spec.metrics[0].resource.target.averageValue one_only",
        ),
        (
            jobs("type: Value, averageValue: 5"),
            jobs("type: Value, value: 5"),
            "spec.metrics[0].pods.target.averageValue missing_field",
        ),
    ]
}

fn samples() -> Vec<Sample> {
    [
        dns_samples(),
        pod_resource_samples(),
        hook_samples(),
        pod_setting_samples(),
        volume_samples(),
        network::service_samples(),
        network::ingress_samples(),
        network::network_policy_samples(),
        rollout_samples(),
        job_samples(),
        autoscaler_samples(),
    ]
    .concat()
}

/// Returns the field and code of each error.
fn errors(text: &str) -> Vec<String> {
    let file = SourceFile {
        name: "t.yaml".into(),
        content: text.into(),
    };
    let mut tenant = Tenant::local();
    tenant.allow.insert(Capability::ExternalName);
    let problems = render(&[file], &tenant, TaskId::from(Uuid::nil()), Defaults::Omit).problems;
    problems
        .iter()
        .filter(|p| p.is_error())
        .map(|p| format!("{} {}", p.field, p.code))
        .collect()
}

#[test]
fn a_manifest_that_the_api_server_refuses_causes_one_error_at_its_field() {
    for (accepted, refused, error) in samples() {
        assert_eq!(errors(&accepted), [""; 0], "{accepted}");
        assert_eq!(errors(&refused), [error], "{refused}");
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn the_api_server_accepts_and_refuses_the_same_manifests() {
    let Some(mut kubectl) = dry_run::kubectl_apply().await else {
        return;
    };
    for (accepted, refused, _) in samples() {
        let (is_accepted, printed) = dry_run::send_manifests(&mut kubectl, &accepted);
        assert!(is_accepted, "{accepted}\n{printed}");
        let (is_accepted, printed) = dry_run::send_manifests(&mut kubectl, &refused);
        assert!(
            !is_accepted && printed.contains("is invalid"),
            "{refused}\n{printed}"
        );
    }
}
