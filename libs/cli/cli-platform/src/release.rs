//! `restart`, `approve` and `promote`: release a task without new files.

use std::env;

use cli_base::{
    CommandResult,
    connect::create_client_for,
    failure::Failure,
    report,
    ui::{Ui, escape_controls},
};
use cli_runs::{find, options::WaitOptions, wait};
use client::{Accepted, Client};
use domain::{Health, Revision, State, TaskStatus, api::ContainerImage, status::REVERTED, trial::TrialStep};
use schema::kinds::Kind;

use crate::options::{ApproveOptions, PromoteOptions, RestartOptions};

/// Variable with the token for the source of a promotion.
const FROM_TOKEN: &str = "MAREA_FROM_TOKEN";

/// Runs the command `restart`.
pub async fn restart_task(client: &Client, options: RestartOptions, ui: &mut Ui) -> CommandResult {
    let (client, status) = find::find_task_to_change(client, &options.task).await?;
    let id = status.id.to_string();
    let revision = find_running_revision(&status)?;
    if !status.objects.iter().any(|known| Kind::named(&known.object.kind).has_rollouts()) {
        return Err(Failure::failed(format!("task {} has no Deployment or StatefulSet to restart", status.name)));
    }
    let accepted =
        client.restart_task(&id, revision, status.desired_revision, &options.revision_options.into()).await?;
    if !options.waiting.wait {
        return wait::print_accepted(&accepted, ui);
    }
    let what = wait::Wait { can_undo: false, ..wait::Wait::new(&accepted, options.waiting.timeout) };
    wait::run_until_interrupt(&client, &what, ui).await
}

/// Runs the command `approve`.
pub async fn approve_canary(client: &Client, options: &ApproveOptions, ui: &mut Ui) -> CommandResult {
    let (client, status) = find::find_task_to_change(client, &options.task).await?;
    let applying = status.revisions.iter().find(|revision| revision.state == State::ApplyingInCluster);
    let revision = options.revision.or(applying.map(|found| found.revision)).unwrap_or(status.desired_revision);
    let accepted = client.approve_canary(&status.id.to_string(), revision).await?;
    follow_revision(&client, &accepted, &options.waiting, ui).await
}

/// Runs the command `promote`.
pub async fn promote_images(client: &Client, options: PromoteOptions, ui: &mut Ui) -> CommandResult {
    let has_own_access =
        options.from_server.is_some() || env::var_os(FROM_TOKEN).is_some_and(|token| !token.is_empty());
    // `MAREA_TOKEN` is never sent to another server.
    let source = match has_own_access {
        true => create_client_for(&options.from_server.unwrap_or_else(|| client.server()), FROM_TOKEN)?,
        false => client.clone(),
    };
    let (client, target) = find::find_task_to_change(client, &options.to).await?;
    if !target.state.is_final() {
        return Err(describe_unsettled(&target, target.desired_revision, target.state));
    }
    let (source, origin) =
        find::find_task_to_change(&source, &options.from).await.map_err(|failure| match has_own_access {
            true => failure
                .hint(format_args!("check the source's name on {}, and its token in {FROM_TOKEN}", source.server())),
            false => failure,
        })?;
    let images = read_healthy_images(&source, &origin).await?;
    let id = target.id.to_string();
    let own = manifests::list_images(client.get_rendered(&id, target.live_revision).await?);
    let accepted =
        client.replace_images(&id, &images, target.desired_revision, &options.revision_options.into()).await?;
    for line in describe_promotion(&own, &images) {
        report!("{}", escape_controls(&line));
    }
    follow_revision(&client, &accepted, &options.waiting, ui).await
}

/// Returns a line for each container of the target, and a warning for each image that none of them gets.
fn describe_promotion(own: &[ContainerImage], offered: &[ContainerImage]) -> Vec<String> {
    let chosen: Vec<_> =
        own.iter().map(|container| manifests::choose_image(container, offered).ok().flatten()).collect();
    let changes = own.iter().zip(&chosen).map(|(ContainerImage { object, container, image }, new)| match new {
        Some(new) if new != image => format!("{object}, container {container}: {image} → {new}"),
        Some(_) => format!("{object}, container {container}: already has {image}"),
        None => format!("{object}, container {container}: keeps {image}, because no image matches"),
    });
    let unused = offered.iter().filter(|source| !chosen.contains(&Some(source.image.as_str())));
    let warn = |source: &ContainerImage| {
        format!("warning: {} of {} matches no container, and was not promoted", source.image, source.object)
    };
    changes.chain(unused.map(warn)).collect()
}

/// Returns the images of a task if the cluster, not only the last report, shows that it is healthy.
async fn read_healthy_images(client: &Client, status: &TaskStatus) -> Result<Vec<ContainerImage>, Failure> {
    let task = &status.name;
    let id = status.id.to_string();
    let rendered = client.get_rendered(&id, Some(find_running_revision(status)?)).await?;
    let refuse = |cause: &str| Failure::failed(escape_controls(&format!("nothing was promoted: task {task} {cause}")));
    // A paused Deployment counts as healthy, but its pods may have earlier images.
    let mut objects = client.get_pods(&id).await?.into_iter().map(|found| found.status);
    if let Some(bad) = objects.find(|object| object.health != Health::Healthy || object.reason == "Paused") {
        return Err(refuse(&format!("is not healthy: {}: {}", bad.object, bad.message)));
    }
    if client.get_status(&id).await?.desired_revision != status.desired_revision {
        return Err(refuse("has just got a new revision; try again when it has ended"));
    }
    Ok(manifests::list_images(rendered))
}

/// Returns the live revision, unless a later one may have changed its objects.
fn find_running_revision(status: &TaskStatus) -> Result<Revision, Failure> {
    let newest = status.revisions.iter().find(|revision| revision.state != State::Rejected);
    let Some(newest) = newest else { return Err(describe_unsettled(status, status.desired_revision, status.state)) };
    let runs = newest.state == State::Done || newest.problems.iter().any(|problem| problem.code == REVERTED);
    status.live_revision.filter(|_| runs).ok_or_else(|| describe_unsettled(status, newest.revision, newest.state))
}

fn describe_unsettled(status: &TaskStatus, revision: Revision, state: State) -> Failure {
    let name = &status.name;
    let failure =
        Failure::failed(format!("nothing was sent: revision {revision} of task {name} is {}", state.as_str()));
    match state {
        State::ApplyingInCluster if status.trial_step == Some(TrialStep::Canary) => failure.hint(format_args!(
            "its canary is serving; end that with `{{marea}} approve {name}` or `{{marea}} revert {name}`"
        )),
        State::Pending | State::ApplyingInCluster => {
            failure.hint(format_args!("wait until it ends: `{{marea}} status {name} --watch`"))
        }
        State::Failed if status.live_revision.is_some() => {
            failure.hint(format_args!("apply corrected files, or run `{{marea}} revert {name}`"))
        }
        _ => failure.hint("apply its files first"),
    }
}

async fn follow_revision(client: &Client, accepted: &Accepted, waiting: &WaitOptions, ui: &mut Ui) -> CommandResult {
    if !waiting.wait {
        return wait::print_accepted(accepted, ui);
    }
    wait::run_until_interrupt(client, &wait::Wait::new(accepted, waiting.timeout), ui).await
}
