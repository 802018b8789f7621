//! Workers that were killed or evicted while they ran a step, and steps that ran out of memory.
//!
//! A worker keeps a [`Mark`] in its volume and in its termination message. Its next container reads the first, and
//! `cluster-applier` the second. Both record the same death, which counts once.

use std::{collections::HashMap, fmt, io, str::FromStr};

use bytes::Bytes;
use pieces::{Start, Step};

use crate::RunStore;

/// Termination message of a runner that has found the storage for tasks full.
pub const STORAGE_FULL_MARK: &str = "storage full";

/// What a container was running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    /// Start that the worker belongs to.
    pub start: Start,
    /// The step, or the first piece of a batch.
    pub step: Step,
    /// Number of pieces that run together.
    pub pieces: u32,
    /// Size of the worker.
    pub size: u8,
    /// Differs between containers.
    pub id: u64,
}

/// Why a step could not end. Of two causes for one death, the later one is more exact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeathCause {
    /// Unknown.
    Killed,
    /// The kernel or the runner has killed it for lack of memory.
    Memory,
    /// Evicted, because its node was short of memory.
    NodeMemory,
    /// Evicted, because it exceeded `--disk`.
    Disk,
    /// Evicted, because its node's disk was full.
    NodeDisk,
}

/// Names of the causes in keys.
const CAUSES: [(DeathCause, &str); 5] = [
    (DeathCause::Killed, "killed"),
    (DeathCause::Memory, "memory"),
    (DeathCause::NodeMemory, "node_memory"),
    (DeathCause::Disk, "disk"),
    (DeathCause::NodeDisk, "node_disk"),
];

/// A step that could not end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Death {
    /// The step and its worker.
    pub mark: Mark,
    /// The cause.
    pub cause: DeathCause,
}

impl fmt::Display for Mark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            start,
            step,
            pieces,
            size,
            id,
        } = *self;
        write!(
            formatter,
            "{start}-{}-{pieces}-{size}-{id}",
            u32::from(step)
        )
    }
}

impl FromStr for Mark {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut numbers = text.trim().splitn(5, '-');
        let mut next = || numbers.next().unwrap_or_default();
        Ok(Self {
            start: next().parse()?,
            step: next().parse::<u32>()?.into(),
            pieces: next().parse()?,
            size: next().parse()?,
            id: next().parse()?,
        })
    }
}

impl RunStore {
    /// Records a death. May be repeated.
    pub async fn write_death(&self, Death { mark, cause }: Death) -> io::Result<()> {
        let name = CAUSES
            .iter()
            .find(|(known, _)| *known == cause)
            .map_or("", |(_, name)| name);
        self.0
            .put(&format!("deaths/{mark}.{name}"), Bytes::new())
            .await
    }

    /// Returns the deaths during a start.
    pub async fn list_deaths(&self, start: Start) -> io::Result<Vec<Death>> {
        let mut deaths = HashMap::<(Step, u64), Death>::new();
        let objects = self.0.list("deaths").await?;
        for death in objects
            .iter()
            .filter_map(|object| parse_death(&object.name))
            .filter(|death| death.mark.start == start)
        {
            let known = deaths
                .entry((death.mark.step, death.mark.id))
                .or_insert(death);
            known.cause = known.cause.max(death.cause);
        }
        Ok(deaths.into_values().collect())
    }
}

fn parse_death(name: &str) -> Option<Death> {
    let (mark, cause) = name.split_once('.')?;
    Some(Death {
        mark: mark.parse().ok()?,
        cause: CAUSES.iter().find(|(_, name)| *name == cause)?.0,
    })
}
