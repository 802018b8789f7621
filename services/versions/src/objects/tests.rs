use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use task_model::trial::{COPY_LABEL, STEP_ANNOTATION, TrialStep};
use version_board::{
    BoardClock, ControllerKind, PodCounts, PodFailure, RolloutState, RunningWorkload, Stall,
};

use super::{
    PodObject, WorkloadKey, WorkloadObject, describe_copy, describe_pod, describe_workload,
    is_service,
};

fn deployment(status: &Value) -> WorkloadObject {
    let fields = json!({"f:spec": {"f:template": {"f:spec": {}}}});
    let containers = json!([
        {"name": "proxy", "image": "envoy:1", "env": [{"name": "PASSWORD", "value": "hidden"}]},
        {"name": "web", "image": "shop/checkout:1.4.2"},
    ]);
    let annotations = json!({"kubectl.kubernetes.io/default-container": "web"});
    let object = json!({
        "metadata": {
            "name": "checkout", "namespace": "shop", "generation": 2, "labels": {"app": "checkout"},
            "managedFields": [
                {"manager": "kubectl-set", "time": "2026-12-01T09:00:00Z", "fieldsV1": fields},
                {"manager": "kube-controller-manager", "time": "2026-12-01T10:00:00Z", "subresource": "status"},
            ],
        },
        "spec": {"replicas": 3, "template": {"metadata": {"annotations": annotations}, "spec": {"containers": containers}}},
        "status": status,
    });
    serde_json::from_value(object).unwrap()
}

#[test]
fn only_the_needed_fields_are_kept() {
    let status =
        json!({"observedGeneration": 2, "replicas": 4, "updatedReplicas": 2, "readyReplicas": 3});
    let object = deployment(&status);
    assert!(!format!("{:?}", object.spec).contains("hidden"));
    let workload = describe_workload(ControllerKind::Deployment, &object);
    assert_eq!(
        workload.pods,
        PodCounts {
            desired: 3,
            desired_updated: 3,
            total: 4,
            updated: 2,
            ready: 3
        }
    );
    assert_eq!(
        workload
            .images
            .iter()
            .map(|image| &**image)
            .collect::<Vec<_>>(),
        ["shop/checkout:1.4.2", "envoy:1"]
    );
    assert_eq!(workload.labeled_service.unwrap().as_str(), "checkout");
    assert_eq!(
        workload.images_changed,
        Some("2026-12-01T09:00:00Z".parse().unwrap())
    );
    assert!(workload.is_observed);
}

#[test]
fn each_kind_counts_its_pods_in_its_own_way() {
    let count = |kind, spec: Value, status: &Value| {
        let object = json!({"metadata": {"name": "a"}, "spec": spec, "status": status});
        let pods = describe_workload(kind, &serde_json::from_value(object).unwrap()).pods;
        (pods.desired, pods.desired_updated, pods.ready)
    };
    let nodes = json!({"desiredNumberScheduled": 5, "updatedNumberScheduled": 5, "numberReady": 4});
    assert_eq!(
        count(ControllerKind::DaemonSet, json!({}), &nodes),
        (5, 5, 4)
    );
    let ready = json!({"replicas": 3, "readyReplicas": 3});
    let partial = json!({"replicas": 3, "updateStrategy": {"rollingUpdate": {"partition": 1}}});
    assert_eq!(
        count(ControllerKind::StatefulSet, partial, &ready),
        (3, 2, 3)
    );
    let manual = json!({"replicas": 3, "updateStrategy": {"type": "OnDelete"}});
    assert_eq!(
        count(ControllerKind::StatefulSet, manual, &ready),
        (3, 0, 3)
    );
}

#[test]
fn a_workload_without_labels_has_those_of_its_pods() {
    let find = |labels: Value| {
        let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"image": "nginx:1.28"}]}});
        let object = json!({"metadata": {"name": "web"}, "spec": {"template": template}});
        let object: WorkloadObject = serde_json::from_value(object).unwrap();
        let workload = describe_workload(ControllerKind::Deployment, &object);
        (
            workload.labeled_service.map(|name| name.to_string()),
            workload.own_name.unwrap().to_string(),
        )
    };
    assert_eq!(
        find(json!({"app": "menu"})),
        (Some("menu".to_owned()), "web".to_owned())
    );
    assert_eq!(find(json!({"tier": "front"})), (None, "web".to_owned()));
}

#[test]
fn names_of_images_are_short_and_visible() {
    let endless = format!("checkout:{}", "1".repeat(1_000_000));
    let images = ["a\u{1b}[2J:1\u{202e}", endless.as_str()]
        .into_iter()
        .chain(std::iter::repeat_n("b", 1_000));
    let containers: Vec<_> = images.map(|image| json!({"image": image})).collect();
    let template = json!({"spec": {"containers": containers}});
    let object = json!({"metadata": {"name": "web"}, "spec": {"template": template}});
    let object: WorkloadObject = serde_json::from_value(object).unwrap();
    let images = describe_workload(ControllerKind::Deployment, &object).images;
    assert_eq!(
        (&*images[0], images[1].len(), images.len()),
        ("a\u{fffd}[2J:1\u{fffd}", 512, 20)
    );
}

#[test]
fn a_deadline_of_an_earlier_rollout_does_not_count() {
    let late = |time: &str| {
        let reason = "ProgressDeadlineExceeded";
        let condition = json!({"type": "Progressing", "status": "False", "reason": reason, "lastUpdateTime": time});
        describe_workload(
            ControllerKind::Deployment,
            &deployment(&json!({"conditions": [condition]})),
        )
        .stall
    };
    assert_eq!(late("2026-12-01T09:10:00Z"), Some(Stall::Deadline));
    assert_eq!(late("2026-12-01T08:00:00Z"), None);
}

#[test]
fn the_cluster_watches_over_a_rollout_until_its_end() {
    let is_progressing = |status: &str, reason: &str| {
        let condition = json!({"type": "Progressing", "status": status, "reason": reason});
        describe_workload(
            ControllerKind::Deployment,
            &deployment(&json!({"conditions": [condition]})),
        )
        .is_progressing
    };
    assert!(is_progressing("True", "ReplicaSetUpdated"));
    assert!(!is_progressing("True", "NewReplicaSetAvailable"));
    assert!(!is_progressing("False", "ProgressDeadlineExceeded"));
}

#[test]
fn a_workload_without_status_is_not_observed() {
    assert!(!describe_workload(ControllerKind::Deployment, &deployment(&Value::Null)).is_observed);
}

fn pod(owner: &Value, container: &Value) -> PodObject {
    let metadata = json!({"name": "p", "namespace": "shop", "ownerReferences": [owner]});
    let status = json!({"phase": "Pending", "containerStatuses": [container]});
    serde_json::from_value(
        json!({"metadata": metadata, "spec": {"containers": []}, "status": status}),
    )
    .unwrap()
}

fn find_pod_problem(pod: &PodObject) -> Option<(WorkloadKey, PodFailure)> {
    let pod = describe_pod(pod)?;
    Some((pod.owner, pod.problem?))
}

fn owner(kind: &str, name: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": "1", "controller": true})
}

#[test]
fn a_pod_problem_belongs_to_the_workload() {
    let waiting =
        json!({"state": {"waiting": {"reason": "ImagePullBackOff", "message": "secret"}}});
    let (key, problem) =
        find_pod_problem(&pod(&owner("ReplicaSet", "check-out-7d4b9"), &waiting)).unwrap();
    assert_eq!(
        (&*key.namespace, &*key.name, key.kind),
        ("shop", "check-out", ControllerKind::Deployment)
    );
    assert_eq!(problem, PodFailure::ImagePull);
    let (key, _) = find_pod_problem(&pod(&owner("StatefulSet", "db"), &waiting)).unwrap();
    assert_eq!((&*key.name, key.kind), ("db", ControllerKind::StatefulSet));
    assert!(find_pod_problem(&pod(&owner("Job", "import"), &waiting)).is_none());
}

#[test]
fn a_crashing_container_has_a_problem_between_its_restarts() {
    let last = json!({"terminated": {"reason": "Error", "exitCode": 3}});
    let running =
        json!({"ready": false, "restartCount": 2, "state": {"running": {}}, "lastState": last});
    let found = find_pod_problem(&pod(&owner("DaemonSet", "agent"), &running));
    assert_eq!(found.unwrap().1, PodFailure::Crash(Some(3)));
    let once =
        json!({"ready": false, "restartCount": 1, "state": {"running": {}}, "lastState": last});
    assert!(find_pod_problem(&pod(&owner("DaemonSet", "agent"), &once)).is_none());
    let ready =
        json!({"ready": true, "restartCount": 2, "state": {"running": {}}, "lastState": last});
    assert!(find_pod_problem(&pod(&owner("DaemonSet", "agent"), &ready)).is_none());
}

fn describe(kind: ControllerKind, spec: &Value, status: &Value) -> RunningWorkload {
    let object =
        json!({"metadata": {"name": "web", "generation": 4}, "spec": spec, "status": status});
    describe_workload(kind, &serde_json::from_value(object).unwrap())
}

fn template() -> Value {
    json!({"spec": {"containers": [{"name": "main", "image": "shop/web:7"}]}})
}

#[test]
fn the_container_of_the_service_is_found_among_sidecars() {
    let find_main = |name: &str, image: &str| {
        let containers =
            json!([{"name": "linkerd-proxy", "image": "mesh:2"}, {"name": name, "image": image}]);
        let spec = json!({"template": {"spec": {"containers": containers}}});
        let workload = describe(ControllerKind::Deployment, &spec, &Value::Null);
        assert_eq!(&*workload.images[0], image);
        workload.is_main_image_known
    };
    assert!(find_main("web", "shop/site:7") && find_main("main", "shop/web:7"));
    assert!(!find_main("main", "shop/site:7"));
}

#[test]
fn the_pods_say_what_runs_while_the_update_strategy_holds_back_the_template() {
    let needs_pods = |strategy: &Value, observed: i64, updated: u32| {
        let spec = json!({"replicas": 2, "updateStrategy": strategy, "template": template()});
        let status =
            json!({"observedGeneration": observed, "replicas": 2, "updatedReplicas": updated});
        describe(ControllerKind::StatefulSet, &spec, &status).has_images_of_pods
    };
    for strategy in [
        json!({"type": "OnDelete"}),
        json!({"rollingUpdate": {"partition": 2}}),
    ] {
        assert!(
            needs_pods(&strategy, 4, 0) && needs_pods(&strategy, 3, 2),
            "{strategy}"
        );
        assert!(!needs_pods(&strategy, 4, 1), "{strategy}");
    }
    assert!(!needs_pods(&json!({"type": "RollingUpdate"}), 4, 0));
}

#[test]
fn an_argo_rollout_has_the_state_of_its_phase() {
    let assess = |observed: &str, phase: &str, updated: u32| {
        let status = json!({
            "observedGeneration": observed, "phase": phase, "replicas": 4, "updatedReplicas": updated,
            "readyReplicas": 2,
        });
        let mut rollout = describe(
            ControllerKind::Rollout,
            &json!({"replicas": 2, "template": template()}),
            &status,
        );
        rollout.incomplete_since = Some(Timestamp::UNIX_EPOCH);
        let mut clock = BoardClock::new(Timestamp::UNIX_EPOCH + SignedDuration::from_hours(5));
        (
            rollout.is_observed,
            rollout
                .assess_rollout(None, SignedDuration::from_mins(10), &mut clock)
                .state,
        )
    };
    assert_eq!(assess("4", "Healthy", 2), (true, RolloutState::Complete));
    assert_eq!(assess("4", "Paused", 1), (true, RolloutState::Rolling));
    assert_eq!(assess("4", "Degraded", 0), (true, RolloutState::Failed));
    assert!(!assess("3", "Healthy", 2).0);
}

#[test]
fn an_argo_rollout_without_a_template_is_known_by_its_pods() {
    let spec = json!({"workloadRef": {"kind": "Deployment", "name": "web"}});
    assert!(describe(ControllerKind::Rollout, &spec, &Value::Null).has_images_of_pods);
    let labels = json!({"app": "site", "rollouts-pod-template-hash": "7d4b9"});
    let metadata = json!({"namespace": "shop", "labels": labels, "ownerReferences": [owner("ReplicaSet", "web-7d4b9")]});
    let pod =
        json!({"metadata": metadata, "spec": template()["spec"], "status": {"phase": "Running"}});
    let pod = describe_pod(&serde_json::from_value(pod).unwrap()).unwrap();
    assert_eq!(
        (pod.owner.kind, &*pod.owner.name),
        (ControllerKind::Rollout, "web")
    );
    assert_eq!(
        (
            pod.labeled_service.unwrap().as_str(),
            &*pod.images.images[0]
        ),
        ("site", "shop/web:7")
    );
}

#[test]
fn the_workers_of_a_computation_are_no_service() {
    let mut object = deployment(&Value::Null);
    assert!(is_service(&object));
    object.metadata.annotations =
        Some([("marea.dev/computation".to_owned(), "command".to_owned())].into());
    assert!(!is_service(&object));
}

#[test]
fn a_temporary_copy_is_no_service_but_a_trial_of_its_original() {
    let kind = ControllerKind::Deployment;
    let mut object = deployment(&json!({}));
    let original = WorkloadKey::new(kind, &object.metadata);
    assert_eq!(describe_copy(kind, &object), None);
    object.metadata.name = Some("checkout-trial".to_owned());
    object.metadata.labels = Some([(COPY_LABEL.to_owned(), "checkout".to_owned())].into());
    object.metadata.annotations = Some([(STEP_ANNOTATION.to_owned(), "Canary".to_owned())].into());
    assert!(!is_service(&object));
    let copy = describe_copy(kind, &object).unwrap();
    assert_eq!(copy.original, original);
    assert_eq!(copy.trial.step, TrialStep::Canary.describe());
    assert_eq!(&*copy.trial.images[0], "shop/checkout:1.4.2");
}
