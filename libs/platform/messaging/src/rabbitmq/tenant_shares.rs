//! Decides which deliveries a consumer handles at once, and which it moves to the overflow queue.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::Semaphore;

#[cfg(test)]
mod tests;

/// Shares the handlers of a subscription among tenants.
pub(super) struct TenantShares {
    /// Limit of admitted deliveries.
    handlers: usize,
    /// Tenants of the deliveries that are being handled, by delivery tag.
    running: HashMap<u64, Option<String>>,
    /// Limits the handlers of deliveries that the overflow queue has refused.
    pub(super) fallback: Arc<Semaphore>,
}

impl TenantShares {
    pub(super) fn new(handlers: u16) -> Self {
        Self {
            handlers: handlers.into(),
            running: HashMap::new(),
            fallback: Arc::new(Semaphore::new(usize::from(handlers / 2))),
        }
    }

    /// Returns true if the next delivery has to wait for a handler.
    pub(super) fn is_full(&self) -> bool {
        self.running.len() >= self.handlers
    }

    /// Admits a delivery if its tenant uses fewer handlers than are free. So one tenant gets half, two get a third each,
    /// and the rest stays free for others. A delivery without a tenant is always admitted.
    pub(super) fn admit(&mut self, tag: u64, tenant: Option<&str>) -> bool {
        let used = self
            .running
            .values()
            .filter(|running| running.as_deref() == tenant)
            .count();
        let free = self.handlers.saturating_sub(self.running.len());
        if tenant.is_some() && used >= free {
            return false;
        }

        self.running.insert(tag, tenant.map(str::to_owned));
        true
    }

    /// Ends a delivery, whether or not it was admitted.
    pub(super) fn release(&mut self, tag: u64) {
        self.running.remove(&tag);
    }
}
