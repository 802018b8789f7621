//! Orders waiting messages so that tenants take turns.

use std::collections::{HashMap, VecDeque};

use super::store::StoredMessage;
use crate::message::read_tenant;

/// Waiting messages. Those of one tenant, and those without a tenant, keep their order.
#[derive(Default)]
pub(super) struct TenantTurns {
    /// Tenants with waiting messages, the next one first.
    turns: VecDeque<String>,
    by_tenant: HashMap<String, VecDeque<StoredMessage>>,
}

impl TenantTurns {
    pub(super) fn push_back(&mut self, row: StoredMessage) {
        let tenant = if row.queue.separates_tenants() {
            read_tenant(&row.message.body)
        } else {
            None
        };
        let tenant = tenant.unwrap_or_default();

        let rows = self.by_tenant.entry(tenant.to_owned()).or_default();
        if rows.is_empty() {
            self.turns.push_back(tenant.to_owned());
        }
        rows.push_back(row);
    }

    pub(super) fn pop_front(&mut self) -> Option<StoredMessage> {
        let tenant = self.turns.pop_front()?;
        let rows = self.by_tenant.get_mut(&tenant)?;
        let row = rows.pop_front();

        if rows.is_empty() {
            self.by_tenant.remove(&tenant);
        } else {
            self.turns.push_back(tenant);
        }
        row
    }

    pub(super) fn len(&self) -> usize {
        self.by_tenant.values().map(VecDeque::len).sum()
    }
}
