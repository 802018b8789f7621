//! `promote`: gives a task the images that another one runs.

use std::env;

use cli_base::{
    CommandResult,
    connect::create_client_for,
    failure::Failure,
    report,
    ui::{Ui, escape_controls},
};
use cli_runs::find;
use client::Client;
use task_model::{Health, TaskStatus, api::ContainerImage};

use crate::{
    diff::show_plan,
    options::PromoteOptions,
    release::{describe_unsettled, find_running_revision, follow_revision},
};

/// Variable with the token for the source of a promotion.
const FROM_TOKEN: &str = "MAREA_FROM_TOKEN";

/// Runs the command `promote`.
pub async fn promote_images(
    client: &Client,
    options: PromoteOptions,
    ui: &mut Ui,
) -> CommandResult {
    let has_own_access = options.from_server.is_some()
        || env::var_os(FROM_TOKEN).is_some_and(|token| !token.is_empty());
    // `MAREA_TOKEN` is never sent to another server.
    let source = if has_own_access {
        create_client_for(
            &options.from_server.unwrap_or_else(|| client.server()),
            FROM_TOKEN,
        )?
    } else {
        client.clone()
    };

    let (client, target) = find::find_task_to_change(client, &options.to).await?;
    if !target.state.is_final() {
        return Err(describe_unsettled(
            &target,
            target.desired_revision,
            target.state,
        ));
    }

    let (source, origin) = find::find_task_to_change(&source, &options.from)
        .await
        .map_err(|failure| {
            if has_own_access {
                failure.hint(format_args!(
                    "check the source's name on {}, and its token in {FROM_TOKEN}",
                    source.server()
                ))
            } else {
                failure
            }
        })?;

    let images = read_healthy_images(&source, &origin).await?;
    let id = target.id.to_string();
    let own = manifests::list_images(client.get_rendered(&id, target.live_revision).await?);
    let images = select_images(images, &own, &options.only)?;

    if let Some(live) = origin
        .live_revision
        .filter(|live| *live != origin.desired_revision)
    {
        let TaskStatus {
            name,
            desired_revision,
            state,
            ..
        } = &origin;
        report!(
            "warning: task {name} runs revision {live}, because its newest, {desired_revision}, is {}",
            state.as_str()
        );
    }

    let describe = || {
        describe_promotion(&own, &images, options.only.is_empty())
            .iter()
            .for_each(|line| report!("{}", escape_controls(line)))
    };
    let revision_options = options.revision_options.into();
    if options.dry_run {
        let plan = client.plan_images(&id, &images, &revision_options).await?;
        describe();
        return show_plan(&plan, ui);
    }

    let accepted = client
        .replace_images(&id, &images, target.desired_revision, &revision_options)
        .await?;
    describe();
    follow_revision(&client, &accepted, &options.waiting, ui).await
}

/// Keeps the offered images that `--only` names: by an object of the source or the target, or by their repository.
fn select_images(
    offered: Vec<ContainerImage>,
    own: &[ContainerImage],
    only: &[String],
) -> Result<Vec<ContainerImage>, Failure> {
    let is_named = |source: &ContainerImage, wanted: &String| {
        let is_wanted = |name: &str| {
            name.eq_ignore_ascii_case(wanted) || name.rsplit('/').next() == Some(wanted)
        };
        is_wanted(&source.object)
            || is_wanted(&source.image)
            || is_wanted(manifests::strip_version(&source.image))
            || own.iter().any(|target| {
                is_wanted(&target.object)
                    && manifests::choose_image(target, &offered) == Ok(Some(&source.image))
            })
    };

    if let Some(unknown) = only
        .iter()
        .find(|wanted| !offered.iter().any(|source| is_named(source, wanted)))
    {
        let known: Vec<_> = offered
            .iter()
            .map(|source| format!("{} ({})", source.object, source.image))
            .collect();
        let failure = Failure::failed(format!(
            "nothing was promoted: `{unknown}` names no object and no image of the source"
        ));
        return Err(failure.hint(escape_controls(&format!("it has {}", known.join(", ")))));
    }

    Ok(offered
        .iter()
        .filter(|source| only.is_empty() || only.iter().any(|wanted| is_named(source, wanted)))
        .cloned()
        .collect())
}

/// Returns a line for each container of the target, and warnings about StatefulSets and unused images.
fn describe_promotion(
    own: &[ContainerImage],
    offered: &[ContainerImage],
    offers_all: bool,
) -> Vec<String> {
    let cause = if offers_all {
        "no image matches"
    } else {
        "--only chooses no image for it"
    };
    let chosen: Vec<_> = own
        .iter()
        .map(|container| manifests::choose_image(container, offered).ok().flatten())
        .collect();
    let changes = own.iter().zip(&chosen).map(
        |(
            ContainerImage {
                object,
                container,
                image,
            },
            new,
        )| match new {
            Some(new) if new != image => {
                format!("{object}, container {container}: {image} → {new}")
            }
            Some(_) => format!("{object}, container {container}: already has {image}"),
            None => format!("{object}, container {container}: keeps {image}, because {cause}"),
        },
    );
    let unused = offered
        .iter()
        .filter(|source| !chosen.contains(&Some(source.image.as_str())));
    let stateful = own.iter().zip(&chosen).filter(|(own, new)| {
        own.object.starts_with("StatefulSet/") && new.is_some_and(|new| new != own.image)
    });

    let mut lines: Vec<String> = changes.collect();
    for (own, _) in stateful {
        lines.push(format!(
            "warning: {} has data, which a new image may change beyond any revert; to leave it out, use --only",
            own.object
        ));
    }
    for source in unused {
        lines.push(format!(
            "warning: {} of {} matches no container, and was not promoted",
            source.image, source.object
        ));
    }
    lines
}

/// Returns the images of a task if the cluster, not only the last report, shows that it is healthy.
async fn read_healthy_images(
    client: &Client,
    status: &TaskStatus,
) -> Result<Vec<ContainerImage>, Failure> {
    let task = &status.name;
    let id = status.id.to_string();
    let rendered = client
        .get_rendered(&id, Some(find_running_revision(status)?))
        .await?;

    let refuse = |cause: &str| {
        Failure::failed(escape_controls(&format!(
            "nothing was promoted: task {task} {cause}"
        )))
    };

    // A paused Deployment counts as healthy, but its pods may have earlier images.
    let mut objects = client
        .get_pods(&id)
        .await?
        .into_iter()
        .map(|found| found.status);
    if let Some(bad) =
        objects.find(|object| object.health != Health::Healthy || object.reason == "Paused")
    {
        return Err(refuse(&format!(
            "is not healthy: {}: {}",
            bad.object, bad.message
        )));
    }

    if client.get_status(&id).await?.desired_revision != status.desired_revision {
        return Err(refuse(
            "has just got a new revision; try again when it has ended",
        ));
    }
    Ok(manifests::list_images(rendered))
}
