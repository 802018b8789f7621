//! `marea up`: runs every service in one process, with embedded parts or real servers.
//!
//! Only composes the services; each is the same code that runs on its own elsewhere.

mod banner;
mod cluster;
mod contests;
mod data;
mod demo;
mod draw_key;
pub mod options;
mod parts;
mod permissions;
mod process_flow;
mod sandbox_journal;
mod secrets_key;
mod services;
pub mod settings;
mod share;
mod stop;
mod unused_data;

use std::{fs, io::Write as _, net::SocketAddr, path::Path, sync::Arc, time::Instant};

use bootstrap::{shutdown::Signals, telemetry};
use cli_base::{
    CommandResult,
    failure::Failure,
    options::{DEFAULT_SERVER, is_default_server},
    ui::{Ui, add_server},
};
use embedded::Database;
use pieces::local::LocalRuns;
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};
use versions::Versions;

pub use self::demo::render_fractal;
use self::{
    cluster::Cluster,
    contests::Contests,
    demo::DemoState,
    services::{PreparedServices, RunningServices},
    settings::Settings,
    share::AddressKeeper,
};
use crate::options::UpOptions;
use ::contests::api::SharedAddress;

/// Runs until a signal arrives.
pub fn run(options: UpOptions, ui: &mut Ui) -> CommandResult {
    let began = Instant::now();
    let mut settings = Settings::merge(&options)?;
    if options.print_config {
        return Ok(ui.print_text(&settings.to_yaml())?);
    }
    refuse_open_access(&options, &settings)?;

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()?;

    let is_new_database = options.reset || !data::has_database(&settings.own.data);
    let data = data::open(&options, &settings.own.data)?;
    runtime.block_on(unused_data::refuse_unused_data(&settings, &data))?;
    secrets_key::set_default(&options, &mut settings)?;
    if !is_new_database && !options.ephemeral {
        runtime.block_on(secrets_key::seal_plain_records(&settings, &data))?;
    }

    let folder = settings.own.data.clone();
    let done = runtime.block_on(run_services(&options, settings, &data, began, ui));
    // Services that still run after the time limit are aborted.
    runtime.shutdown_background();
    data.remove_temporary_folder();

    done?;
    if options.ephemeral {
        Ok(())
    } else {
        data::compact(&folder)
    }
}

/// Refuses to listen for other computers without tokens, unless the user allows it.
fn refuse_open_access(options: &UpOptions, settings: &Settings) -> CommandResult {
    let listen = settings.own.listen;
    let token = &settings.platform.admin_token;
    if !token.is_empty() && !bootstrap::is_token(token) {
        return Err(
            Failure::usage("--admin-token has the wrong format").hint(bootstrap::TOKEN_HINT)
        );
    }
    if listen.ip().is_loopback() || options.insecure || !token.is_empty() {
        return Ok(());
    }
    let message = format!("other computers can reach {listen}, and no token would be required");
    Err(Failure::usage(message)
        .hint("require tokens with --admin-token mrt_…, or allow everybody to do everything with --insecure"))
}

async fn run_services(
    options: &UpOptions,
    mut settings: Settings,
    data: &Database,
    began: Instant,
    ui: &mut Ui,
) -> CommandResult {
    telemetry::install("marea", env!("CARGO_PKG_VERSION"), &settings.platform)
        .map_err(Failure::usage)?;
    bootstrap::raise_open_files_limit();
    let signals = Signals::listen()?;

    let listener = listen(settings.own.listen)?;
    let address = listener.local_addr()?;
    let shared = options.share.map(share::listen).transpose()?;
    let keeper = if let Some(shared) = &shared
        && settings.platform.public_url.is_empty()
    {
        Some(AddressKeeper::start(shared.local_addr()?, data).await?)
    } else {
        None
    };
    let listeners = Listeners {
        own: listener,
        shared,
        shared_address: keeper.as_ref().map(AddressKeeper::subscribe),
    };

    let demo_state = DemoState::choose(options)?;
    let starting = Box::pin(start(
        options,
        &mut settings,
        data,
        listeners,
        &signals,
        demo_state.list_folders(),
    ));
    // The start may wait for servers for any length of time.
    let Some(started) = signals.drain.run_until_cancelled(starting).await else {
        return stop::give_up_start();
    };
    let (running, cluster, public_contests) = started?;

    match signals
        .drain
        .run_until_cancelled(running.wait_until_ready(settings.uses_servers()))
        .await
    {
        Some(ready) => ready?,
        None if running.has_accepted_nothing().await => return stop::give_up_start(),
        None => return stop::drain(running, &signals, settings.platform.drain_seconds).await,
    }

    let broken = running.details();
    let took = began.elapsed();
    ui.program = program_with_server(&ui.program, address);
    banner::print_start(
        &banner::StartFacts {
            options,
            settings: &settings,
            address,
            cluster: &cluster,
            broken,
            took,
        },
        ui,
    )?;

    if options.share.is_some() {
        let url = keeper
            .as_ref()
            .map(|keeper| keeper.subscribe().borrow().url.clone());
        share::print_address(
            &public_contests,
            url.as_ref().unwrap_or(&settings.platform.public_url),
            ui,
        )?;
        keeper.iter().for_each(AddressKeeper::warn_about_move);
    }
    if let Some(file) = &options.ready_file {
        write_ready_file(file, address)?;
    }

    let following = keeper.map(|keeper| tokio::spawn(async move { keeper.follow_network().await }));
    let next_steps = Box::pin(show_next_steps(
        options,
        &settings,
        address,
        &demo_state,
        ui,
    ));
    if let Some(shown) = signals.drain.run_until_cancelled(next_steps).await {
        shown?;
        signals.drain.cancelled().await;
    }

    following.iter().for_each(JoinHandle::abort);
    let stopped = stop::drain(running, &signals, settings.platform.drain_seconds).await;
    telemetry::flush().await;
    stopped
}

/// Sockets of this process.
struct Listeners {
    own: TcpListener,
    /// Listener of `--share`.
    shared: Option<TcpListener>,
    /// Its address for phones, unless the setting `public_url` names one.
    shared_address: Option<watch::Receiver<SharedAddress>>,
}

/// Connects to all parts, and starts every service. Also returns the names of the contests that have an audience.
async fn start(
    options: &UpOptions,
    settings: &mut Settings,
    data: &Database,
    Listeners {
        own: listener,
        shared,
        shared_address,
    }: Listeners,
    signals: &Signals,
    local_runs: Vec<LocalRuns>,
) -> Result<(RunningServices, Cluster, Vec<String>), Failure> {
    let (mut context, stores) = Box::pin(parts::connect(options, settings, data)).await?;
    context.stopping = signals.drain.clone();
    parts::set_draw_key(settings, data).await?;

    let cluster = cluster::connect(settings, &settings.select_handler_database(data)).await?;
    let task_servers = cluster.connect_task_servers(&mut context, settings).await?;
    Arc::make_mut(&mut context.platform)
        .public_url
        .clone_from(&settings.platform.public_url);

    let contests = Contests::start(&context, settings, stores).await;
    // With servers, the start waits for every part, and so also for a corrected file.
    if !settings.uses_servers() {
        contests.check_files()?;
    }
    shared_address
        .into_iter()
        .for_each(|address| contests.share_at(address));
    let public_contests = contests.list_public_names();

    let environments = cluster
        .list_environments(&settings.versions)
        .map_err(|e| Failure::usage(format!("{e:#}")))?;
    let versions = Versions::new(&context, environments, &settings.versions);

    let prepared = PreparedServices {
        contests,
        versions,
        task_servers,
        local_runs,
        shared,
        data: data.clone(),
    };
    let running = services::start(
        context,
        settings,
        &cluster,
        prepared,
        listener,
        signals.drain.clone(),
    )?;
    Ok((running, cluster, public_contests))
}

/// Returns the text with which printed commands begin: the program, and the option `--server` unless they reach this
/// server without it. Users run them in another terminal, which may or may not have the variable `MAREA_SERVER` of this
/// one, so both cases are checked.
fn program_with_server(program: &str, address: SocketAddr) -> String {
    let url = format!("http://{}", services::own_address(address));
    let is_default = url == DEFAULT_SERVER && is_default_server(&url);
    if is_default {
        program.to_owned()
    } else {
        add_server(program, &url)
    }
}

/// Runs the demo, or prints what to do next. Failed requests of the demo are reported, and the services continue. A
/// returned error ends the process.
async fn show_next_steps(
    options: &UpOptions,
    settings: &Settings,
    address: SocketAddr,
    state: &DemoState,
    ui: &mut Ui,
) -> CommandResult {
    if options.demo {
        demo::run(settings, address, options.share.is_some(), state, ui).await
    } else {
        banner::print_next_steps(settings, address, ui)
    }
}

fn listen(address: SocketAddr) -> Result<TcpListener, Failure> {
    bootstrap::http::bind(address).map_err(|error| {
        Failure::usage(format!("cannot listen on {address}: {error}"))
            .hint("choose another address, for example --listen 127.0.0.1:0 for any free port")
    })
}

/// Writes the server's URL to a file. The file appears complete, because others may read it at once.
fn write_ready_file(file: &Path, address: SocketAddr) -> Result<(), Failure> {
    let failed = |error: std::io::Error| {
        Failure::failed(format!("cannot write {}: {error}", file.display()))
    };
    let part = file.with_extension("part");
    let mut opened = fs::File::create(&part).map_err(failed)?;
    writeln!(opened, "http://{address}").map_err(failed)?;
    fs::rename(&part, file).map_err(failed)
}
