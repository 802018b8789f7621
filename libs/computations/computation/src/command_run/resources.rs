//! The sizes of workers, and the amounts that a namespace can never give them.

use schema::quantity::Quantity;
use task_model::{Problem, api::PodLimits};

use super::CommandRun;

/// Memory that the runner needs next to a piece.
const MIN_MEMORY_BYTES: f64 = (64 << 20) as f64;
/// Maximum number of sizes. Each has a Deployment and two queues.
const MAX_SIZES: usize = 10;
/// Requests of the workers for pieces that were evicted, if a computation names no memory.
const EVICTION_MEMORIES: [&str; 2] = ["1Gi", "4Gi"];

/// Returns the number in a quantity; 0 for any other text.
pub(super) fn read_amount(text: &str) -> f64 {
    Quantity::parse(text).map_or(0.0, Quantity::to_f64)
}

/// Returns the memory of each size of workers for an amount, or for a range such as `1Gi..8Gi`.
pub fn list_memories(text: &str) -> Result<Vec<String>, String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let mut bytes = read_amount(first);
    let max_bytes = read_amount(last);
    if bytes.min(max_bytes) < (1 << 20) as f64 {
        return Err(format!(
            "`{text}` is not an amount of memory; expected for example 512Mi, 4Gi or 1Gi..8Gi"
        ));
    } else if bytes > max_bytes {
        return Err(format!(
            "{first} is above {last}; expected the lower amount first"
        ));
    }

    let mut memories = vec![first.to_owned()];
    while bytes < max_bytes {
        if memories.len() == MAX_SIZES {
            return Err(format!(
                "{last} is more than {} times {first}; raise the lower amount",
                1 << (MAX_SIZES - 1)
            ));
        }

        bytes *= 2.0;
        let mebibytes = (bytes / f64::from(1 << 20)).ceil() as u64;
        memories.push(match mebibytes % 1024 {
            _ if bytes >= max_bytes => last.to_owned(),
            0 => format!("{}Gi", mebibytes / 1024),
            _ => format!("{mebibytes}Mi"),
        });
    }

    Ok(memories)
}

impl CommandRun {
    /// Returns the memory of the sizes of workers after the first.
    pub fn list_larger_memories(&self, limits: &PodLimits) -> Vec<String> {
        let Some(text) = &self.options.memory else {
            let bounds = [
                limits.max.get("memory"),
                limits.quota.get("memory"),
                limits.default_limit.get("memory"),
            ];
            return EVICTION_MEMORIES
                .into_iter()
                .filter(|memory| {
                    bounds
                        .iter()
                        .flatten()
                        .all(|bound| read_amount(memory) <= read_amount(bound))
                        && limits
                            .min
                            .get("memory")
                            .is_none_or(|min| read_amount(memory) > read_amount(min))
                })
                .map(str::to_owned)
                .collect();
        };

        list_memories(text)
            .unwrap_or_default()
            .into_iter()
            .skip(1)
            .collect()
    }

    pub(super) fn find_amount_problems(&self) -> Vec<Problem> {
        let memory = self
            .options
            .memory
            .as_deref()
            .and_then(|text| match list_memories(text) {
                Err(message) => Some(Problem::error("quantity", message)),
                Ok(sizes) => (read_amount(&sizes[0]) < MIN_MEMORY_BYTES)
                    .then(|| Problem::error("out_of_range", "a worker needs at least 64Mi")),
            });

        let disk = self.options.disk.as_deref().filter(|text| read_amount(text) < MIN_MEMORY_BYTES).map(|text| {
            Problem::error(
                "quantity",
                format!("`{text}` is not an amount of disk space; expected 64Mi or more, such as 20Gi"),
            )
        });

        memory
            .map(|problem| problem.at("memory"))
            .into_iter()
            .chain(disk.map(|problem| problem.at("disk")))
            .collect()
    }

    /// Returns a problem for each amount that no worker can ever get.
    pub fn find_limit_problems(&self, limits: &PodLimits) -> Vec<Problem> {
        let gpus = (self.options.gpu > 0).then(|| self.options.gpu.to_string());
        let memories = self.options.memory.iter().flat_map(|text| text.split(".."));
        let amounts = memories.map(|amount| ("memory", "memory", amount)).chain(
            [
                ("cpu", "cpu", &self.options.cpu),
                ("disk", "ephemeral-storage", &self.options.disk),
                ("gpu", "nvidia.com/gpu", &gpus),
            ]
            .into_iter()
            .filter_map(|(field, resource, amount)| Some((field, resource, amount.as_deref()?))),
        );
        amounts
            .filter_map(|(field, resource, amount)| {
                find_limit_problem(field, resource, amount, limits)
            })
            .collect()
    }
}

fn find_limit_problem(
    field: &str,
    resource: &str,
    amount: &str,
    limits: &PodLimits,
) -> Option<Problem> {
    let exceeds = |bound: &&String| read_amount(amount) > read_amount(bound);
    // A worker names no limit of its CPU.
    let default_limit = if resource == "cpu" {
        limits.default_limit.get(resource)
    } else {
        None
    };

    let message = if let Some(quota) = limits.quota.get(resource).filter(exceeds) {
        format!(
            "{amount} is more than the tenant's whole quota of {quota}; ask for less, or for a larger quota"
        )
    } else if let Some(max) = limits
        .max
        .get(resource)
        .into_iter()
        .chain(default_limit)
        .find(exceeds)
    {
        let remedy = if resource == "memory" {
            ", or ask an administrator for `k8s/team --worker-memory`"
        } else {
            ""
        };
        format!(
            "{amount} is more than the {max} that one worker of this tenant may have; ask for less{remedy}"
        )
    } else {
        let min = limits
            .min
            .get(resource)
            .filter(|min| read_amount(amount) < read_amount(min))?;
        format!("{amount} is less than the {min} that a worker of this tenant must ask for")
    };

    Some(Problem::error("out_of_range", message).at(field))
}
