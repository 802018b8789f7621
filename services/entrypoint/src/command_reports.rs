//! Reports through object storage that commands were stored. `status-worker` then searches for those whose messages
//! the broker has lost.

use std::time::Duration;

use bootstrap::Periodic;
use task_records::Records;
use tokio_util::sync::CancellationToken;

/// Time between two reports while commands arrive. A command counts as lost only after 10 minutes.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);
/// Longest time that the last report adds to a shutdown.
const LAST_REPORT_TIME: Duration = Duration::from_secs(1);

/// Reports until `shutdown`, and once more then.
pub async fn report_regularly(records: &Records, shutdown: &CancellationToken) {
    // The previous process may have crashed before its report.
    records.note_new_command();

    Periodic::every("command_reports", REPORT_INTERVAL)
        .run(shutdown, || records.report_commands())
        .await;

    // If this fails, the hourly search finds the commands.
    let _ = tokio::time::timeout(LAST_REPORT_TIME, records.report_commands()).await;
}
