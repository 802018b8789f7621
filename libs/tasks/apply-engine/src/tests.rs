use serde_json::{Value, json};
use task_model::annotations::{ON_DELETE, SPEC_HASH, TASK};
use task_model::{ExtraKind, Rendered, TaskId, TaskKey, record::RenderedObject};

use crate::{
    Refusal, Task,
    api::Error,
    desired::{Autoscaler, DesiredObject, desired_objects},
    diff::diff,
    jobs::{self, JobAction},
    ownership::{Owner, find_owner},
    problems,
    prune::dropped_objects,
    records::{AppliedVersion, ApplyRecords},
    replicas::{self, Replicas},
    scaled_workloads::drops_autoscaler,
};

fn revision_of(manifests: impl IntoIterator<Item = Value>) -> Rendered {
    let object = |manifest| RenderedObject {
        manifest,
        file: String::new(),
        document: 0,
        line: 0,
    };
    Rendered {
        objects: manifests.into_iter().map(object).collect(),
        ..Rendered::default()
    }
}

fn desired_from(manifest: Value, others: &[Value]) -> DesiredObject {
    desired_objects(&revision_of(
        std::iter::once(manifest).chain(others.iter().cloned()),
    ))
    .remove(0)
}

fn task() -> Task {
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    Task {
        key,
        name: "shop".parse().expect("a label"),
    }
}

#[test]
fn only_the_label_of_an_object_decides_whose_it_is() {
    let task = task();
    let live = |id: &str| json!({"metadata": {"uid": "u", "labels": {TASK: id}}});
    let ours = live(&task.key.id.to_string());
    assert_eq!(find_owner(None, &task), Owner::Absent);
    assert_eq!(
        find_owner(Some(&ours), &task),
        Owner::ThisTask {
            uid: "u".to_owned()
        }
    );
    assert_eq!(
        find_owner(Some(&live("other")), &task),
        Owner::OtherTask("other".to_owned())
    );
    assert_eq!(
        find_owner(Some(&json!({"metadata": {}})), &task),
        Owner::Foreign
    );
    let mut leaving = ours;
    leaving["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    assert_eq!(find_owner(Some(&leaving), &task), Owner::Terminating);
}

fn job(image: &str) -> Value {
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a", "namespace": "n"},
        "spec": {"template": {"spec": {"containers": [{"image": image, "name": "main"}]}}}})
}

fn live_job(desired: &DesiredObject, ended: &str) -> Value {
    json!({"metadata": {"name": "a", "uid": "u", "annotations": {SPEC_HASH: desired.spec_hash()}},
        "status": {"conditions": [{"type": ended, "status": "True"}]}})
}

#[test]
fn a_job_that_ran_is_never_applied_again() {
    let (first, second) = (desired_from(job("a:1"), &[]), desired_from(job("a:2"), &[]));
    assert_ne!(first.spec_hash(), second.spec_hash());
    let mut records = ApplyRecords::default();
    records.record_job("a", &live_job(&first, "Complete"));
    let ran = records.job("a", &first.spec_hash());
    let replace = JobAction::Replace {
        uid: "u".to_owned(),
    };
    let mut suspended = live_job(&first, "");
    suspended["spec"]["suspend"] = true.into();
    let cases = [
        (&first, None, None, JobAction::Apply),
        (&first, None, ran, JobAction::Keep),
        (
            &first,
            Some(live_job(&first, "Complete")),
            None,
            JobAction::Keep,
        ),
        (
            &first,
            Some(live_job(&first, "Failed")),
            None,
            JobAction::Keep,
        ),
        (&first, Some(live_job(&first, "")), None, JobAction::Apply),
        (
            &second,
            Some(live_job(&first, "Complete")),
            None,
            replace.clone(),
        ),
        (&second, Some(live_job(&first, "Failed")), None, replace),
        (&second, Some(suspended), None, JobAction::Refuse),
        (
            &first,
            Some(live_job(&second, "")),
            ran,
            JobAction::Delete {
                uid: "u".to_owned(),
            },
        ),
    ];
    for (desired, live, remembered, step) in cases {
        assert_eq!(
            jobs::decide(desired, live.as_ref(), remembered),
            step,
            "{live:?}"
        );
    }
}

#[test]
fn a_finished_job_is_written_only_if_its_annotation_on_delete_changes() {
    let plain = desired_from(job("a:1"), &[]);
    let mut manifest = job("a:1");
    manifest["metadata"]["annotations"] = json!({ON_DELETE: "keep"});
    let kept = desired_from(manifest, &[]);
    let live_plain = live_job(&plain, "Complete");
    let mut live_kept = live_plain.clone();
    live_kept["metadata"]["annotations"][ON_DELETE] = json!("keep");
    for (desired, live, step) in [
        (&kept, &live_plain, JobAction::Apply),
        (&kept, &live_kept, JobAction::Keep),
        (&plain, &live_kept, JobAction::Apply),
    ] {
        assert_eq!(jobs::decide(desired, Some(live), None), step, "{live}");
    }
}

#[test]
fn the_hash_of_a_spec_does_not_depend_on_the_order_of_fields() {
    let other: Value = serde_json::from_str(
        r#"{"spec":{"template":{"spec":{"containers":[{"name":"main","image":"a:1"}]}}},"kind":"Job","apiVersion":"batch/v1","metadata":{"name":"a"}}"#,
    )
    .expect("valid JSON");
    assert_eq!(
        desired_from(job("a:1"), &[]).spec_hash(),
        desired_from(other, &[]).spec_hash()
    );
}

fn scalable(spec: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "w", "namespace": "n"}, "spec": spec})
}

/// Returns a workload with four replicas, a number that these managers set.
fn scaled_by(managers: &[&str]) -> Value {
    let entry = |m: &&str| json!({"manager": m, "fieldsV1": {"f:spec": {"f:replicas": {}}}});
    let entries: Vec<_> = managers.iter().map(entry).collect();
    json!({"metadata": {"managedFields": entries}, "spec": {"replicas": 4}})
}

#[test]
fn the_task_sets_replicas_until_somebody_else_scales() {
    let scaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "w", "namespace": "n"}, "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "w"}}});
    let (plain, scaled) = (
        desired_from(scalable(&json!({})), &[]),
        desired_from(scalable(&json!({})), &[scaler]),
    );
    assert_eq!(
        (scaled.autoscaler, plain.autoscaler),
        (Autoscaler::SameRevision, Autoscaler::None)
    );
    let decide =
        |desired: &DesiredObject, live: Option<&Value>| replicas::decide(desired, live, "us");
    assert_eq!(decide(&scaled, None), Replicas::FromManifest);
    assert_eq!(
        decide(&scaled, Some(&scaled_by(&["us"]))),
        Replicas::KeepLive(4)
    );
    assert_eq!(
        decide(&plain, Some(&scaled_by(&["us"]))),
        Replicas::FromManifest
    );
    assert_eq!(
        decide(&scaled, Some(&scaled_by(&["us", "hpa"]))),
        Replicas::Omit("hpa".to_owned())
    );
    assert_eq!(
        decide(&scaled, Some(&scaled_by(&[]))),
        Replicas::FromManifest
    );
    let mut counted = plain;
    counted.manifest["spec"]["replicas"] = json!(2);
    let with = |autoscaler| {
        let mut desired = counted.clone();
        desired.autoscaler = autoscaler;
        desired
    };
    let by_hpa = scaled_by(&["us", "hpa"]);
    assert!(
        replicas::needs_autoscaler(&counted, Some(&by_hpa), "us"),
        "another manager set the number"
    );
    assert!(
        replicas::needs_autoscaler(&counted, Some(&scaled_by(&["us"])), "us"),
        "two of four pods would be removed"
    );
    for (autoscaler, replicas) in [
        (Autoscaler::None, Replicas::TakeOver("hpa".to_owned())),
        (Autoscaler::Other, Replicas::Omit("hpa".to_owned())),
        (Autoscaler::Unknown, Replicas::Omit("hpa".to_owned())),
    ] {
        assert_eq!(
            decide(&with(autoscaler), Some(&by_hpa)),
            replicas,
            "{autoscaler:?}"
        );
    }
    assert_eq!(
        decide(&with(Autoscaler::Other), Some(&scaled_by(&["us"]))),
        Replicas::KeepLive(4)
    );
}

#[test]
fn a_scaled_object_of_keda_counts_as_an_autoscaler_until_a_revision_drops_it() {
    let scaler = |api_version: &str| {
        json!({"apiVersion": api_version, "kind": "ScaledObject", "metadata": {"name": "by-queue", "namespace": "n"},
            "spec": {"scaleTargetRef": {"name": "w"}}})
    };
    let workload = scalable(&json!({"replicas": 2}));
    let (plain, scaled) = (
        revision_of([workload.clone()]),
        revision_of([workload.clone(), scaler("keda.sh/v1alpha1")]),
    );
    assert_eq!(
        desired_objects(&scaled)[0].autoscaler,
        Autoscaler::SameRevision
    );
    assert!(drops_autoscaler(&plain, std::slice::from_ref(&scaled)));
    assert!(!drops_autoscaler(&scaled, std::slice::from_ref(&scaled)));
    let other_group = revision_of([workload, scaler("example.com/v1")]);
    assert!(
        !drops_autoscaler(&plain, &[other_group]),
        "the name of the kind alone does not make an autoscaler"
    );
}

#[test]
fn the_task_leaves_replicas_to_a_scaling_rule() {
    let counted = desired_from(scalable(&json!({"replicas": 2})), &[]);
    let decide = |live: &Value| replicas::decide(&counted, Some(live), "us");
    let claimed = |managers: &[&str]| {
        let mut object = scaled_by(managers);
        object["metadata"]["annotations"] = json!({"marea.dev/scaled-by": "web"});
        object
    };
    let by_rule = claimed(&["us", "marea-autoscaler"]);
    assert!(
        !replicas::needs_autoscaler(&counted, Some(&by_rule), "us"),
        "no object shows the rule"
    );
    let left = decide(&by_rule);
    assert_eq!(left, Replicas::Omit("marea-autoscaler".to_owned()));
    assert_eq!(
        left.warning(&counted, Some(&by_rule))
            .map(|problem| problem.code),
        Some("replicas_left".to_owned())
    );
    for kind in ["command", "programs"] {
        let mut workers = counted.clone();
        workers.manifest["metadata"]["annotations"] =
            json!({manifests::annotations::COMPUTATION: kind});
        assert!(left.warning(&workers, Some(&by_rule)).is_none(), "{kind}");
    }
    assert_eq!(
        decide(&claimed(&["kubectl"])),
        left,
        "a person set the number next to a rule"
    );
    assert_eq!(decide(&claimed(&["us"])), Replicas::KeepLive(4));
    let after_rule = scaled_by(&["marea-autoscaler"]);
    assert_eq!(
        decide(&after_rule),
        Replicas::TakeOver("marea-autoscaler".to_owned())
    );
}

fn written(version: &str, generation: u32, time: &str, others: &[(&str, &str)]) -> Value {
    let mut entries = vec![json!({"manager": "us", "operation": "Apply", "time": time})];
    entries.extend(others.iter().map(
        |(manager, part)| json!({"manager": manager, "operation": "Update", "subresource": part}),
    ));
    json!({"metadata": {"uid": "u", "generation": generation, "resourceVersion": version, "managedFields": entries}})
}

#[test]
fn a_stale_write_under_our_manager_is_distinguished_from_writes_of_others() {
    let status = [("kcm", "status")];
    let scale = [("kcm", "scale")];
    let read_version = |live: &Value| AppliedVersion::from_live(live, "us");
    let before = read_version(&written("5", 2, "t1", &[]));
    assert!(
        !before.was_overwritten(&written("6", 2, "t1", &status), "us"),
        "a status does not change the generation"
    );
    assert!(
        !before.was_overwritten(&written("6", 3, "t1", &scale), "us"),
        "an autoscaler changed the generation"
    );
    assert!(
        before.was_overwritten(&written("6", 3, "t2", &scale), "us"),
        "our manager wrote in another second"
    );
    assert!(
        before.was_overwritten(&written("6", 3, "t1", &status), "us"),
        "no other manager can have caused it"
    );
    let mut deleted = written("6", 3, "t1", &status);
    deleted["metadata"]["deletionTimestamp"] = "2030-01-01T00:00:00Z".into();
    assert!(
        !before.was_overwritten(&deleted, "us"),
        "a deletion changed the generation"
    );
    let plain = read_version(&written("5", 0, "t1", &[]));
    assert!(plain.was_overwritten(&written("6", 0, "t1", &[]), "us"));
    assert!(
        !plain.was_overwritten(&written("6", 0, "t1", &status), "us"),
        "a status changes the resourceVersion"
    );
}

#[test]
fn a_diff_names_fields_and_redacts_secrets() {
    let object = desired_from(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "type": "Opaque"}),
        &[],
    )
    .object;
    let from = json!({"kind": "Secret", "metadata": {"uid": "1", "labels": {"a.b/c": "1"}}, "data": {"password": "aaa"}});
    let to = json!({"kind": "Secret", "metadata": {"uid": "2", "labels": {"a.b/c": "2"}}, "data": {"password": "bbb", "more": "ccc"}});
    let changes = diff(&object, Some(&from), Some(&to));
    let fields: Vec<_> = changes.iter().map(|c| c.field.as_str()).collect();
    assert_eq!(
        fields,
        ["data.password", "data.more", "metadata.labels[\"a.b/c\"]"]
    );
    let shown = serde_json::to_string(&changes).expect("string keys");
    assert!(
        !shown.contains("aaa") && !shown.contains("bbb") && !shown.contains("ccc"),
        "{shown}"
    );
}

#[test]
fn only_messages_about_rights_are_passed_on_for_secrets() {
    let secret = desired_from(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "x", "namespace": "a"}}),
        &[],
    );
    let problem_of = |code, message: &str| {
        let refusal = Refusal::from_status(code, &json!({"message": message}));
        problems::from_error(&secret, None, &Error::Refused(Box::new(refusal)))
            .remove(0)
            .message
    };
    let rights = r#"secrets "x" is forbidden: User "u" cannot patch resource "secrets" in API group "" in the namespace "a""#;
    assert_eq!(problem_of(403, rights), rights);
    for (code, text) in [
        (
            403,
            r#"admission webhook "w" denied the request: the value hunter2 is weak"#,
        ),
        (
            403,
            r#"secrets "x" is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: hunter2 cannot be"#,
        ),
        (400, r#"secrets "x" is forbidden: User "hunter2""#),
    ] {
        assert!(!problem_of(code, text).contains("hunter2"), "{text}");
    }
}

#[test]
fn a_changed_claim_template_is_reported_with_a_remedy_that_keeps_the_data() {
    let set = |storage: &str, service: &str| {
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db", "namespace": "a"}, "spec": {
            "serviceName": service, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {
                "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": storage}}}}]}})
    };
    let mut live = set("1Gi", "db");
    live["spec"]["volumeClaimTemplates"][0]["spec"]["volumeMode"] = "Filesystem".into();
    let message =
        "Forbidden: updates to statefulset spec for fields other than 'replicas' are forbidden";
    let cause = json!({"message": "invalid", "details": {"causes": [{"field": "spec", "message": message}]}});
    let problem_of = |new: Value, live: Option<&Value>| {
        let error = Error::Refused(Box::new(Refusal::from_status(422, &cause)));
        problems::from_error(&desired_from(new, &[]), live, &error).remove(0)
    };
    let size = "spec.volumeClaimTemplates[0].spec.resources.requests.storage";
    for (new, live, field, part) in [
        (
            set("2Gi", "db"),
            Some(&live),
            size,
            "(from 1Gi to 2Gi); to keep the data, enlarge the PersistentVolumeClaims",
        ),
        (
            set("512Mi", "db"),
            Some(&live),
            size,
            "a claim cannot shrink: restore 1Gi",
        ),
        (
            set("1024Mi", "other"),
            Some(&live),
            "spec.serviceName",
            "--cascade=orphan",
        ),
        (set("2Gi", "db"), None, "spec", "--cascade=orphan"),
    ] {
        let problem = problem_of(new, live);
        assert_eq!(problem.field, field);
        assert!(
            problem.message.contains(part) && !problem.message.ends_with('…'),
            "{}",
            problem.message
        );
    }
}

#[test]
fn an_object_that_changes_its_api_version_is_not_pruned() {
    let api_versions = vec![
        "jobset.x-k8s.io/v1beta1".to_owned(),
        "jobset.x-k8s.io/v1alpha2".to_owned(),
    ];
    let name = "jobsets.jobset.x-k8s.io".parse().expect("a name");
    let extra_kinds = vec![ExtraKind {
        name,
        kind: "JobSet".to_owned(),
        api_versions,
        cluster_scoped: false,
    }];
    let revision = |version: &str, name: &str| {
        let api_version = format!("jobset.x-k8s.io/{version}");
        let manifest = json!({"apiVersion": api_version, "kind": "JobSet", "metadata": {"name": name, "namespace": "a"}});
        let object = RenderedObject {
            manifest,
            file: String::new(),
            document: 0,
            line: 0,
        };
        Rendered {
            objects: vec![object],
            extra_kinds: extra_kinds.clone(),
            ..Rendered::default()
        }
    };
    let count_dropped =
        |current: &Rendered| dropped_objects(current, &[revision("v1alpha2", "a")]).len();
    assert_eq!(count_dropped(&revision("v1beta1", "a")), 0);
    assert_eq!(count_dropped(&revision("v1beta1", "b")), 1);
}
