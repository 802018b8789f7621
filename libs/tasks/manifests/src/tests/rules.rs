//! Tests of values that the API server accepts or refuses.

use task_model::access::Capability;

use super::*;

/// Returns a Service with one port and more fields in its spec.
fn service(spec: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Service\nmetadata: {{name: s}}\nspec: {{ports: [{{port: 1}}], {spec}}}\n"
    )
}

/// Returns an Ingress with more entries in its metadata, and the port of its backend.
fn ingress(metadata: &str, spec: &str, port: &str) -> String {
    format!(
        "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {{name: i, {metadata}}}\n\
         spec: {{{spec} defaultBackend: {{service: {{name: s, port: {port}}}}}}}\n"
    )
}

#[test]
fn empty_text_counts_as_absent_where_the_api_server_ignores_it() {
    for text in [
        pod("  serviceAccountName: ''\n  hostname: ''\n  subdomain: ''\n"),
        deployment("d", "", "", "ports: [{name: '', containerPort: 80}]"),
        ingress("", "", "{name: '', number: 80}"),
    ] {
        assert_eq!(errors(&text), [""; 0], "{text}");
    }
    assert_eq!(errors(&ingress("", "", "{name: ''}")).len(), 1);
}

#[test]
fn an_ingress_has_one_class() {
    let classes = |annotation: &str, class: &str| {
        let metadata = format!("annotations: {{kubernetes.io/ingress.class: {annotation}}}");
        errors(&ingress(
            &metadata,
            &format!("ingressClassName: {class},"),
            "{number: 80}",
        ))
    };
    assert_eq!(classes("nginx", "nginx"), [""; 0]);
    assert_eq!(
        classes("nginx", "traefik"),
        ["3 metadata.annotations[kubernetes.io/ingress.class] one_only"]
    );
    assert_eq!(
        errors(&ingress("", "ingressClassName: '',", "{number: 80}")),
        ["4 spec.ingressClassName invalid_name"]
    );
}

#[test]
fn the_name_of_a_stateful_set_is_a_host_name() {
    let named = |name: &str| {
        errors(&deployment(name, "", "", "").replace("kind: Deployment", "kind: StatefulSet"))
    };
    assert_eq!(named("db"), [""; 0]);
    assert_eq!(named("db.example"), ["3 metadata.name invalid_name"]);
}

#[test]
fn a_request_for_a_device_needs_an_equal_limit() {
    let requested = |resources: &str| {
        errors(&deployment(
            "d",
            "",
            "",
            &format!("resources: {{{resources}}}"),
        ))
    };
    for valid in [
        "limits: {nvidia.com/gpu: 1}",
        "requests: {nvidia.com/gpu: 1}, limits: {nvidia.com/gpu: '1'}",
        "requests: {cpu: 1, memory: 1Gi}, limits: {memory: 2Gi}",
    ] {
        assert_eq!(requested(valid), [""; 0], "{valid}");
    }
    let field = "spec.template.spec.containers[0].resources.requests";
    for (invalid, name) in [
        ("requests: {nvidia.com/gpu: 1}", "[nvidia.com/gpu]"),
        (
            "requests: {nvidia.com/gpu: 1}, limits: {nvidia.com/gpu: 2}",
            "[nvidia.com/gpu]",
        ),
        ("requests: {hugepages-2Mi: 2Mi}", ".hugepages-2Mi"),
        ("requests: {memory: 2Gi}, limits: {memory: 1Gi}", ".memory"),
    ] {
        assert_eq!(
            requested(invalid),
            [format!("5 {field}{name} resources")],
            "{invalid}"
        );
    }
}

#[test]
fn a_job_made_from_the_output_of_kubectl_names_the_labels_to_remove() {
    let labeled = |spec: &str, labels: &str| {
        errors(&format!(
            "apiVersion: batch/v1\nkind: Job\nmetadata: {{name: j}}\nspec:\n  {spec}\n  template:\n    \
             metadata: {{labels: {{{labels}}}}}\n    spec: {{restartPolicy: Never, containers: [{{name: c, image: i}}]}}\n"
        ))
    };
    let field = "7 spec.template.metadata.labels";
    let copied = "a: b, controller-uid: x, batch.kubernetes.io/job-name: other, job-name: j";
    assert_eq!(
        labeled("backoffLimit: 1", copied),
        [
            format!("{field}.controller-uid selector"),
            format!("{field}[batch.kubernetes.io/job-name] selector")
        ]
    );
    let manual = "manualSelector: true\n  selector: {matchLabels: {a: b}}";
    assert_eq!(labeled(manual, copied), [""; 0]);
}

#[test]
fn the_plain_text_of_a_registry_secret_must_be_json() {
    let secret = |text: &str| {
        errors(&format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: s}}\ntype: kubernetes.io/dockerconfigjson\n\
             stringData: {{.dockerconfigjson: '{text}'}}\n"
        ))
    };
    assert_eq!(secret(r#"{"auths": {}}"#), [""; 0]);
    assert_eq!(
        secret("user:password"),
        ["5 stringData[.dockerconfigjson] registry_json"]
    );
}

#[test]
fn line_breaks_in_base64_do_not_count_towards_the_size_of_a_secret() {
    let secret = |bytes: usize| {
        let line = format!("    {}\n", "A".repeat(76));
        let lines = line.repeat(bytes.div_ceil(57));
        errors(&format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: s}}\ndata:\n  k: |\n{lines}"
        ))
    };
    assert_eq!(secret((1 << 20) - 57), [""; 0]);
    assert_eq!(secret((1 << 20) + 57), ["4 data too_long"]);
}

#[test]
fn the_error_for_a_port_number_in_quotes_says_so() {
    let text = "apiVersion: v1\nkind: Service\nmetadata: {name: s}\nspec: {ports: [{port: 80, targetPort: '8080'}]}\n";
    let problem = rendering(text).problems.remove(0);
    assert_eq!(problem.field, "spec.ports[0].targetPort");
    assert!(problem.message.contains("remove the quotes"), "{problem}");
}

#[test]
fn a_deployment_may_not_wait_longer_than_its_deadline() {
    let with_spec = |spec: &str| errors(&deployment("d", "", spec, ""));
    assert_eq!(with_spec("minReadySeconds: 599,"), [""; 0]);
    assert_eq!(
        with_spec("minReadySeconds: 900, progressDeadlineSeconds: 901,"),
        [""; 0]
    );
    assert_eq!(
        with_spec("minReadySeconds: 600,"),
        ["4 spec.progressDeadlineSeconds out_of_range"]
    );
    let equal = "minReadySeconds: 900, progressDeadlineSeconds: 900,";
    assert_eq!(
        with_spec(equal),
        ["5 spec.progressDeadlineSeconds out_of_range"]
    );
}

#[test]
fn settings_of_load_balancers_need_a_service_of_this_type() {
    let with_spec = |spec: &str| errors(&service(spec));
    assert_eq!(
        with_spec("type: LoadBalancer, allocateLoadBalancerNodePorts: false"),
        [""; 0]
    );
    assert_eq!(
        with_spec("allocateLoadBalancerNodePorts: true"),
        ["4 spec.allocateLoadBalancerNodePorts one_only"]
    );
}

#[test]
fn the_addresses_of_a_service_begin_with_its_cluster_ip() {
    let with_addresses = |addresses: &str| {
        errors(&service(&format!(
            "ipFamilyPolicy: PreferDualStack, clusterIP: 10.96.0.7, clusterIPs: [{addresses}]"
        )))
    };
    assert_eq!(with_addresses(""), [""; 0]);
    assert_eq!(with_addresses("10.96.0.7, 'fd00::7'"), [""; 0]);
    assert_eq!(
        with_addresses("'fd00::7', 10.96.0.7"),
        ["4 spec.clusterIPs one_only"]
    );
}

#[test]
fn an_exported_service_that_only_lost_its_cluster_ip_causes_a_warning() {
    let found = rendering(&service("clusterIPs: [10.96.0.7]"));
    let fields = warnings(&found)
        .into_iter()
        .map(|warning| warning.field.as_str())
        .collect::<Vec<_>>();
    assert_eq!(
        (fields, objects(&found).len()),
        (vec!["spec.clusterIPs"], 1)
    );
}

#[test]
fn a_service_that_stands_for_another_host_has_no_address_in_the_cluster() {
    let mut tenant = Tenant::local();
    tenant.allow.insert(Capability::ExternalName);
    let with_spec = |spec: &str| {
        let text = service(&format!(
            "type: ExternalName, externalName: a.example, {spec}"
        ));
        errors_of(&rendered_by(&tenant, &text))
    };
    assert_eq!(
        with_spec("clusterIP: '', clusterIPs: [], ipFamilies: []"),
        [""; 0]
    );
    let exported = "clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7], ipFamilies: [IPv4], ipFamilyPolicy: SingleStack";
    let fields = ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"];
    assert_eq!(
        with_spec(exported),
        fields.map(|field| format!("4 spec.{field} one_only"))
    );
}

#[test]
fn an_image_name_that_no_registry_accepts_causes_a_warning() {
    let problems = |image: &str| {
        rendering(&pod("").replace("image: i", &format!("image: '{image}'"))).problems
    };
    for valid in [
        "nginx",
        "ghcr.io/acme/app:V1",
        "localhost:5000/a@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
    ] {
        assert_eq!(problems(valid), [], "{valid}");
    }
    for (image, reason) in [
        (
            "ghcr.io/Acme/app:1.0",
            "has upper-case letters before its tag",
        ),
        ("https://ghcr.io/acme/app", "is a URL"),
        (
            "${IMAGE}",
            "contains a character that image names cannot have",
        ),
    ] {
        let found = problems(image);
        assert!(
            found.len() == 1 && !found[0].is_error() && found[0].message.contains(reason),
            "{found:#?}"
        );
    }
}

#[test]
fn a_selector_that_does_not_match_the_template_is_reported_with_both_values() {
    let message = |label: &str| {
        let manifest =
            deployment("d", "", "", "").replace("labels: {a: b}", &format!("labels: {{{label}}}"));
        let problems = rendering(&manifest).problems;
        problems
            .into_iter()
            .find(|problem| problem.code == "selector")
            .expect("a mismatch")
            .message
    };
    assert!(message("a: c").contains("requires the label `a: b`, but the template has `a: c`"));
    assert!(
        message("c: b").contains("requires the label `a: b`, but the template does not have it")
    );
}
