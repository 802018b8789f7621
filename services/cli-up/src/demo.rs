//! Demo: renders a fractal on this computer. Applies the sample task, casts ballots in the sample contests and deploys
//! versions of a sample service, through the public interface.

mod audience;
mod casting;
mod fractal;
mod live;
mod rollouts;
mod task;

use std::net::SocketAddr;

use cli_base::{CommandResult, failure::Failure, ui::Ui};
use cli_runs::runs::open_local_runs;
use client::Client;
use pieces::local::LocalRuns;
use tempfile::TempDir;

pub use self::fractal::render as render_fractal;
use crate::{banner, options::UpOptions, services::own_address, settings::Settings};

/// Temporary state folder for the demo's run, if nothing may be kept or the user has none.
pub struct DemoState(Option<TempDir>);

impl DemoState {
    pub fn choose(options: &UpOptions) -> Result<Self, Failure> {
        let is_temporary = options.demo
            && (options.ephemeral
                || open_local_runs()
                    .and_then(|runs| Ok(runs.create()?))
                    .is_err());
        let folder = is_temporary.then(tempfile::tempdir).transpose();
        Ok(Self(folder.map_err(|error| {
            Failure::failed(format!("cannot create a temporary folder: {error}"))
        })?))
    }

    /// Returns the state folders whose runs the page shows.
    pub fn list_folders(&self) -> Vec<LocalRuns> {
        self.0
            .iter()
            .map(|folder| LocalRuns::new(folder.path().join("marea")))
            .chain(open_local_runs())
            .collect()
    }
}

/// Runs until it is dropped. Reports failed requests, and continues. Returns an error only if the client cannot be
/// created or the output cannot be written.
pub async fn run(
    settings: &Settings,
    address: SocketAddr,
    is_shared: bool,
    state: &DemoState,
    ui: &mut Ui,
) -> CommandResult {
    let client = Client::new(
        &format!("http://{}", own_address(address)),
        std::env::var("MAREA_TOKEN").ok(),
    )?;

    // In a real cluster, the repeated deployments would use resources of others.
    let rollouts = async {
        if settings.own.kube_context.is_empty() {
            Box::pin(rollouts::run(&client, &settings.versions)).await;
        }
    };

    let (_, (), shown) = tokio::join!(
        casting::run(&client),
        rollouts,
        show_progress(settings, &client, address, is_shared, state, ui)
    );
    shown
}

async fn show_progress(
    settings: &Settings,
    client: &Client,
    address: SocketAddr,
    is_shared: bool,
    state: &DemoState,
    ui: &mut Ui,
) -> CommandResult {
    if let Err(failure) = show_fractal(address, state, ui).await {
        _ = failure.report(&ui.program);
    }

    if settings.own.kube_context.is_empty() {
        explain_tasks(ui)?;
    }
    if let Err(failure) = task::run(client, ui).await {
        _ = failure.report(&ui.program);
    }

    let program = ui.program.clone();
    let load_hint = if banner::is_checkout() {
        ": make load"
    } else {
        "."
    };
    let invitation = audience::create_contest(client, address, is_shared).await;
    let below = [
        format!(
            "The demo casts these made-up ballots itself. More of them add replicas{load_hint}"
        ),
        banner::vote_hint(address),
        format!(
            "Next: {program} status {}   {program} scaling explain worker",
            task::NAME
        ),
        format!("      {program} versions   {program} contest standings bands --watch"),
        format!("      {}   Ctrl-C stops", banner::manual_hint(&program)),
    ];

    live::show(
        client,
        &invitation.into_iter().chain(below).collect::<Vec<_>>(),
        ui,
    )
    .await
}

async fn show_fractal(address: SocketAddr, state: &DemoState, ui: &mut Ui) -> CommandResult {
    let here = std::env::current_dir()?;
    let folders = state.list_folders();
    let key = folders
        .first()
        .map(|runs| runs.locate(&here, fractal::NAME).key())
        .unwrap_or_default();
    ui.print_line(format_args!(
        "Rendering a fractal in pieces on this computer: http://{}/runs/{key}",
        own_address(address)
    ))?;
    let summary = fractal::run(state.0.as_ref().map(TempDir::path)).await?;
    Ok(ui.print_line(format_args!("  {summary}\n"))?)
}

/// Explains the demo's two tasks in `marea list`, because one of them gets a new revision every half minute.
fn explain_tasks(ui: &mut Ui) -> CommandResult {
    let sample = task::NAME;
    let service = rollouts::NAME;
    let program = ui.program.clone();
    ui.print_line(format_args!(
        "The demo has two tasks. {sample} has the manifests of a computation. {service} gets a new"
    ))?;
    let advice = format!("To stop it earlier: {program} delete {service}");
    Ok(ui.print_line(format_args!(
        "version every half minute for 30 minutes. {advice}"
    ))?)
}
