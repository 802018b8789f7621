//! Counts how often a container has died while it ran a piece.
//!
//! A mark in the pod's volume names the running piece. Kubernetes restarts a dead container in the same pod, which then
//! finds the mark. An evicted or deleted pod takes its volume with it, and so does not count.

use std::{fs::File, os::unix::fs::FileExt as _, path::Path, time::Duration};

use anyhow::Result;
use pieces::{Ending, Record, Step};
use tokio::time::Instant;

use crate::task::Task;

/// Number of deaths after which a piece fails.
const MAX_DEATHS: u32 = 3;
/// Age up to which the known deaths are used for a message that another worker has held.
const SUSPECT_MAX_AGE: Duration = Duration::from_millis(500);
/// The same for other messages, which the coordinator may have sent again.
const MAX_AGE: Duration = Duration::from_secs(30);
/// Mark while no piece runs.
const NO_MARK: [u8; 5] = [0; 5];

pub struct Deaths<'t> {
    task: &'t Task,
    /// A byte that is 1 while a piece runs, and the position of the piece.
    mark: File,
    known: Vec<Step>,
    read_at: Instant,
}

impl<'t> Deaths<'t> {
    /// Records the death of the last container, if it has left a mark.
    pub async fn open(task: &'t Task, volume: &Path) -> Result<Self> {
        let path = volume.join("running");
        let mark = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        let mut last = NO_MARK;
        if let (Ok(()), [1, position @ ..]) = (mark.read_exact_at(&mut last, 0), last) {
            let step = Step::from(u32::from_le_bytes(position));
            eprintln!("the last container died while it ran {step}");
            task.store.write_death(task.spec.start, step).await?;
        }
        mark.write_all_at(&NO_MARK, 0)?;
        Ok(Self { task, mark, known: task.store.list_deaths(task.spec.start).await?, read_at: Instant::now() })
    }

    /// Returns the record of a step that must not run again, because too many containers have died with it. The deaths
    /// of a batch count for its first piece; with `has_led_batch`, that piece gets its own chances after those.
    pub async fn refuse(&mut self, step: Step, is_redelivered: bool, has_led_batch: bool) -> Result<Option<Record>> {
        if self.read_at.elapsed() > if is_redelivered { SUSPECT_MAX_AGE } else { MAX_AGE } {
            self.known = self.task.store.list_deaths(self.task.spec.start).await?;
            self.read_at = Instant::now();
        }
        let deaths = self.known.iter().filter(|known| **known == step).count() as u32;
        Ok((deaths >= MAX_DEATHS * (1 + u32::from(has_led_batch))).then(|| {
            let reason =
                format!("its container died {MAX_DEATHS} times while it ran, probably out of memory; raise --memory");
            Record { ending: Ending::Other(reason), attempts: MAX_DEATHS, ..Record::default() }
        }))
    }

    pub fn mark(&self, step: Step) -> Result<()> {
        Ok(self.mark.write_all_at(&[&[1], &u32::from(step).to_le_bytes()[..]].concat(), 0)?)
    }

    pub fn clear(&self) -> Result<()> {
        Ok(self.mark.write_all_at(&NO_MARK, 0)?)
    }
}
