//! Chooses which deliveries of a channel to acknowledge, in as few frames as possible.

use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ack {
    pub(crate) tag: u64,
    /// True if it covers all earlier tags too.
    pub(crate) multiple: bool,
}

/// Handled deliveries of a channel. Tags start at 1.
#[derive(Debug, Default)]
pub(crate) struct PendingAcks {
    /// All tags up to this one are acknowledged.
    acknowledged_up_to: u64,
    /// Handled tags after that, and whether they are acknowledged.
    handled: BTreeMap<u64, bool>,
    /// Number of handled tags that are not acknowledged.
    waiting: usize,
    is_urgent: bool,
}

impl PendingAcks {
    pub(crate) fn record_handled(&mut self, tag: u64) {
        self.handled.insert(tag, false);
        self.waiting += 1;
    }

    pub(crate) fn waiting(&self) -> usize {
        self.waiting
    }

    pub(crate) fn mark_urgent(&mut self) {
        self.is_urgent = true;
    }

    /// Returns true if the acknowledgements must not wait for further ones.
    pub(crate) fn are_due(&self, max_waiting: usize) -> bool {
        self.is_urgent || self.waiting >= max_waiting
    }

    /// Returns the acknowledgements to send now: one for the next tags without a gap, and another for each tag after a
    /// gap.
    pub(crate) fn take(&mut self) -> Vec<Ack> {
        let mut acks = Vec::new();
        let mut run = 0;
        let mut last = None;
        while let Some(acknowledged) = self.handled.remove(&(self.acknowledged_up_to + 1)) {
            self.acknowledged_up_to += 1;
            if !acknowledged {
                run += 1;
                last = Some(self.acknowledged_up_to);
            }
        }
        // A multiple ack must name a tag that is not acknowledged yet.
        acks.extend(last.map(|tag| Ack {
            tag,
            multiple: run > 1,
        }));

        for (tag, acknowledged) in self
            .handled
            .iter_mut()
            .filter(|(_, acknowledged)| !**acknowledged)
        {
            *acknowledged = true;
            acks.push(Ack {
                tag: *tag,
                multiple: false,
            });
        }

        self.waiting = 0;
        self.is_urgent = false;
        acks
    }
}
