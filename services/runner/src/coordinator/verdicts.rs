//! Decides from the deaths of a step on which size of worker it runs next, or that it has failed. Does no I/O.

use std::collections::HashMap;

use computation::{RunSpec, Workers};
use piece_store::{Death, DeathCause};
use pieces::{Ending, Step};

/// Number of deaths at one size after which a step fails.
pub const MAX_DEATHS: usize = 3;
/// The same for evictions because of `--disk`. The first may be due to what earlier pieces have left.
const MAX_DISK_DEATHS: usize = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// It runs on a worker of this size.
    Run(u8),
    /// It has failed after this many deaths.
    Fail(Ending, u32),
}

/// The deaths of a start.
#[derive(Default)]
pub struct Deaths(HashMap<Step, Vec<Death>>);

impl Deaths {
    pub fn new(all: Vec<Death>) -> Self {
        let mut deaths = Self::default();
        all.into_iter()
            .for_each(|death| deaths.0.entry(death.mark.step).or_default().push(death));
        deaths
    }

    pub fn count(&self, step: Step) -> usize {
        self.0.get(&step).map_or(0, Vec::len)
    }

    /// Returns the number of sizes that may have work.
    pub fn count_used_sizes(&self, spec: &RunSpec) -> u8 {
        let used = self
            .0
            .values()
            .flatten()
            .map(|death| death.mark.size.saturating_add(2))
            .max();
        used.unwrap_or(1).min(spec.count_sizes())
    }

    /// Returns true if a piece has died where no more memory is to be had. A death without a known cause counts only if
    /// there are more than one restart of all workers would explain.
    pub fn has_died_at_top(&self, spec: &RunSpec, index: u32) -> bool {
        self.0
            .get(&Step::Piece(index))
            .into_iter()
            .flatten()
            .filter(|death| death.mark.pieces == 1)
            .any(|death| {
                let is_memory = match death.cause {
                    DeathCause::Memory | DeathCause::NodeMemory => true,
                    DeathCause::Killed => {
                        self.0.values().flatten().count()
                            > spec.run.options.workers.map_or(1, Workers::max) as usize
                    }
                    DeathCause::Disk | DeathCause::NodeDisk => false,
                };
                is_memory
                    && (!asks_for_memory(spec, death) || death.mark.size >= spec.count_sizes() - 1)
            })
    }

    /// Judges a step alone, or the batch that it leads.
    pub fn judge(&self, spec: &RunSpec, step: Step, is_batch: bool) -> Verdict {
        let deaths = || {
            self.0
                .get(&step)
                .into_iter()
                .flatten()
                .filter(|death| (death.mark.pieces > 1) == is_batch)
        };
        let count = |causes: &[DeathCause]| {
            deaths()
                .filter(|death| causes.contains(&death.cause))
                .count()
        };
        let fail = |ending| Verdict::Fail(ending, deaths().count() as u32);

        if count(&[DeathCause::Disk]) >= MAX_DISK_DEATHS {
            let limit = spec
                .run
                .options
                .disk
                .as_deref()
                .unwrap_or("the limit of the tenant");
            return fail(Ending::Other(format!(
                "out of disk space: it exceeded {limit}; raise --disk"
            )));
        } else if count(&[DeathCause::Disk, DeathCause::NodeDisk]) >= MAX_DEATHS {
            let reason = format!(
                "out of disk space: its node's disk was full {MAX_DEATHS} times; reserve space with --disk"
            );
            return fail(Ending::Other(reason));
        }

        let needed = deaths()
            .filter(|death| asks_for_memory(spec, death))
            .map(|death| death.mark.size.saturating_add(1));
        let size = needed.max().unwrap_or_default().min(spec.count_sizes() - 1);
        let causes = deaths()
            .filter(|death| death.mark.size == size)
            .map(|death| death.cause);
        let causes: Vec<DeathCause> = causes
            .filter(|cause| *cause <= DeathCause::NodeMemory)
            .collect();

        let limit = if spec.run.options.memory.is_some() && causes.contains(&DeathCause::Memory) {
            spec.find_memory(size)
        } else {
            None
        };
        let reason = match (limit, causes.iter().max()) {
            (Some(limit), _) => format!("out of memory: it exceeded {limit}"),
            _ if causes.len() < MAX_DEATHS => return Verdict::Run(size),
            (_, Some(DeathCause::NodeMemory)) => {
                format!("out of memory: its worker was evicted {MAX_DEATHS} times")
            }
            _ => format!(
                "its container died {MAX_DEATHS} times while it ran, probably out of memory"
            ),
        };
        fail(Ending::OutOfMemory(format!("{reason}; raise --memory")))
    }
}

/// Returns true if the next size may avoid a death. Kubernetes does not always know that memory was the cause, so with
/// `--memory` any kill counts.
fn asks_for_memory(spec: &RunSpec, death: &Death) -> bool {
    match death.cause {
        DeathCause::Memory | DeathCause::NodeMemory => true,
        DeathCause::Killed => spec.run.options.memory.is_some(),
        DeathCause::Disk | DeathCause::NodeDisk => false,
    }
}
