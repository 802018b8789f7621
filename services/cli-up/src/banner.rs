//! Texts that `marea up` prints after its start.

use std::{collections::BTreeMap, net::SocketAddr, path::Path, time::Duration};

use bootstrap::{Platform, Secret};
use cli_base::{
    CommandResult,
    ui::{Tone, Ui, escape_controls},
};

use crate::{cluster::Cluster, options::UpOptions, settings::Settings};

/// Manifests of the sample task in a checkout of the repository.
pub const SAMPLE: &str = "docs/samples/swj";
/// Scaling rule for the sample task in a checkout of the repository.
pub const SCALING: &str = "docs/samples/scaling.yaml";

/// Values that the start message shows.
pub struct StartFacts<'a> {
    /// Options of the command line.
    pub options: &'a UpOptions,
    /// Merged settings.
    pub settings: &'a Settings,
    /// Address that the process listens on.
    pub address: SocketAddr,
    /// Cluster that tasks are applied to.
    pub cluster: &'a Cluster,
    /// Problems of parts that work nevertheless, by part and item.
    pub broken: BTreeMap<&'static str, BTreeMap<String, String>>,
    /// Duration of the start.
    pub took: Duration,
}

/// Prints what runs, and where.
pub fn print_start(facts: &StartFacts<'_>, ui: &mut Ui) -> CommandResult {
    let version = env!("CARGO_PKG_VERSION");
    let took = format!("{:.2} s", facts.took.as_secs_f64());
    ui.print_line(format_args!(
        "marea {version}: all services in one process, ready in {took}"
    ))?;

    let web = format!("http://{}", facts.address);
    let mut rows = vec![
        (
            "Web",
            format!("{web:<30}  tasks, standings, ballot log, scaling, versions"),
        ),
        (
            "System",
            format!(
                "{:<30}  services, queues and stores at work",
                format!("{web}/system")
            ),
        ),
        (
            "API",
            format!(
                "{:<30}  OpenAPI: /openapi.json   metrics: /metrics",
                format!("{web}/docs")
            ),
        ),
        (
            "gRPC",
            format!(
                "{:<30}  marea.ingest.v1.Ingest, reflection on",
                facts.address
            ),
        ),
        ("Cluster", facts.cluster.to_string()),
    ];

    let StartFacts {
        options, settings, ..
    } = facts;
    let folder = Some(&settings.ingest.contests).filter(|folder| !folder.is_empty());
    rows.extend(folder.map(|folder| ("Contests", describe_contests(folder, options))));
    let rules = Some(&settings.scaling.scaling_rules).filter(|file| !file.is_empty());
    rows.extend(rules.map(|file| {
        (
            "Scaling",
            format!("rules in {file}, which is read again when it changes"),
        )
    }));
    rows.extend(list_real_servers(&settings.platform, &settings.tally.mongo));
    rows.push(("Data", describe_data(options, settings)));
    rows.push(("Access", describe_access(options, settings, &ui.program)));

    for (what, text) in rows {
        let what = ui.paint(Tone::Dim, format_args!("{what:<8}"));
        ui.print_line(format_args!("  {what} {text}"))?;
    }

    let broken = facts
        .broken
        .values()
        .flatten()
        .map(|(what, why)| format!("{what}: {why}"));
    let mut warnings = facts.cluster.warnings().into_iter().chain(broken);
    warnings.try_for_each(|warning| {
        ui.print_line(format_args!("  warning: {}", escape_controls(&warning)))
    })?;

    Ok(ui.print_line("")?)
}

/// Returns the real servers that replace embedded parts, with their passwords hidden.
fn list_real_servers(
    platform: &Platform,
    mongo: &Secret,
) -> impl Iterator<Item = (&'static str, String)> {
    let urls = [
        ("Queues", platform.amqp.to_string()),
        ("States", platform.redis.to_string()),
        ("Records", platform.blobs.clone()),
        ("Ballots", mongo.to_string()),
    ];
    urls.into_iter().filter(|(_, url)| !url.is_empty())
}

fn describe_contests(folder: &str, options: &UpOptions) -> String {
    let samples = if options.demo { " and the samples" } else { "" };
    format!("{folder}{samples}; changed files are read again")
}

fn describe_data(options: &UpOptions, settings: &Settings) -> String {
    if options.ephemeral {
        return "nothing is kept (--ephemeral)".to_owned();
    }
    format!(
        "{}, kept between runs (delete it first: --reset; keep nothing: --ephemeral)",
        settings.own.data.display()
    )
}

fn describe_access(options: &UpOptions, settings: &Settings, program: &str) -> String {
    match (settings.platform.admin_token.is_empty(), options.insecure) {
        (false, _) => format!("with a token (create one: {program} token create)"),
        (true, true) => "EVERYBODY WHO REACHES THE PORT, without a token (--insecure)".to_owned(),
        (true, false) => "this computer only, without a token".to_owned(),
    }
}

/// Prints the next steps.
pub fn print_next_steps(settings: &Settings, address: SocketAddr, ui: &mut Ui) -> CommandResult {
    let program = ui.program.clone();
    // Without the samples, the command to vote for one would fail.
    if settings.ingest.samples {
        ui.print_line(vote_hint(address))?;
    }
    let manual = manual_hint(&program);
    Ok(ui.print_line(format_args!(
        "Next: {program} apply -f DIR --wait   {program} list   {manual}   Ctrl-C stops"
    ))?)
}

/// Returns where to read more: a file in a checkout of the repository, and the built-in help elsewhere.
pub fn manual_hint(program: &str) -> String {
    if is_checkout() {
        "README.md".to_owned()
    } else {
        format!("{program} --help")
    }
}

/// Returns true if the current folder is a checkout of the repository, so that hints may name its files.
pub fn is_checkout() -> bool {
    Path::new(SAMPLE).is_dir()
}

/// Returns a command that casts a vote. The contest shows its field `rank` as stars.
pub fn vote_hint(address: SocketAddr) -> String {
    let ballot = r#"{"name":"Alux Nahual","album":"Leyenda","year":1989,"rank":5}"#;
    format!("Vote with 5 stars: curl {address}/votes/bands --json '{ballot}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_not_printed() {
        let (amqp, blobs) = (
            "amqp://marea:hunter,2@a:5672/v,amqp://b".into(),
            "/srv/blobs".to_owned(),
        );
        let platform = Platform {
            amqp,
            blobs,
            ..Platform::default()
        };

        let shown: Vec<_> = list_real_servers(
            &platform,
            &"mongodb://c/?tlsCertificateKeyFilePassword=x".into(),
        )
        .collect();

        let expected = [
            ("Queues", "amqp://marea:***@a:5672/v,amqp://b"),
            ("Records", "/srv/blobs"),
            ("Ballots", "mongodb://c/"),
        ];
        assert_eq!(shown, expected.map(|(what, url)| (what, url.to_owned())));
    }
}
