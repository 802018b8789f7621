//! Names that are stored or sent, which the compiler does not check: in queues, messages, Redis, records, objects of
//! the cluster, the data folder, logs and traces. The tests of `ballots` check those in MongoDB.

mod broker;
mod grpc;
mod installation;
mod json_keys;
mod old_messages;
mod redis;
mod scenario;
mod storage;

use std::{collections::BTreeSet, fs};

use testkit::{Otlp, Span, manual::check_names};

use self::installation::Installation;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn stored_and_sent_names_keep_working() {
    let otlp = Otlp::start().await;
    let contest = ("the-contest", scenario::CONTEST);
    let Some(installation) =
        Installation::start("the-tenant", contest, &["--otlp", otlp.url()]).await
    else {
        return;
    };
    let mut names = scenario::collect_while_job_runs(&installation).await;
    scenario::apply_task(&installation);
    storage::collect_cluster_names(&installation.data(), &mut names);
    scenario::report_version(&installation);
    scenario::change_and_delete_task(&installation).await;
    scenario::run_contest(&installation).await;
    scenario::publish_unusual_facts(&installation).await;

    installation.vhost.collect_names(&mut names).await;
    redis::collect_names(&installation, &mut names).await;
    storage::collect_records(&installation.records(), &mut names);
    storage::collect_tables(&mut names);
    collect_log_targets(&mut names);
    // Sends the remaining traces.
    assert_eq!(installation.up.interrupt(), 0);
    installation.vhost.delete().await;
    otlp.spans()
        .iter()
        .for_each(|span| collect_span(span, &mut names));
    check_names("services/marea/tests/interfaces/stored-names.txt", &names);
}

/// Adds the crates, by which users filter logs.
fn collect_log_targets(names: &mut BTreeSet<String>) {
    let groups = fs::read_dir(testkit::workspace().join("libs")).expect("a folder of groups");
    for folder in groups
        .map(|group| group.expect("a group").path())
        .chain([testkit::workspace().join("services")])
    {
        for entry in fs::read_dir(folder).expect("a folder of crates") {
            let manifest = entry.expect("a folder of crates").path().join("Cargo.toml");
            let Ok(manifest) = fs::read_to_string(manifest) else {
                continue;
            };
            let package = manifest
                .lines()
                .find_map(|line| line.strip_prefix("name = "))
                .expect("a package");
            let target = package.trim_matches('"').replace('-', "_");
            if !target.starts_with("testkit") {
                names.insert(format!("log target {target}"));
            }
        }
    }
}

/// Adds a span and its own attributes, without those that the libraries for traces add.
fn collect_span(span: &Span, names: &mut BTreeSet<String>) {
    let is_own = |attribute: &&String| {
        ["http.", "message.", "task."]
            .iter()
            .any(|group| attribute.starts_with(*group))
    };
    names.extend(
        span.attributes
            .keys()
            .filter(is_own)
            .map(|attribute| format!("span {} {attribute}", span.name)),
    );
}
