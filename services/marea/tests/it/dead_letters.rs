//! Commands for dead letters, on a real broker.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use messaging::{
    Bus, Message, Route,
    rabbitmq::{Config, RabbitMqBus},
    topology::YAML_MANAGER,
};
use serde_json::json;

use crate::{
    contest::fake::Fake,
    program::{Ran, Up, command, ok},
};

const LETTERS: usize = 150;

async fn publish_dead_letters(url: String) {
    let bus = RabbitMqBus::connect(Config::new(url))
        .await
        .expect("a broker");
    let route = Route::Dead(&YAML_MANAGER, "on purpose".to_owned());
    let letters = (0..LETTERS).map(|n| {
        let (id, kind) = (format!("letter-{n}"), "dev.marea.test.v1".to_owned());
        bus.publish(
            &route,
            Message {
                id,
                kind,
                body: "{}".into(),
                headers: BTreeMap::new(),
            },
        )
    });
    try_join_all(letters).await.expect("published");
}

fn list_ids(up: &Up) -> Vec<String> {
    ok(up.run(&["dead-letter", "list", "--limit", "1000", "-o", "name"]))
        .lines()
        .map(str::to_owned)
        .collect()
}

#[test]
fn a_limit_of_0_lists_all_messages_that_the_server_returns_at_once() {
    let fake = Fake::start(|(what, _), _| {
        let limit = what
            .strip_prefix("GET /dead-letters?limit=")
            .expect("a list")
            .parse::<usize>()
            .expect("a number");
        let time = "2026-01-01T00:00:00Z";
        let letter = |n: usize| json!({ "id": n.to_string(), "kind": "", "queue": "", "reason": "", "time": time, "body": "" });
        (
            200,
            json!((0..limit).map(letter).collect::<Vec<_>>()).to_string(),
        )
    });
    let list = ["dead-letter", "list", "--limit", "0", "-o", "name"];
    let ran: Ran = command(&fake.server)
        .args(list)
        .output()
        .expect("started")
        .into();
    assert_eq!(
        (ran.code, ran.out.lines().count()),
        (0, 1_000),
        "{}",
        ran.err
    );
    assert!(ran.err.contains("there may be more"), "{}", ran.err);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn many_dead_letters_are_dropped_at_once_and_a_missing_one_is_reported() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("marea-dead-letters").await;
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start(&folder.path().join("data"), &["--amqp", &url]);
    publish_dead_letters(url).await;
    assert_eq!(
        ok(up.run(&["dead-letter", "list", "-o", "name"]))
            .lines()
            .count(),
        100
    );
    let mut listed = list_ids(&up);
    assert_eq!(listed.len(), LETTERS);

    let shown = ok(up.run(&["dead-letter", "show", &listed[7]]));
    assert!(
        shown.contains("on purpose") && shown.contains(YAML_MANAGER.name),
        "{shown}"
    );

    // Starts with the last message, so that each request has to pass all others.
    listed.reverse();
    let (kept, dropped) = listed.split_at(20);
    let drop: Vec<&str> = ["dead-letter", "drop"]
        .into_iter()
        .chain(dropped.iter().map(String::as_str))
        .collect();
    assert_eq!(ok(up.run(&drop)).lines().count(), dropped.len());

    let ran = up.run(&["dead-letter", "drop", &kept[0], "absent", &kept[1]]);
    assert!(
        ran.code != 0 && ran.err.contains("dead-letter list"),
        "{}",
        ran.err
    );
    assert_eq!(
        ran.out,
        format!("dropped {}\ndropped {}\n", kept[0], kept[1])
    );
    let mut left = list_ids(&up);
    left.reverse();
    assert_eq!(left, kept[2..]);
}
