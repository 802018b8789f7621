//! The engine over an API server with faults.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use apply_engine::{Engine, Limits, SendDeadline, StepError};
use kube::{Client, client::ClientBuilder};
use sandbox::{
    Options, Sandbox,
    faults::{FaultLayer, Faults},
};
use serde_json::json;
use task_model::{Rendered, annotations, record::RenderedObject};
use testkit::{HANG_TIMEOUT, assert_in_time};

use crate::harness::{config_map, task};

fn rendered(task: &apply_engine::Task, n: usize) -> Rendered {
    let object = |i: usize| {
        let mut manifest = config_map(&format!("map-{i}"), "1");
        manifest["metadata"]["namespace"] = json!("default");
        manifest["metadata"]["labels"] =
            json!({annotations::TASK: task.key.id, annotations::TENANT: "local"});
        RenderedObject {
            manifest,
            file: String::new(),
            document: 0,
            line: 0,
        }
    };
    Rendered {
        objects: (0..n).map(object).collect(),
        ..Rendered::default()
    }
}

fn faulty(faults: Faults) -> Client {
    let sandbox = Sandbox::new(Options::default());
    ClientBuilder::new(sandbox.service(), "default")
        .with_layer(&FaultLayer::new(faults))
        .build()
}

fn engine(client: Client) -> Engine {
    Engine::new(
        client,
        Limits {
            request_timeout: Duration::from_millis(300),
            ..Limits::default()
        },
    )
}

#[tokio::test]
async fn temporary_faults_are_retried_and_writes_take_effect_once() {
    for seed in 0..5 {
        let faults = Faults {
            seed,
            too_many_requests: 0.02,
            internal_error: 0.1,
            time_out: 0.05,
            reset_before: 0.1,
            reset_after: 0.1,
            hang: Duration::from_secs(5),
            ..Faults::default()
        };
        let task = task("stormy");
        let session = engine(faulty(faults)).session(
            task.clone(),
            None,
            SendDeadline::unlimited(),
            HANG_TIMEOUT,
        );
        let applied = session
            .apply(&rendered(&task, 30))
            .await
            .unwrap_or_else(|stop| panic!("seed {seed}: {stop:?}"));
        assert_eq!(
            applied.observation.verdict,
            apply_engine::Verdict::Healthy,
            "seed {seed}"
        );
    }
}

#[tokio::test]
async fn an_outage_ends_the_apply_at_its_deadline_and_allows_a_later_retry() {
    let client = faulty(Faults {
        internal_error: 1.0,
        ..Faults::default()
    });
    let task = task("stormy");
    let session = engine(client).session(
        task.clone(),
        None,
        SendDeadline::unlimited(),
        Duration::from_millis(500),
    );
    let began = Instant::now();
    let stopped = session.apply(&rendered(&task, 3)).await;
    assert!(matches!(stopped, Err(StepError::Later(_))), "{stopped:?}");
    assert_in_time("the apply", began.elapsed(), Duration::from_secs(5));
}

#[tokio::test]
async fn nothing_is_sent_with_an_invalid_service_account() {
    let sent = Arc::new(AtomicUsize::new(0));
    let (counted, client) = (sent.clone(), faulty(Faults::default()));
    let service = tower::service_fn(move |request: http::Request<kube::client::Body>| {
        counted.fetch_add(1, Ordering::SeqCst);
        let client = client.clone();
        async move { client.send(request).await }
    });
    let engine = engine(Client::new(service, "default"));
    let task = task("nobody");
    for account in [
        "",
        " ",
        "system:serviceaccount:a:b\nc",
        "system:serviceaccount:a:é",
    ] {
        let session = engine.session(
            task.clone(),
            Some(account),
            SendDeadline::unlimited(),
            Duration::from_secs(5),
        );
        let stopped = session
            .apply(&Rendered {
                make_namespaces: true,
                ..rendered(&task, 3)
            })
            .await;
        let Err(StepError::Failed(problems)) = stopped else {
            panic!("{account:?}: {stopped:?}")
        };
        assert_eq!(problems[0].code, "invalid_service_account", "{account:?}");
        assert!(
            matches!(
                session.check(&rendered(&task, 3)).await,
                Err(StepError::Failed(_))
            ),
            "{account:?}"
        );
    }
    assert_eq!(sent.load(Ordering::SeqCst), 0);
}

#[tokio::test]
async fn nothing_is_sent_after_the_lease_ended() {
    let client = faulty(Faults::default());
    let task = task("late");
    let until = SendDeadline::unlimited();
    let session = engine(client).session(task.clone(), None, until.clone(), Duration::from_secs(5));
    until.expire();
    let stopped = session.apply(&rendered(&task, 3)).await;
    assert!(matches!(stopped, Err(StepError::LeaseEnds)), "{stopped:?}");
}
