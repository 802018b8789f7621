//! Clients see only durable state, because they may act on it before a crash.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::{StreamExt as _, TryStreamExt as _};
use http::Method;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api,
    api::{WatchEvent, WatchParams},
};
use sandbox::{Clock, Error, Journal, ObjectChange, Options, Sandbox};
use serde_json::{Value, json};
use tokio::{sync::watch, time::timeout};

use crate::caller::Caller;

/// A journal that blocks while it is closed.
struct BlockingJournal {
    open: watch::Sender<bool>,
    append_calls: watch::Sender<u32>,
}

#[async_trait]
impl Journal for BlockingJournal {
    async fn append(&self, _: &[ObjectChange]) -> Result<(), Error> {
        self.append_calls
            .send_modify(|append_calls| *append_calls += 1);
        self.open
            .subscribe()
            .wait_for(|open| *open)
            .await
            .map(drop)
            .map_err(|e| Error(e.to_string()))
    }
}

impl BlockingJournal {
    fn set_open(&self, open: bool) {
        self.open.send_replace(open);
    }

    /// Starts a write, and returns once the journal blocks it.
    async fn start_blocked_write(
        &self,
        write: impl Future<Output = (u16, Value)> + Send + 'static,
    ) {
        self.set_open(false);
        let mut append_calls = self.append_calls.subscribe();
        append_calls.mark_unchanged();
        tokio::spawn(write);
        append_calls.changed().await.expect("the journal is there");
    }
}

/// Checks that a response does not arrive. The paused clock moves only when nothing else is left to do.
async fn is_blocked<T>(answer: impl Future<Output = T>) -> bool {
    timeout(Duration::from_secs(1), answer).await.is_err()
}

fn start_cluster() -> (Arc<BlockingJournal>, Sandbox, Caller) {
    let journal = Arc::new(BlockingJournal {
        open: watch::Sender::new(true),
        append_calls: watch::Sender::new(0),
    });
    let clock = Clock::Manual("2026-01-02T03:04:05Z".parse().unwrap());
    let sandbox = Sandbox::new(Options {
        clock,
        journal: Some(journal.clone()),
        ..Options::default()
    });
    let caller = Caller {
        client: sandbox.client(),
        namespace: "default".to_owned(),
    };
    (journal, sandbox, caller)
}

#[tokio::test(start_paused = true)]
async fn changes_are_visible_only_when_durable() {
    let (journal, sandbox, caller) = start_cluster();
    caller
        .apply("one", "ConfigMap", "a", &json!({"data": {"k": "1"}}))
        .await;
    let api = Api::<ConfigMap>::namespaced(sandbox.client(), "default");
    let writer = caller.clone();
    journal
        .start_blocked_write(async move {
            writer
                .apply("one", "ConfigMap", "a", &json!({"data": {"k": "2"}}))
                .await
        })
        .await;
    assert!(
        is_blocked(caller.get("ConfigMap", "a")).await,
        "a read must not show what a crash would undo"
    );
    assert!(
        is_blocked(caller.list("ConfigMap", "")).await,
        "nor must a list"
    );
    assert!(
        is_blocked(caller.apply("one", "ConfigMap", "a", &json!({"data": {"k": "2"}}))).await,
        "nor must an apply without changes"
    );
    assert_eq!(
        caller.get("ConfigMap", "b").await.0,
        404,
        "requests for other objects need not wait"
    );
    let mut events = api
        .watch(&WatchParams::default(), "0")
        .await
        .unwrap()
        .boxed();
    let Some(WatchEvent::Added(map)) = events.try_next().await.unwrap() else {
        panic!("what is durable")
    };
    assert_eq!(map.data.unwrap()["k"], "1");
    assert!(
        is_blocked(events.try_next()).await,
        "a watch must not show what a crash would undo"
    );
    journal.set_open(true);
    let Some(WatchEvent::Modified(map)) = events.try_next().await.unwrap() else {
        panic!("the change")
    };
    assert_eq!(map.data.unwrap()["k"], "2");
    assert_eq!(caller.get("ConfigMap", "a").await.1["data"]["k"], "2");
}

#[tokio::test(start_paused = true)]
async fn deletions_are_visible_only_when_durable() {
    let (journal, _sandbox, caller) = start_cluster();
    caller
        .apply("one", "ConfigMap", "a", &json!({"data": {"k": "1"}}))
        .await;
    let (writer, path) = (caller.clone(), "/api/v1/namespaces/default/configmaps/a");
    journal
        .start_blocked_write(
            async move { writer.send(Method::DELETE, path, "", &Value::Null).await },
        )
        .await;
    assert!(is_blocked(caller.get("ConfigMap", "a")).await);
    assert!(
        is_blocked(caller.send(Method::DELETE, path, "", &Value::Null)).await,
        "not even a 404 of a second DELETE"
    );
    journal.set_open(true);
    assert_eq!(caller.get("ConfigMap", "a").await.0, 404);
}

#[tokio::test(start_paused = true)]
async fn changes_by_controllers_are_visible_only_when_durable() {
    let (journal, sandbox, caller) = start_cluster();
    let job = json!({"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}}});
    caller.apply("one", "Job", "j", &job).await;
    let clock_driver = sandbox.clone();
    journal
        .start_blocked_write(async move {
            clock_driver.advance(Duration::from_secs(60)).await;
            (0, Value::Null)
        })
        .await;
    assert!(is_blocked(caller.get("Job", "j")).await);
    journal.set_open(true);
    let ended = async || loop {
        let (_, job) = caller.get("Job", "j").await;
        if job["status"]["succeeded"] == 1 {
            return;
        }
        tokio::task::yield_now().await;
    };
    assert!(!is_blocked(ended()).await);
}
