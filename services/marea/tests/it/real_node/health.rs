//! Everyday failures of real containers. All run at the same time, so the node is busy.

use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use testkit::{BUSYBOX_IMAGE, TIMED_OUT, until};

use super::{PATIENCE, User, assert_says};
use crate::program::{Ran, ok};

pub async fn check_everyday_failures(user: &User<'_>) {
    tokio::join!(
        Box::pin(a_crash_at_the_start_is_reverted(user)),
        Box::pin(each_cause_is_shown_while_waiting(user)),
        Box::pin(failed_jobs_and_missing_programs_end_early(user)),
        Box::pin(an_eviction_stays_although_the_next_pod_is_ready(user)),
        Box::pin(progress_bars_are_readable(user)),
    );
}

/// Returns a pod that runs a script. `container` and `pod` add or replace fields.
fn script_pod(script: &str, container: &Value, pod: &Value) -> Value {
    let merge = |mut base: Value, more: &Value| {
        more.as_object()
            .into_iter()
            .flatten()
            .for_each(|(key, value)| base[key] = value.clone());
        base
    };
    let main = merge(
        json!({"name": "app", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script]}),
        container,
    );
    merge(
        json!({"terminationGracePeriodSeconds": 1, "containers": [main]}),
        pod,
    )
}

fn plain_pod(script: &str) -> Value {
    script_pod(script, &Value::Null, &Value::Null)
}

fn deployment(name: &str, pod: &Value) -> Value {
    let labels = json!({"app": name});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}})
}

fn job(name: &str, mut pod: Value) -> Value {
    pod["restartPolicy"] = "Never".into();
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
        "spec": {"backoffLimit": 0, "template": {"spec": pod}}})
}

/// Applies an object as a task of the same name.
async fn apply(user: &User<'_>, object: &Value, options: &[&str]) -> Ran {
    let name = object["metadata"]["name"].as_str().expect("a name");
    user.write(format!("{name}.yaml"), object.to_string());
    user.run(&format!("apply -f {name}.yaml --name {name}"), options)
        .await
}

async fn read_status(user: &User<'_>, task: &str) -> Value {
    serde_json::from_str(&user.read_page(&format!("/status/{task}")).await).expect("JSON")
}

/// Waits until the status contains all texts, and returns it.
async fn await_texts(user: &User<'_>, task: &str, texts: &[&str]) -> Value {
    let probe = || async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let status = read_status(user, task).await;
        let whole = status.to_string();
        texts
            .iter()
            .all(|text| whole.contains(text))
            .then_some(status)
            .ok_or(whole)
    };
    until(&format!("{task} shows {texts:?}"), PATIENCE, probe)
        .await
        .expect("in time")
}

/// Returns how the containers of the pods with this label have last ended, as the kubelet reports it.
fn read_terminations(user: &User<'_>, label: &str) -> String {
    let status = ".items[*].status.containerStatuses[*]";
    user.kubectl(&format!(
        "get pods --selector {label} --output jsonpath={{{status}.state.terminated}}{{{status}.lastState.terminated}}"
    ))
}

async fn a_crash_at_the_start_is_reverted(user: &User<'_>) {
    let first = ok(apply(
        user,
        &deployment("shop", &plain_pod("exec sleep 1000")),
        &["--wait"],
    )
    .await);
    assert_says(&first, "DONE");
    // The line is in no manifest, so it can only come from the log.
    let crashing = deployment("shop", &plain_pod("echo no ledger $((6 * 7)); exit 5"));
    // Marea can name only what the kubelet has reported before the deadline, with some time to read the log.
    let probe = || async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let ends = read_terminations(user, "app=shop");
        ends.contains(r#""exitCode":5"#).then_some(()).ok_or(ends)
    };
    let reported = tokio::time::timeout(
        Duration::from_secs(30),
        until("the crash is reported", PATIENCE, probe),
    );
    let options = [
        "--wait",
        "--on-failure",
        "revert",
        "--ready-deadline",
        "45s",
    ];
    let (ran, reported) = tokio::join!(apply(user, &crashing, &options), reported);
    assert!(
        reported.is_ok(),
        "{TIMED_OUT}the kubelet did not report the crash within 30 s"
    );
    assert_eq!(ran.code, 1, "{}{}", ran.out, ran.err);
    for text in ["with code 5", "no ledger 42", "reverted to revision 1"] {
        assert_says(&ran.out, text);
        assert_says(&ran.err, text);
        assert_says(&ok(user.run("status shop", &[]).await), text);
        assert_says(&user.read_page("/tasks/shop").await, text);
    }
    assert!(!ran.err.contains("logs shop"), "{}", ran.err);
    assert_eq!(
        await_texts(user, "shop", &["task.reverted"]).await["health"],
        "healthy"
    );
    assert_says(&ok(user.run("list", &[]).await), "reverted to revision 1");
    assert_says(&user.read_page("/tasks").await, "reverted to revision 1");
    assert!(
        !user.read_page("/status").await.contains("no ledger 42"),
        "a fact contains a line of the log"
    );
    user.delete("shop").await;
}

async fn each_cause_is_shown_while_waiting(user: &User<'_>) {
    let (none, sleep) = (Value::Null, "exec sleep 1000");
    let liveness = json!({"livenessProbe": {"tcpSocket": {"port": 7070}, "periodSeconds": 1}});
    let readiness = json!({"readinessProbe": {"httpGet": {"port": 7071, "path": "/ready"}, "periodSeconds": 1}});
    let mount = json!({"volumeMounts": [{"name": "settings", "mountPath": "/settings"}]});
    let volume = json!({"volumes": [{"name": "settings", "configMap": {"name": "forgotten"}}]});
    let setup = ["sh", "-c", "echo step $((2 + 2)) broke; exit 9"];
    let init =
        json!({"initContainers": [{"name": "setup", "image": BUSYBOX_IMAGE, "command": setup}]});
    let cases: [(&str, Value, &[&str], &[&str]); 5] = [
        (
            "late",
            plain_pod("sleep 8; echo gone $((1 + 1)); exit 4"),
            &["--stable-for", "20s"],
            &["code 4", "gone 2"],
        ),
        (
            "dead",
            script_pod(sleep, &liveness, &none),
            &[],
            &["code 137; the liveness probe on port 7070 is refused"],
        ),
        (
            "unready",
            script_pod(sleep, &readiness, &none),
            &[],
            &["readiness probe `/ready` on port 7071 is refused"],
        ),
        (
            "unmounted",
            script_pod(sleep, &mount, &volume),
            &[],
            &["the ConfigMap `forgotten` does not exist"],
        ),
        (
            "unprepared",
            script_pod(sleep, &none, &init),
            &[],
            &["container `setup`: exited", "code 9", "step 4 broke"],
        ),
    ];
    let checks = cases.iter().map(async |(name, pod, options, texts)| {
        ok(apply(user, &deployment(name, pod), options).await);
        let status = await_texts(user, name, texts).await;
        assert_eq!(status["state"], "APPLYING_IN_CLUSTER", "{status}");
        // The same objects again, whenever the container happens to run.
        let ran = apply(
            user,
            &deployment(name, pod),
            &[options, &["--wait", "--ready-deadline", "15s"][..]].concat(),
        )
        .await;
        assert_eq!(ran.code, 1, "{}{}", ran.out, ran.err);
        texts.iter().for_each(|text| assert_says(&ran.err, text));
        user.delete(name).await;
    });
    join_all(checks).await;
}

async fn failed_jobs_and_missing_programs_end_early(user: &User<'_>) {
    let limit = json!({"resources": {"limits": {"memory": "32Mi"}}});
    let absent = script_pod("", &json!({"command": ["/opt/absent"]}), &Value::Null);
    let cases: [(Value, &[&str]); 3] = [
        (
            job("import", plain_pod("echo bad line $((3 * 4)) >&2; exit 6")),
            &["exited with code 6", "bad line 12"],
        ),
        (
            job(
                "hungry",
                script_pod("a=1; while :; do a=$a$a; done", &limit, &Value::Null),
            ),
            &["memory limit of 32Mi"],
        ),
        (
            deployment("absent", &absent),
            &["the program `/opt/absent` does not exist in the image"],
        ),
    ];
    let checks = cases.iter().map(async |(object, texts)| {
        // The test gives up long before the deadline.
        let ran = apply(user, object, &["--wait", "--ready-deadline", "1h"]).await;
        assert_eq!(ran.code, 1, "{}{}", ran.out, ran.err);
        // On a busy node, containerd may report the exit without its cause. Then Marea must say what the kubelet says.
        let ends = read_terminations(
            user,
            &format!(
                "job-name={}",
                object["metadata"]["name"].as_str().expect("a name")
            ),
        );
        let has_no_cause = ends.contains(r#""exitCode":137"#) && !ends.contains("OOMKilled");
        let texts = if has_no_cause {
            &["exited with code 137"]
        } else {
            *texts
        };
        texts.iter().for_each(|text| assert_says(&ran.err, text));
        user.delete(object["metadata"]["name"].as_str().expect("a name"))
            .await;
    });
    join_all(checks).await;
}

async fn an_eviction_stays_although_the_next_pod_is_ready(user: &User<'_>) {
    let mount = json!({"volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}]});
    let volume = json!({"volumes": [{"name": "scratch", "emptyDir": {"sizeLimit": "2Mi"}}]});
    let script = "sleep 15; head -c 5000000 /dev/zero >/scratch/big; exec sleep 1000";
    ok(apply(
        user,
        &deployment("spill", &script_pod(script, &mount, &volume)),
        &["--wait", "--stable-for", "1s"],
    )
    .await);
    let status = await_texts(
        user,
        "spill",
        &["ready 1/1: a pod was evicted", "scratch", "2Mi"],
    )
    .await;
    assert_eq!(
        (&status["state"], &status["health"]),
        (&json!("DONE"), &json!("degraded")),
        "{status}"
    );
    let corrected = deployment("spill", &script_pod("exec sleep 1000", &mount, &volume));
    ok(apply(user, &corrected, &["--wait", "--ready-deadline", "2m"]).await);
    user.delete("spill").await;
}

async fn progress_bars_are_readable(user: &User<'_>) {
    ok(apply(
        user,
        &job(
            "bar",
            plain_pod(r"printf '1/3\r2/3\r\033[1m3/3\033[0m\nend\n'"),
        ),
        &["--wait"],
    )
    .await);
    assert_eq!(ok(user.run("logs bar", &[]).await), "1/3\n2/3\n3/3\nend\n");
}
