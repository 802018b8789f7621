//! The result of a history, by which two plays of it are compared.

use super::reach::Situations;

/// What a history has led to.
#[derive(Debug, Default)]
pub struct Trace {
    /// The ending of each command, and then the objects and the runs of Jobs.
    pub lines: Vec<String>,
    pub crashes: u32,
    /// Steps without a trial that were to be interrupted, but ended first after a crash. The repeated delivery finds
    /// the work of the crashed one done, so it gets further than a single delivery.
    pub ended_early: Vec<usize>,
    pub situations: Situations,
}

impl Trace {
    pub fn compare(&self, other: &Self) -> Result<(), String> {
        if self.lines == other.lines {
            Ok(())
        } else {
            Err(format!("{:#?} instead of {:#?}", self.lines, other.lines))
        }
    }
}
