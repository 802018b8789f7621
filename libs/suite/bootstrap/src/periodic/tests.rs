use std::future::{pending, ready};

use super::*;

/// Returns the seconds before each run. The runs succeed or fail as listed.
async fn list_pauses(periodic: Periodic<'_>, successes: &[bool]) -> Vec<f64> {
    let shutdown = CancellationToken::new();
    let mut pauses = vec![];
    let mut last = Instant::now();

    let work = || {
        pauses.push(last.elapsed().as_secs_f64());
        last = Instant::now();
        if pauses.len() == successes.len() {
            shutdown.cancel();
        }
        ready(if successes[pauses.len() - 1] {
            Ok(())
        } else {
            Err("no answer")
        })
    };
    periodic.run(&shutdown, work).await;
    pauses
}

#[track_caller]
fn assert_at_most_a_tenth_shorter(pauses: &[f64], expected: &[f64]) {
    assert_eq!(pauses.len(), expected.len());
    for (pause, limit) in pauses.iter().zip(expected) {
        assert!(
            (limit * 0.9..=limit + 0.002).contains(pause),
            "{pauses:?} instead of {expected:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn pauses_vary_but_never_exceed_the_interval() {
    let interval = Duration::from_secs(60);
    let pauses = list_pauses(
        Periodic::every("test", interval).first_after(interval),
        &[true; 50],
    )
    .await;

    assert_at_most_a_tenth_shorter(&pauses, &[60.0; 50]);
    assert!(
        pauses.iter().any(|pause| (pause - pauses[0]).abs() > 1.0),
        "{pauses:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn failures_slow_down_frequent_work_until_it_succeeds() {
    let successes = [false, false, false, false, false, true, true];
    let pauses = list_pauses(Periodic::every("test", Duration::from_secs(1)), &successes).await;

    assert_at_most_a_tenth_shorter(&pauses, &[0.0, 1.0, 2.0, 4.0, 8.0, 10.0, 1.0]);
}

#[tokio::test(start_paused = true)]
async fn rare_work_is_repeated_soon_after_a_failure() {
    let periodic =
        Periodic::every("test", Duration::from_hours(1)).retry_within(Duration::from_secs(3));
    let pauses = list_pauses(periodic, &[false, false, true, true]).await;

    assert_at_most_a_tenth_shorter(&pauses, &[0.0, 2.0, 3.0, 3600.0]);
}

#[tokio::test(start_paused = true)]
async fn a_notification_ends_one_pause() {
    let hour = Duration::from_hours(1);
    let wake_up = Notify::new();
    wake_up.notify_one();
    let pauses = list_pauses(
        Periodic::every("test", hour)
            .first_after(hour)
            .woken_by(&wake_up),
        &[true; 2],
    )
    .await;

    assert_at_most_a_tenth_shorter(&pauses, &[0.0, 3600.0]);
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_interrupts_a_run() {
    let shutdown = CancellationToken::new();
    let running = Periodic::every("test", Duration::from_secs(1)).run(&shutdown, || {
        shutdown.cancel();
        pending::<Result<(), String>>()
    });

    assert!(
        tokio::time::timeout(Duration::from_secs(1), running)
            .await
            .is_ok()
    );
}
