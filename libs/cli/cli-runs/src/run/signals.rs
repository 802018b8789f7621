//! Lets signals act on a local run as on any other program. Its pieces have process groups of their own, so the
//! terminal does not reach them.

use std::{fs, io, sync::Arc, thread};

use piece_engine::local::{LocalRun, Stop};
use signal_hook::{
    consts::{SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGTSTP, SIGUSR1, SIGUSR2},
    iterator::Signals,
    low_level::emulate_default_handler,
};

/// Ends or pauses a run at a signal until the run is dropped. From then on, a signal acts at once.
pub fn forward_signals(run: &Arc<LocalRun>) -> io::Result<()> {
    let others = [SIGHUP, SIGQUIT, SIGTSTP, SIGALRM, SIGUSR1, SIGUSR2]
        .into_iter()
        .filter(|signal| !is_ignored(*signal));
    let mut signals = Signals::new([SIGINT, SIGTERM].into_iter().chain(others))?;
    let run = Arc::downgrade(run);
    thread::spawn(move || {
        for signal in signals.forever() {
            let act_as_usual = || drop(emulate_default_handler(signal));
            match run.upgrade() {
                Some(run) if signal == SIGTSTP => run.pause_during(act_as_usual),
                Some(run) => run.stop(Stop::Signal(signal)),
                None => act_as_usual(),
            }
        }
    });
    Ok(())
}

/// Returns true if this program was started with a signal ignored, as under `nohup`.
fn is_ignored(signal: i32) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // Other systems do not say it. `nohup` takes the terminal away from standard error.
    mask.map_or_else(
        || signal == SIGHUP && !io::IsTerminal::is_terminal(&io::stderr()),
        |mask| mask >> (signal - 1) & 1 == 1,
    )
}
