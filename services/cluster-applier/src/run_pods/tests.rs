use computation::{CommandRun, SPEC_VARIABLE};
use serde_json::json;

use super::*;

const MARK: &str = "7-3-1-0-99      ";

fn create_spec(start: u64) -> RunSpec {
    let run = CommandRun {
        name: "fit".parse().unwrap(),
        image: "lab/fit:1".into(),
        options: Default::default(),
    };
    RunSpec {
        run,
        start,
        max_bytes: 1,
        earlier_task: None,
        larger_memories: vec![],
        has_packages: false,
    }
}

fn create_worker(start: u64, mut status: Value, mut container: Value) -> Value {
    (container["name"], container["image"]) = ("worker".into(), "lab/fit:1".into());
    status["containerStatuses"] = json!([container]);
    let variable = json!({"name": SPEC_VARIABLE, "value": json!(create_spec(start)).to_string()});
    json!({"spec": {"containers": [{"env": [variable]}]}, "status": status})
}

#[test]
fn the_cause_of_a_death_comes_from_the_container_or_the_eviction() {
    let evicted =
        |message: &str| json!({"phase": "Failed", "reason": "Evicted", "message": message});
    let cases = [
        (json!({}), "OOMKilled", Some(DeathCause::Memory)),
        (json!({}), "Error", Some(DeathCause::Killed)),
        (
            evicted(
                "Pod ephemeral local storage usage exceeds the total limit of containers 64Mi.",
            ),
            "Error",
            Some(DeathCause::Disk),
        ),
        (
            evicted("The node was low on resource: ephemeral-storage."),
            "Error",
            Some(DeathCause::NodeDisk),
        ),
        (
            evicted("The node was low on resource: memory."),
            "Error",
            Some(DeathCause::NodeMemory),
        ),
        (
            json!({"phase": "Failed", "reason": "Terminated"}),
            "Error",
            None,
        ),
    ];
    for (status, reason, cause) in cases {
        let container = json!({"state": {"terminated": {"reason": reason, "message": MARK}}});
        let pods = [7, 6].map(|start| create_worker(start, status.clone(), container.clone()));
        let found = inspect_pods(&create_spec(7), &pods);
        let expected = cause.map(|cause| Death {
            mark: MARK.parse().unwrap(),
            cause,
        });
        assert_eq!(found.deaths, Vec::from_iter(expected), "{status}");
        assert_eq!(
            found.spent.len(),
            usize::from(status["reason"] == "Evicted"),
            "{status}"
        );
    }
}

#[test]
fn only_a_worker_that_a_step_has_killed_is_spared_its_back_off() {
    for (message, spent) in [(MARK, 1), ("", 0)] {
        let state = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        let container = json!({"restartCount": 1, "state": state, "lastState": {"terminated": {"message": message}}});
        assert_eq!(
            inspect_pods(&create_spec(7), &[create_worker(7, json!({}), container)])
                .spent
                .len(),
            spent
        );
    }
}

#[test]
fn an_image_is_given_up_only_after_a_refusal_and_while_no_worker_runs() {
    let waiting = |message: &str| {
        create_worker(
            7,
            json!({}),
            json!({"state": {"waiting": {"reason": "ErrImagePull", "message": message}}}),
        )
    };
    let obstacle = |pods: &[Value]| {
        inspect_pods(&create_spec(7), pods)
            .obstacle
            .unwrap_or_default()
    };
    assert!(
        obstacle(&[waiting("failed to resolve reference: lab/fit:1: not found")])
            .contains("has no image lab/fit:1")
    );
    assert!(
        obstacle(&[waiting("pull access denied, repository does not exist")])
            .contains("--pull-secret")
    );
    assert_eq!(
        obstacle(&[
            waiting("429 Too Many Requests"),
            waiting("dial tcp: i/o timeout")
        ]),
        ""
    );
    assert_eq!(
        obstacle(&[
            waiting("not found"),
            create_worker(7, json!({}), json!({"state": {"running": {}}}))
        ]),
        ""
    );
}

#[test]
fn only_containers_with_the_image_of_the_first_worker_are_admitted() {
    let mut image = StartImage::default();
    let mut admits = |named: &str, id: &str, reported: &str| {
        let containers = json!([{"name": "worker", "image": named}]);
        let pod = json!({"metadata": {"name": "p"}, "spec": {"containers": containers}});
        let container = json!({"containerID": id, "imageID": reported});
        let others = admit_workers(&mut image, &[(&pod, &container)]);
        (image.admitted.contains_key("p"), others.len())
    };
    assert_eq!(admits("fit:1", "a", ""), (false, 0));
    assert_eq!(admits("fit:1", "a", "lab/fit@sha256:1"), (true, 0));
    assert_eq!(admits("fit:1", "b", "docker://sha256:1"), (true, 0));
    assert_eq!(admits("fit:1", "c", "lab/fit@sha256:2"), (false, 1));

    // The pod is changed. Its next container counts, under whichever digest its node knows the image.
    assert_eq!(admits("fit:1@sha256:1", "c", "fit@sha256:2"), (false, 0));
    assert_eq!(admits("fit:1@sha256:1", "d", "fit@sha256:3"), (true, 0));
    // An admission webhook has added the digest of a newer image.
    assert_eq!(admits("fit:1@sha256:2", "e", "fit@sha256:2"), (false, 1));
}
