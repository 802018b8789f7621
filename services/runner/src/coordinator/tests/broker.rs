//! A queue in memory that fails on request. The tests on the real node use RabbitMQ.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use anyhow::{Result, ensure};
use parking_lot::Mutex;

use crate::queue::{Broker, Message, StepQueue};

#[derive(Clone)]
pub struct WaitingMessage {
    pub message: Message,
    /// Size of the workers in whose queue it is.
    pub size: u8,
    pub is_redelivered: bool,
}

#[derive(Default)]
pub struct QueueState {
    pub waiting: VecDeque<WaitingMessage>,
    /// Highest number of workers that was asked for, by size.
    pub peak_demands: BTreeMap<u8, u32>,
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
        Ok(SimulatedQueue {
            broker: self.clone(),
            generation: state.generation,
        })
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

    async fn count_waiting(&self, size: u8) -> Result<u32> {
        let count = |state: &QueueState| {
            state
                .waiting
                .iter()
                .filter(|waiting| waiting.size == size)
                .count() as u32
        };
        self.request(|state| if state.reports_zero { 0 } else { count(state) })
    }

    async fn purge(&self, size: u8) -> Result<()> {
        self.request(|state| state.waiting.retain(|waiting| waiting.size != size))
    }

    async fn publish(&self, size: u8, messages: &[Message]) -> Result<()> {
        self.request(|state| {
            let new = messages.iter().map(|message| WaitingMessage {
                message: message.clone(),
                size,
                is_redelivered: false,
            });
            state.waiting.extend(new);
            state.published += messages.len();
            state.longest = state.longest.max(state.waiting.len());
        })
    }

    async fn set_demand(&self, size: u8, workers: u32) -> Result<()> {
        self.request(|state| {
            let peak = state.peak_demands.entry(size).or_default();
            *peak = workers.max(*peak);
        })
    }
}
