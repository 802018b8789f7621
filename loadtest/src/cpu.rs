//! Measures the CPU time of this process and its children. On a shared machine, it is more reliable than a rate.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fmt,
};

/// Ticks per second in `/proc`. Linux has always reported 100 since version 2.6.
const TICKS: f64 = 100.0;

/// CPU seconds of this process and its children, by program.
#[derive(Debug, Clone, Default)]
pub struct CpuTime(BTreeMap<String, f64>);

struct ProcessStat {
    parent: u32,
    program: String,
    seconds: f64,
}

impl CpuTime {
    /// Returns the time used so far.
    pub fn now() -> Self {
        Self::now_except(&BTreeSet::new())
    }

    /// Returns the time used so far, without that of these processes.
    pub fn now_except(ignored: &BTreeSet<u32>) -> Self {
        let all = read_processes();
        let mut spent = BTreeMap::<String, f64>::new();
        for (pid, stat) in &all {
            if is_descendant(*pid, &all) && !ignored.contains(pid) {
                *spent.entry(stat.program.clone()).or_default() += stat.seconds;
            }
        }
        Self(spent)
    }

    /// Returns the seconds used by programs of this name.
    pub fn of(&self, program: &str) -> f64 {
        self.0.get(program).copied().unwrap_or_default()
    }

    /// Returns the seconds used by all programs.
    pub fn total(&self) -> f64 {
        self.0.values().sum()
    }

    /// Returns the time used since then.
    pub fn since(mut self, earlier: &Self) -> Self {
        self.0
            .iter_mut()
            .for_each(|(program, seconds)| *seconds -= earlier.of(program));
        self
    }

    /// Leaves out these programs.
    pub fn without(mut self, programs: &[&str]) -> Self {
        self.0
            .retain(|program, _| !programs.contains(&program.as_str()));
        self
    }

    /// Returns the time per item.
    pub fn per(mut self, items: f64) -> Self {
        self.0.values_mut().for_each(|seconds| *seconds /= items);
        self
    }
}

/// Shows the sum in milliseconds, and the share of each program.
impl fmt::Display for CpuTime {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shares: Vec<_> = self
            .0
            .iter()
            .map(|(program, seconds)| (program, seconds * 1e3))
            .collect();
        shares.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        write!(out, "{:.1} ms of CPU time:", self.total() * 1e3)?;
        shares.retain(|(_, millis)| *millis >= 0.05);
        shares
            .iter()
            .try_for_each(|(program, millis)| write!(out, " {program} {millis:.1}"))
    }
}

/// Returns the ids of this process and its descendants.
pub fn list_descendants() -> BTreeSet<u32> {
    let all = read_processes();
    all.keys()
        .copied()
        .filter(|pid| is_descendant(*pid, &all))
        .collect()
}

/// Returns the highest resident memory of this process's descendants with these names, added up, in MiB.
pub fn sum_peak_memory(programs: &[&str]) -> u64 {
    let all = read_processes();
    let named = all.iter().filter(|(pid, stat)| {
        programs.contains(&stat.program.as_str()) && is_descendant(**pid, &all)
    });
    named
        .map(|(pid, _)| read_memory(*pid, "VmHWM:"))
        .sum::<u64>()
        >> 20
}

/// Returns the CPU seconds of a process, or 0 if it does not exist.
pub fn seconds(pid: u32) -> f64 {
    stat(pid).map_or(0.0, |s| s.seconds)
}

/// Returns the resident memory of a process in bytes, or 0 if it does not exist.
pub fn resident(pid: u32) -> u64 {
    read_memory(pid, "VmRSS:")
}

fn read_memory(pid: u32, field: &str) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let kibibytes = text.lines().find_map(|line| {
        line.strip_prefix(field)?
            .trim()
            .strip_suffix(" kB")?
            .parse::<u64>()
            .ok()
    });
    kibibytes.unwrap_or_default() << 10
}

/// Returns true for this process and its descendants.
fn is_descendant(pid: u32, all: &HashMap<u32, ProcessStat>) -> bool {
    let mut chain = std::iter::successors(Some(pid), |pid| all.get(pid).map(|s| s.parent));
    chain.any(|pid| pid == std::process::id())
}

fn read_processes() -> HashMap<u32, ProcessStat> {
    let folders = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = folders.filter_map(|e| e.file_name().to_str()?.parse().ok());
    pids.filter_map(|pid: u32| Some((pid, stat(pid)?)))
        .collect()
}

/// Returns the name of a program. In Marea's images, all have the same one, so it is taken from their Deployment.
fn name_program(pid: u32, own_name: &str) -> String {
    let pod = (own_name == "program")
        .then(|| testkit::ContainerProcess::read_pod_name(pid))
        .flatten();
    pod.as_deref()
        .and_then(|pod| pod.rsplitn(3, '-').last())
        .unwrap_or(own_name)
        .to_owned()
}

/// Returns `None` if the process has ended.
fn stat(pid: u32) -> Option<ProcessStat> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (program, rest) = text.split_once('(')?.1.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_whitespace().collect();
    let ticks = |n: usize| fields.get(n).and_then(|f| f.parse::<f64>().ok());
    Some(ProcessStat {
        parent: fields.get(1)?.parse().ok()?,
        program: name_program(pid, program),
        seconds: (ticks(11)? + ticks(12)?) / TICKS,
    })
}
