use task_model::{Health, ObjectRef, ObjectStatus, Problem};

use super::summarize;
use crate::{Verdict, health::WAITING};

fn status(health: Health, reason: &str) -> ObjectStatus {
    let [namespace, api_version, kind, name] =
        ["shop", "batch/v1", "Job", "split"].map(str::to_owned);
    let object = ObjectRef {
        namespace,
        api_version,
        kind,
        name,
    };
    ObjectStatus {
        object,
        health,
        reason: reason.to_owned(),
        message: String::new(),
        since: None,
    }
}

#[test]
fn the_summary_is_a_sentence_for_one_object_and_for_several() {
    let (healthy, running) = (
        status(Health::Healthy, ""),
        status(Health::Progressing, "Running"),
    );
    let (waiting, unready) = (
        status(Health::Progressing, WAITING),
        Problem::error("not_ready_in_time", "ready 0/1"),
    );
    let still_run = "2 of 3 objects still run, and 1 waits for others: Jobs have no deadline";
    let cases = [
        (vec![&healthy], Verdict::Healthy, "the object is healthy"),
        (
            vec![&healthy, &healthy],
            Verdict::Healthy,
            "all 2 objects are healthy",
        ),
        (
            vec![&healthy, &running],
            Verdict::Pending(vec![unready.clone()]),
            "1 of 2 objects is not ready yet",
        ),
        (
            vec![&running, &running],
            Verdict::Pending(vec![unready.clone(), unready]),
            "2 of 2 objects are not ready yet",
        ),
        (
            vec![&running],
            Verdict::Pending(vec![]),
            "1 of 1 object still runs: Jobs have no deadline",
        ),
        (
            vec![&running, &running, &waiting],
            Verdict::Pending(vec![]),
            still_run,
        ),
    ];
    for (objects, verdict, expected) in cases {
        let objects: Vec<_> = objects.into_iter().cloned().collect();
        assert_eq!(summarize(&objects, &verdict), expected);
    }
}
