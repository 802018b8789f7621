//! Prints the results as a Markdown table.

use std::fmt::Write as _;

/// Shown if there is no goal or no comparison.
pub const NO_GOAL: &str = "–";

/// Result compared with that of a minimal client in the same run.
pub struct Row {
    /// Description of the measurement.
    pub what: String,
    /// Result of Marea, with its unit.
    pub ours: String,
    /// Description and result of the minimal client.
    pub bare: String,
    /// Ratio of the two results.
    pub ratio: String,
    /// Goal.
    pub goal: &'static str,
    /// True if the goal was met.
    pub met: bool,
}

/// Returns the table, below a description of the machine.
pub fn markdown(rows: &[Row]) -> String {
    let mut text = format!(
        "{}\n\n| measurement | Marea | minimal client, same run | ratio | goal | met |\n",
        describe_machine()
    );
    text.push_str("|---|---|---|---|---|---|\n");
    for row in rows {
        let met = match (row.goal, row.met) {
            (NO_GOAL, _) => NO_GOAL,
            (_, true) => "yes",
            (_, false) => "**no**",
        };
        let cells = [&row.what, &row.ours, &row.bare, &row.ratio];
        cells
            .iter()
            .for_each(|cell| write!(text, "| {cell} ").expect("a String takes any text"));
        writeln!(text, "| {} | {met} |", row.goal).expect("a String takes any text");
    }
    text
}

/// Describes the machine on one line: processor, cores, memory and kernel.
fn describe_machine() -> String {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    let field = |text: &str, name: &str| {
        let line = text
            .lines()
            .find(|l| l.starts_with(name))
            .unwrap_or_default();
        line.split_once(':')
            .map(|(_, v)| v.trim().to_owned())
            .unwrap_or_default()
    };

    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let memory: u64 = field(&read("/proc/meminfo"), "MemTotal")
        .trim_end_matches(" kB")
        .parse()
        .unwrap_or(0);
    let kernel = read("/proc/sys/kernel/osrelease");

    format!(
        "Machine: {}, {cores} cores shared by the servers, the load and Marea, {} GiB, Linux {}; {}.",
        field(&read("/proc/cpuinfo"), "model name"),
        memory >> 20,
        kernel.trim(),
        jiff::ZonedDateTime::now().strftime("%Y-%m-%d"),
    )
}

/// Returns a percentile of unsorted samples, by the nearest-rank method.
pub fn percentile(samples: &mut [f64], p: f64) -> f64 {
    samples.sort_by(f64::total_cmp);
    let rank = (p / 100.0 * samples.len() as f64).ceil() as usize;
    samples
        .get(rank.clamp(1, samples.len().max(1)) - 1)
        .copied()
        .unwrap_or(f64::NAN)
}
