//! Deploys one version of a sample service after the other, and reports them like a pipeline, so that the version board
//! shows rollouts.

use std::time::Duration;

use cli_runs::wait::find_end;
use client::{Client, Error, Upload};
use jiff::{SignedDuration, Timestamp};
use task_model::{Revision, SourceFile, TaskStatus, fact::CommandKind};
use tokio::time::{Instant, sleep};
use version_board::{Name, ReportBody};

use super::task::find_task;

#[cfg(test)]
mod tests;

/// Name of the service and its task.
pub const NAME: &str = "checkout";
/// Address of its source repository, for links to changes. Nothing answers there.
const REPOSITORY: &str = "https://git.example.org/shop/checkout";
/// Pause between two deployments. A deployment takes half a minute, so one is under way nearly all the time.
const PAUSE: Duration = Duration::from_secs(2);
/// Time after which no more versions are deployed, so that a forgotten demo does not fill the disk.
const MAX_DURATION: Duration = Duration::from_secs(30 * 60);
/// Time for which a request is repeated.
const RETRY_TIME: Duration = Duration::from_secs(10);
/// Time that one request waits for a change.
const POLL_TIME: Duration = Duration::from_secs(20);
/// Minimum time between two requests.
const MIN_PAUSE: Duration = Duration::from_secs(1);
/// Number of versions by which each environment is behind the one before.
const LAG: Revision = 2;
/// Number of versions in the history of a new demo. They fill up to five environments at once.
const EARLIER_VERSIONS: Revision = 4 * LAG;
/// Time between two of them.
const HOURS_PER_VERSION: i64 = 24;

/// Replaces its pods one by one, so that a rollout takes half a minute in the simulated cluster. Few slow pods need
/// less work than many fast ones.
const MANIFEST: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: checkout
  labels: {app.kubernetes.io/name: checkout}
spec:
  replicas: 10
  minReadySeconds: 3
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {app.kubernetes.io/name: checkout}}
  template:
    metadata: {labels: {app.kubernetes.io/name: checkout}}
    spec:
      containers:
        - name: checkout
          image: registry.example.org/checkout:VERSION
          resources: {requests: {cpu: 10m, memory: 16Mi}}
";

/// Deploys versions until the demo has lasted for [`MAX_DURATION`], somebody deletes the task, or a request fails.
pub async fn run(client: &Client, settings: &versions::Config) {
    let client = client.clone().retry_for(RETRY_TIME);
    let environments = list_environments(settings);
    let end = Instant::now() + MAX_DURATION;
    while Instant::now() < end {
        match deploy_next(&client, &environments).await {
            Ok(true) => sleep(PAUSE).await,
            Ok(false) => return,
            Err(error) => {
                tracing::warn!(target: "marea", %error, "the demo stopped deploying its service");
                return;
            }
        }
    }
}

/// Returns the environments that the demo reports to: the default ones. Those that the user has added show only what
/// the user deploys.
fn list_environments(settings: &versions::Config) -> Vec<Name> {
    let defaults = versions::Config::default().environments;
    let own = settings
        .environments
        .iter()
        .filter(|name| defaults.contains(name));
    own.filter_map(|name| name.parse().ok()).collect()
}

/// Deploys the next version, and waits until it runs. Returns false if somebody has deleted the task, perhaps before a
/// restart: it must not come back.
async fn deploy_next(client: &Client, environments: &[Name]) -> Result<bool, Error> {
    let known = find_task(client, NAME).await?;
    if known.as_ref().is_some_and(is_deleted) {
        return Ok(false);
    }

    let version = EARLIER_VERSIONS + known.as_ref().map_or(0, |task| task.desired_revision) + 1;
    for report in list_reports(environments, version, known.is_none(), Timestamp::now()) {
        client.record_version(&report).await?;
    }

    let content = MANIFEST.replace("VERSION", &format_version(version));
    let files = vec![SourceFile {
        name: "checkout.yaml".to_owned(),
        content,
    }];
    let upload = Upload {
        files,
        name: NAME.parse().ok(),
        ..Upload::default()
    };
    let accepted = match known {
        Some(task) => client.replace_task(&task.id.to_string(), &upload).await?,
        None => client.submit_task(&upload).await?,
    };

    let id = accepted.id.to_string();
    let mut status = client.get_status(&id).await?;
    while find_end(&status, accepted.revision).is_none() {
        let (answer, ()) = tokio::join!(
            client.wait_for_status(&id, status.version, POLL_TIME),
            sleep(MIN_PAUSE)
        );
        status = answer?;
    }

    Ok(true)
}

/// Returns true if the task is deleted or being deleted.
fn is_deleted(task: &TaskStatus) -> bool {
    task.revisions
        .first()
        .is_some_and(|newest| newest.command == CommandKind::Delete)
}

/// Returns the reports about a new version: the first environment gets it, and each further one an older version. A new
/// demo also reports earlier deployments.
fn list_reports(
    environments: &[Name],
    newest: Revision,
    is_new: bool,
    now: Timestamp,
) -> Vec<ReportBody> {
    let mut reports = vec![];
    let oldest = if is_new { EARLIER_VERSIONS } else { 0 };
    for age in 0..=oldest {
        let at = now - SignedDuration::from_hours(HOURS_PER_VERSION * i64::from(age));
        let versions = (0..)
            .map(|place| newest.saturating_sub(age + place * LAG))
            .take_while(|version| *version > 0);

        reports.extend(
            environments
                .iter()
                .zip(versions)
                .map(|(environment, version)| ReportBody {
                    service: NAME.to_owned(),
                    environment: environment.to_string(),
                    version: Some(format_version(version)),
                    by: Some("marea up --demo".to_owned()),
                    at: Some(at),
                    repository: Some(REPOSITORY.to_owned()),
                    ..ReportBody::default()
                }),
        );
    }

    reports
}

fn format_version(number: Revision) -> String {
    format!("1.{number}.0")
}
