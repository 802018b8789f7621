//! Measures accepted POSTs per second.

use std::{path::Path, time::Duration};

use anyhow::{Context, Result};
use blobs::{
    Blobs,
    object::{ObjectBlobs, Options},
};
use bytes::Bytes;
use messaging::rabbitmq::{Config, RabbitMqBus};
use tempfile::TempDir;
use testkit::{RabbitMq, RedisCluster, S3};

use crate::{
    bare,
    cpu::CpuTime,
    report::Row,
    up::{Up, start_service},
    wrk,
};

/// Number of connections: enough for requests to share commits and confirms.
const CONNECTIONS: u32 = 128;
/// Smallest possible task: one ConfigMap. The script replaces the name, because an object belongs to only one task.
const BODY: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: NAME\ndata:\n  key: value\n";

/// Measures `marea up` with durable storage, while the tasks are processed as well.
pub async fn in_up(seconds: u32) -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let up = Up::start(&[]).await?;
    let before = up.seconds();
    let load = run_load(&up.url, folder.path(), seconds).await?;
    eprintln!(
        "post-up: {:.0} µs of CPU time per POST, including the processing of the task",
        load.micros_each(up.seconds() - before)
    );
    drop(up);

    let time = Duration::from_secs(seconds.into());
    let bare = bare::inserts(
        &folder.path().join("bare"),
        BODY.as_bytes(),
        CONNECTIONS as usize,
        time,
    )
    .await?;

    Ok(vec![result_row(
        "POST /yaml accepted, `marea up`, durable",
        load,
        "durable inserts, no HTTP",
        bare,
        "≥ 5,000/s",
        5_000.0,
    )])
}

/// Measures entrypoint with a broker, and with records in a folder and in S3. No other service runs, so that only
/// entrypoint is measured.
pub async fn over_a_broker(seconds: u32) -> Result<Vec<Row>> {
    let servers = Servers {
        folder: tempfile::tempdir()?,
        rabbit: RabbitMq::start(1).await.context("no RabbitMQ")?,
        redis: RedisCluster::start().await.context("no Redis")?,
    };
    Ok(vec![
        servers.measure_with_folder(seconds).await?,
        servers.measure_with_s3(seconds).await?,
    ])
}

/// Servers that entrypoint needs in addition to the store of its records.
struct Servers {
    folder: TempDir,
    rabbit: RabbitMq,
    redis: RedisCluster,
}

impl Servers {
    async fn measure_with_folder(&self, seconds: u32) -> Result<Row> {
        let url = format!("file://{}", self.folder.path().join("records").display());
        let options = Options::default();
        let load = self
            .run_entrypoint("folder", &url, &options, seconds)
            .await?;

        let blobs = ObjectBlobs::open(&url, &options)?;
        let bus = RabbitMqBus::connect(Config::new(self.rabbit.url(0))).await?;
        let time = Duration::from_secs(seconds.into());
        let bare =
            bare::records_and_messages(&blobs, &bus, BODY.as_bytes(), CONNECTIONS as usize, time)
                .await?;

        let what = "POST /yaml accepted, one RabbitMQ node, records in a folder";
        Ok(result_row(
            what,
            load,
            "record and confirm, no HTTP",
            bare,
            "≥ 2,000/s",
            2_000.0,
        ))
    }

    async fn measure_with_s3(&self, seconds: u32) -> Result<Row> {
        let s3 = S3::start().await.context("no S3 server")?;
        let url = s3.create_bucket("records");
        let options = s3_options(&s3);
        let load = self.run_entrypoint("S3", &url, &options, seconds).await?;
        let puts = put_rate(&ObjectBlobs::open(&url, &options)?, seconds).await?;
        let what = "POST /yaml accepted, one RabbitMQ node, records in S3";
        Ok(result_row(
            what,
            load,
            "conditional puts",
            puts,
            "≥ 0.9 of the puts",
            0.9 * puts,
        ))
    }

    /// Sends load to an entrypoint with this store.
    async fn run_entrypoint(
        &self,
        name: &str,
        url: &str,
        options: &Options,
        seconds: u32,
    ) -> Result<wrk::Load> {
        let settings: Vec<String> = options
            .settings
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        let variables = [
            ("MAREA_AMQP", self.rabbit.url(0)),
            ("MAREA_REDIS", self.redis.url()),
            ("MAREA_BLOBS", url.to_owned()),
            ("MAREA_BLOBS_OPTIONS", settings.join(",")),
            ("MAREA_ACCESS", "local".to_owned()),
            (
                "MAREA_INTERNAL_TOKEN",
                "0123456789abcdef0123456789abcdef".to_owned(),
            ),
        ];
        let entrypoint = start_service("entrypoint", &variables, self.folder.path()).await?;

        let before = CpuTime::now();
        let load = run_load(&entrypoint.url, self.folder.path(), seconds).await?;
        eprintln!(
            "post-broker, {name}: {}",
            CpuTime::now().since(&before).per(load.requests as f64)
        );
        Ok(load)
    }
}

fn s3_options(s3: &S3) -> Options {
    let settings = [
        ("aws_endpoint", s3.url()),
        ("aws_region", s3.region()),
        ("aws_access_key_id", s3.key()),
        ("aws_secret_access_key", s3.secret()),
        ("aws_allow_http", "true"),
    ];
    Options {
        settings: settings
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
        ..Options::default()
    }
}

/// Returns how many records per second the store creates for as many clients as entrypoint has.
async fn put_rate(blobs: &ObjectBlobs, seconds: u32) -> Result<f64> {
    bare::rate(
        CONNECTIONS as usize,
        Duration::from_secs(seconds.into()),
        || async {
            let key = format!("bare/tasks/{}/000001/command", task_model::TaskId::new());
            blobs
                .create(&key, Bytes::from_static(BODY.as_bytes()))
                .await
                .map(drop)
                .context("put")
        },
    )
    .await
}

async fn run_load(url: &str, folder: &Path, seconds: u32) -> Result<wrk::Load> {
    let body = folder.join("body.yaml");
    std::fs::write(&body, BODY)?;
    let run = wrk::Run {
        script: "post.lua",
        input: ("BODY", &body),
        connections: CONNECTIONS,
        seconds,
    };
    wrk::run(url, &run).await
}

fn result_row(
    what: &str,
    load: wrk::Load,
    kind: &str,
    bare: f64,
    goal: &'static str,
    least: f64,
) -> Row {
    let failed = if load.failed > 0 {
        format!(", {} failed", load.failed)
    } else {
        String::new()
    };

    Row {
        what: what.to_owned(),
        ours: format!(
            "{:.0}/s, p50 {:.1} ms, p99 {:.1} ms{failed}",
            load.rate(),
            load.p50 as f64 / 1e3,
            load.p99 as f64 / 1e3
        ),
        bare: format!("{kind}: {bare:.0}/s"),
        ratio: format!("{:.2}", load.rate() / bare),
        goal,
        met: load.rate() >= least,
    }
}
