//! Map of a cluster's 16,384 slots to servers.

use std::{collections::BTreeMap, sync::Arc};

use redis::Value;

use crate::{endpoint::Address, node::Node};

const SLOTS: u16 = 16_384;

/// Returns a key's slot. If the key has braces, only the part between the first pair counts, so that related keys share
/// a slot.
pub(crate) fn slot_of(key: &str) -> u16 {
    let tag = key
        .split_once('{')
        .and_then(|(_, rest)| rest.split_once('}'))
        .map(|(tag, _)| tag);
    let hashed = tag.filter(|tag| !tag.is_empty()).unwrap_or(key);
    crc16::State::<crc16::XMODEM>::calculate(hashed.as_bytes()) % SLOTS
}

/// Master of each slot.
pub(crate) struct SlotMap(Vec<Option<Arc<Node>>>);

impl SlotMap {
    /// Assigns all slots to a single server.
    pub(crate) fn for_single_server(node: &Arc<Node>) -> Self {
        Self(vec![Some(node.clone()); SLOTS.into()])
    }

    /// Builds the map that a cluster reported. `node` returns the server at an address.
    pub(crate) fn new(ranges: &[SlotRange], node: impl Fn(&Address) -> Arc<Node>) -> Self {
        let mut slots = vec![None; SLOTS.into()];
        for range in ranges {
            let master = node(&range.master);
            slots[usize::from(range.first)..=usize::from(range.last)].fill(Some(master));
        }
        Self(slots)
    }

    pub(crate) fn master(&self, slot: u16) -> Option<Arc<Node>> {
        self.0.get(usize::from(slot))?.clone()
    }

    pub(crate) fn move_slot(&mut self, slot: u16, to: Arc<Node>) {
        if let Some(master) = self.0.get_mut(usize::from(slot)) {
            *master = Some(to);
        }
    }

    /// Returns all masters with slots, by address.
    pub(crate) fn masters(&self) -> BTreeMap<Address, Arc<Node>> {
        let mut masters = BTreeMap::new();
        // Adjacent slots usually have the same master.
        for run in self
            .0
            .chunk_by(|slot, next| slot.as_ref().map(Arc::as_ptr) == next.as_ref().map(Arc::as_ptr))
        {
            masters.extend(
                run[0]
                    .iter()
                    .map(|node| (node.address.clone(), node.clone())),
            );
        }
        masters
    }
}

/// Entry of `CLUSTER SLOTS`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SlotRange {
    first: u16,
    last: u16,
    master: Address,
}

/// Parses the answer to `CLUSTER SLOTS`: arrays of first slot, last slot, master and replicas, where each server is an
/// array that starts with host and port. A server that does not know its own host omits the host; `queried` provides
/// it. Returns `None` for other answers and for an empty list, which a server returns after its start.
pub(crate) fn parse_slots(answer: &Value, queried: &Address) -> Option<Vec<SlotRange>> {
    let ranges = elements(answer)?.iter().map(|range| {
        let [first, last, master, ..] = elements(range)? else {
            return None;
        };
        let [host, port, ..] = elements(master)? else {
            return None;
        };

        let host = match host {
            Value::BulkString(host) => String::from_utf8(host.clone()).ok()?,
            Value::SimpleString(host) => host.clone(),
            _ => String::new(),
        };
        let host = if host.is_empty() || host == "?" {
            queried.host.clone()
        } else {
            host
        };

        let first = number(first)?;
        let last = number(last)?;
        let master = Address {
            host,
            port: number(port)?,
        };
        (first <= last && last < SLOTS).then_some(SlotRange {
            first,
            last,
            master,
        })
    });

    ranges
        .collect::<Option<Vec<_>>>()
        .filter(|ranges| !ranges.is_empty())
}

fn elements(value: &Value) -> Option<&[Value]> {
    if let Value::Array(elements) = value {
        Some(elements)
    } else {
        None
    }
}

fn number(value: &Value) -> Option<u16> {
    if let Value::Int(number) = value {
        u16::try_from(*number).ok()
    } else {
        None
    }
}

#[cfg(test)]
mod tests;
