//! End-to-end test: installs Marea with `k8s/install` on a real node with network policies, and uses it as people do.
//!
//! It is a program and not a test binary, because it needs both cores, and images that `make e2e` builds first. A check
//! that fails panics.

mod alerts;
mod contests;
mod faults;
mod formats;
mod ha;
mod helm;
mod installer;
mod load;
mod passwords;
mod system_page;
mod tasks;
mod teams;
mod upgrades;
mod user;

use std::{path::PathBuf, process::ExitCode, time::Instant};

use clap::{Parser, ValueEnum};
use testkit::{binary, in_own_network, workspace};

use crate::user::User;

/// Install Marea on a real node with k8s/install, and use it. Start it with `make e2e`.
#[derive(Parser)]
struct Cli {
    /// Parts to run, each on a cluster of its own [default: all].
    #[arg(value_enum)]
    only: Vec<Part>,
    /// Only install, and run a task, a computation and votes; no autoscaling, faults or upgrades.
    #[arg(long, conflicts_with = "only")]
    short: bool,
    /// Test nothing: open a shell on an empty cluster that has Marea's images, to try k8s/install by hand.
    #[arg(long, conflicts_with_all = ["only", "short"])]
    shell: bool,
    /// Folder with the programs of the version to upgrade from [default: the same programs, as if of another format].
    #[arg(long, value_name = "FOLDER")]
    other: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// A new installation: tasks, a computation, votes and killed pods, and its removal.
    New,
    /// An installation with Prometheus, in which a HorizontalPodAutoscaler adds pods and the page /system shows it.
    Scaling,
    /// An installation that was made by hand, which k8s/install upgrades under load: to another stored format, and pod by pod.
    Upgrade,
    /// An installation with Kueue, which two teams share.
    Teams,
    /// An installation by the Helm chart, with stores that exist already.
    Helm,
    /// An installation with Alertmanager, which reports a stopped service to a webhook.
    Alerts,
    /// An installation whose passwords change under load.
    Passwords,
    /// An installation with --ha, whose stores each lose their leading member under load.
    Ha,
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let own = binary("marea").parent().expect("in a folder").to_owned();
    let other = cli.other.as_ref().map_or(own.clone(), |folder| {
        std::path::absolute(folder).expect("not empty")
    });
    let parts = match (cli.short || cli.shell, cli.only.is_empty()) {
        (true, _) => &[Part::New],
        (false, true) => Part::value_variants(),
        (false, false) => &cli.only,
    };

    for part in parts {
        let ran = in_own_network(async || {
            let user = step("a cluster starts", Box::pin(User::start())).await?;
            match part {
                Part::New if cli.shell => open_shell(&user, &own).await,
                Part::New => Box::pin(check_new_installation(&user, &own, cli.short)).await,
                Part::Scaling => Box::pin(check_scaling(&user, &own)).await,
                Part::Upgrade => Box::pin(upgrades::check_upgrades(&user, &other, &own)).await,
                Part::Teams => Box::pin(teams::check_teams(&user, &own)).await,
                Part::Helm => Box::pin(helm::check_helm(&user, &own)).await,
                Part::Alerts => Box::pin(alerts::check_alerts(&user, &own)).await,
                Part::Passwords => Box::pin(passwords::check_passwords(&user, &own)).await,
                Part::Ha => Box::pin(ha::check_ha(&user, &own)).await,
            }
            Some(())
        });

        if ran.is_none() {
            return ExitCode::FAILURE;
        }
    }

    ExitCode::SUCCESS
}

async fn check_new_installation(user: &User, programs: &std::path::Path, is_short: bool) {
    user.cluster.load_marea(programs, installer::TAG);

    step(
        "unsuitable clusters and options are refused",
        installer::check_refusals(user),
    )
    .await;
    let advice = step(
        "one command installs Marea",
        installer::check_first_run(user),
    )
    .await;
    step(
        "namespaces can be deleted without the adapter",
        installer::check_missing_adapter(user),
    )
    .await;

    step(
        "the printed commands run a computation",
        tasks::check_printed_commands(user, &advice),
    )
    .await;
    step(
        "a task becomes DONE and ROLLED_BACK",
        tasks::check_life_of_a_task(user),
    )
    .await;
    step(
        "the pods of a tenant cannot reach Marea",
        tasks::check_isolation(user),
    )
    .await;

    step(
        "each vote from Locust counts once",
        contests::check_locust(user),
    )
    .await;
    step(
        "a phone votes without a token",
        contests::check_audience(user),
    )
    .await;

    step(
        "a second run changes nothing",
        installer::check_second_run(user),
    )
    .await;

    if is_short {
        return;
    }

    step(
        "one command adds a team",
        teams::check_team_without_shares(user),
    )
    .await;
    step("another run repairs a store", installer::check_repair(user)).await;

    step(
        "a crashing program is never DONE",
        load::run_under_load(user, "busy", tasks::check_crashes(user)),
    )
    .await;
    step(
        "killed pods lose nothing",
        load::run_under_load(user, "kills", faults::kill_each_pod(user)),
    )
    .await;

    step(
        "k8s/uninstall deletes data only on request",
        installer::check_uninstallation(user),
    )
    .await;
}

async fn check_scaling(user: &User, programs: &std::path::Path) {
    user.cluster.load_marea(programs, installer::TAG);
    user.cluster.load_stand_ins("monitoring");

    step(
        "one command installs Marea",
        installer::check_first_run(user),
    )
    .await;
    step(
        "the page /system shows one replica",
        system_page::check_replicas(user, 1),
    )
    .await;

    step("a deep queue adds pods", contests::check_autoscaler(user)).await;
    step(
        "the page /system has the replicas of kubectl",
        system_page::check_replicas(user, 2),
    )
    .await;

    step(
        "the page /system shows an outage and its queue",
        system_page::check_outage(user),
    )
    .await;
}

async fn open_shell(user: &User, programs: &std::path::Path) {
    user.cluster.load_marea(programs, installer::TAG);
    let install = workspace().join("k8s/install");
    println!(
        "Install Marea with `{} --tag {}`. The cluster ends with this shell.",
        install.display(),
        installer::TAG
    );
    tokio::process::Command::from(user.cluster.command("bash"))
        .status()
        .await
        .expect("bash starts");
}

/// Runs a check, and prints its duration.
async fn step<T>(name: &str, check: impl Future<Output = T>) -> T {
    let began = Instant::now();
    let result = check.await;
    println!("[e2e] {name}: {} s", began.elapsed().as_secs());
    result
}
