//! Adds the last lines of crashed containers to a status. They are not in the state store.

use std::{sync::Arc, time::Duration};

use task_model::{TaskKey, TaskStatus};

use crate::StatusService;

/// Longest wait for object storage. A status is served without it.
const TIMEOUT: Duration = Duration::from_secs(1);

impl StatusService {
    /// Returns the status with the excerpts that explain it, or unchanged if they cannot be read.
    pub async fn add_log_excerpts(&self, status: Arc<TaskStatus>) -> Arc<TaskStatus> {
        if !status.may_have_logs() {
            return status;
        }

        let key = TaskKey {
            tenant: status.tenant.clone(),
            id: status.id,
        };
        match tokio::time::timeout(TIMEOUT, self.context.records.log_excerpts().read(&key)).await {
            Ok(Ok(stored)) => Arc::new(TaskStatus {
                logs: stored.select(&status),
                ..TaskStatus::clone(&status)
            }),
            Ok(Err(error)) => {
                tracing::debug!(task.id = %key.id, %error, "could not read log excerpts");
                status
            }
            Err(_elapsed) => {
                tracing::debug!(task.id = %key.id, "could not read log excerpts in time");
                status
            }
        }
    }
}
