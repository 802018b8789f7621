//! Shares this computer among the workers: its cores, its memory and its GPUs.

use std::{env, num::NonZero, process::Command};

use cli_base::{failure::Failure, report};
use computation::list_memories;
use piece_engine::local::MAX_WORKERS;
use pieces::{GPU_VARIABLE, format::format_count};
use schema::quantity::Quantity;

use super::{free_memory::measure_memory, warn};
use crate::options::ComputationOptions;

/// The workers of a local run.
pub struct MachineShares {
    pub workers: u32,
    /// The GPUs of each worker, separated by commas; empty without any.
    pub gpus: Vec<String>,
}

pub fn share_machine(options: &ComputationOptions) -> Result<MachineShares, Failure> {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get) as u32;
    let gpus = assign_gpus(options)?;

    // A piece on a GPU may need little of a core.
    let mut fitting = if gpus.is_empty() {
        cores
    } else {
        gpus.len() as u32
    };

    // Most pieces need only the lower end of a range.
    let memory = match options.run.memory.as_deref() {
        Some(range) if range.contains("..") => Some(
            list_memories(range)
                .map_err(|message| Failure::usage(format!("--memory: {message}")))?
                .remove(0),
        ),
        _ => options.run.memory.clone(),
    };

    let needs = [
        ("--cpu", &options.run.cpu, Some(f64::from(cores))),
        ("--memory", &memory, measure_memory()),
    ];
    for (option, text, available) in needs
        .into_iter()
        .filter_map(|(option, text, all)| Some((option, text.as_ref()?, all)))
    {
        let needed = Quantity::parse(text)
            .map(|amount| amount.to_f64())
            .filter(|amount| *amount > 0.0)
            .ok_or_else(|| {
                Failure::usage(format!(
                    "{option}: `{text}` is no amount above 0; expected for example 2, 500m or 4Gi"
                ))
            })?;

        match available.map(|available| (available / needed) as u32) {
            Some(0) => warn(format!(
                "{option} {text} is more than this computer has free"
            )),
            None => warn(format!(
                "{option} has no effect, because the free memory of this computer is unknown"
            )),
            Some(_) => {}
        }
        fitting = available.map_or(fitting, |available| {
            fitting.min((available / needed) as u32).max(1)
        });
    }

    let mut workers = options
        .run
        .workers
        .map_or(fitting.min(MAX_WORKERS), |workers| {
            fitting.clamp(workers.min(), workers.max())
        });
    if workers > MAX_WORKERS {
        return Err(Failure::usage(format!(
            "--workers: expected at most {MAX_WORKERS} on this computer"
        )));
    }

    if !gpus.is_empty() && workers as usize > gpus.len() {
        workers = gpus.len() as u32;
        report!(
            "the GPUs are enough for {}",
            format_count(workers, "worker")
        );
    }
    Ok(MachineShares { workers, gpus })
}

fn assign_gpus(options: &ComputationOptions) -> Result<Vec<String>, Failure> {
    let wanted = usize::from(options.run.gpu);
    let all = if wanted == 0 {
        vec![]
    } else {
        list_gpus(options)
    };
    if !all.is_empty() && all.len() < wanted {
        let found = format_count(all.len() as u64, "GPU");
        return Err(Failure::usage(format!(
            "--gpu {wanted}: this computer has only {found} ({})",
            all.join(", ")
        )));
    }
    Ok(all
        .chunks_exact(wanted.max(1))
        .map(|gpus| gpus.join(","))
        .collect())
}

/// Returns the GPUs that the variable names, or else those of the computer.
fn list_gpus(options: &ComputationOptions) -> Vec<String> {
    let set = options
        .run
        .set
        .iter()
        .rfind(|(name, _)| name == GPU_VARIABLE)
        .map(|(_, value)| value.clone());

    if let Some(list) = set.or_else(|| env::var(GPU_VARIABLE).ok()) {
        // CUDA ignores everything from an invalid entry such as -1 on.
        return list
            .split(',')
            .map(str::trim)
            .take_while(|name| {
                name.parse::<u32>().is_ok() || name.starts_with("GPU-") || name.starts_with("MIG-")
            })
            .map(str::to_owned)
            .collect();
    }

    let listed = Command::new("nvidia-smi")
        .args(["--query-gpu=index", "--format=csv,noheader"])
        .output();
    let text = listed
        .ok()
        .filter(|listed| listed.status.success())
        .map(|listed| listed.stdout)
        .unwrap_or_default();

    String::from_utf8_lossy(&text)
        .lines()
        .filter_map(|line| Some(line.trim().parse::<u32>().ok()?.to_string()))
        .collect()
}
