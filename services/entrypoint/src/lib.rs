//! HTTP interface for tasks, usage, logins, tenants, tokens and dead letters. Also deletes expired tasks, and sends
//! notifications.
//!
//! Each command is stored as a record and published as a message that refers to it. The client receives 202 after
//! a quorum of the broker has confirmed the message.
//!
//! entrypoint does only quick checks and never applies anything. Only sweeps and purges delete records of tasks.

mod accepted;
mod admin;
mod applications;
mod approval;
mod command;
mod command_reports;
mod comparison;
mod computations;
mod delete;
mod error_responses;
mod expiry;
mod follow;
mod history;
mod idempotency;
mod images;
mod lasting_options;
mod lifetime;
mod lookup;
mod names;
mod next_command;
mod notifications;
mod parameters;
mod plan;
mod previous;
mod purge;
mod queue;
mod quota;
mod read;
mod release_acts;
mod replace;
mod request_files;
mod reserved_tenants;
mod result;
mod retention;
mod run_progress;
mod run_reader;
mod runs;
mod secrets;
mod sessions;
mod submit;
mod sweep;
mod target;
mod task_reads;
mod task_writer;
mod unpublished;
mod uploads;
mod usage;
mod visible;

use std::{collections::BTreeMap, net::SocketAddr, ops::Deref, sync::Arc};

use bootstrap::{ApplierClient, Context, Secret, http::App, listen, serve};
use task_history::TaskFinder;
use task_model::TenantName;
use tokio_util::sync::CancellationToken;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    admin::TenantAdministration,
    command::CommandSender,
    computations::CommandRunWriter,
    quota::TaskQuotas,
    run_reader::RunReader,
    sessions::Sessions,
    task_writer::TaskWriter,
    usage::{Accounting, Budgets},
};
pub use crate::{
    notifications::HostPattern,
    retention::KeptTime,
    sessions::{GroupRule, LoginParameters, ProviderUrl},
    usage::Prices,
};

/// Published image of this version's runner.
pub const DEFAULT_RUNNER_IMAGE: &str = concat!("ghcr.io/marea/runner:v", env!("CARGO_PKG_VERSION"));
/// The routes of all services, because gateways send `/openapi.json` and `/docs` to this one. A test of `marea`
/// generates the file, so that this crate depends on no other service.
const PUBLIC_ROUTES: &str = include_str!("generated/public-routes.json");

bootstrap::settings! {
    /// Settings of entrypoint, in addition to the shared ones.
    pub struct Config {
        /// Address to listen on.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8080))),
        /// URL of cluster-applier's internal interface.
        applier_url: String = "http://cluster-applier:8083".into(),
        /// Further clusters for `?target=`, as `name=context`.
        targets: BTreeMap<String, String> = BTreeMap::new(),
        /// Image with the runner, which the cluster for tasks pulls for computations.
        runner_image: String = DEFAULT_RUNNER_IMAGE.into(),
        /// Whether the workers of computations prefer spot nodes, unless a computation says otherwise.
        spot_workers: bool = false,
        /// Seconds between sweeps of abandoned records; 0 disables them.
        sweep_seconds: u64 = 3600,
        /// Time after which a deleted task is purged, such as `30d`; empty keeps its records.
        keep_deleted_tasks: KeptTime = KeptTime::default(),
        /// Number of newest revisions that each task keeps; 0 keeps all. The running and the last healthy one always
        /// stay.
        keep_revisions: u32 = 0,
        /// Time after which usage is deleted, such as `400d`; empty keeps it. The current month always stays.
        keep_usage: KeptTime = KeptTime::default(),
        /// Time after which entries of the audit log are deleted, such as `365d`; empty keeps them.
        keep_audit_log: KeptTime = KeptTime::default(),
        /// Hosts to which tenants may send events, each as `HOST`, `*.DOMAIN` or `HOST:PORT`, for example
        /// `hooks.slack.com`.
        notify_hosts: Vec<HostPattern> = vec![],
        /// Prices of a reserved hour, as `cpu=0.03,memory=0.004,gpu=0.35`. Memory counts in GiB. `spot_cpu`,
        /// `spot_memory` and `spot_gpu` apply on spot nodes.
        prices: Prices = Prices::default(),
        /// Currency of prices and budgets.
        currency: String = "USD".into(),
        /// Address of the OpenID Connect provider at which people log in; empty for none.
        oidc_issuer: ProviderUrl = ProviderUrl::default(),
        /// Id of Marea's client at the provider.
        oidc_client_id: String = "marea".into(),
        /// Secret of that client; empty for a public client.
        oidc_client_secret: Secret = Secret::default(),
        /// Whether secrets are sent in the body of requests, instead of the header `Authorization`.
        oidc_secret_in_body: bool = false,
        /// Id of a separate client for `marea login`, which uses the device flow; empty to use the first client.
        oidc_device_client_id: String = String::new(),
        /// Secret of that client; empty for a public client.
        oidc_device_client_secret: Secret = Secret::default(),
        /// Address at which the device flow begins, if the provider does not publish it.
        oidc_device_url: ProviderUrl = ProviderUrl::default(),
        /// Further parameters of the request that begins a login, as `access_type=offline,prompt=consent`.
        oidc_parameters: LoginParameters = LoginParameters::default(),
        /// Audiences that an ID token may have in addition to Marea's client.
        oidc_audiences: Vec<String> = vec![],
        /// Scopes to ask the provider for, in addition to `openid`.
        oidc_scopes: Vec<String> = vec!["profile".into(), "email".into()],
        /// Claim of the ID token, or else of the user info, that lists a person's groups.
        oidc_groups_claim: String = "groups".into(),
        /// What people may do, each as `GROUP=TENANT:read+write`. `email:ADDRESS` or `domain:DOMAIN` may replace the
        /// group.
        oidc_groups: Vec<GroupRule> = vec![],
        /// Seconds within which a person loses access after the provider has removed them; at least 4.
        oidc_check_seconds: u64 = 300,
        /// Hours after which a person has to log in again; from 1 to 8784.
        oidc_session_hours: u64 = 168,
    }
}

/// State shared by all request handlers.
#[derive(Clone)]
struct EntrypointService(Arc<ServiceParts>);

/// The jobs of the service, and what handlers use directly.
struct ServiceParts {
    context: Context,
    applier: ApplierClient,
    targets: Vec<String>,
    writer: Arc<TaskWriter>,
    quotas: Arc<TaskQuotas>,
    accounting: Arc<Accounting>,
    runs: RunReader,
    command_runs: CommandRunWriter,
    admin: TenantAdministration,
    sessions: Option<Sessions>,
    sender: notifications::Sender,
    audited_reads: lookup::AuditedReads,
}

impl EntrypointService {
    fn new(context: &Context, config: &Config) -> Self {
        let applier = ApplierClient::new(&config.applier_url, &context.internal_token);
        let quotas = Arc::new(TaskQuotas::new(context.records.clone()));
        let accounting = Arc::new(Accounting::new(context, config));
        let writer = Arc::new(TaskWriter {
            context: context.clone(),
            applier: applier.clone(),
            commands: CommandSender::new(context, &applier),
            quotas: quotas.clone(),
            budgets: Budgets::new(accounting.clone()),
        });

        Self(Arc::new(ServiceParts {
            context: context.clone(),
            targets: config.targets.keys().cloned().collect(),
            runs: RunReader::new(context, &applier),
            command_runs: CommandRunWriter::new(context, &applier, config),
            admin: TenantAdministration::new(context, &applier, writer.clone()),
            sessions: Sessions::new(context, config),
            sender: notifications::Sender::new(&context.records, &config.notify_hosts),
            audited_reads: lookup::AuditedReads::default(),
            applier,
            writer,
            quotas,
            accounting,
        }))
    }

    fn task_finder<'a>(&'a self, tenant: &'a TenantName) -> TaskFinder<'a> {
        task_reads::task_finder(&self.context, tenant)
    }
}

impl Deref for EntrypointService {
    type Target = ServiceParts;

    fn deref(&self) -> &ServiceParts {
        &self.0
    }
}

/// Returns the routes, for this service's own server or a shared one.
pub fn routes(context: &Context, config: &Config) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(submit::submit_task))
        .routes(routes!(
            read::read_revision,
            replace::replace_task,
            delete::delete_task
        ))
        .routes(routes!(purge::purge_task))
        .routes(routes!(previous::find_previous))
        .routes(routes!(history::list_history))
        .routes(routes!(comparison::compare_files))
        .routes(routes!(follow::read_follow, follow::report_follow))
        .routes(routes!(follow::list_follows))
        .routes(routes!(
            applications::list_applications,
            applications::report_applications
        ))
        .routes(routes!(
            applications::approve_commit,
            applications::remove_approval
        ))
        .routes(routes!(lookup::read_capabilities))
        .routes(routes!(lookup::look_up))
        .routes(routes!(approval::approve_canary))
        .routes(routes!(images::replace_images))
        .routes(routes!(computations::run_computation))
        .routes(routes!(computations::rerun_computation))
        .routes(routes!(uploads::announce_upload))
        .routes(routes!(uploads::store_part))
        .routes(routes!(run_progress::read_progress))
        .routes(routes!(run_progress::stop_run))
        .routes(routes!(runs::read_output))
        .routes(routes!(runs::read_files))
        .routes(routes!(runs::read_log))
        .routes(routes!(runs::read_table))
        .routes(routes!(runs::read_pieces))
        .routes(routes!(runs::read_tail))
        .routes(routes!(runs::read_records))
        .routes(routes!(result::read_result))
        .routes(routes!(queue::list_queue))
        .routes(routes!(usage::read_usage))
        .merge(sessions::routes())
        .merge(notifications::receivers::routes())
        .merge(admin::routes())
        .with_state(EntrypointService::new(context, config))
}

/// Serves requests, sweeps abandoned records, renews logins, deletes and purges, and notifies until `shutdown`.
pub async fn run(
    context: Context,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    sessions::warn_about_settings(&context, &config);

    let sweeping = Box::pin(sweep::sweep_regularly(&context, &config, shutdown.clone()));
    let renewing = Box::pin(sessions::renew_regularly(
        Sessions::new(&context, &config),
        shutdown.clone(),
    ));
    let service = EntrypointService::new(&context, &config);
    let expiring = Box::pin(expiry::expire_regularly(
        &context,
        &service.writer,
        &shutdown,
    ));
    let purging = Box::pin(service.admin.purger.finish_deletions_regularly(&shutdown));
    let reporting = Box::pin(command_reports::report_regularly(
        &context.records,
        &shutdown,
    ));
    let notifying = Box::pin(notifications::consume_steps(
        &context,
        &config.notify_hosts,
        shutdown.clone(),
    ));

    let serving = async {
        let Some(address) = config.listen else {
            return anyhow::Ok(());
        };
        let listener = listen(&context, address).await?;
        let app = App {
            guard: context.guard.clone(),
            documented_routes: Some(PUBLIC_ROUTES),
            ..App::default()
        };
        serve(
            listener,
            app.build(&context, routes(&context, &config)),
            context.platform.max_connection_age(),
            shutdown.clone(),
        )
        .await;
        Ok(())
    };

    // An error of the server also ends the background work.
    tokio::try_join!(serving, async {
        tokio::join!(sweeping, renewing, expiring, purging, reporting, notifying);
        Ok(())
    })
    .map(drop)
}
