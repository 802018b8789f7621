//! Containers that crash, or have to stay up.

use jiff::{SignedDuration, Timestamp};
use task_model::{Options, State, record::Ending};

use crate::world::{World, codes, deadline, deployment};

#[tokio::test]
async fn the_last_lines_are_in_no_outcome_and_are_deleted_with_the_task() {
    let world = World::start().await;
    world
        .submit_revision(1, deadline(5), &[deployment("x", "CrashLoopBackOff")])
        .await;
    let outcome = world.wait_for_outcome(1).await;
    assert!(
        outcome.problems[0].message.ends_with("with code 1"),
        "{:?}",
        outcome.problems
    );
    let read_excerpts = async || {
        world
            .context
            .records
            .log_excerpts()
            .read(&world.key)
            .await
            .unwrap()
            .excerpts
    };
    let last_line = read_excerpts().await[0].lines.last().unwrap().clone();
    assert_eq!(last_line, "simulated: ended with exit code 1 (Error)");
    assert!(!format!("{outcome:?}{:?}", world.facts("task.progress")).contains(&last_line));
    world.delete_task(2).await;
    world.wait_for_state(2, State::RolledBack).await;
    assert_eq!(read_excerpts().await, []);
}

#[tokio::test]
async fn ready_containers_get_their_stable_time_beyond_the_deadline() {
    let (world, began) = (World::start().await, Timestamp::now());
    world
        .submit_revision(
            1,
            Options {
                stable_for_seconds: Some(9),
                ..deadline(8)
            },
            &[deployment("x", "")],
        )
        .await;
    let outcome = world.wait_for_outcome(1).await;
    assert_eq!(outcome.ending, Ending::Applied, "{:?}", outcome.problems);
    assert!(outcome.time.duration_since(began) >= SignedDuration::from_secs(9));
}

#[tokio::test]
async fn an_invalid_image_name_fails_in_the_sandbox_too() {
    let (world, mut object) = (World::start().await, deployment("x", ""));
    object["spec"]["template"]["spec"]["containers"][0]["image"] = "Shop:".into();
    world
        .submit_revision(1, Options::default(), &[object])
        .await;
    let outcome = world.wait_for_outcome(1).await;
    assert_eq!(codes(&outcome.problems), ["not_healthy"]);
    assert!(
        outcome.problems[0].message.starts_with("InvalidImageName "),
        "{:?}",
        outcome.problems
    );
}
