//! What a command takes over from earlier ones: neither the results of hooks nor missed deadlines.

use apply_engine::{Session, Verdict, WriteRules};
use jiff::Timestamp;
use serde_json::json;
use task_model::Options;

use crate::harness::{Harness, deployment, job};

fn begin_command(harness: &Harness, is_revert: bool) -> Session {
    let rules = WriteRules::new(&Options::default(), Timestamp::now(), is_revert);
    harness.session().with_rules(rules)
}

pub async fn a_hook_runs_once_for_each_command_with_files(harness: Harness) {
    let mut hook = job("schema", "example/a:1");
    hook["metadata"]["annotations"] = json!({"argocd.argoproj.io/hook": "Sync"});
    let rendered = harness.rendered([hook]);

    let mut uids = vec![];
    for is_revert in [false, false, true] {
        let command = begin_command(&harness, is_revert);
        for _ in 0..2 {
            command.apply(&rendered).await.unwrap();
            harness.await_healthy(&rendered).await;
            let live = harness.get("/apis/batch/v1", "jobs/schema").await.unwrap();
            uids.push(live["metadata"]["uid"].clone());
        }
    }

    let runs: Vec<_> = uids.chunk_by(|a, b| a == b).map(<[_]>::len).collect();
    assert_eq!(runs, [2, 4], "{uids:?}");
}

pub async fn a_deadline_that_an_unchanged_deployment_missed_earlier_does_not_fail_a_command(
    harness: Harness,
) {
    let mut broken = deployment("web", Some(1));
    broken["spec"]["progressDeadlineSeconds"] = json!(4);
    broken["spec"]["template"]["metadata"]["annotations"] =
        json!({"sandbox.marea.dev/outcome": "ImagePullBackOff"});
    let rendered = harness.rendered([broken]);
    let has_failed = |verdict: &Verdict| matches!(verdict, Verdict::Failed(_));

    let first = begin_command(&harness, false);
    first.apply(&rendered).await.unwrap();
    harness
        .await_verdict(&rendered, |seen| has_failed(&seen.verdict))
        .await;
    assert!(has_failed(&first.check(&rendered).await.unwrap().verdict));

    let second = begin_command(&harness, false);
    let applied = second.apply(&rendered).await.unwrap().observation;
    for seen in [applied, second.check(&rendered).await.unwrap()] {
        assert!(matches!(seen.verdict, Verdict::Pending(_)), "{seen:?}");
    }
}
