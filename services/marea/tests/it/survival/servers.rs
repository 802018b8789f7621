//! `marea up` over a real broker, Redis Cluster and blob storage, killed between its commands.

use std::{path::Path, time::Duration};

use client::{Client, Upload};
use futures::future::{join_all, try_join_all};
use task_model::{Health, Revision, State};
use testkit::{Process, RabbitMq, RedisCluster, S3, free_port, http, until};

use crate::{
    line::manifests::{config, job},
    program::{FEW_QUEUES, command},
};

const TIMEOUT: Duration = Duration::from_secs(120);
const TASKS: usize = 12;

/// `marea up` over real servers. Its cluster is the sandbox, in the data folder.
struct UpOverServers {
    process: Process,
    url: String,
}

impl UpOverServers {
    fn start(data: &Path, parts: &[String]) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        let mut command = command("");
        command
            .args(["up", "--listen", &address, "--data"])
            .arg(data)
            .args(parts)
            .envs(FEW_QUEUES);
        let process = Process::start("marea up", command, &data.with_extension("log"));
        Self {
            process,
            url: format!("http://{address}"),
        }
    }

    async fn ready(&self) {
        let (http, url) = (http(), format!("{}/readyz", self.url));
        let look = || async { http.get(&url).send().await?.error_for_status().map(drop) };
        self.process.await_ready(TIMEOUT, look).await;
    }

    async fn reaches(&self, client: &Client, id: &str, revision: Revision, state: State) {
        let look = || async {
            let status = client.get_status(id).await.map_err(|e| e.to_string())?;
            let is = status.desired_revision == revision
                && status.state == state
                && status.health == Health::Healthy;
            if is {
                Ok(())
            } else {
                Err(format!("{status:#?}"))
            }
        };
        until(id, TIMEOUT, look)
            .await
            .unwrap_or_else(|e| panic!("{e}\n{}", self.process.tail()));
    }
}

async fn submit(client: &Client, name: String) -> Result<String, client::Error> {
    let files = vec![
        config(&format!("{name}-map"), "1"),
        job(&format!("{name}-job")),
    ];
    let upload = Upload {
        files,
        name: Some(name.parse().expect("a name")),
        ..Upload::default()
    };
    client
        .submit_task(&upload)
        .await
        .map(|taken| taken.id.to_string())
}

/// Creates tasks and deletes some of them, with a SIGKILL while each step is under way.
async fn run_tasks(name: &str, broker: &RabbitMq, redis: &RedisCluster, blobs: Vec<String>) {
    let folder = tempfile::tempdir().expect("a folder");
    let mut parts = vec![
        "--amqp".to_owned(),
        broker.create_vhost(name).await,
        "--redis".to_owned(),
        redis.url(),
    ];
    parts.extend(blobs);
    let up = UpOverServers::start(&folder.path().join("data"), &parts);
    up.ready().await;
    let client = Client::new(&up.url, None)
        .expect("a URL")
        .retry_for(TIMEOUT);
    let names = (0..TASKS).map(|number| format!("{name}-{number}"));
    let ids = try_join_all(names.map(|name| submit(&client, name)))
        .await
        .expect("the tasks are taken");
    up.process.restart();
    join_all(ids.iter().map(|id| up.reaches(&client, id, 1, State::Done))).await;
    let (gone, left) = ids.split_at(TASKS / 2);
    try_join_all(gone.iter().map(|id| client.delete_task(id)))
        .await
        .expect("the roll backs are taken");
    up.process.restart();
    join_all(
        gone.iter()
            .map(|id| up.reaches(&client, id, 2, State::RolledBack)),
    )
    .await;
    join_all(
        left.iter()
            .map(|id| up.reaches(&client, id, 1, State::Done)),
    )
    .await;
    let empty = || async {
        let depths = broker.depths(0, name).await?;
        let full: Vec<_> = depths
            .into_iter()
            .filter(|q| q.ready + q.unacknowledged > 0)
            .map(|q| q.queue)
            .collect();
        if full.is_empty() {
            Ok(())
        } else {
            Err(format!("{full:?}"))
        }
    };
    until("empty queues", TIMEOUT, empty)
        .await
        .unwrap_or_else(|e| panic!("{e}\n{}", up.process.tail()));
    up.process.terminate();
    let ended = up.process.await_end(TIMEOUT).await;
    let code = ended.unwrap_or_else(|error| panic!("{error}\n{}", up.process.tail()));
    assert_eq!(code, Some(0), "{}", up.process.tail());
    broker.delete_vhost(name).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn tasks_survive_kills_over_a_real_broker_redis_and_s3() {
    let Some((broker, redis)) = RabbitMq::shared().await.zip(RedisCluster::shared().await) else {
        return;
    };
    let Some(s3) = S3::shared().await else { return };
    let pairs = [
        format!("endpoint={}", s3.url()),
        format!("access_key_id={}", s3.key()),
        format!("secret_access_key={}", s3.secret()),
        format!("region={}", s3.region()),
        "allow_http=true".to_owned(),
    ];
    let options = pairs
        .into_iter()
        .flat_map(|pair| ["--blobs-option".to_owned(), pair]);
    let blobs = ["--blobs".to_owned(), s3.create_bucket("up-over-s3")]
        .into_iter()
        .chain(options)
        .collect();
    run_tasks("up-over-s3", broker, redis, blobs).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn tasks_survive_kills_over_a_real_broker_redis_and_a_folder() {
    let Some((broker, redis)) = RabbitMq::shared().await.zip(RedisCluster::shared().await) else {
        return;
    };
    let folder = tempfile::tempdir().expect("a folder");
    let blobs = vec![
        "--blobs".to_owned(),
        format!("file://{}", folder.path().display()),
    ];
    run_tasks("up-over-a-folder", broker, redis, blobs).await;
}
