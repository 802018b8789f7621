//! Changed settings, edits and take-overs.

use apply_engine::{StepError, WriteRules};
use http::Method;
use serde_json::{Value, json};
use task_model::{Health, Options, annotations, api::ChangeKind};

use crate::harness::{Harness, config_map, deployment, job, secret, service};

fn take_over() -> WriteRules {
    WriteRules {
        take_over: true,
        ..WriteRules::default()
    }
}

fn describe_reader(name: &str, container: &Value, volumes: &Value) -> Value {
    let mut reader = deployment(name, Some(0));
    let pod = &mut reader["spec"]["template"]["spec"];
    pod["containers"][0]
        .as_object_mut()
        .unwrap()
        .extend(container.as_object().unwrap().clone());
    pod["volumes"] = volumes.clone();
    reader
}

pub async fn changed_settings_replace_only_the_pods_that_read_them(harness: Harness) {
    let variable = json!({"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "a", "key": "key"}}}]});
    let mut readers = [
        describe_reader("r0", &variable, &json!([])),
        describe_reader(
            "r1",
            &json!({}),
            &json!([{"name": "v", "projected": {"sources": [{"secret": {"name": "a"}}]}}]),
        ),
        describe_reader(
            "r2",
            &json!({}),
            &json!([{"name": "v", "secret": {"secretName": "a"}}]),
        ),
        describe_reader("r3", &variable, &json!([])),
    ];
    readers[3]["metadata"]["annotations"] = json!({"marea.dev/restart": "false"});
    for (plain, hidden, expected) in [
        ("1", "x", [1, 1, 1, 1]),
        ("1", "x", [1, 1, 1, 1]),
        ("2", "x", [2, 1, 1, 1]),
        ("2", "y", [2, 2, 2, 1]),
        ("2", "y", [2, 2, 2, 1]),
        ("1", "x", [3, 3, 3, 1]),
    ] {
        harness
            .apply(
                [config_map("a", plain), secret("a", hidden)]
                    .into_iter()
                    .chain(readers.clone()),
            )
            .await;
        for (index, generation) in expected.into_iter().enumerate() {
            let live = harness
                .get("/apis/apps/v1", &format!("deployments/r{index}"))
                .await
                .unwrap();
            assert_eq!(
                live["metadata"]["generation"], generation,
                "r{index} with {plain} and {hidden}"
            );
        }
    }
}

pub async fn a_dropped_setting_replaces_its_optional_readers_and_stays_for_the_others(
    harness: Harness,
) {
    let read = |name: &str, optional: bool| {
        let source = json!({"envFrom": [{"configMapRef": {"name": name, "optional": optional}}]});
        describe_reader(name, &source, &json!([]))
    };
    let readers = [read("optional", true), read("required", false)];
    let earlier = [harness.rendered(
        [
            readers.clone(),
            ["optional", "required"].map(|name| config_map(name, "1")),
        ]
        .concat(),
    )];
    harness.session().apply(&earlier[0]).await.unwrap();
    let rendered = harness.rendered(readers);
    let session = harness.session().replacing(&rendered, &earlier);
    let plan = session
        .plan(&rendered, &earlier, &Options::default())
        .await
        .unwrap();
    let changes: Vec<_> = plan.changes.iter().map(|change| change.change).collect();
    assert_eq!(
        changes,
        [
            ChangeKind::Update,
            ChangeKind::Unchanged,
            ChangeKind::Delete,
            ChangeKind::Keep
        ]
    );

    // The second apply is that of a process that repeats the step.
    session.apply(&rendered).await.unwrap();
    let observation = session.apply(&rendered).await.unwrap().observation;
    assert_eq!(observation.objects.len(), 2);
    assert!(harness.get("/api/v1", "configmaps/optional").await.unwrap()["data"].is_null());
    for (name, generation) in [("optional", 2), ("required", 1)] {
        let live = harness
            .get("/apis/apps/v1", &format!("deployments/{name}"))
            .await
            .unwrap();
        assert_eq!(live["metadata"]["generation"], generation, "{name}");
    }
    let pruned = session
        .prune(&rendered, &earlier, &Options::default(), &observation)
        .await
        .unwrap();
    assert_eq!(
        pruned
            .deleted
            .iter()
            .map(|object| &object.name)
            .collect::<Vec<_>>(),
        ["optional"]
    );
    assert!(
        pruned.warnings[0]
            .message
            .contains("until Deployment/required stops reading it"),
        "{pruned:?}"
    );
}

pub async fn a_pod_is_planned_together_with_its_new_account(harness: Harness) {
    let account =
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "new"}});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "single"},
        "spec": {"serviceAccountName": "new", "containers": [{"name": "main", "image": "example/main:1"}]}});
    let plan = harness
        .session()
        .plan(&harness.rendered([account, pod]), &[], &Options::default())
        .await
        .unwrap();
    assert!(
        plan.problems.is_empty() && plan.changes.len() == 2,
        "{plan:?}"
    );
}

pub async fn an_edit_is_named_shown_in_the_plan_and_taken_back(harness: Harness) {
    let mut web = describe_reader(
        "web",
        &json!({"resources": {"limits": {"cpu": 0.5}}, "stdin": false}),
        &json!([]),
    );
    let rendered = harness.rendered([
        web.clone(),
        service("web"),
        config_map("a", "1"),
        secret("a", "x"),
    ]);
    harness.session().apply(&rendered).await.unwrap();
    let list_edits = async || {
        let objects = harness
            .session()
            .finding_edits()
            .check(&rendered)
            .await
            .unwrap()
            .objects
            .into_iter();
        objects
            .filter(|status| status.health == Health::Degraded)
            .map(|status| status.message)
            .collect::<Vec<_>>()
    };
    assert_eq!(list_edits().await, [""; 0]);

    web["spec"]["template"]["spec"]["containers"][0]["image"] = "example/by-hand:1".into();
    harness
        .apply_as(
            "kubectl",
            &harness.path("/apis/apps/v1", "deployments/web"),
            &web,
        )
        .await;
    let edits = list_edits().await;
    assert!(
        edits.len() == 1 && edits[0].contains("spec.template.spec.containers[0].image was edited"),
        "{edits:?}"
    );
    let plan = harness
        .session()
        .plan(&rendered, &[], &Options::default())
        .await
        .unwrap();
    assert_eq!(
        plan.changes[0].fields[0].from,
        Some(json!("example/by-hand:1"))
    );
    assert!(plan.problems[0].message.contains("--take-over"), "{plan:?}");

    harness
        .session()
        .with_rules(take_over())
        .apply(&rendered)
        .await
        .unwrap();
    assert_eq!(list_edits().await, [""; 0]);
}

pub async fn only_permitted_objects_of_other_tools_are_shown_and_taken(harness: Harness) {
    let policy = json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"},
        "spec": {"podSelector": {}}});
    let mut theirs = config_map("theirs", "1");
    theirs["metadata"]["labels"] = json!({annotations::TENANT: "neighbours"});
    harness
        .create(
            "/apis/networking.k8s.io/v1",
            "networkpolicies",
            policy.clone(),
        )
        .await;
    harness.create("/api/v1", "configmaps", theirs).await;
    harness
        .create("/api/v1", "configmaps", config_map("a", "1"))
        .await;
    let before = harness
        .create("/apis/apps/v1", "deployments", deployment("web", Some(0)))
        .await;
    let session = harness.session().with_rules(take_over());
    let rendered = harness.rendered([config_map("a", "1"), deployment("web", Some(0))]);
    let plan = session
        .plan(&rendered, &[], &Options::default())
        .await
        .unwrap();
    assert!(
        plan.changes.is_empty() && plan.problems[0].message.contains("marea.dev/take-over"),
        "{plan:?}"
    );

    let permission = json!({"metadata": {"annotations": {"marea.dev/take-over": "*"}}});
    harness
        .send(
            Method::PATCH,
            &format!("/api/v1/namespaces/{}", harness.namespace),
            &permission,
        )
        .await;
    let refused = session
        .apply(&harness.rendered([policy, config_map("theirs", "2")]))
        .await;
    assert!(
        matches!(&refused, Err(StepError::Failed(problems)) if problems.len() == 2),
        "{refused:?}"
    );
    assert!(
        harness.session().apply(&rendered).await.is_err(),
        "the option is needed, too"
    );
    assert_eq!(
        session
            .plan(&rendered, &[], &Options::default())
            .await
            .unwrap()
            .changes[1]
            .change,
        ChangeKind::Update
    );
    session.apply(&rendered).await.unwrap();

    // The next revision needs no option, although the other tool had set the same values.
    harness
        .apply([
            config_map("a", "2"),
            describe_reader("web", &json!({"name": "renamed"}), &json!([])),
        ])
        .await;
    let after = harness
        .get("/apis/apps/v1", "deployments/web")
        .await
        .unwrap();
    assert_eq!(after["metadata"]["uid"], before["metadata"]["uid"]);
    assert_eq!(
        after["spec"]["template"]["spec"]["containers"]
            .as_array()
            .unwrap()
            .len(),
        1,
        "{after}"
    );
}

pub async fn a_take_over_does_not_run_the_job_of_another_tool_again(harness: Harness) {
    let permission = json!({"metadata": {"annotations": {"marea.dev/take-over": "*"}}});
    let namespace = format!("/api/v1/namespaces/{}", harness.namespace);
    harness.send(Method::PATCH, &namespace, &permission).await;
    let seed = job("seed", "example/a:1");
    let before = harness.create("/apis/batch/v1", "jobs", seed.clone()).await;

    let session = harness.session().with_rules(take_over());
    let refused = session.apply(&harness.rendered([seed])).await;

    assert!(
        matches!(&refused, Err(StepError::Failed(problems)) if problems[0].message.contains("would run again")),
        "{refused:?}"
    );
    let after = harness.get("/apis/batch/v1", "jobs/seed").await.unwrap();
    assert_eq!(after["metadata"]["uid"], before["metadata"]["uid"]);
}
