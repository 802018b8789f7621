use super::*;

fn added(text: &str) -> Vec<String> {
    let rendered = rendering(text)
        .rendered
        .unwrap_or_else(|| panic!("{text}: {:#?}", rendering(text).problems));
    rendered
        .added
        .into_iter()
        .filter(|a| a.starts_with("HPA"))
        .collect()
}

const HPA: &str = "---\napiVersion: autoscaling/v2\nkind: HorizontalPodAutoscaler\nmetadata: {name: worker}\nspec: {maxReplicas: 2, \
    scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: TARGET}}\n";

#[test]
fn the_worker_gets_an_autoscaler_unless_it_has_one_or_opts_out() {
    let worker = |metadata: &str, spec: &str| deployment("worker", metadata, spec, "");
    let annotated =
        |annotations: &str| worker(&format!("annotations: {{{annotations}}}"), "replicas: 3,");
    for (text, expected) in [
        (
            worker("", "replicas: 3,"),
            "HPA worker: 3 to 15 pods, 70 % CPU",
        ),
        (worker("", ""), "HPA worker: 1 to 5 pods, 70 % CPU"),
        (
            worker("", "replicas: 20,"),
            "HPA worker: 20 to 50 pods, 70 % CPU",
        ),
        (
            deployment("my-worker", "", "", ""),
            "HPA my-worker: 1 to 5 pods, 70 % CPU",
        ),
        (
            deployment("a", "labels: {app.kubernetes.io/component: worker}", "", ""),
            "HPA a: 1 to 5 pods, 70 % CPU",
        ),
        (
            deployment("a", "labels: {marea.dev/role: worker}", "", ""),
            "HPA a: 1 to 5 pods, 70 % CPU",
        ),
        (
            deployment("a", "annotations: {marea.dev/role: worker}", "", ""),
            "HPA a: 1 to 5 pods, 70 % CPU",
        ),
        (
            annotated(
                "marea.dev/min-replicas: '2', marea.dev/max-replicas: '9', marea.dev/cpu-percent: '50'",
            ),
            "HPA worker: 2 to 9 pods, 50 % CPU",
        ),
        (annotated("marea.dev/autoscale: 'false'"), ""),
        (
            annotated("marea.dev/autoscale: 'true'"),
            "HPA worker: 3 to 15 pods, 70 % CPU",
        ),
        (deployment("web", "", "", ""), ""),
        (
            worker("", "") + HPA.replace("TARGET", "worker").as_str(),
            "",
        ),
        (
            worker("", "") + HPA.replace("TARGET", "web").as_str(),
            "HPA worker-auto: 1 to 5 pods, 70 % CPU",
        ),
        (
            format!(
                "{}---\n{}",
                worker("", ""),
                deployment("b-worker", "", "", "")
            ),
            "",
        ),
        (
            format!(
                "{}---\n{}",
                worker("", ""),
                deployment("b", "labels: {marea.dev/role: worker}", "", "")
            ),
            "HPA b: 1 to 5 pods, 70 % CPU",
        ),
    ] {
        assert_eq!(added(&text).join("|"), expected, "{text}");
    }
}

#[test]
fn workers_of_the_same_name_get_autoscalers_of_different_names() {
    let first = deployment("a", "labels: {marea.dev/role: worker}", "", "");
    let second = first.replace("kind: Deployment", "kind: StatefulSet");
    let names = [
        "HPA a: 1 to 5 pods, 70 % CPU",
        "HPA a-auto: 1 to 5 pods, 70 % CPU",
    ];
    assert_eq!(added(&format!("{first}---\n{second}")), names);
}

/// Returns a ConfigMap with this text as its scaling rules.
fn rules(text: &str) -> String {
    let labels = "labels: {marea.dev/scaling-rules: 'true'}";
    let text = serde_json::Value::from(text);
    format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: rules, {labels}}}\ndata: {{rules.yaml: {text}}}\n"
    )
}

#[test]
fn a_worker_that_the_task_s_own_rules_scale_gets_no_autoscaler() {
    let worker = deployment("worker", "", "", "");
    let with = |workload: &str, more: &str| {
        worker.clone()
            + &rules(&format!(
                "rules:\n- name: w\n  workload: {{{workload}}}\n{more}"
            ))
    };
    for (text, expected) in [
        (with("name: worker", ""), ""),
        (
            with(
                "kind: Deployment, namespace: default, name: worker",
                "  mode: paused\n",
            ),
            "",
        ),
        (
            with("name: worker", "  mode: observe\n"),
            "HPA worker: 1 to 5 pods, 70 % CPU",
        ),
        (with("name: web", ""), "HPA worker: 1 to 5 pods, 70 % CPU"),
        (
            with("kind: StatefulSet, name: worker", ""),
            "HPA worker: 1 to 5 pods, 70 % CPU",
        ),
    ] {
        assert_eq!(added(&text).join("|"), expected, "{text}");
    }
}

#[test]
fn a_worker_that_keda_scales_gets_no_autoscaler() {
    let (name, api_versions) = (
        "scaledobjects.keda.sh".parse().unwrap(),
        vec!["keda.sh/v1alpha1".to_owned()],
    );
    let kind = task_model::ExtraKind {
        name,
        kind: "ScaledObject".to_owned(),
        api_versions,
        cluster_scoped: false,
    };
    let tenant = Tenant {
        extra_kinds: vec![kind],
        ..Tenant::local()
    };
    for (target, expected) in [
        ("name: worker", "Deployment ScaledObject"),
        ("kind: Deployment, name: worker", "Deployment ScaledObject"),
        (
            "kind: StatefulSet, name: worker",
            "Deployment ScaledObject HorizontalPodAutoscaler",
        ),
    ] {
        let scaler = format!(
            "---\napiVersion: keda.sh/v1alpha1\nkind: ScaledObject\nmetadata: {{name: s}}\nspec: {{scaleTargetRef: {{{target}}}}}\n"
        );
        let all = objects(&rendered_by(
            &tenant,
            &(deployment("worker", "", "", "") + &scaler),
        ));
        let kinds = all
            .iter()
            .map(|object| object["kind"].as_str().unwrap())
            .collect::<Vec<_>>();
        assert_eq!(kinds.join(" "), expected, "{target}");
    }
}

#[test]
fn scaling_rules_can_name_the_id_of_their_task() {
    let id = task().to_string();
    let worker = deployment(
        &format!("w-{id}"),
        "labels: {marea.dev/role: worker}",
        "",
        "",
    );
    let text = worker + &rules("rules:\n- name: w\n  workload: {name: w-$(TASK_ID)}\n");
    assert_eq!(added(&text), [""; 0]);
    let rules_of = |text: &str| objects(&rendering(text))[1]["data"]["rules.yaml"].clone();
    assert_eq!(
        rules_of(&text),
        format!("rules:\n- name: w\n  workload: {{name: w-{id}}}\n")
    );
    let unlabelled = text.replace("marea.dev/scaling-rules", "other");
    assert!(
        rules_of(&unlabelled)
            .as_str()
            .unwrap()
            .contains("w-$(TASK_ID)")
    );
}

#[test]
fn unreadable_scaling_rules_are_refused_with_their_line() {
    let files = [file("t.yaml", &rules("rules:\n  name: worker\n"))];
    for defaults in [Defaults::Add, Defaults::Omit] {
        let refused = render(&files, &Tenant::local(), task(), defaults);
        assert_eq!(
            errors_of(&refused),
            ["5 data[rules.yaml] invalid_rules"],
            "{defaults:?}"
        );
        let message = &refused.problems[0].message;
        assert!(
            message.starts_with("line 2 of the scaling rules: rules: expected a list"),
            "{message}"
        );
    }
    let misplaced = rendering(&rules("rules: []").replace("kind: ConfigMap", "kind: Secret"));
    assert!(
        errors_of(&misplaced)
            .iter()
            .any(|error| error.ends_with("reserved_annotation")),
        "{misplaced:?}"
    );
}

#[test]
fn a_problem_explains_why_no_autoscaler_was_added() {
    let code = |text: &str| {
        rendering(text)
            .problems
            .iter()
            .map(|p| p.code.clone())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        code(&deployment("worker", "", "replicas: 0,", "")),
        ["no_autoscaler"]
    );
    assert_eq!(
        code(&deployment("worker", "", "replicas: 60,", "")),
        ["no_autoscaler"]
    );
    assert_eq!(
        code(&deployment(
            "worker",
            "annotations: {marea.dev/max-replicas: '51'}",
            "",
            ""
        )),
        ["annotation_value"]
    );
    assert_eq!(
        code(&deployment(
            "worker",
            "annotations: {marea.dev/max-replicas: '2'}",
            "replicas: 3,",
            ""
        )),
        ["annotation_value"]
    );
    let mut none = Tenant::local();
    none.default_requests.cpu.clear();
    let found = rendered_by(&none, &deployment("worker", "", "", ""));
    assert_eq!(
        (
            found.problems[0].code.as_str(),
            found.rendered.unwrap().objects.len()
        ),
        ("no_autoscaler", 1)
    );
    let limited = rendered_by(
        &none,
        &deployment("worker", "", "", "resources: {limits: {cpu: 1}}"),
    );
    assert_eq!(limited.rendered.unwrap().objects.len(), 2);
}

#[test]
fn the_added_autoscaler_passes_validation() {
    let hpa = objects(&rendering(&deployment("worker", "", "replicas: 3,", ""))).remove(1);
    assert_eq!(
        (&hpa["spec"]["minReplicas"], &hpa["spec"]["maxReplicas"]),
        (&3.into(), &15.into())
    );
    assert_eq!(hpa["metadata"]["labels"]["marea.dev/tenant"], "local");
    let mut plain = hpa.clone();
    plain["metadata"].as_object_mut().unwrap().remove("labels");
    assert!(rendering(&plain.to_string()).rendered.is_some());
    let worker = &objects(&rendering(&deployment("worker", "", "replicas: 3,", "")))[0];
    assert_eq!(worker["spec"]["replicas"], 3);
}
