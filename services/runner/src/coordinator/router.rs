//! Gives each message to the size of worker that its deaths call for, or fails its steps.

use std::{collections::VecDeque, time::Duration};

use anyhow::Result;
use pieces::{Ending, PieceId, Record, Step};
use tokio::time::Instant;

use super::{
    returns::Returns,
    verdicts::{Deaths, Verdict},
};
use crate::{queue::Message, task::Task};

/// A run ends if this many pieces at its beginning die where no more memory is to be had, before any succeeds.
pub const MAX_EARLY_DEATHS: u32 = 10;
/// Time between two reads of the deaths, unless a message is held back.
const READ_INTERVAL: Duration = Duration::from_secs(2);
/// Shortest pause after such a read, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 10;

pub struct Router<'t> {
    task: &'t Task,
    pub deaths: Deaths,
    pub returns: Returns,
    /// Time of the last read of the deaths, and its duration.
    read: Option<(Instant, Duration)>,
    /// Records of the steps that must not run again.
    pub failures: Vec<(Step, Record)>,
    /// The first pieces that a worker has failed for lack of memory.
    early_failures: [bool; MAX_EARLY_DEATHS as usize],
}

impl<'t> Router<'t> {
    pub fn new(task: &'t Task) -> Self {
        let deaths = Default::default();
        let returns = Default::default();
        Self {
            task,
            deaths,
            returns,
            read: None,
            failures: vec![],
            early_failures: Default::default(),
        }
    }

    /// Reads the deaths again if that is due.
    pub async fn read_deaths(&mut self) -> Result<()> {
        let interval = if self.returns.list_held().next().is_some() {
            Duration::ZERO
        } else {
            READ_INTERVAL
        };
        if self
            .read
            .is_none_or(|(at, duration)| at.elapsed() >= interval.max(duration * PAUSE_FACTOR))
        {
            let began = Instant::now();
            self.deaths = Deaths::new(self.task.store.list_deaths(self.task.spec.start).await?);
            self.read = Some((Instant::now(), began.elapsed()));
        }
        Ok(())
    }

    pub fn count_used_sizes(&self) -> u8 {
        self.deaths.count_used_sizes(&self.task.spec)
    }

    pub fn note_record(&mut self, step: Step, record: &Record) {
        if let (Step::Piece(index @ ..MAX_EARLY_DEATHS), Ending::OutOfMemory(_)) =
            (step, &record.ending)
        {
            self.early_failures[index as usize] = true;
        }
    }

    /// Returns true if all of the first pieces have died on the largest worker.
    pub fn has_only_deaths(&self) -> bool {
        (0..).zip(self.early_failures).all(|(index, has_failed)| {
            has_failed || self.deaths.has_died_at_top(&self.task.spec, index)
        })
    }

    /// Returns the messages with their sizes. A piece with a death gets a message of its own, and so does each piece of
    /// a batch that has used up its deaths.
    pub fn route(&mut self, messages: impl IntoIterator<Item = Message>) -> Vec<(u8, Message)> {
        let spec = &self.task.spec;
        let mut pending = VecDeque::from_iter(messages);
        let mut routed = vec![];
        while let Some(message) = pending.pop_front() {
            let is_shared = message.pieces.len() > 1;
            let is_batch = is_shared && spec.run.options.count_simultaneous_pieces() > 1;
            let must_be_split = is_shared
                && !is_batch
                && message.list_steps().any(|step| self.deaths.count(step) > 0);

            match self.deaths.judge(spec, message.step, is_batch) {
                Verdict::Run(size) if !must_be_split => routed.push((size, message)),
                Verdict::Fail(ending, attempts) if !is_shared => {
                    let id = message
                        .pieces
                        .first()
                        .map_or(PieceId::JOIN, |listed| listed.id);
                    self.failures.push((
                        message.step,
                        Record {
                            id,
                            start: spec.start,
                            ending,
                            attempts,
                            ..Record::default()
                        },
                    ));
                }
                _ => pending.extend(
                    message
                        .pieces
                        .into_iter()
                        .map(|listed| Message::for_pieces(spec.start, vec![listed])),
                ),
            }
        }

        routed
    }
}
