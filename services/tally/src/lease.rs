//! Lets one replica at a time do some work. A lease only saves effort: the work must be correct without it.

use std::{sync::Arc, time::Duration};

use ballots::Coordination;
use futures::future::BoxFuture;
use tokio::time::sleep;
use uuid::Uuid;

/// Time after which another replica continues the work of one that has crashed.
const LEASE_TIME: Duration = Duration::from_secs(10);
/// Pause between two extensions, so that one may fail.
const EXTENSION_PAUSE: Duration = Duration::from_secs(3);
/// Pause between two attempts to take a lease.
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);

/// Lease of one kind of work.
pub(crate) struct WorkLease {
    ballots: Arc<dyn Coordination>,
    name: &'static str,
    /// Id of this process. Locked while one of its tasks has the lease, or waits for it.
    holder: tokio::sync::Mutex<Uuid>,
}

impl WorkLease {
    pub(crate) fn new(ballots: Arc<dyn Coordination>, name: &'static str) -> Self {
        Self {
            ballots,
            name,
            holder: Uuid::now_v7().into(),
        }
    }

    /// Waits for the lease, and holds it during the work. Interrupts the work if another replica has taken over.
    pub(crate) async fn hold<T>(
        &self,
        work: BoxFuture<'_, anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        let holder = self.holder.lock().await;
        let set_lease = |time| self.ballots.set_lease(self.name, *holder, time);
        while !set_lease(LEASE_TIME).await? {
            sleep(ATTEMPT_PAUSE).await;
        }

        let result = tokio::select! {
            result = work => result,
            () = self.extend_until_lost(*holder) => anyhow::bail!("another replica has taken over the {}", self.name),
        };

        // After a failure, the lease ends by itself.
        let _ = set_lease(Duration::ZERO).await;
        result
    }

    async fn extend_until_lost(&self, holder: Uuid) {
        loop {
            sleep(EXTENSION_PAUSE).await;
            if let Ok(false) = self.ballots.set_lease(self.name, holder, LEASE_TIME).await {
                return;
            }
        }
    }
}
