//! Tests of warnings about accepted manifests, compared with those of a real API server.

use manifests::{Defaults, render};
use task_model::{Problem, SourceFile, TaskId, Tenant};
use uuid::Uuid;

use super::dry_run;

/// Returns a Deployment with extra entries in its template's metadata, pod spec and container.
fn deployment(metadata: &str, spec: &str, container: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web}}\nspec:\n  selector: {{matchLabels: {{a: b}}}}\n  \
         template:\n    metadata: {{labels: {{a: b}}, {metadata}}}\n    spec:\n      {spec}\n      \
         containers: [{{name: c, image: i, {container}}}]\n"
    )
}

fn service(spec: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Service\nmetadata: {{name: web}}\nspec: {{ports: [{{port: 80}}], {spec}}}\n"
    )
}

/// Returns manifests with the expected number of warnings for each.
fn samples() -> Vec<(String, usize)> {
    let with_pod_spec = |spec: &str| deployment("", spec, "");
    let items = |paths: &str| {
        with_pod_spec(&format!(
            "volumes: [{{name: v, configMap: {{name: m, items: [{paths}]}}}}]"
        ))
    };
    let annotated =
        |annotation: &str| deployment(&format!("annotations: {{{annotation}}}"), "", "");
    let claim = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data}\nspec: {accessModes: [ReadWriteOnce], \
        resources: {requests: {storage: 100m}}}\n";
    let ingress = "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: web, annotations: \
        {kubernetes.io/ingress.class: nginx}}\nspec: {defaultBackend: {service: {name: web, port: {number: 80}}}}\n";
    let policy = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: p}\nspec: {podSelector: {}, \
        ingress: [{from: [{ipBlock: {cidr: 10.1.2.3/8}}]}]}\n";
    let tls = "apiVersion: v1\nkind: Secret\nmetadata: {name: t}\ntype: kubernetes.io/tls\nstringData: {tls.crt: a, tls.key: b}\n";
    let account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: s, annotations: \
        {kubernetes.io/enforce-mountable-secrets: 'true'}}\n";
    vec![
        (deployment("", "", ""), 0),
        (
            deployment("", "", "").replace("name: web", "name: web.example"),
            1,
        ),
        (
            with_pod_spec("nodeSelector: {beta.kubernetes.io/os: linux}"),
            1,
        ),
        (
            with_pod_spec(
                "topologySpreadConstraints: [{maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, topologyKey: kubernetes.io/hostname}]",
            ),
            1,
        ),
        (
            with_pod_spec(
                "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname}]}}",
            ),
            1,
        ),
        (
            annotated("scheduler.alpha.kubernetes.io/critical-pod: ''"),
            1,
        ),
        (
            annotated("seccomp.security.alpha.kubernetes.io/pod: runtime/default"),
            1,
        ),
        (
            annotated("container.apparmor.security.beta.kubernetes.io/c: runtime/default"),
            1,
        ),
        (
            with_pod_spec("volumes: [{name: v, gitRepo: {repository: r}}]"),
            1,
        ),
        (items("{key: a, path: x}, {key: b, path: x/y}"), 1),
        (items("{key: a, path: x}, {key: b, path: xy}"), 0),
        (
            deployment("", "", "resources: {requests: {memory: 100m}}"),
            1,
        ),
        (
            deployment("", "", "ports: [{containerPort: 80, hostIP: 127.0.0.1}]"),
            1,
        ),
        (
            deployment(
                "",
                "initContainers: [{name: i, image: i, restartPolicy: Always, ports: [{name: http, containerPort: 80}]}]",
                "ports: [{name: http, containerPort: 80}]",
            ),
            2,
        ),
        (
            with_pod_spec("hostAliases: [{ip: '2001:DB8::1', hostnames: [a]}]"),
            1,
        ),
        (service(""), 0),
        (service("clusterIP: None, sessionAffinity: ClientIP"), 1),
        (service("externalName: a.example"), 1),
        (service("trafficDistribution: PreferClose"), 1),
        (
            service("type: LoadBalancer, loadBalancerSourceRanges: [10.1.2.3/8]"),
            1,
        ),
        (claim.to_owned(), 1),
        (ingress.to_owned(), 1),
        (policy.to_owned(), 1),
        (tls.to_owned(), 1),
        (account.to_owned(), 1),
    ]
}

fn warnings(text: &str) -> Vec<Problem> {
    let file = SourceFile {
        name: "t.yaml".into(),
        content: text.into(),
    };
    let rendering = render(
        &[file],
        &Tenant::local(),
        TaskId::from(Uuid::nil()),
        Defaults::Omit,
    );
    assert!(
        rendering.rendered.is_some(),
        "{text}\n{:#?}",
        rendering.problems
    );
    rendering.problems
}

#[test]
fn deprecated_ignored_and_ambiguous_fields_get_a_warning_with_its_position() {
    for (text, expected) in samples() {
        let found = warnings(&text);
        assert_eq!(found.len(), expected, "{text}\n{found:#?}");
        assert!(
            found.iter().all(|w| w.line > 0 && !w.field.is_empty()),
            "{found:#?}"
        );
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn the_api_server_gives_the_same_number_of_warnings() {
    let Some(mut kubectl) = dry_run::kubectl_apply().await else {
        return;
    };
    for (text, expected) in samples() {
        let (is_accepted, printed) = dry_run::send_manifests(&mut kubectl, &text);
        assert!(is_accepted, "{text}\n{printed}");
        let warnings = printed
            .lines()
            .filter(|line| line.starts_with("Warning: "))
            .collect::<Vec<_>>();
        // Kubernetes 1.35 is the first to deprecate this value.
        let is_too_old =
            text.contains("PreferClose") && testkit::kubernetes_version().starts_with("1.34.");
        assert_eq!(
            warnings.len(),
            if is_too_old { 0 } else { expected },
            "{text}\n{warnings:#?}"
        );
    }
}
