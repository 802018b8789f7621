//! Limits concurrent requests to an API server. One tenant alone can use all slots. Several take turns and get a part
//! each, because requests also wait for each other inside the server.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use task_model::TenantName;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::Instant,
};

#[cfg(test)]
mod tests;

/// Number of busy tenants that use all slots. Half of the slots are enough for the throughput of an API server.
const PARTS: usize = 4;
/// Time after a tenant's last request for which it counts as busy. Covers the pauses within a step.
const BUSY_TIME: Duration = Duration::from_millis(250);

/// Slots for requests. Clones share them.
#[derive(Clone)]
pub(super) struct RequestSlots {
    slots: Arc<Semaphore>,
    part_size: usize,
    tenants: Arc<Mutex<HashMap<TenantName, Arc<TenantRequests>>>>,
    own: Arc<TenantRequests>,
}

struct TenantRequests {
    /// Held while a request waits for a slot, so that only one request per tenant does.
    turn: tokio::sync::Mutex<()>,
    /// Limits the tenant while another one is busy.
    part: Semaphore,
    busy_until: Mutex<Instant>,
}

/// Slot of a request, until dropped.
pub(super) struct RequestSlot<'a> {
    _slot: SemaphorePermit<'a>,
    _part: Option<SemaphorePermit<'a>>,
}

impl TenantRequests {
    fn new(part_size: usize) -> Arc<Self> {
        let part = Semaphore::new(part_size);
        Arc::new(Self {
            turn: tokio::sync::Mutex::default(),
            part,
            busy_until: Mutex::new(Instant::now()),
        })
    }

    fn is_busy(&self) -> bool {
        Instant::now() < *self.busy_until.lock()
    }
}

impl RequestSlots {
    pub(super) fn new(count: usize) -> Self {
        let slots = Arc::new(Semaphore::new(count));
        Self {
            slots,
            part_size: count.div_ceil(PARTS),
            tenants: Arc::default(),
            own: TenantRequests::new(count),
        }
    }

    pub(super) fn for_tenant(&self, tenant: &TenantName) -> Self {
        let mut tenants = self.tenants.lock();
        tenants.retain(|_, requests| Arc::strong_count(requests) > 1 || requests.is_busy());
        let own = tenants
            .entry(tenant.clone())
            .or_insert_with(|| TenantRequests::new(self.part_size));
        Self {
            own: own.clone(),
            ..self.clone()
        }
    }

    pub(super) async fn acquire(&self) -> RequestSlot<'_> {
        let _turn = self.own.turn.lock().await;
        *self.own.busy_until.lock() = Instant::now() + BUSY_TIME;

        let has_rival = self
            .tenants
            .lock()
            .values()
            .any(|other| !Arc::ptr_eq(other, &self.own) && other.is_busy());
        let part = if has_rival {
            self.own.part.acquire().await.ok()
        } else {
            None
        };
        let slot = self
            .slots
            .acquire()
            .await
            .expect("the semaphore is never closed");
        RequestSlot {
            _slot: slot,
            _part: part,
        }
    }
}
