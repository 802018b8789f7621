//! Lets all requests of a batch wait for one result.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    task::{Context, Poll, Waker},
};

use parking_lot::Mutex;

#[cfg(test)]
mod tests;

/// Result of a batch for its requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BatchOutcome {
    /// A quorum has the batch.
    Confirmed,
    /// The batch is published and will be repeated until it is confirmed.
    Unknown,
    /// The batch was not and will not be published.
    NotAccepted,
}

/// Result of one batch, for any number of waiting requests. Needs no channel or timer per request.
#[derive(Debug, Default)]
pub struct BatchTicket {
    outcome: AtomicU8,
    waiting: Mutex<Vec<Waker>>,
}

/// Future returned by [`BatchTicket::wait`].
#[derive(Debug)]
pub struct TicketWait {
    ticket: Arc<BatchTicket>,
    position: Option<usize>,
}

impl BatchTicket {
    /// Sets the result and wakes all waiting requests. Only the first call counts.
    pub fn resolve(&self, outcome: BatchOutcome) {
        let mut waiting = self.waiting.lock();
        if self.read_outcome().is_some() {
            return;
        }

        let code = match outcome {
            BatchOutcome::Confirmed => 1,
            BatchOutcome::Unknown => 2,
            BatchOutcome::NotAccepted => 3,
        };
        self.outcome.store(code, Ordering::Release);

        let woken = std::mem::take(&mut *waiting);
        drop(waiting);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Waits for the result.
    pub fn wait(self: Arc<Self>) -> TicketWait {
        TicketWait {
            ticket: self,
            position: None,
        }
    }

    fn read_outcome(&self) -> Option<BatchOutcome> {
        match self.outcome.load(Ordering::Acquire) {
            0 => None,
            1 => Some(BatchOutcome::Confirmed),
            2 => Some(BatchOutcome::Unknown),
            _ => Some(BatchOutcome::NotAccepted),
        }
    }
}

impl Future for TicketWait {
    type Output = BatchOutcome;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<BatchOutcome> {
        let this = &mut *self;
        if let Some(outcome) = this.ticket.read_outcome() {
            return Poll::Ready(outcome);
        }

        let mut waiting = this.ticket.waiting.lock();
        // The result may have been set before the lock was taken.
        if let Some(outcome) = this.ticket.read_outcome() {
            return Poll::Ready(outcome);
        }

        match this.position.and_then(|position| waiting.get_mut(position)) {
            Some(waker) => waker.clone_from(context.waker()),
            None => {
                this.position = Some(waiting.len());
                waiting.push(context.waker().clone());
            }
        }
        Poll::Pending
    }
}
