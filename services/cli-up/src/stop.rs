//! Stops the services, and names those that it waits for.

use std::{collections::BTreeSet, time::Duration};

use bootstrap::{Readiness, shutdown::Signals};
use cli_base::{CommandResult, failure::Failure, report};

use crate::services::RunningServices;

/// Time between two messages about the services that are still running.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// Parts that may be separate servers. If one does not answer, services would wait for it in vain.
const SERVERS: [&str; 6] = ["bus", "cluster", "log", "records", "states", "tallies"];
/// Time between two checks of these parts.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Ends a start that was still waiting for servers. Nothing has been accepted yet.
pub fn give_up_start() -> CommandResult {
    report!("stopping before all services were ready");
    Ok(())
}

/// Waits until every service has finished its work, until the time limit, or until a server does not answer. A second
/// signal aborts.
pub async fn drain(mut running: RunningServices, signals: &Signals, seconds: u64) -> CommandResult {
    report!("stopping: finishing current work (press Ctrl-C again to abort)");
    let deadline = tokio::time::sleep(Duration::from_secs(seconds));
    let outage = find_outage(running.readiness());
    tokio::pin!(deadline, outage);
    loop {
        tokio::select! {
            ended = running.wait_for_end() => return ended,
            () = signals.abort.cancelled() => return Err(unfinished_failure("aborted", running.unfinished())),
            () = &mut deadline => return Err(unfinished_failure(&format!("not stopped within {seconds} s"), running.unfinished())),
            parts = &mut outage => {
                report!("stopped, because {parts} did not answer; accepted work continues after the next start");
                return Ok(());
            }
            () = tokio::time::sleep(REPORT_INTERVAL) => report!("waiting for {}", running.unfinished().join(", ")),
        }
    }
}

/// Waits until any server has failed to answer twice in a row, and returns the names of all such parts.
async fn find_outage(readiness: Readiness) -> String {
    let mut last = BTreeSet::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let report = readiness.check_all().await;
        let silent: BTreeSet<_> = report
            .list_silent_parts()
            .filter(|part| SERVERS.contains(part))
            .collect();
        let lasting: Vec<_> = silent.intersection(&last).copied().collect();
        if !lasting.is_empty() {
            return lasting.join(", ");
        }
        last = silent;
    }
}

fn unfinished_failure(why: &str, names: Vec<&str>) -> Failure {
    Failure::failed(format!("{why}; still running: {}", names.join(", ")))
        .hint("accepted work is kept and continues after the next start")
}
