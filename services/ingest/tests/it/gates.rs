//! Commands that open and close contests.

use std::path::Path;

use contests::samples;
use serde_json::json;

use crate::{
    harness::{Environment, HarnessOptions, TIMEOUT, code, vote},
    on_both,
};

on_both! {
    a_gate_closes_and_opens_a_contest,
    closing_a_closed_contest_changes_nothing,
    a_contest_closed_by_hand_stays_closed_when_its_schedule_is_extended,
    closing_a_contest_cancels_a_planned_opening,
    commands_before_the_start_of_a_contest_say_when_it_opens,
    concurrent_gate_commands_are_all_applied,
}

async fn a_gate_closes_and_opens_a_contest(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let gate = |body: serde_json::Value| {
        harness
            .http
            .put(format!("{}/contests/bands/gate", harness.url))
            .json(&body)
    };
    let before = jiff::Timestamp::now();
    let (status, answer) = harness
        .send(gate(json!({ "open": false, "at": "2020-01-01T00:00:00Z" })))
        .await;
    assert_eq!((status, &answer["state"]), (200, &json!("closed")));
    let at: jiff::Timestamp = answer["steps"][0]["at"]
        .as_str()
        .expect("a time")
        .parse()
        .expect("a time");
    assert!(
        at >= before,
        "ballots accepted until now stay accepted: {answer}"
    );
    let (status, answer) = harness.cast("/votes", &vote("late")).await;
    assert_eq!((status, code(&answer)), (409, "contest-not-open"));
    assert_eq!(
        harness
            .send(gate(json!({ "open": true, "at": "2999-01-01T00:00:00Z" })))
            .await
            .1["state"],
        "upcoming"
    );
    assert_eq!(harness.send(gate(json!({ "open": true }))).await.0, 200);
    assert_eq!(harness.cast("/votes", &vote("in time")).await.0, 202);
    // Commands sent to other processes apply too.
    let now = jiff::Timestamp::now();
    let step = contests::gate::GateStep {
        open: false,
        at: now,
    };
    harness
        .context
        .contest_records()
        .change_gate("bands", |gate| gate.add_command(step, now))
        .await
        .unwrap();
    testkit::until("the contest closes", TIMEOUT, async || {
        match harness.try_cast("/votes", &vote("late")).await.0 {
            409 => Ok(()),
            status => Err(format!("still {status}")),
        }
    })
    .await
    .unwrap();
}

async fn closing_a_closed_contest_changes_nothing(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let read_last_change = async || {
        harness
            .context
            .contest_records()
            .read_gate_after("bands", 0)
            .await
            .unwrap()
            .unwrap()
    };
    harness.set_open(false).await;
    let closed = read_last_change().await;
    harness.set_open(false).await;
    let later = json!({ "open": false, "at": "2999-01-01T00:00:00Z" });
    let gate = harness
        .http
        .put(format!("{}/contests/bands/gate", harness.url))
        .json(&later);
    let (status, answer) = harness.send(gate).await;
    assert_eq!(
        (status, &answer["state"], &answer["steps"]),
        (200, &json!("closed"), &json!(closed.gate.steps))
    );
    assert_eq!(read_last_change().await, closed, "standings stay final");
    harness.set_open(true).await;
    assert_eq!(harness.cast("/votes", &vote("in time")).await.0, 202);
}

/// Writes the files of the contests `by-hand` and `on-time`, which close at `end`.
fn write_scheduled_contests(folder: &Path, end: &str) {
    for name in ["by-hand", "on-time"] {
        let text = samples::BANDS.replace("name: bands", &format!("name: {name}"));
        std::fs::write(
            folder.join(format!("{name}.yaml")),
            format!("{text}\nopen: {{to: {end}}}\n"),
        )
        .unwrap();
    }
}

async fn a_contest_closed_by_hand_stays_closed_when_its_schedule_is_extended(
    environment: Environment,
) {
    let directory = tempfile::tempdir().unwrap();
    write_scheduled_contests(directory.path(), "2020-01-01T00:00:00Z");
    let harness = environment
        .start_harness(HarnessOptions::with_folder(directory.path()))
        .await;
    let gate = harness
        .http
        .put(format!("{}/contests/by-hand/gate", harness.url))
        .json(&json!({ "open": false }));
    let (status, answer) = harness.send(gate).await;
    assert_eq!(
        (status, &answer["state"], &answer["steps"][0]["open"]),
        (200, &json!("closed"), &json!(false))
    );
    assert_eq!(harness.cast("/votes/on-time", &vote("late")).await.0, 409);

    write_scheduled_contests(directory.path(), "2999-01-01T00:00:00Z");
    testkit::until(
        "the extended schedule applies",
        TIMEOUT,
        async || match harness.try_cast("/votes/on-time", &vote("in time")).await.0 {
            202 => Ok(()),
            status => Err(format!("still {status}")),
        },
    )
    .await
    .unwrap();
    let (status, answer) = harness.cast("/votes/by-hand", &vote("late")).await;
    assert_eq!((status, code(&answer)), (409, "contest-not-open"));
}

async fn closing_a_contest_cancels_a_planned_opening(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    harness.set_open(false).await;
    let gate = |body: serde_json::Value| {
        harness
            .http
            .put(format!("{}/contests/bands/gate", harness.url))
            .json(&body)
    };
    let (_, planned) = harness
        .send(gate(json!({ "open": true, "at": "2999-01-01T00:00:00Z" })))
        .await;
    assert_eq!(
        (
            &planned["state"],
            planned["steps"].as_array().unwrap().len()
        ),
        (&json!("upcoming"), 2)
    );
    let (_, closed) = harness.send(gate(json!({ "open": false }))).await;
    assert_eq!(
        (&closed["state"], closed["steps"].as_array().unwrap().len()),
        (&json!("closed"), 1)
    );
    assert_eq!(
        closed["removed_steps"],
        json!([{ "open": true, "at": "2999-01-01T00:00:00Z" }])
    );
    assert_eq!(
        harness
            .context
            .contest_records()
            .read_gate("bands")
            .await
            .unwrap()
            .steps
            .len(),
        1,
        "the opening is cancelled"
    );
}

async fn commands_before_the_start_of_a_contest_say_when_it_opens(environment: Environment) {
    let directory = tempfile::tempdir().unwrap();
    let text = samples::BANDS.replace("name: bands", "name: later");
    let file = format!("{text}\nopen: {{from: 2999-01-01T00:00:00Z}}\n");
    std::fs::write(directory.path().join("later.yaml"), file).unwrap();
    let harness = environment
        .start_harness(HarnessOptions::with_folder(directory.path()))
        .await;
    let gate = |body: serde_json::Value| {
        harness
            .http
            .put(format!("{}/contests/later/gate", harness.url))
            .json(&body)
    };
    for command in [
        json!({ "open": true, "at": "2999-02-01T00:00:00Z" }),
        json!({ "open": false }),
    ] {
        let (_, answer) = harness.send(gate(command)).await;
        assert_eq!(
            (&answer["state"], &answer["opens_at"]),
            (&json!("upcoming"), &json!("2999-01-01T00:00:00Z"))
        );
    }
    let (_, answer) = harness
        .send(gate(json!({ "open": false, "at": "2999-01-01T00:00:00Z" })))
        .await;
    assert_eq!(
        (&answer["state"], &answer["opens_at"]),
        (&json!("closed"), &serde_json::Value::Null)
    );
}

async fn concurrent_gate_commands_are_all_applied(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    for year in 2900..2905 {
        // A command cancels only those at or after its own time, so the earliest remains in any order.
        let commands = (1..=6).map(|month| {
            let body = json!({ "open": month > 1, "at": format!("{year}-0{month}-01T00:00:00Z") });
            let put = harness
                .http
                .put(format!("{}/contests/bands/gate", harness.url))
                .json(&body);
            harness.send(put)
        });
        let answers = futures::future::join_all(commands).await;
        assert!(
            answers.iter().all(|(status, _)| *status == 200),
            "{answers:?}"
        );
        let gate = harness
            .context
            .contest_records()
            .read_gate("bands")
            .await
            .unwrap();
        let earliest = format!("{year}-01-01T00:00:00Z").parse().unwrap();
        assert!(
            gate.steps
                .iter()
                .any(|step| !step.open && step.at == earliest),
            "{gate:?}"
        );
        harness.set_open(true).await;
    }
}
