//! Asks the stores, and Prometheus, about the members of the stores.

use serde_json::Value;

use crate::user::{User, await_ok, run};

async fn run_in_pod(user: &User, pod: &str, words: &str) -> Result<String, String> {
    run(user.command(
        "kubectl",
        &format!("--namespace marea exec {pod} -- {words}"),
    ))
    .await
    .into_result()
}

/// The variables of a running pod may have an older password.
async fn read_password(user: &User) -> String {
    user.kubectl("get secret stores -o go-template={{.data.password|base64decode}}")
        .await
}

pub async fn ask_redis(user: &User, pod: &str, command: &str) -> Result<String, String> {
    run_in_pod(
        user,
        pod,
        &format!("valkey-cli -e -a {} {command}", read_password(user).await),
    )
    .await
}

pub async fn ask_mongodb(user: &User, expression: &str) -> Result<String, String> {
    let login = format!("--username marea --password {}", read_password(user).await);
    run_in_pod(
        user,
        "mongodb-1",
        &format!("mongosh --quiet admin {login} --eval {expression}"),
    )
    .await
}

pub async fn list_quorum_queues(user: &User, column: &str) -> Result<Vec<Value>, String> {
    let command = format!("rabbitmqctl --quiet list_queues name type {column} --formatter json");
    let listed = run_in_pod(user, "rabbitmq-1", &command).await?;

    let mut queues: Vec<Value> =
        serde_json::from_str(&listed).map_err(|e| format!("{e}: {listed}"))?;
    queues.retain(|queue| queue["type"] != "classic");
    Ok(queues)
}

/// Returns the pods of the masters. Fails unless there are three, each with a replica that has its data.
pub async fn list_redis_masters(user: &User) -> Result<Vec<String>, String> {
    let mut masters = vec![];
    for pod in user.list_pods("redis").await {
        let info = ask_redis(user, &pod, "info replication").await?;
        if info.contains("role:master") && info.contains("state=online") {
            masters.push(pod);
        }
    }

    if masters.len() == 3 {
        Ok(masters)
    } else {
        Err(format!("only {masters:?} have a replica"))
    }
}

pub async fn await_all_members(user: &User) {
    for (store, members) in [("rabbitmq", 3), ("redis", 6), ("mongodb", 3)] {
        let ready = format!("jsonpath={{.status.readyReplicas}}={members}");
        user.kubectl(&format!(
            "wait statefulset/{store} --for {ready} --timeout 15m"
        ))
        .await;
    }

    await_ok("each queue runs on three nodes", async || {
        let queues = list_quorum_queues(user, "online").await?;
        let are_complete = queues.iter().all(|queue| {
            queue["online"]
                .as_array()
                .is_some_and(|nodes| nodes.len() == 3)
        });
        if are_complete && !queues.is_empty() {
            Ok(())
        } else {
            Err(Value::from(queues).to_string())
        }
    })
    .await;

    await_ok("Redis has three masters with replicas", async || {
        list_redis_masters(user).await
    })
    .await;

    await_ok("MongoDB has a primary and two secondaries", async || {
        let states = ask_mongodb(
            user,
            "rs.status().members.map(member=>member.stateStr).sort().join()",
        )
        .await?;
        if states.contains("PRIMARY,SECONDARY,SECONDARY") {
            Ok(())
        } else {
            Err(states)
        }
    })
    .await;
}

/// Waits until a query without spaces has a value.
pub async fn await_metric(user: &User, query: &str, value: u32) {
    let command =
        format!("wget -q -O - --post-data query={query} http://127.0.0.1:9090/api/v1/query");

    await_ok(&format!("{query} is {value}"), async || {
        let answer = run_in_pod(user, "deployment/prometheus", &command).await?;
        if answer.contains(&format!(",\"{value}\"]")) {
            Ok(())
        } else {
            Err(answer)
        }
    })
    .await;
}
