//! Decides which deliveries a consumer handles at once, and which it moves to the overflow queue.

use std::collections::HashMap;

#[cfg(test)]
mod tests;

/// Shares the prefetch of a subscription among tenants.
pub(super) struct TenantShares {
    prefetch: usize,
    /// Tenants of the deliveries that are being handled, by delivery tag.
    running: HashMap<u64, String>,
}

impl TenantShares {
    pub(super) fn new(prefetch: u16) -> Self {
        Self {
            prefetch: prefetch.into(),
            running: HashMap::new(),
        }
    }

    /// Admits a delivery if its tenant uses less of the prefetch than is free. So one tenant gets half, two get a third
    /// each, and the rest keeps the queue moving.
    pub(super) fn admit(&mut self, tag: u64, tenant: &str) -> bool {
        let used = self
            .running
            .values()
            .filter(|running| *running == tenant)
            .count();
        let free = self.prefetch.saturating_sub(self.running.len());
        if used >= free {
            return false;
        }

        self.running.insert(tag, tenant.to_owned());
        true
    }

    /// Ends a delivery, whether or not it was admitted.
    pub(super) fn release(&mut self, tag: u64) {
        self.running.remove(&tag);
    }
}
