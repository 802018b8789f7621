//! Stores that forget or refuse: `marea up` with one real server, on which an operator acts.

use std::time::{Duration, Instant};

use messaging::topology::{BALLOTS_EXCHANGE, TASKS_EXCHANGE, VOTES, YAML_MANAGER};
use serde_json::{Value, json};
use testkit::{Mongo, RabbitMq, RedisServer, Service, TIMED_OUT, http, until};

use crate::{
    deadlines::{assert_no_late_ballots, send_in_time},
    program::{CONFIG, Ran, command, folder, ok},
};

const TIMEOUT: Duration = Duration::from_secs(120);
/// Time within which the manual says that a deleted queue or binding is back.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(10);

/// `marea up`, with its log in a file.
struct Marea(Service);

impl Marea {
    async fn start(flags: &[&str]) -> Self {
        // One queue of votes to delete, one to unbind, and one that stays.
        let queues = [("MAREA_VOTES_QUEUES", "3"), ("MAREA_OTHER_QUEUES", "1")];
        let service = Service::start_command(
            "marea",
            &[&["up", "--data", "data"], flags].concat(),
            &queues,
        );
        service.await_ready().await;
        Self(service)
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        command(self.0.url())
            .args(arguments)
            .output()
            .expect("started")
            .into()
    }

    async fn read_text(&self, path: &str) -> Result<String, String> {
        let answer = http()
            .get(format!("{}{path}", self.0.url()))
            .send()
            .await
            .map_err(|error| error.to_string())?;
        answer.text().await.map_err(|error| error.to_string())
    }

    async fn wait_for_text(&self, path: &str, expected: &str) {
        let read = async || {
            self.read_text(path).await.and_then(|text| {
                if text.contains(expected) {
                    Ok(())
                } else {
                    Err(text)
                }
            })
        };
        until(expected, TIMEOUT, read)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.0.process().tail()));
    }

    /// Waits for standings with these numbers of counted and lost ballots.
    async fn wait_for_standings(&self, counted: u64, lost: u64) -> Value {
        let read = async || {
            let text = self.read_text("/contests/bands/standings").await?;
            let standings: Value =
                serde_json::from_str(&text).map_err(|error| error.to_string())?;
            let is_expected = standings["totals"]["counted"] == counted
                && standings["lost"].as_u64().unwrap_or(0) == lost;
            if is_expected {
                Ok(standings)
            } else {
                Err(text)
            }
        };
        until("the standings", TIMEOUT, read)
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.0.process().tail()))
    }

    /// Sends votes one after the other, and returns how many got a 202.
    async fn vote(&self, votes: u64) -> u64 {
        let mut accepted = 0;
        for _ in 0..votes {
            let ballot = json!({"name": "Alux", "album": "Leyenda", "year": 1989, "rank": 5});
            let request = http()
                .post(format!("{}/votes/bands", self.0.url()))
                .json(&ballot);
            accepted += u64::from(send_in_time(request).await.status() == 202);
        }
        accepted
    }

    fn assert_logged(&self, words: &[&str]) {
        let log = std::fs::read_to_string(self.0.process().log()).expect("it has a log");
        assert!(
            log.lines()
                .any(|line| words.iter().all(|word| line.contains(word))),
            "{words:?} is not in {log}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn deleted_queues_and_bindings_return_and_no_vote_or_task_is_lost() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    let marea = Marea::start(&["--amqp", &broker.create_vhost("marea-deleted").await]).await;
    let operator = broker.operate("marea-deleted");
    operator
        .bind_own_queue(BALLOTS_EXCHANGE, "votes.bands.#")
        .await
        .expect("bound");
    assert_eq!(marea.vote(8).await, 8);
    marea.wait_for_standings(8, 0).await;

    let [deleted, unbound] = [1, 2].map(|index| VOTES.member_name(index));
    operator.delete_queue(&deleted).await.expect("deleted");
    operator
        .delete_bindings(BALLOTS_EXCHANGE, &unbound)
        .await
        .expect("deleted");
    operator
        .delete_bindings(TASKS_EXCHANGE, YAML_MANAGER.name)
        .await
        .expect("deleted");
    let began = Instant::now();
    let (_folder, shop) = folder("shop", CONFIG);
    ok(marea.run(&["apply", "-f", &shop]));
    for (exchange, queue) in [
        (BALLOTS_EXCHANGE, &*deleted),
        (BALLOTS_EXCHANGE, &unbound),
        (TASKS_EXCHANGE, YAML_MANAGER.name),
    ] {
        let find_key = async || {
            operator
                .list_bindings(exchange, queue)
                .await?
                .pop()
                .ok_or("not bound".to_owned())
        };
        until("the binding is back", TIMEOUT, find_key)
            .await
            .expect("in time");
    }
    assert!(
        began.elapsed() < RESTORE_TIMEOUT,
        "{TIMED_OUT}back after {:?}",
        began.elapsed()
    );
    assert_eq!(marea.vote(8).await, 8);
    marea.wait_for_standings(16, 0).await;
    marea
        .wait_for_text("/status/shop", "\"state\":\"DONE\"")
        .await;
    marea.assert_logged(&["queue was missing", &deleted]);
    marea.assert_logged(&["binding was missing", &unbound]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn ballots_that_a_restore_removes_are_lost_until_an_organizer_accepts_it() {
    let Some(mongo) = Mongo::start().await else {
        return;
    };
    let marea = Marea::start(&["--mongo", &mongo.url("marea")]).await;
    assert_eq!(marea.vote(20).await, 20);
    marea.wait_for_standings(20, 0).await;
    let snapshot = mongo.take_snapshot();
    // After these elections, the driver takes the restored server for an outdated primary.
    for counted in [30, 40] {
        mongo.restart().await;
        assert_eq!(marea.vote(10).await, 10);
        marea.wait_for_standings(counted, 0).await;
    }
    mongo.restore_snapshot(&snapshot).await;
    assert_eq!(marea.vote(5).await, 5);
    ok(marea.run(&["contest", "close", "bands"]));
    let standings = marea.wait_for_standings(25, 20).await;
    assert_eq!(
        (&standings["final"], &standings["settled"]),
        (&json!(false), &json!(false)),
        "{standings}"
    );
    marea
        .wait_for_text(
            "/system/flow",
            "The contest bands has lost 20 accepted ballots",
        )
        .await;
    marea
        .wait_for_text("/metrics", "tally_lost_ballots{contest=\"bands\"} 20")
        .await;
    let verified = marea.run(&["contest", "verify", "bands"]);
    assert!(
        verified.code == 1 && verified.err.contains("20 ballots are lost"),
        "{}",
        verified.err
    );

    let other = http()
        .put(format!("{}/contests/bands/loss", marea.0.url()))
        .json(&json!({"lost": 19}))
        .send()
        .await;
    assert_eq!(other.expect("answered").status(), 409);
    assert_eq!(
        marea.run(&["contest", "accept-loss", "bands"]).code,
        2,
        "it needs consent"
    );
    ok(marea.run(&["contest", "accept-loss", "bands", "--yes"]));
    marea
        .wait_for_text("/contests/bands/standings", "\"final\":true")
        .await;
    assert_eq!(
        marea.wait_for_standings(25, 20).await["loss_accepted"],
        true
    );
    assert!(ok(marea.run(&["audit-log"])).contains("20 of 45 ballots"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn tally_counts_on_exactly_once_after_its_database_was_dropped() {
    let Some(mongo) = Mongo::shared().await else {
        return;
    };
    let database = format!("dropped-{}", std::process::id());
    let marea = Marea::start(&["--mongo", &mongo.url(&database)]).await;
    assert_eq!(marea.vote(7).await, 7);
    marea.wait_for_standings(7, 0).await;
    mongo.drop_database(&database).await;
    for _ in 0..2 {
        // Only an index tells that the second one is the same.
        ok(marea.run(&[
            "vote",
            "bands",
            "name=Alux",
            "album=Alto",
            "year=1981",
            "rank=5",
            "--id",
            "once",
        ]));
    }
    marea.wait_for_standings(1, 7).await;
    assert_no_late_ballots(marea.0.url()).await;
    marea
        .wait_for_text("/contests/bands/audit", "\"duplicate\":1")
        .await;
    assert_eq!(marea.wait_for_standings(1, 7).await["settled"], false);
    marea.assert_logged(&["emptied or replaced"]);

    marea.0.process().terminate();
    marea
        .0
        .process()
        .await_end(TIMEOUT)
        .await
        .expect("it stops");
    marea.0.process().restart();
    assert_eq!(marea.wait_for_standings(1, 7).await["settled"], false);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_full_redis_is_named_and_loses_no_vote() {
    let Some(redis) = RedisServer::start().await else {
        return;
    };
    let marea = Marea::start(&["--redis", &format!("redis://127.0.0.1:{}", redis.port())]).await;
    redis
        .ask(&["CONFIG", "SET", "maxmemory", "1"])
        .await
        .expect("set");
    assert_eq!(marea.vote(3).await, 3);
    marea
        .wait_for_text("/system/flow", "Redis refuses writes")
        .await;
    marea
        .wait_for_text(
            "/metrics",
            "marea_dependency_refuses_writes{dependency=\"tallies\"} 1",
        )
        .await;
    let doctor = marea.run(&["doctor"]);
    assert!(
        doctor.code == 1 && doctor.out.contains("FAIL  writes   Redis refuses writes"),
        "{}",
        doctor.out
    );
    assert!(doctor.out.contains("maxmemory"), "{}", doctor.out);

    redis
        .ask(&["CONFIG", "SET", "maxmemory", "0"])
        .await
        .expect("set");
    marea.wait_for_standings(3, 0).await;
    marea
        .wait_for_text(
            "/metrics",
            "marea_dependency_refuses_writes{dependency=\"tallies\"} 0",
        )
        .await;
}
