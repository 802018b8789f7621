//! Settings of every service and of `marea up`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    process::Command,
};

use bootstrap::{Platform, ProcessContext, ServiceContext, config::Settings};
use testkit::{
    check_released_names,
    manual::{cell, check_page},
};
use tokio_util::sync::CancellationToken;

use crate::program::{marea, ok};

struct Setting {
    key: &'static str,
    help: &'static str,
    default: String,
}

struct Service {
    name: &'static str,
    platform: Vec<Setting>,
    own: Vec<Setting>,
}

/// The settings that a service's `run` takes; its argument types say which.
fn service<C, T, F>(name: &'static str, _run: impl FnOnce(C, T, CancellationToken) -> F) -> Service
where
    C: ServiceContext,
    T: Settings,
{
    Service {
        name,
        platform: settings::<Platform>(C::has_setting),
        own: settings::<T>(|_| true),
    }
}

fn settings<T: Settings>(wanted: impl Fn(&str) -> bool) -> Vec<Setting> {
    let defaults = serde_json::to_value(T::default()).expect("settings have string keys only");
    let wanted = T::HELP.iter().filter(|(key, _)| wanted(key));
    let settings = wanted.map(|(key, help)| {
        let default = match &defaults[*key] {
            serde_json::Value::String(text) => text.clone(),
            value @ (serde_json::Value::Number(_) | serde_json::Value::Bool(_)) => {
                value.to_string()
            }
            _ => String::new(),
        };
        Setting { key, help, default }
    });
    settings.collect()
}

/// Name of the service that these tests neither compile completely nor build.
const OPTIONAL_SERVICE: &str = "kafka-bridge";

fn services() -> [Service; 10] {
    [
        service("autoscaler", autoscaler::run),
        service("cluster-applier", cluster_applier::run),
        service("console", console::run),
        service("entrypoint", entrypoint::run),
        service("ingest", ingest::run),
        service(
            OPTIONAL_SERVICE,
            |_: ProcessContext, _: kafka_bridge::Config, _| {},
        ),
        service("status-worker", status_worker::run),
        service("tally", tally::run),
        service("versions", versions::run),
        service("yaml-manager", yaml_manager::run),
    ]
}

#[test]
fn every_setting_keeps_working() {
    let mut names = BTreeSet::new();
    for service in services() {
        let keys = service
            .platform
            .iter()
            .chain(&service.own)
            .map(|setting| setting.key.replace('_', "-"));
        names.extend(
            keys.chain(["config", "print-config"].map(str::to_owned))
                .map(|key| format!("{} --{key}", service.name)),
        );
        names.insert(format!("{} env: MAREA_CONFIG", service.name));
        if service.name == OPTIONAL_SERVICE {
            continue;
        }

        let help = ok(Command::new(testkit::binary(service.name))
            .arg("--help")
            .output()
            .expect("started")
            .into());
        let others = ["--help", "--version", "MAREA_CONFIG"]
            .into_iter()
            .filter(|name| help.contains(name));
        names.extend(others.map(|name| format!("{} {name}", service.name)));
    }
    let printed = ok(marea(&["up", "--print-config"]));
    let keys = printed
        .lines()
        .filter_map(|line| line.split_once(':'))
        .map(|(key, _)| key);
    let keys = keys
        .filter(|key| !key.starts_with([' ', '-', '#']))
        .chain(["config", "server"]);
    names.extend(keys.map(|key| format!("up env: MAREA_{}", key.to_ascii_uppercase())));
    check_released_names("settings", &names);
}

#[test]
fn the_manual_lists_every_setting() {
    let mut page = "# Settings\n\nGenerated from the code by a test of `services/marea` (`BLESS=1`); do not edit.\n\n\
        Each service reads its settings from a YAML file (`--config FILE`), from variables `MAREA_<SETTING>` and from flags; a \
        flag wins over a variable, a variable over the file. In variables and flags, commas separate several values. On \
        Kubernetes, the variables are in [ConfigMaps](../../k8s/README.md#configuration). Unknown keys are errors, \
        except in variables `OPTIONAL_MAREA_<SETTING>`, which let one manifest serve several versions and yield to `MAREA_…`. \
        `--print-config` prints the result with secrets hidden. `marea up` takes the same settings for all services at once: \
        `marea up --help`.\n\n\
        ## Settings of every service\n\n`console` and `kafka-bridge` have only those for logs, traces, shutdown and the stored format.\n\n"
        .to_owned();
    write_table(&mut page, &settings::<Platform>(|_| true));
    for service in services() {
        let _ = write!(page, "\n## {}\n\n", service.name);
        write_table(&mut page, &service.own);
    }
    check_page("docs/reference/settings.md", &page);
}

fn write_table(page: &mut String, settings: &[Setting]) {
    page.push_str("| Setting | Flag | Meaning | Default |\n|---|---|---|---|\n");
    for Setting { key, help, default } in settings {
        let default = if default.is_empty() {
            String::new()
        } else {
            format!("`{default}`")
        };
        let _ = writeln!(
            page,
            "| `{key}` | `--{}` | {} | {default} |",
            key.replace('_', "-"),
            cell(help)
        );
    }
}

#[test]
fn settings_of_one_name_mean_the_same_in_every_service() {
    let mut meanings: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for service in services() {
        for setting in service
            .own
            .iter()
            .filter(|setting| setting.key != "listen" && setting.key != "sweep_seconds")
        {
            meanings
                .entry(setting.key)
                .or_default()
                .insert(setting.help.trim());
        }
    }
    let different = meanings
        .iter()
        .filter(|(_, texts)| texts.len() > 1)
        .collect::<Vec<_>>();
    assert!(different.is_empty(), "{different:#?}");
}
