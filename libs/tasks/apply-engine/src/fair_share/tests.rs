use serde_json::json;

use super::*;

fn desire(kind: Kind, manifest: &Value) -> DesiredObject {
    DesiredObject::from_live(kind.definition(), manifest)
}

fn label(kind: Kind, mut manifest: Value, live: Option<&Value>) -> Value {
    add_labels("marea", &desire(kind, &manifest), live, &mut manifest);
    manifest
}

fn describe_coordinator(cpu: &str) -> Value {
    let container = json!({"name": "coordinator", "args": ["coordinate"], "resources": {"requests": {"cpu": cpu, "memory": "0"}}});
    json!({"kind": "Job", "metadata": {"annotations": {UPLOAD: "1"}},
        "spec": {"template": {"spec": {"containers": [container]}}}})
}

#[test]
fn every_kind_with_pods_is_queued_with_its_priority() {
    let metadata = json!({"annotations": {PRIORITY: "high"}});
    let places = [
        (Kind::Deployment, "/spec/template"),
        (Kind::StatefulSet, "/spec/template"),
        (Kind::CronJob, "/spec/jobTemplate"),
        (Kind::Job, ""),
        (Kind::Pod, ""),
    ];
    for (kind, place) in places {
        let written = label(
            kind,
            json!({"metadata": metadata, "spec": {"template": {}, "jobTemplate": {}}}),
            None,
        );
        let queued = written.pointer(place).expect("in the manifest");
        assert_eq!(
            queued["metadata"]["labels"],
            json!({QUEUE_LABEL: "marea", PRIORITY_LABEL: "marea-high"}),
            "{kind:?}"
        );
        assert_eq!(read_priority(queued), Priority::High);
    }
    assert_eq!(label(Kind::ConfigMap, json!({}), None), json!({}));
}

#[test]
fn only_a_coordinator_that_reserves_nothing_passes_the_queue() {
    let is_queued = |job| !view::label(&label(Kind::Job, job, None), QUEUE_LABEL).is_empty();
    assert!(!is_queued(describe_coordinator("0")));
    assert!(is_queued(describe_coordinator("1m")));
    let [mut many, mut large, mut with_disk] = ["0"; 3].map(describe_coordinator);
    many["spec"]["parallelism"] = 50.into();
    large["spec"]["template"]["spec"]["resources"] = json!({"limits": {"cpu": "64"}});
    with_disk["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] =
        json!({"ephemeral-storage": "1Ti"});
    assert_eq!([many, large, with_disk].map(is_queued), [true; 3]);
}

#[test]
fn pods_must_be_able_to_give_way() {
    let count = |kind, spec: Value| {
        find_queue_problems(
            Some("marea"),
            &[(desire(kind, &json!({"spec": spec})), None)],
        )
        .len()
    };
    let ending_after =
        |seconds: u32| json!({"template": {"spec": {"terminationGracePeriodSeconds": seconds}}});
    assert_eq!(
        [
            count(Kind::Deployment, ending_after(120)),
            count(Kind::Deployment, ending_after(121))
        ],
        [0, 1]
    );
    assert_eq!(
        count(Kind::Pod, json!({"terminationGracePeriodSeconds": 86_400})),
        1
    );
    assert_eq!(
        [
            count(Kind::Job, json!({"suspend": true})),
            count(Kind::CronJob, json!({"suspend": true}))
        ],
        [1, 0]
    );
}

#[test]
fn suspended_jobs_and_those_that_started_without_kueue_stay_as_they_are() {
    let job = |suspend| json!({"spec": {"suspend": suspend}});
    assert_eq!(label(Kind::Job, job(true), None), job(true));
    assert_eq!(label(Kind::Job, job(false), Some(&job(false))), job(false));
    assert_eq!(
        label(Kind::Job, job(false), None),
        json!({"metadata": {"labels": {QUEUE_LABEL: "marea"}}, "spec": {}})
    );
}

#[test]
fn labels_of_users_are_refused_only_where_marea_chooses_the_queue() {
    let template =
        json!({"metadata": {"annotations": {"kueue.x-k8s.io/pod-suspending-parent": "x"}}});
    let pairs = [(
        desire(
            Kind::CronJob,
            &json!({"spec": {"jobTemplate": {"spec": {"template": template}}}}),
        ),
        None,
    )];
    assert!(
        find_queue_problems(Some("marea"), &pairs)[0]
            .message
            .contains("remove kueue.x-k8s.io/pod-suspending-parent")
    );
    assert_eq!(find_queue_problems(None, &pairs), []);
    let count = |field: &str| {
        let pairs = [(
            desire(
                Kind::Job,
                &json!({"spec": {"executor": {field: {QUEUE_LABEL: "other"}}}}),
            ),
            None,
        )];
        find_queue_problems(Some("marea"), &pairs).len()
    };
    assert_eq!(["labels", "podLabels", "matchLabels"].map(count), [1, 1, 0]);
}

#[test]
fn only_the_gate_of_kueue_removes_the_deadline() {
    let pairs = [(desire(Kind::Deployment, &json!({})), None)];
    let assess = |gate: &str| {
        let unscheduled = json!({"type": "PodScheduled", "status": "False"});
        let pod = json!({"spec": {"schedulingGates": [{"name": gate}]}, "status": {"conditions": [unscheduled]}});
        let problem = crate::health::find_pod_problem(&pod).unwrap();
        let mut found = [problem.add_to(Assessment::new(Phase::InProgress, "", "ready 1/3"))];
        allow_queueing(&pairs, &mut found);
        (found[0].phase, found[0].reason.clone())
    };
    assert_eq!(
        assess(manifests::annotations::QUEUE_GATE),
        (Phase::Unbounded, QUEUED.to_owned())
    );
    assert_eq!(
        assess("example.org/other"),
        (Phase::InProgress, "Unschedulable".to_owned())
    );
}

#[test]
fn workers_of_computations_have_classes_of_their_own() {
    for (priority, class) in [
        (Priority::Normal, "marea-normal-workers"),
        (Priority::High, "marea-high-workers"),
    ] {
        let annotations = json!({PRIORITY: priority.as_str(), "marea.dev/computation": "command"});
        let written = label(
            Kind::Deployment,
            json!({"metadata": {"annotations": annotations}, "spec": {"template": {}}}),
            None,
        );
        assert_eq!(
            view::label(&written["spec"]["template"], PRIORITY_LABEL),
            class
        );
        assert_eq!(read_priority(&written["spec"]["template"]), priority);
    }
}

#[test]
fn a_job_stays_in_the_queue_in_which_it_has_started() {
    let queue_of = |job, live: &str| {
        let live = json!({"metadata": {"labels": {QUEUE_LABEL: live}}});
        view::label(&label(Kind::Job, job, Some(&live)), QUEUE_LABEL).to_owned()
    };
    assert_eq!(
        queue_of(describe_coordinator("0"), "marea-coordinators"),
        "marea-coordinators"
    );
    assert_eq!(queue_of(describe_coordinator("1"), "marea"), "marea");
    // Kueue has set this label, and keeps it.
    assert_eq!(queue_of(describe_coordinator("1"), "default"), "");
}
