//! Tests of `marea run` on this computer. Those that need a server are in the package `marea`.

mod bad_input;
mod batches;
mod caches;
mod call_values;
mod calls;
mod cases;
mod chunks;
mod cleaning;
mod collecting;
mod commands;
mod concurrent_calls;
mod earlier_versions;
mod explaining;
mod failures;
mod following;
mod grids;
mod live;
mod machine;
mod observed;
mod obstacles;
mod odd_names;
mod ordinary_programs;
mod origins;
mod outputs;
mod packages;
mod persistent;
mod pipes;
mod python_package;
mod random_changes;
mod random_pipelines;
mod real_programs;
mod results;
mod reuse;
mod secrets;
mod servers;
mod shell;
mod signals;
mod sources;
mod stale;
mod steps;
mod stop;
mod tables;
mod variables;
mod working_folder;

const PROGRAM: &str = env!("CARGO_BIN_EXE_marea-light");

/// Returns the number of lines on standard error, apart from the warning about outputs that end within a line, and the note
/// about a second pass.
fn count_remarks(ran: &testkit_base::user::Ran) -> usize {
    let is_hint = |line: &str| {
        line.contains("does not end with a line break") || line.contains("a second pass")
    };
    ran.err.lines().filter(|line| !is_hint(line)).count()
}

/// Returns the output of a run of `wc`, without the spaces that it puts before its numbers on macOS.
fn read_counts(ran: testkit_base::user::Ran) -> String {
    testkit_base::user::ok(ran).replace(' ', "")
}
