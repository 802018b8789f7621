//! `approve --commit`: lets the follower of an Application without automated sync release a commit.

use std::time::Duration;

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    ui::Ui,
};
use cli_runs::wait;
use client::Client;
use serde_json::json;
use task_model::api::{Accepted, ApplicationState, ApplicationStatus};
use tokio::time::{Instant, sleep};

use crate::options::ApproveOptions;

const POLL_PAUSE: Duration = Duration::from_secs(1);

pub async fn run(
    client: &Client,
    options: &ApproveOptions,
    commit: &str,
    ui: &mut Ui,
) -> CommandResult {
    client.approve_commit(&options.task, commit).await?;
    let approved = read_application(client, &options.task).await?;
    let name = &approved.report.name;
    if !options.waiting.wait {
        let condition = match &approved.approval {
            Some(approval) if !approval.was_shown => {
                ", if the branch has it. No follower has shown this commit, and it replaces any earlier approval"
            }
            _ => "",
        };
        let text = format_args!(
            "approved commit {commit} of {name}; the next check of `marea follow` releases it{condition}"
        );
        return Ok(ui.print_result(&json!({"name": name, "commit": commit}), name, text)?);
    }

    // The follower first removes the approval, and then sends its new report.
    let deadline = Instant::now() + options.waiting.timeout;
    let mut status = approved.clone();
    while status.approval.is_some()
        || status.report == approved.report && status.report.state == ApplicationState::Behind
    {
        if Instant::now() >= deadline {
            return Err(Failure::new(
                Exit::TimedOut,
                format!(
                    "no follower has released the commit yet: {}",
                    status.describe()
                ),
            ));
        }
        sleep(POLL_PAUSE).await;
        status = read_application(client, name).await?;
    }
    if status.report.state != ApplicationState::Carried {
        return Err(Failure::failed(format!(
            "{name} is {}: {}",
            status.report.state.as_str(),
            status.report.reason
        )));
    }

    let task = client.get_status(name).await?;
    let revision = Accepted {
        id: task.id,
        name: task.name,
        revision: task.desired_revision,
        state: task.state,
        links: Default::default(),
    };
    wait::run_until_interrupt(
        client,
        &wait::Wait::new(
            &revision,
            deadline.saturating_duration_since(Instant::now()),
        ),
        ui,
    )
    .await
}

async fn read_application(client: &Client, name: &str) -> Result<ApplicationStatus, Failure> {
    let found = client
        .list_applications()
        .await?
        .into_iter()
        .find(|status| status.report.has_name(name));
    found.ok_or_else(|| {
        Failure::failed(format!(
            "no follower reports the Application {name} any more"
        ))
    })
}
