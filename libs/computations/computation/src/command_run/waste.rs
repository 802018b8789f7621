//! Says when a run has reserved far more than it has used.

use pieces::{
    RunStatus,
    format::{format_bytes, format_seconds},
};
use schema::quantity::Quantity;
use task_model::api::Reserved;

use super::RunSpec;

/// Part of a reservation below which it is far too large.
const LOW_USE: f64 = 0.25;
/// Reserved core seconds, or GiB seconds, below which the start of the pods explains the difference.
const MIN_RESERVED_SECONDS: f64 = 120.0;
/// Memory of a worker below which less would save next to nothing.
const MIN_MEMORY_BYTES: f64 = (512 << 20) as f64;

impl RunSpec {
    /// Returns advice for each resource that the run has hardly used. `hours` is what its pods have reserved.
    pub fn find_waste(&self, status: &RunStatus, hours: Reserved) -> Vec<String> {
        let mut advice = vec![];
        if status.done <= status.reused {
            return advice;
        }

        let cpu_seconds = hours.cpu * 3_600.0;
        if cpu_seconds >= MIN_RESERVED_SECONDS && status.cpu_seconds < cpu_seconds * LOW_USE {
            let reserved = format_seconds(cpu_seconds);
            let used = format_seconds(status.cpu_seconds);
            advice.push(format!(
                "the run reserved {reserved} of CPU time and used {used}; a lower --cpu would cost less"
            ));
        }

        let memory = self.find_memory(0).unwrap_or_default();
        let bytes = Quantity::parse(memory).map_or(0.0, Quantity::to_f64);
        let is_large = bytes >= MIN_MEMORY_BYTES && hours.gib * 3_600.0 >= MIN_RESERVED_SECONDS;
        if is_large && status.memory_bytes > 0 && (status.memory_bytes as f64) < bytes * LOW_USE {
            let used = format_bytes(status.memory_bytes.next_multiple_of(1 << 20));
            advice.push(format!(
                "each worker reserved {memory}, and no piece used more than {used}; a lower --memory would cost less"
            ));
        }

        advice
    }
}
