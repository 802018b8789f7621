//! Sends the sample task through the public interface.

use std::time::Duration;

use cli_base::{CommandResult, ui::Ui};
use cli_runs::{
    progress::find_known_objects,
    wait::{self, Wait},
};
use client::{Client, Upload};
use task_model::{SourceFile, State, TaskStatus, Tenant};

use crate::banner;

/// Name of the sample task.
pub const NAME: &str = "swj-demo";
/// Time limit; the simulated cluster needs seconds.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Names and contents of the sample's files, embedded by the build script.
const FILES: &[(&str, &str)] = &include!(concat!(env!("OUT_DIR"), "/sample.rs"));
/// Scaling rule for the sample's worker.
const SCALING: (&str, &str) = (
    "scaling.yaml",
    include_str!("../../../../docs/samples/scaling.yaml"),
);

/// Sends the sample task, and reports each step.
pub async fn run(client: &Client, ui: &mut Ui) -> CommandResult {
    let upload = Upload {
        files: files(),
        name: NAME.parse().ok(),
        ..Upload::default()
    };
    let objects = find_known_objects(&upload.files, &Tenant::local());

    let known = find_task(client, NAME).await?;
    let accepted = match known.filter(|task| task.state != State::RolledBack) {
        Some(task) => client.replace_task(&task.id.to_string(), &upload).await?,
        None => client.submit_task(&upload).await?,
    };

    let id = accepted.id.suffix();
    let end = id.get(id.len().saturating_sub(4)..).unwrap_or_default();
    let program = ui.program.clone();
    let hint = if banner::is_checkout() {
        format!(
            "same as: {program} apply --name {NAME} -f {} -f {} --wait",
            banner::SAMPLE,
            banner::SCALING
        )
    } else {
        format!("show its manifests: {program} get {NAME}")
    };
    ui.print_line(format_args!("Task {NAME} (…{end}); {hint}"))?;

    // From the second start on, the scaling rule has set another number of replicas than the sample's manifest.
    let what = Wait {
        objects,
        expected_warning: "replicas_left",
        ..Wait::new(&accepted, TIMEOUT)
    };
    wait::run(client, &what, ui).await
}

/// Returns the task with this name, even if it was deleted.
pub async fn find_task(client: &Client, name: &str) -> Result<Option<TaskStatus>, client::Error> {
    match client.get_status(name).await {
        Ok(task) => Ok(Some(task)),
        Err(error) if error.status() == Some(404) => Ok(None),
        Err(error) => Err(error),
    }
}

fn files() -> Vec<SourceFile> {
    FILES
        .iter()
        .chain([&SCALING])
        .map(|(name, text)| SourceFile {
            name: (*name).to_owned(),
            content: (*text).to_owned(),
        })
        .collect()
}
