//! A tenant that sends tasks of ConfigMaps.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use client::{Client, TokenRequest, Upload};
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::json;
use task_model::{SourceFile, State, Tenant, access::Scope};

use super::deployment::Deployment;

/// Number of ConfigMaps in a task whose time is measured.
pub const TIMED_OBJECTS: usize = 5;
/// Default number of concurrent requests.
const CONCURRENT_REQUESTS: usize = 32;
/// Time limit for a task behind thousands of others.
const TASK_TIMEOUT: Duration = Duration::from_mins(5);

/// A tenant with a namespace of the same name.
pub struct TaskSender {
    pub client: Client,
    pub token: String,
    /// Number of tasks so far, which makes the names of objects unique.
    tasks: AtomicUsize,
}

impl TaskSender {
    /// Creates the tenant, its namespace and a token.
    pub async fn create(deployment: &Deployment<'_>, name: &str) -> Result<Self> {
        deployment
            .kubernetes
            .as_ref()
            .context("no Kubernetes")?
            .create_namespace(name)
            .await;
        let admin = deployment.connect()?;
        let tenant: Tenant = serde_json::from_value(json!({"name": name, "namespaces": [name]}))?;
        admin
            .put_tenant(&tenant, false)
            .await
            .context("no tenant")?;

        let scopes = [Scope::Read, Scope::Write, Scope::Contests, Scope::Ballots].into();
        let request = TokenRequest {
            tenant: tenant.name,
            scopes,
            expires: None,
            note: "load".to_owned(),
        };
        let token = admin
            .create_token(&request)
            .await
            .context("no token")?
            .token;
        Ok(Self {
            client: admin.with_token(Some(token.clone())),
            token,
            tasks: AtomicUsize::new(0),
        })
    }

    /// Returns the files of a new task with this many ConfigMaps.
    pub fn write_next_task(&self, objects: usize) -> Upload {
        write_config_maps(
            &format!("task-{}", self.tasks.fetch_add(1, Ordering::Relaxed)),
            objects,
            1,
        )
    }

    /// Sends a task of [`TIMED_OBJECTS`] objects, waits until it is DONE, and returns its id.
    pub async fn run_timed_task(&self) -> Result<String> {
        let upload = self.write_next_task(TIMED_OBJECTS);
        let id = self.client.submit_task(&upload).await?.id.to_string();
        self.wait_until_done(&id, 1).await?;
        Ok(id)
    }

    /// Sends tasks of one object as fast as possible, and returns their ids.
    pub async fn send_burst(&self, count: usize) -> Result<Vec<String>> {
        self.send_from(CONCURRENT_REQUESTS, count).await
    }

    /// Like [`Self::send_burst`], from this many connections.
    pub async fn send_from(&self, connections: usize, count: usize) -> Result<Vec<String>> {
        let posts = stream::iter(0..count).map(async |_| {
            anyhow::Ok(
                self.client
                    .submit_task(&self.write_next_task(1))
                    .await?
                    .id
                    .to_string(),
            )
        });
        posts.buffer_unordered(connections).try_collect().await
    }

    /// Waits until the first revision of each task is DONE.
    pub async fn wait_for_all(&self, ids: &[String]) -> Result<()> {
        let waits = stream::iter(ids).map(|id| self.wait_until_done(id, 1));
        waits
            .buffer_unordered(CONCURRENT_REQUESTS)
            .try_collect()
            .await
    }

    /// Waits until a revision is DONE.
    pub async fn wait_until_done(&self, id: &str, revision: u32) -> Result<()> {
        let waiting = async {
            let mut version = 0;
            loop {
                let status = self
                    .client
                    .wait_for_status(id, version, Duration::from_secs(10))
                    .await?;
                if status.desired_revision == revision && status.state.is_final() {
                    ensure!(
                        status.state == State::Done,
                        "{id} ended as {}",
                        status.state.as_str()
                    );
                    return Ok(());
                }
                version = status.version;
            }
        };

        tokio::time::timeout(TASK_TIMEOUT, waiting)
            .await
            .with_context(|| format!("{id} is not DONE"))?
    }
}

/// Returns ConfigMaps that differ from revision to revision.
pub fn write_config_maps(name: &str, objects: usize, revision: u32) -> Upload {
    let objects = (0..objects).map(|number| {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}-{number}\ndata:\n  k: v{revision}\n")
    });
    let content = objects.collect::<Vec<_>>().join("---\n");
    Upload {
        files: vec![SourceFile {
            name: "maps.yaml".into(),
            content,
        }],
        ..Upload::default()
    }
}
