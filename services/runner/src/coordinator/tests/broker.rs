//! A queue in memory that fails on request. The tests on the real node use RabbitMQ.

use std::{collections::VecDeque, sync::Arc};

use anyhow::{Result, ensure};
use parking_lot::Mutex;

use crate::queue::{Broker, Message, StepQueue};

#[derive(Default)]
pub struct QueueState {
    /// Waiting messages, and for each whether it was delivered before.
    pub waiting: VecDeque<(Message, bool)>,
    /// Connections of a lower generation are closed.
    pub generation: u32,
    pub is_down: bool,
    /// True while the queue reports no messages, as with a slow leader.
    pub reports_zero: bool,
    /// Number of published messages, and the most that have waited at once.
    pub published: usize,
    pub longest: usize,
}

#[derive(Clone, Default)]
pub struct SimulatedBroker(pub Arc<Mutex<QueueState>>);

pub struct SimulatedQueue {
    broker: SimulatedBroker,
    generation: u32,
}

impl Broker for SimulatedBroker {
    type Queue = SimulatedQueue;

    async fn open(&self) -> Result<SimulatedQueue> {
        let state = self.0.lock();
        ensure!(!state.is_down, "connection refused");
        Ok(SimulatedQueue { broker: self.clone(), generation: state.generation })
    }
}

impl SimulatedQueue {
    fn request<T>(&self, answer: impl FnOnce(&mut QueueState) -> T) -> Result<T> {
        ensure!(self.is_open(), "connection lost");
        Ok(answer(&mut self.broker.0.lock()))
    }
}

impl StepQueue for SimulatedQueue {
    fn is_open(&self) -> bool {
        self.broker.0.lock().generation == self.generation
    }

    async fn count_waiting(&self) -> Result<u32> {
        self.request(|state| if state.reports_zero { 0 } else { state.waiting.len() as u32 })
    }

    async fn purge(&self) -> Result<()> {
        self.request(|state| state.waiting.clear())
    }

    async fn publish(&self, messages: &[Message]) -> Result<()> {
        self.request(|state| {
            state.waiting.extend(messages.iter().map(|message| (message.clone(), false)));
            state.published += messages.len();
            state.longest = state.longest.max(state.waiting.len());
        })
    }
}
