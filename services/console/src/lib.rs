//! The web page: an overview of everything, the flow of work through the services, and pages of each part. For tasks:
//! live list, details, results, logs, manifests, differences, upload, and a form that runs a computation. For contests:
//! live standings, log, audit, voting and the organizer's pages. For scaling rules: charts, decisions and pauses. For
//! services: their versions in all environments.
//!
//! The page uses only Marea's public HTTP API, with the token of its reader; only `marea up` also lets it
//! read the runs on its computer. It is rendered on the server, works
//! without scripts, and escapes all text.
//!
//! # Live pages
//!
//! The part of a page that changes is the element `#live`. A function such as `page::task_live` renders it, both for
//! the whole page and for updates. `assets/live.js` gets the updates from the addresses in these attributes:
//!
//! - `data-changes`: address of the live part alone. The script requests it again and again.
//! - `data-events`: address of a stream of server-sent events, which the script prefers. Each event `change` contains
//!   the live part and an announcement for screen readers; its id is the version.
//! - `data-version`: version of the live part on the page. The script appends it to both addresses, so that the server
//!   can wait for another version before it responds. Some pages respond at once.
//!
//! The response of `data-changes` has headers: `x-marea-version` is the new version, `x-marea-pause` the time until the
//! next request in milliseconds, and `x-marea-said` the announcement. After `x-marea-last`, the script stops.
//!
//! Without scripts, the whole page reloads after the time in `Frame::refresh`.

mod account;
mod assets;
mod compression;
mod error;
mod error_pages;
mod frame_policy;
mod handlers;
mod headers;
pub mod page;
mod session;
mod time;

pub use account::Account;
use anyhow::Context as _;
use axum::{
    Router,
    extract::DefaultBodyLimit,
    http::{HeaderValue, Uri},
    middleware::from_fn,
    response::Redirect,
    routing::{get, post},
};
use bootstrap::Secret;
use client::Client;
use frame_policy::{EXPECTED_ORIGIN, build_frame_policy};
use futures::{FutureExt as _, future::select_ok};
use handlers::overview::OlderTasks;
use pieces::local::LocalRuns;
use reqwest::Url;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

bootstrap::settings! {
    /// Settings of the web page.
    pub struct Config {
        /// Address on which the page listens.
        listen: String = "0.0.0.0:8086".into(),
        /// URL of Marea's HTTP API.
        server: String = "http://127.0.0.1:8080".into(),
        /// True to send the login cookie over HTTPS only.
        secure_cookie: bool = true,
        /// Origins whose pages may show standings in a frame, for example `https://faculty.example`.
        embed_origins: Vec<String> = vec![],
        /// Token with the scope `read` for these frames, if Marea requires tokens. Then everybody can see all
        /// standings.
        embed_token: Secret = Secret::default(),
    }
}

/// State that all handlers share.
#[derive(Clone)]
struct ConsoleService {
    client: Client,
    secure_cookie: bool,
    /// Policy of pages that other sites may embed.
    frame_policy: HeaderValue,
    /// Client for these pages, with the token `embed_token`. `None` if that setting is empty.
    frame_client: Option<Client>,
    /// True if tasks are applied to a simulated cluster, which runs no programs.
    is_simulated: bool,
    /// State folders with the runs on this computer; only in `marea up`.
    local_runs: Vec<LocalRuns>,
    /// Older tasks on the overview.
    older_tasks: OlderTasks,
    stopping: CancellationToken,
}

/// Returns the page's routes: `/`, `/system`, `/tasks/…`, `/standings/…`, `/organize/…`, `/autoscaling/…`,
/// `/releases/…`, `/costs`, `/login`, `/assets/…`. Streams end on `stopping`.
pub fn routes(config: &Config, stopping: CancellationToken) -> Result<Router, client::Error> {
    routes_in_process(config, ProcessFacts::default(), stopping)
}

/// What the page knows as a part of `marea up`, and cannot ask the API.
#[derive(Debug, Default)]
pub struct ProcessFacts {
    /// True if the cluster is simulated, so that no program of a task runs.
    pub is_simulated: bool,
    /// State folders whose runs are shown to this computer, below `/runs`.
    pub local_runs: Vec<LocalRuns>,
}

/// Returns the same routes for `marea up`.
pub fn routes_in_process(
    config: &Config,
    facts: ProcessFacts,
    stopping: CancellationToken,
) -> Result<Router, client::Error> {
    let ProcessFacts {
        is_simulated,
        local_runs,
    } = facts;

    let client = Client::new(&config.server, None)?;
    let frame_policy =
        build_frame_policy(&config.embed_origins).map_err(|invalid| client::Error::Server {
            server: invalid.0,
            reason: EXPECTED_ORIGIN.to_owned(),
        })?;
    let frame_token = Some(config.embed_token.expose()).filter(|token| !token.is_empty());
    let frame_client = frame_token.map(|token| client.with_token(Some(token.to_owned())));

    let secure_cookie = config.secure_cookie;
    let older_tasks = OlderTasks::default();
    let service = ConsoleService {
        client,
        secure_cookie,
        frame_policy,
        frame_client,
        is_simulated,
        local_runs,
        older_tasks,
        stopping,
    };

    Ok(Router::new()
        .route("/", get(handlers::overview::show_page))
        .route("/changes/overview", get(handlers::overview::show_changes))
        .route("/system", get(handlers::system::show_page))
        .route("/changes/system", get(handlers::system::show_changes))
        .route(
            "/system/runbooks/{name}",
            get(handlers::system::show_runbook),
        )
        .route("/tasks", get(handlers::task_list::show_page))
        .route("/changes", get(handlers::task_list::show_changes))
        .route(
            "/upload",
            get(handlers::upload::show_form).post(handlers::upload::submit_task),
        )
        .route(
            "/upload/computation",
            get(handlers::run_form::show_form).post(handlers::run_form::run_computation),
        )
        .route(
            page::COMMAND_PATH,
            get(handlers::run_form::command::show_form)
                .post(handlers::run_form::command::run_command),
        )
        .route("/runs/{key}", get(handlers::local_runs::show_page))
        .route(
            "/runs/{key}/changes",
            get(handlers::local_runs::show_changes),
        )
        .route("/runs/{key}/pieces", get(handlers::local_runs::show_table))
        .route(
            "/tasks/{id}/run/pieces",
            get(handlers::run_outputs::show_table),
        )
        .route(
            "/runs/{key}/{download}",
            get(handlers::local_runs::send_output),
        )
        .route(
            "/tasks/{id}/run/{download}",
            get(handlers::run_outputs::send_output),
        )
        .route("/tasks/{id}", get(handlers::task::show_page))
        .route("/tasks/{id}/changes", get(handlers::task::show_changes))
        .route(
            "/tasks/{id}/events",
            get(handlers::task_events::stream_changes),
        )
        .route("/tasks/{id}/manifests", get(handlers::task::show_manifests))
        .route("/tasks/{id}/object", get(handlers::object::show_page))
        .route("/tasks/{id}/history", get(handlers::task::show_history))
        .route("/tasks/{id}/result", get(handlers::result::send_result))
        .route("/tasks/{id}/diff", get(handlers::revision_diff::show_page))
        .route("/tasks/{id}/logs", get(handlers::logs::show_page))
        .route(
            "/tasks/{id}/logs/changes",
            get(handlers::logs::show_changes),
        )
        .route("/tasks/{id}/logs/events", get(handlers::logs::stream_lines))
        .route(
            "/tasks/{id}/replace",
            get(handlers::upload::show_replace_form).post(handlers::upload::replace_task),
        )
        .route(
            "/tasks/{id}/revert",
            get(handlers::confirm::show_revert_form).post(handlers::confirm::revert_task),
        )
        .route(
            "/tasks/{id}/approve",
            axum::routing::post(handlers::confirm::approve_canary),
        )
        .route(
            "/approve-commit",
            axum::routing::post(handlers::confirm::approve_commit),
        )
        .route(
            "/tasks/{id}/stop",
            axum::routing::post(handlers::confirm::stop_run),
        )
        .route(
            "/tasks/{id}/delete",
            get(handlers::confirm::show_delete_form).post(handlers::confirm::delete_task),
        )
        .route("/costs", get(handlers::costs::show_page))
        .route("/costs/csv", get(handlers::costs::send_csv))
        .merge(contest_routes())
        .merge(handlers::organize::routes())
        .merge(scaling_routes())
        .merge(version_routes())
        .route(
            "/login",
            get(handlers::login::show_form).post(handlers::login::log_in),
        )
        .route(
            "/login/provider",
            get(handlers::provider_login::begin_login),
        )
        .route(
            handlers::provider_login::CALLBACK_PATH,
            get(handlers::provider_login::complete_login),
        )
        .route("/logout", post(handlers::login::log_out))
        // A multipart form is larger than its files, because each part has headers.
        .layer(DefaultBodyLimit::max(
            task_model::limits::MAX_BODY_BYTES + (64 << 10),
        ))
        .layer(from_fn(session::reject_foreign_forms))
        .layer(from_fn(error_pages::show_errors))
        .layer(from_fn(headers::add_security_headers))
        .merge(assets::asset_routes())
        .layer(compression::compress_texts())
        .with_state(service))
}

/// Returns the routes of contests. They do not use `/contests`, which belongs to the API.
fn contest_routes() -> Router<ConsoleService> {
    Router::new()
        .route("/standings", get(handlers::contests::show_page))
        // Not `/standings/changes`, because a contest may be named `changes`. The same applies to rules and services.
        .route("/changes/standings", get(handlers::contests::show_changes))
        .route("/standings/{contest}", get(handlers::contest::show_page))
        .route(
            "/standings/{contest}/changes",
            get(handlers::contest::show_changes),
        )
        .route(
            "/standings/{contest}/events",
            get(handlers::contest_events::stream_changes),
        )
        .route(
            "/standings/{contest}/tallies/{tally}",
            get(handlers::tally::show_page),
        )
        .route(
            "/standings/{contest}/ballots",
            get(handlers::ballots::show_page),
        )
        .route(
            "/standings/{contest}/audit",
            get(handlers::audit::show_page),
        )
        .route(
            "/standings/{contest}/audit/changes",
            get(handlers::audit::show_changes),
        )
        .route(
            "/standings/{contest}/vote",
            get(handlers::vote::show_page).post(handlers::vote::cast_ballot),
        )
}

/// Returns the routes of scaling rules. They do not use `/scaling`, which belongs to the API.
fn scaling_routes() -> Router<ConsoleService> {
    Router::new()
        .route("/autoscaling", get(handlers::scaling_rules::show_list))
        .route(
            "/changes/autoscaling",
            get(handlers::scaling_rules::show_list_changes),
        )
        .route(
            "/autoscaling/{rule}",
            get(handlers::scaling_rules::show_rule),
        )
        .route(
            "/autoscaling/{rule}/changes",
            get(handlers::scaling_rules::show_rule_changes),
        )
        .route(
            "/autoscaling/{rule}/pause",
            post(handlers::scaling_rules::pause_rule),
        )
        .route(
            "/autoscaling/{rule}/resume",
            post(handlers::scaling_rules::resume_rule),
        )
}

/// Returns the routes of the version board. They do not use `/versions`, which belongs to the API.
fn version_routes() -> Router<ConsoleService> {
    Router::new()
        .route("/releases", get(handlers::releases::show_board))
        .route(
            "/changes/releases",
            get(handlers::releases::show_board_changes),
        )
        .route(
            "/changes/releases/events",
            get(handlers::releases::stream_board),
        )
        .route("/releases/{service}", get(handlers::releases::show_service))
        .route(
            "/releases/{service}/changes",
            get(handlers::releases::show_service_changes),
        )
}

/// Serves the page on its own port.
pub async fn run(
    process: bootstrap::ProcessContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let client = Client::new(&config.server, None).map_err(|error| {
        bootstrap::ConnectError::Setting(format!("the setting `server`: {error}"))
    })?;
    let routes = routes(&config, process.stopping.clone()).map_err(|origin| {
        bootstrap::ConnectError::Setting(format!("the setting `embed_origins`: {origin}"))
    })?;

    process.readiness.add_check("api", move || {
        let client = client.clone();
        async move { check_api(&client).await }
    });

    // When a gateway serves page and API at one address, it sends this path to the API.
    let document = find_api_page(&config.server, "/docs");
    let routes = routes.route(
        "/docs",
        get(async move || Redirect::temporary(document.as_str())),
    );

    // The same applies to the pages for an audience.
    let server = config.server.clone();
    let redirect = get(move |uri: Uri| {
        let mut address = find_api_page(&server, uri.path());
        address.set_query(uri.query());
        std::future::ready(Redirect::temporary(address.as_str()))
    });
    let routes = routes
        .route("/vote/{contest}", redirect.clone())
        .route("/screen/{contest}", redirect);

    // The API sends browsers from its path to the board. This does the same without a gateway.
    let routes = routes.route("/versions", get(handlers::releases::redirect_to_board));

    let listener = TcpListener::bind(&config.listen).await;
    let listener = listener.with_context(|| format!("cannot listen on {}", config.listen))?;
    tracing::info!(address = %listener.local_addr()?, "listening");

    let max_age = process.platform.max_connection_age();
    bootstrap::serve(
        listener,
        bootstrap::app_without_servers(&process, routes),
        max_age,
        shutdown,
    )
    .await;
    Ok(())
}

/// Returns the address of a page of the API for browsers, without the user and password in `server`.
fn find_api_page(server: &str, path: &str) -> Url {
    let mut address = Url::parse(server).expect("the client has accepted this address");
    address
        .set_username("")
        .expect("an HTTP address has a host");
    address
        .set_password(None)
        .expect("an HTTP address has a host");
    let path = format!("{}{path}", address.path().trim_end_matches('/'));
    address.set_path(&path);
    address
}

/// Checks that the API answers, even if it asks for a token. Its `/readyz` is not used, because a gateway may send that
/// path to any service, even to this one. The tasks are unavailable while the broker or Redis is, and then the page
/// `/system` is needed most. So its route is enough.
async fn check_api(client: &Client) -> Result<(), String> {
    let accept_refusal = |error: client::Error| match error.status() {
        Some(..500) => Ok(()),
        _ => Err(error.to_string()),
    };
    let tasks = client
        .list_tasks(client::TaskFilter::default(), None, 1)
        .map(|read| read.map(drop).or_else(accept_refusal));
    let flow = client
        .get_ballot_flow()
        .map(|read| read.map(drop).or_else(accept_refusal));
    select_ok([tasks.boxed(), flow.boxed()]).await.map(drop)
}
