use super::*;

#[test]
fn replicas_are_read_from_the_message_of_a_workload() {
    let cases = [
        ("ready 2/3", Some((2, 3, None))),
        ("ready 4/4, 3 old to remove", Some((4, 4, Some(3)))),
        (
            "ready 2/2, 2 old to remove: container `web`: ready 9/9, 7 old",
            Some((2, 2, Some(2))),
        ),
        (
            "running next to the old pods for 20s; ready 1/1",
            Some((1, 1, None)),
        ),
        ("waits for Job/migrate", None),
    ];

    for (message, expected) in cases {
        let counts =
            ReplicaCounts::parse(message).map(|counts| (counts.ready, counts.desired, counts.old));
        assert_eq!(counts, expected, "{message}");
    }
}

#[test]
fn old_pods_that_still_serve_are_no_progress() {
    assert_eq!(
        ReplicaCounts {
            ready: 3,
            desired: 4,
            old: Some(3)
        }
        .count_updated(),
        Some(0)
    );
    assert_eq!(
        ReplicaCounts {
            ready: 4,
            desired: 4,
            old: Some(1)
        }
        .count_updated(),
        Some(3)
    );

    let stuck = ReplicaCounts::parse("ready 2/2: no progress within `progressDeadlineSeconds`")
        .expect("figures");
    assert_eq!(stuck.count_updated(), None);
}

#[test]
fn a_trial_lists_only_the_steps_of_its_strategy() {
    use TrialStep::{Canary, CheckingCanary, CheckingCopy, StartingCopy, Switching, Updating};

    assert_eq!(
        list_steps(Canary, true, true)[..5],
        [StartingCopy, CheckingCopy, Canary, CheckingCanary, Updating]
    );
    assert_eq!(
        list_steps(StartingCopy, false, false)[..3],
        [StartingCopy, Switching, Updating]
    );
}
