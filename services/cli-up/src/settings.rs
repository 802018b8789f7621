//! Merges the settings of `marea up`: a file, then `MAREA_*` variables, then flags. Unknown settings are errors.

use std::{net::SocketAddr, path::Path};

use bootstrap::{
    Platform,
    config::{ConfigError, Layers, Settings as _, render_yaml},
};
use cli_base::{failure::Failure, shell::quote_path};
use embedded::Database;

use crate::options::UpOptions;

#[cfg(test)]
mod tests;

bootstrap::settings! {
    /// Settings that only `up` has.
    pub struct UpSettings {
        /// Folder that keeps all data.
        data: std::path::PathBuf = ".marea".into(),
        /// Address to listen on; port 0 takes any free port.
        listen: SocketAddr = SocketAddr::from(([127, 0, 0, 1], 8080)),
        /// Context in the user's kubeconfig; empty for the simulated cluster.
        kube_context: String = String::new(),
    }
}

/// Settings of separate services that `up` does not have, each with the reason.
const UNUSED_SETTINGS: [(&str, &str); 11] = [
    (
        "access",
        "without --admin-token this computer's user may do everything; with it every request needs a token",
    ),
    ("applier_url", "all services are in this process"),
    ("direct_listen", "no proxy is in front of this process"),
    ("internal_token", "all services are in this process"),
    (
        "kubeconfig",
        "set KUBECONFIG to use a file other than ~/.kube/config, and --kube-context to choose a context",
    ),
    ("own_url", "all services are in this process"),
    ("scaling_lease", "only this process scales"),
    ("server", "the web page shows this process"),
    ("stored_format", "all services are in this process"),
    (
        "sweep_seconds",
        "entrypoint and tally give it different meanings",
    ),
    (
        "targets",
        "there is only one cluster: the simulated one, or that of --kube-context",
    ),
];

/// Defaults that differ from those of the separate services.
const DEFAULTS: [(&str, &str); 4] = [
    // The terminal is for the output of `up`.
    ("log", "warn"),
    // Longer than the longest poll, which the server ends when it stops.
    ("drain_seconds", "30"),
    // There is no other replica to reach.
    ("connection_seconds", "0"),
    // `up` serves plain HTTP.
    ("secure_cookie", "false"),
];

/// Merged settings.
pub struct Settings {
    /// Settings that only `up` has.
    pub own: UpSettings,
    /// Settings that all services share.
    pub platform: Platform,
    /// Settings of entrypoint.
    pub entrypoint: entrypoint::Config,
    /// Settings of status-worker.
    pub status: status_worker::Config,
    /// Settings of cluster-applier.
    pub applier: cluster_applier::Config,
    /// Settings of ingest.
    pub ingest: ingest::Config,
    /// Settings of tally.
    pub tally: tally::Config,
    /// Settings of autoscaler.
    pub scaling: autoscaler::Config,
    /// Settings of the version board.
    pub versions: versions::Config,
    /// Settings of the web page.
    pub page: console::Config,
}

impl Settings {
    /// Merges the file, the variables and the flags.
    pub fn merge(options: &UpOptions) -> Result<Self, Failure> {
        let mut settings = read(options, variables()).map_err(Failure::usage)?;
        settings.ingest.samples |= settings.ingest.contests.is_empty() || options.demo;
        check_contest_folder(&settings.ingest.contests)?;
        check_rule_file(&settings.scaling.scaling_rules)?;
        Ok(settings)
    }

    /// Returns true if any part is a separate server instead of an embedded one.
    pub fn uses_servers(&self) -> bool {
        let Platform {
            amqp, redis, blobs, ..
        } = &self.platform;
        !(amqp.is_empty() && redis.is_empty() && blobs.is_empty() && self.tally.mongo.is_empty())
    }

    /// Returns the database for data that message handlers write: states of tasks, the ballot log, counters and the
    /// simulated cluster. Without servers, these writes need [no sync](Database::without_sync), because after a power
    /// loss the messages are delivered again. With a server, they are synced, because the server keeps data that
    /// depends on them. For example, MongoDB remembers which batches are in the counters, so the counters must not lose
    /// a batch.
    ///
    /// A real cluster does not count as a server here, because Marea keeps all necessary data about it in messages and
    /// records.
    pub fn select_handler_database(&self, data: &Database) -> Database {
        if self.uses_servers() {
            data.clone()
        } else {
            data.without_sync()
        }
    }

    /// Returns the settings as YAML, with secrets hidden.
    pub fn to_yaml(&self) -> String {
        let shared = |key: &str| is_used(key) && !["listen", "kube_context"].contains(&key);
        [
            render_yaml(&self.own, |_| true),
            render_yaml(&self.platform, shared),
            render_yaml(&self.entrypoint, shared),
            render_yaml(&self.status, shared),
            render_yaml(&self.applier, shared),
            render_yaml(&self.ingest, shared),
            render_yaml(&self.tally, shared),
            render_yaml(&self.scaling, shared),
            render_yaml(&self.versions, shared),
            render_yaml(&self.page, shared),
        ]
        .concat()
    }
}

/// Returns the help for settings that have no flag.
pub fn describe_settings_without_flags() -> String {
    let all = [
        status_worker::Config::HELP,
        cluster_applier::Config::HELP,
        ingest::Config::HELP,
        tally::Config::HELP,
    ]
    .concat();
    let more = [
        autoscaler::Config::HELP,
        versions::Config::HELP,
        console::Config::HELP,
        Platform::HELP,
    ]
    .concat();

    let own = UpSettings::HELP
        .iter()
        .copied()
        .filter(|(key, _)| *key != "data");
    let wanted = own
        .chain(entrypoint::Config::HELP.iter().copied())
        .chain(all)
        .chain(more)
        .filter(|(key, _)| is_used(key) && !FLAGS.contains(key));

    let lines = wanted.map(|(key, help)| format!("  {key:<18} {}\n", help.trim()));
    format!(
        "Settings without a flag, for the configuration file or as variables MAREA_<SETTING>:\n{}",
        lines.collect::<String>()
    )
}

/// Settings whose flags `given_flags` returns, in the same order. `read` handles `--data` itself.
const FLAGS: [&str; 15] = [
    "listen",
    "contests",
    "scaling_rules",
    "kube_context",
    "amqp",
    "amqp_prefix",
    "redis",
    "blobs",
    "mongo",
    "blobs_options",
    "admin_token",
    "cors_origin",
    "log",
    "log_format",
    "otlp",
];

/// Returns the key and value of each given flag.
fn given_flags(options: &UpOptions) -> impl Iterator<Item = (&'static str, String)> {
    let list = |all: &[String]| (!all.is_empty()).then(|| all.join(","));
    let texts = [
        options.listen.map(|address| address.to_string()),
        options.contests.clone(),
        options.scaling_rules.clone(),
        options.kube_context.clone(),
        options.amqp.clone(),
        options.amqp_prefix.clone(),
        options.redis.clone(),
        options.blobs.clone(),
        options.mongo.clone(),
        list(&options.blobs_option),
        options.admin_token.clone(),
        list(&options.cors_origin),
        options.log.clone(),
        options.log_format.clone(),
        options.otlp.clone(),
    ];

    FLAGS
        .into_iter()
        .zip(texts)
        .filter_map(|(key, text)| Some((key, text?)))
}

fn read(
    options: &UpOptions,
    variables: impl Iterator<Item = (String, String)>,
) -> Result<Settings, ConfigError> {
    let mut layers = declare_settings();
    for (key, text) in DEFAULTS {
        layers.add_text(key, text, key)?;
    }
    if let Some(file) = &options.config {
        layers.add_file(file)?;
    }
    layers.add_variables(variables)?;
    for (key, text) in given_flags(options) {
        layers.add_text(key, &text, &format!("--{}", flag_name(key)))?;
    }

    let own: UpSettings = layers.read_settings()?;
    Ok(Settings {
        own: UpSettings {
            data: options.data.clone().unwrap_or(own.data),
            ..own
        },
        platform: layers.read_settings()?,
        entrypoint: entrypoint::Config {
            listen: None,
            ..layers.read_settings()?
        },
        status: status_worker::Config {
            listen: None,
            ..layers.read_settings()?
        },
        applier: cluster_applier::Config {
            listen: None,
            ..layers.read_settings()?
        },
        ingest: ingest::Config {
            listen: None,
            ..layers.read_settings()?
        },
        tally: tally::Config {
            listen: None,
            ..layers.read_settings()?
        },
        scaling: autoscaler::Config {
            listen: None,
            scaling_lease: String::new(),
            ..layers.read_settings()?
        },
        versions: versions::Config {
            listen: None,
            ..layers.read_settings()?
        },
        page: layers.read_settings()?,
    })
}

/// Returns every setting that a service in this process uses. yaml-manager has only `listen`, which `up` sets itself.
fn declare_settings() -> Layers {
    let mut layers = Layers::default();
    layers.declare_some::<entrypoint::Config>(is_used);
    layers.declare_some::<status_worker::Config>(is_used);
    layers.declare_some::<cluster_applier::Config>(is_used);
    layers.declare_some::<ingest::Config>(is_used);
    layers.declare_some::<tally::Config>(is_used);
    layers.declare_some::<autoscaler::Config>(is_used);
    layers.declare_some::<versions::Config>(is_used);
    layers.declare_some::<console::Config>(is_used);
    layers.declare_some::<Platform>(is_used);
    layers.declare::<UpSettings>();
    layers.refuse_keys(&UNUSED_SETTINGS);
    layers
}

fn is_used(key: &str) -> bool {
    UNUSED_SETTINGS.iter().all(|(unused, _)| *unused != key)
}

fn flag_name(key: &str) -> String {
    if key == "blobs_options" {
        "blobs-option".to_owned()
    } else {
        key.replace('_', "-")
    }
}

fn variables() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os().filter_map(|(k, v)| k.into_string().ok().zip(v.into_string().ok()))
}

/// Refuses a folder that does not exist. If it disappears later, `/readyz` reports it.
fn check_contest_folder(contests: &str) -> Result<(), Failure> {
    if contests.is_empty() || Path::new(contests).is_dir() {
        return Ok(());
    }
    let failure = Failure::usage(format!("{contests} is not a folder"));
    let path = Path::new(contests);
    let folder_of_file = if path.is_file() { path.parent() } else { None };
    Err(match folder_of_file {
        Some(folder) if folder == Path::new("") => {
            failure.hint("give the folder of the file: --contests .")
        }
        Some(folder) => failure.hint(format_args!(
            "give the folder of the file: --contests {}",
            quote_path(folder)
        )),
        None => failure.hint(
            "create the folder, and write a contest file there with `{marea} contest init NAME`",
        ),
    })
}

/// Refuses a rule file that does not exist. If it disappears later, its rules stay in force.
fn check_rule_file(rules: &str) -> Result<(), Failure> {
    if rules.is_empty() || Path::new(rules).is_file() {
        return Ok(());
    }
    let failure = Failure::usage(format!("{rules} is not a file with scaling rules"));
    Err(failure
        .hint("see `{marea} scaling --help`, and check a file with `{marea} scaling check FILE`"))
}
