//! Leaves a mark while a step runs, so that others find out which step a dead container was running.
//!
//! `cluster-applier` reads the mark in the container's termination message, at once and with the cause. The copy in the
//! pod's volume needs no service of Marea, but only the next container finds it. A deleted pod counts for neither.

use std::{fs::File, os::unix::fs::FileExt as _, path::Path};

use anyhow::Result;
use piece_store::{Death, DeathCause, Mark, RunStore};
use pieces::Step;

use crate::task::Task;

/// Length of a mark with its padding. One write of the same length replaces it.
const MARK_BYTES: usize = 80;

pub struct Marks {
    files: Vec<File>,
    /// The mark of this container, for any step.
    own: Mark,
}

impl Marks {
    /// Records the death of the last container, if it has left a mark.
    pub async fn open(task: &Task, volume: &Path, termination_log: &Path) -> Result<Self> {
        let path = volume.join("running");
        if let Some(mark) = std::fs::read_to_string(&path)
            .ok()
            .and_then(|text| text.parse::<Mark>().ok())
        {
            eprintln!("the last container died while it ran {}", mark.step);
            task.store
                .write_death(Death {
                    mark,
                    cause: DeathCause::Killed,
                })
                .await?;
        }

        let files = [File::create(path)?]
            .into_iter()
            .chain(File::options().write(true).open(termination_log))
            .collect();
        let id = RunStore::choose_bundle_number();
        Ok(Self {
            files,
            own: Mark {
                start: task.spec.start,
                step: Step::Join,
                pieces: 0,
                size: task.size,
                id,
            },
        })
    }

    pub fn describe(&self, step: Step, pieces: usize) -> Mark {
        Mark {
            step,
            pieces: pieces as u32,
            ..self.own
        }
    }

    pub fn set(&self, step: Step, pieces: usize) -> Result<()> {
        self.write(&self.describe(step, pieces).to_string())
    }

    pub fn clear(&self) -> Result<()> {
        self.write("")
    }

    fn write(&self, text: &str) -> Result<()> {
        let mut padded = [b' '; MARK_BYTES];
        padded[..text.len()].copy_from_slice(text.as_bytes());
        Ok(self
            .files
            .iter()
            .try_for_each(|file| file.write_all_at(&padded, 0))?)
    }
}
