//! Tasks of one ConfigMap each.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::{Client, Upload};
use futures::{StreamExt, TryStreamExt, stream};
use task_model::{SourceFile, State, TaskId};
use testkit::until;

use super::data::{GrowingData, PROCESSING_TIMEOUT, READS};

/// Number of concurrent POSTs.
const CONCURRENT_POSTS: usize = 64;
/// Time for which a refused POST is repeated.
const RETRY_TIME: Duration = Duration::from_mins(1);
/// Distance between two tasks whose status is read one after the other, modulo the number of tasks. A large prime
/// spreads the reads over all tasks.
const READ_DISTANCE: usize = 2_654_435_761;

/// Accepted tasks.
#[derive(Default)]
pub struct SubmittedTasks {
    ids: Vec<TaskId>,
}

impl GrowingData for SubmittedTasks {
    const ITEMS: &'static str = "tasks";
    const PROCESSED: &'static str = "DONE";
    const STEP: usize = 1;
    const MIN_MEASURED: usize = 1_000;
    const MAX_WAITING: usize = 5_000;

    async fn add(&mut self, url: &str, count: usize) -> Result<()> {
        let client = &Client::new(url, None)?.retry_for(RETRY_TIME);
        let first = self.ids.len();
        let submissions = (first..first + count).map(|number| async move {
            let content = format!(
                "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: growth-{number}\ndata:\n  k: v\n"
            );
            let files = vec![SourceFile {
                name: "one.yaml".into(),
                content,
            }];
            anyhow::Ok(
                client
                    .submit_task(&Upload {
                        files,
                        ..Upload::default()
                    })
                    .await?
                    .id,
            )
        });

        let posts = stream::iter(submissions).buffer_unordered(CONCURRENT_POSTS);
        self.ids.extend(posts.try_collect::<Vec<_>>().await?);
        Ok(())
    }

    /// Checks only the last tasks, because tasks are processed approximately in their order.
    async fn wait_until_processed(&self, url: &str) -> Result<()> {
        let client = Client::new(url, None)?;
        for id in self
            .ids
            .iter()
            .rev()
            .take(CONCURRENT_POSTS)
            .map(TaskId::to_string)
        {
            let end = until(&format!("task {id}"), PROCESSING_TIMEOUT, || async {
                let state = client
                    .get_status(&id)
                    .await
                    .map_err(|e| e.to_string())?
                    .state;
                if state.is_final() {
                    Ok(state)
                } else {
                    Err(format!("it is {}", state.as_str()))
                }
            })
            .await;

            let state = end.map_err(anyhow::Error::msg)?;
            ensure!(state == State::Done, "task {id} is {}", state.as_str());
        }

        Ok(())
    }

    fn list_reads(&self, url: &str) -> Vec<(&'static str, Vec<String>)> {
        let status_urls = (0..READS).map(|number| {
            format!(
                "{url}/status/{}",
                self.ids[number * READ_DISTANCE % self.ids.len()]
            )
        });
        vec![
            ("GET status of a task", status_urls.collect()),
            (
                "GET first page of tasks",
                vec![format!("{url}/status"); READS],
            ),
        ]
    }
}
