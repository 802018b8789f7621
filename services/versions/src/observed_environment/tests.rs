use jiff::{SignedDuration, Timestamp};
use version_board::{
    BoardClock, ControllerKind, PodCounts, PodFailure, RolloutState, RunningTrial, RunningWorkload,
};

use super::{ObservedEnvironment, PodKey, WatchScope};
use crate::{
    containers::PodImages,
    objects::{ObservedCopy, ObservedPod, WorkloadKey},
};

fn time(minute: i64) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + 60 * minute).unwrap()
}

fn key(namespace: &str, name: &str) -> WorkloadKey {
    WorkloadKey {
        namespace: namespace.into(),
        name: name.into(),
        kind: ControllerKind::Deployment,
    }
}

fn workload(image: &str, ready: u32, changed: i64) -> RunningWorkload {
    RunningWorkload {
        labeled_service: None,
        own_name: None,
        part_of: None,
        component: None,
        images: [image.into()].into(),
        is_main_image_known: true,
        has_images_of_pods: false,
        pods: PodCounts {
            desired: 3,
            desired_updated: 3,
            total: 3,
            updated: 3,
            ready,
        },
        is_observed: true,
        stall: None,
        is_progressing: false,
        template_changed: Some(time(changed)),
        images_changed: Some(time(changed)),
        incomplete_since: None,
        trial: None,
    }
}

fn healthy_pod(image: &str, created: i64) -> ObservedPod {
    let images = PodImages {
        images: [image.into()].into(),
        is_main_known: true,
    };
    ObservedPod {
        owner: key("shop", "a"),
        problem: None,
        labeled_service: None,
        images,
        created: Some(time(created)),
    }
}

fn scope(namespace: Option<&str>) -> WatchScope {
    WatchScope {
        kind: Some(ControllerKind::Deployment),
        namespace: namespace.map(Into::into),
    }
}

#[test]
fn an_environment_is_known_after_every_list() {
    let scopes = [scope(Some("shop")), scope(Some("payments"))];
    let mut environment = ObservedEnvironment::new(scopes.clone());
    environment.replace_workloads(
        &scopes[0],
        vec![(key("shop", "a"), workload("a:1", 3, 0))],
        time(0),
    );
    assert!(!environment.is_complete());
    environment.replace_workloads(
        &scopes[1],
        vec![(key("payments", "b"), workload("b:1", 3, 0))],
        time(0),
    );
    assert!(environment.is_complete());
    environment.replace_workloads(&scopes[0], vec![], time(1));
    assert_eq!(
        environment
            .workloads()
            .map(|(key, _)| &*key.name)
            .collect::<Vec<_>>(),
        ["b"]
    );
}

#[test]
fn the_time_without_all_pods_begins_again_with_a_new_image() {
    let mut environment = ObservedEnvironment::new([]);
    let since = |environment: &ObservedEnvironment| {
        environment.workloads().next().unwrap().1.incomplete_since
    };
    environment.set_workload(key("shop", "a"), workload("a:1", 3, 0), time(0));
    assert_eq!(since(&environment), None);
    environment.set_workload(key("shop", "a"), workload("a:2", 1, 1), time(1));
    environment.set_workload(key("shop", "a"), workload("a:2", 2, 5), time(5));
    assert_eq!(since(&environment), Some(time(1)));
    environment.set_workload(key("shop", "a"), workload("a:3", 2, 9), time(9));
    assert_eq!(since(&environment), Some(time(9)));
}

#[test]
fn a_restart_is_a_rollout_until_its_last_pod_is_ready() {
    let mut environment = ObservedEnvironment::new([]);
    let mut observe = |minute: i64, is_observed, updated, ready| {
        let mut restarted = workload("a:1", ready, if minute == 0 { 0 } else { 60 });
        (restarted.is_observed, restarted.pods.updated) = (is_observed, updated);
        environment.set_workload(key("shop", "a"), restarted, time(minute));
        let (_, known) = environment.workloads().next().unwrap();
        assert_eq!(known.images_changed, Some(time(0)));
        known
            .assess_rollout(
                None,
                SignedDuration::from_mins(10),
                &mut BoardClock::new(time(minute)),
            )
            .state
    };
    assert_eq!(observe(0, true, 3, 3), RolloutState::Complete);
    assert_eq!(observe(60, false, 3, 3), RolloutState::Rolling);
    assert_eq!(observe(61, true, 1, 2), RolloutState::Rolling);
    assert_eq!(observe(65, true, 3, 2), RolloutState::Rolling);
    assert_eq!(observe(66, true, 3, 3), RolloutState::Complete);
    // A pod that is lost later belongs to no rollout.
    assert_eq!(observe(90, true, 3, 2), RolloutState::Complete);
    assert_eq!(observe(91, true, 3, 2), RolloutState::Failed);
}

#[test]
fn parts_of_kubernetes_are_left_out() {
    let mut environment = ObservedEnvironment::new([]);
    assert!(!environment.set_workload(
        key("kube-system", "coredns"),
        workload("coredns:1", 3, 0),
        time(0)
    ));
    assert_eq!(environment.workloads().count(), 0);
}

#[test]
fn the_worst_problem_counts_until_its_pod_recovers() {
    let mut environment = ObservedEnvironment::new([]);
    let pod = |name: &str| PodKey {
        namespace: "shop".into(),
        name: name.into(),
    };
    let own = key("shop", "a");
    let with_problem = |problem| {
        Some(ObservedPod {
            problem: Some(problem),
            ..healthy_pod("a:1", 0)
        })
    };
    assert!(environment.set_pod(pod("1"), with_problem(PodFailure::Unschedulable)));
    assert!(environment.set_pod(pod("2"), with_problem(PodFailure::ImagePull)));
    assert_eq!(environment.worst_problems()[&own], PodFailure::ImagePull);
    assert!(environment.set_pod(pod("2"), None));
    assert_eq!(
        environment.worst_problems()[&own],
        PodFailure::Unschedulable
    );
    environment.replace_pods(
        &WatchScope {
            kind: None,
            namespace: None,
        },
        vec![],
    );
    assert!(environment.worst_problems().is_empty());
}

#[test]
fn a_failure_ends_by_itself() {
    let mut environment = ObservedEnvironment::new([]);
    environment.set_failure("no answer", time(0), SignedDuration::from_secs(20));
    assert_eq!(
        environment.failure(&mut BoardClock::new(time(0))),
        Some("no answer")
    );
    assert_eq!(environment.failure(&mut BoardClock::new(time(1))), None);
}

#[test]
fn a_workload_whose_template_no_pod_has_shows_the_images_of_its_pods() {
    let mut environment = ObservedEnvironment::new([]);
    let pod = |name: &str| PodKey {
        namespace: "shop".into(),
        name: name.into(),
    };
    let show = |environment: &ObservedEnvironment| {
        let (_, known) = environment.workloads().next().unwrap();
        (known.images[0].to_string(), known.images_changed)
    };
    let held_back = RunningWorkload {
        has_images_of_pods: true,
        images_changed: None,
        ..workload("a:3", 3, 9)
    };
    environment.set_workload(key("shop", "a"), held_back.clone(), time(9));
    let listed = vec![
        (pod("0"), Some(healthy_pod("a:1", 0))),
        (pod("1"), Some(healthy_pod("a:1", 1))),
    ];
    environment.replace_pods(
        &WatchScope {
            kind: None,
            namespace: None,
        },
        listed,
    );
    assert_eq!(show(&environment), ("a:1".to_owned(), Some(time(0))));
    assert!(!environment.set_workload(key("shop", "a"), held_back, time(10)));
    assert!(environment.set_pod(pod("1"), Some(healthy_pod("a:2", 5))));
    assert_eq!(show(&environment), ("a:2".to_owned(), Some(time(5))));
    environment.set_workload(key("shop", "a"), workload("a:3", 3, 9), time(11));
    assert_eq!(show(&environment), ("a:3".to_owned(), Some(time(9))));
}

#[test]
fn a_workload_shows_a_trial_as_long_as_its_copy_exists() {
    let mut environment = ObservedEnvironment::new([]);
    let list_steps = |environment: &ObservedEnvironment| {
        environment
            .workloads()
            .map(|(_, one)| one.trial.as_ref().map(|trial| trial.step))
            .collect::<Vec<_>>()
    };
    let trial = RunningTrial {
        step: "canary",
        images: ["a:2".into()].into(),
    };
    let copy = ObservedCopy {
        original: key("shop", "a"),
        trial,
    };
    assert!(environment.set_copy(&key("shop", "a-trial"), Some(copy.clone())));
    environment.set_workload(key("other", "a"), workload("a:1", 3, 0), time(0));
    environment.set_workload(key("shop", "a"), workload("a:1", 3, 0), time(0));
    assert_eq!(list_steps(&environment), [None, Some("canary")]);
    assert!(environment.set_copy(&key("shop", "a-trial"), None));
    assert_eq!(list_steps(&environment), [None, None]);
    environment.replace_copies(&scope(None), vec![(key("shop", "a-trial"), copy)]);
    environment.replace_copies(&scope(Some("other")), vec![]);
    assert_eq!(list_steps(&environment), [None, Some("canary")]);
    environment.replace_copies(&scope(None), vec![]);
    assert_eq!(list_steps(&environment), [None, None]);
}
