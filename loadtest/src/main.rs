//! Benchmarks of tasks and contests, each compared with a minimal client that does the same work in the same run.
//!
//! Results on the same machine vary by a fifth from hour to hour. The ratio to the minimal client is more stable, so
//! both are printed. A missed goal is reported in the table, and does not change the exit code.

mod applications;
mod audience;
mod bare;
mod build;
mod bulk;
mod computation;
mod contest;
mod counted;
mod cpu;
mod done;
mod growth;
mod installation;
mod line;
mod pieces;
mod post;
mod replicas;
mod report;
mod scaling;
mod start;
mod status;
mod system_page;
mod tallied;
mod up;
mod visible;
mod votes;
mod wrk;

use std::{num::NonZero, path::PathBuf, process::ExitCode};

use anyhow::{Result, ensure};
use clap::{Parser, ValueEnum, builder::PossibleValuesParser};
use report::Row;

/// Benchmark Marea against minimal clients. Needs release builds of all programs, wrk and the test servers.
#[derive(Parser)]
#[command(version)]
struct Cli {
    /// Measurements to run [default: all short ones].
    #[arg(value_enum)]
    only: Vec<Scenario>,
    /// Duration of each load, in seconds.
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// Number of turns that each build takes in the comparisons with an earlier commit.
    #[arg(long, default_value = "3")]
    rounds: NonZero<usize>,
    /// Number of tasks in measurements that count tasks.
    #[arg(long, default_value_t = 1_000)]
    tasks: usize,
    /// Number of connections that send the burst of the scenario `replicas`.
    #[arg(long, default_value = "200")]
    connections: NonZero<usize>,
    /// Number of tasks whose status is read.
    #[arg(long, default_value_t = 100_000)]
    statuses: usize,
    /// Number of ballots in the scenarios `growth` and `migration`, rounded up; 0 skips them in `growth`.
    #[arg(long, default_value_t = 10_000_000)]
    ballots: usize,
    /// Number of tasks in the scenario `growth`, rounded up to tens; 0 skips them.
    #[arg(long, default_value_t = 100_000)]
    growth_tasks: usize,
    /// Number of closed contests in the scenario `growth`, each with ten deleted tasks; 0 skips them.
    #[arg(long, default_value_t = 1_000)]
    ended: usize,
    /// Number of broker nodes for votes.
    #[arg(long, default_value_t = 1)]
    nodes: usize,
    /// Only these services in the scenario `scaling`, and those that share their load; may be repeated.
    #[arg(long)]
    service: Vec<String>,
    /// Only this part of the scenario `counted` or `replicas`; may be repeated.
    #[arg(long, value_parser = list_all_parts())]
    part: Vec<String>,
    /// Duration of each step of the scenarios `study` and `autoscaler`, in seconds.
    #[arg(long, default_value_t = 75)]
    step_seconds: u32,
    /// Minimum and maximum pause between two requests of a simulated user, in seconds.
    #[arg(long, default_value = "1,2")]
    think: String,
    /// Folder with the programs of another build with the same stored format, from which the scenario `drill` upgrades.
    #[arg(long, value_name = "FOLDER", value_hint = clap::ValueHint::DirPath)]
    other: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Scenario {
    /// Start time and idle memory of `marea up`.
    Start,
    /// Accepted POST /yaml in `marea up`.
    PostUp,
    /// Accepted POST /yaml with a broker and a folder.
    PostBroker,
    /// Time from POST to DONE for five ConfigMaps, in `marea up`.
    DoneUp,
    /// Time from POST to DONE on a real API server, for five ConfigMaps and the sample task.
    DoneReal,
    /// Tasks per second and CPU time per task from POST to DONE, on real servers, compared with an earlier commit.
    Line,
    /// 40 applications installed and upgraded from files and from a chart, compared with Helm and kubectl.
    Applications,
    /// Reads of the status of random tasks.
    Status,
    /// One vote per request with a broker, compared with servers in Node and Go and a minimal hyper server.
    Votes,
    /// Votes as NDJSON and gRPC streams, with a broker.
    VotesBulk,
    /// Counting of queued ballots: embedded, and in Redis only.
    Tally,
    /// Time from casting a vote until the standings show it, in `marea up`.
    Visible,
    /// 10,000 phones load the form and vote within 10 s, in `marea up` and with real servers.
    Audience,
    /// `marea run` with 5,000 short pieces on this computer, compared with xargs and GNU parallel.
    Pieces,
    /// `marea run --call` with 100,000 calls of a trivial function, compared with Python's multiprocessing.
    PiecesCall,
    /// `marea run` with pieces that import numpy and compute for a second, compared with xargs. Downloads numpy.
    PiecesNumpy,
    /// `find` over a large folder and a program that prints much to standard error, observed and not, on busy cores. Downloads packages.
    PiecesObserved,
    /// `marea run` again after 100,000 pieces that each read 300 common files.
    PiecesReused,
    /// `marea run --call` with a real model, compared with two hand-written loops. Downloads the model.
    PiecesModel,
    /// `marea run --chunks` with grep over a table of 1 GB, compared with GNU parallel.
    PiecesChunks,
    /// `marea.Pool` with arrays, tiny calls and requests, compared with joblib and asyncio. Downloads them.
    PiecesPool,
    /// `marea run --image` with short pieces on a real node, also with --persistent, compared with an Indexed Job. Needs
    /// root.
    PiecesNode,
    /// Only if named: `marea run` with a million pieces, and with one output of 5 GB; 15 minutes.
    PiecesScale,
    /// Only if named: ballots from request to standings on real servers, for each way of sending them, compared with an
    /// earlier commit, plain inserts and a server in Go; 10 minutes per round.
    Counted,
    /// Only if named: converting the ballot log of an earlier commit, with kills and new votes; 6 minutes.
    Migration,
    /// Only if named: votes through `front` into MongoDB, after k8s/install on a real node, compared with an earlier
    /// commit; 7 minutes per round. Needs root.
    Installation,
    /// Only if named: the rate of votes in `marea up` with ten open pages `/system`, compared with none; 5 minutes.
    SystemPage,
    /// Only if named: a computation of 10,000 chunks on 10 workers, compared with the same processes started by hand.
    Computation,
    /// Only if named: `marea up` as `--ended`, `--ballots` and `--growth-tasks` add data to it.
    Growth,
    /// Only if named: throughput and cost by the number of replicas, with object storage as slow as a cloud's, compared with
    /// an earlier commit; 45 minutes. Needs root.
    Replicas,
    /// Only if named: scale every service up and down, on a real control plane; 20 minutes.
    Scaling,
    /// Only if named: 5 to 200 users with and without autoscalers, simulated by Locust; 15 minutes.
    Study,
    /// Only if named: Marea's autoscaler next to HorizontalPodAutoscalers, after steps in load and with 5 to 200 users;
    /// 30 minutes.
    Autoscaler,
    /// Only if named: the steps in load of `autoscaler`, without its users; 12 minutes.
    Reaction,
    /// Only if named: run every query of the dashboards and rules, and cause faults until alerts fire; 15 minutes.
    Boards,
    /// Only if named: a new tally catches up with a million ballots in MongoDB, while votes arrive; 2 minutes.
    CatchUp,
    /// Only if named: the first rows of periods, ties, points, runoffs and combined rankings with a million ballots; 3 minutes.
    Rankings,
    /// Only if named: replace every service and drain a node while 40 users work; 8 minutes.
    Drill,
}

impl Scenario {
    /// Returns true for scenarios that run only if named.
    fn is_long(self) -> bool {
        matches!(
            self,
            Self::PiecesScale
                | Self::Counted
                | Self::Migration
                | Self::Installation
                | Self::SystemPage
                | Self::Computation
                | Self::Growth
                | Self::Replicas
                | Self::Scaling
                | Self::Study
                | Self::Autoscaler
                | Self::Reaction
                | Self::Boards
                | Self::CatchUp
                | Self::Rankings
                | Self::Drill
        )
    }
}

/// Duration of the drill's load: seven rollouts of two pods each, and a drain, take half of it on an idle machine.
const DRILL_SECONDS: u32 = 420;

#[tokio::main]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    if !cfg!(target_os = "linux") {
        eprintln!(
            "error: the benchmarks need Linux, because they read CPU time and memory from /proc"
        );
        return ExitCode::FAILURE;
    }
    bootstrap::install_tls();

    let mut rows = vec![];
    let mut failed = false;
    for scenario in Scenario::value_variants() {
        let wanted = if cli.only.is_empty() {
            !scenario.is_long()
        } else {
            cli.only.contains(scenario)
        };
        if !wanted {
            continue;
        }

        match Box::pin(measure(*scenario, &cli)).await {
            Ok(measured) => rows.extend(measured),
            Err(error) => {
                failed = true;
                eprintln!(
                    "error: {}: {error:#}",
                    scenario
                        .to_possible_value()
                        .map_or(String::new(), |v| v.get_name().into())
                );
            }
        }
    }

    println!("{}", report::markdown(&rows));
    if failed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    }
}

fn list_all_parts() -> PossibleValuesParser {
    let counted = counted::Part::value_variants().iter();
    let replicas = replicas::Part::value_variants().iter();
    let parts = counted
        .filter_map(ValueEnum::to_possible_value)
        .chain(replicas.filter_map(ValueEnum::to_possible_value));
    PossibleValuesParser::new(parts)
}

/// Returns the named parts of a scenario in its own order, or all if none is named.
fn select_parts<P: ValueEnum>(names: &[String]) -> Result<Vec<P>> {
    let mut parts = P::value_variants().to_vec();
    if !names.is_empty() {
        parts.retain(|part| {
            part.to_possible_value()
                .is_some_and(|value| names.iter().any(|name| name == value.get_name()))
        });
    }

    ensure!(!parts.is_empty(), "--part names no part of this scenario");
    Ok(parts)
}

async fn measure(scenario: Scenario, cli: &Cli) -> Result<Vec<Row>> {
    match scenario {
        Scenario::Start => start::measure().await,
        Scenario::PostUp => post::in_up(cli.seconds).await,
        Scenario::PostBroker => post::over_a_broker(cli.seconds).await,
        Scenario::DoneUp => done::in_up().await,
        Scenario::DoneReal => done::on_the_api_server().await,
        Scenario::Line => line::measure(cli.tasks, cli.rounds.get()).await,
        Scenario::Applications => applications::measure(cli.rounds.get()).await,
        Scenario::Status => status::measure(cli.statuses, cli.seconds).await,
        Scenario::Votes => votes::measure(cli.nodes, cli.seconds).await,
        Scenario::VotesBulk => bulk::measure(cli.seconds).await,
        Scenario::Tally => tallied::measure(cli.seconds).await,
        Scenario::CatchUp => tallied::catch_up::measure().await,
        Scenario::Rankings => counted::rankings::measure().await,
        Scenario::Counted => {
            counted::measure(&select_parts(&cli.part)?, cli.seconds, cli.rounds.get()).await
        }
        Scenario::Migration => counted::migration::measure(cli.ballots).await,
        Scenario::Visible => visible::measure(cli.seconds).await,
        Scenario::SystemPage => system_page::measure(cli.seconds).await,
        Scenario::Audience => audience::measure().await,
        Scenario::Pieces => pieces::measure().await,
        Scenario::PiecesCall => pieces::heavy::measure_calls().await,
        Scenario::PiecesObserved => pieces::observed::measure_many_calls().await,
        Scenario::PiecesNumpy => pieces::observed::measure_numpy().await,
        Scenario::PiecesReused => pieces::observed::measure_recognition().await,
        Scenario::PiecesModel => pieces::heavy::measure_model().await,
        Scenario::PiecesChunks => pieces::heavy::measure_chunks().await,
        Scenario::PiecesPool => pieces::pool::measure().await,
        Scenario::PiecesNode => pieces::node::measure().await,
        Scenario::PiecesScale => pieces::scale::measure().await,
        Scenario::Installation => installation::measure(cli.seconds, cli.rounds.get()).await,
        Scenario::Computation => computation::measure().await,
        Scenario::Growth => growth::measure(cli.ended, cli.ballots, cli.growth_tasks).await,
        Scenario::Replicas => {
            let burst = replicas::Burst {
                tasks: cli.tasks,
                connections: cli.connections.get(),
            };
            replicas::measure(
                &select_parts(&cli.part)?,
                cli.seconds,
                cli.rounds.get(),
                burst,
            )
            .await
        }
        Scenario::Scaling => Box::pin(scaling::measure(&cli.service))
            .await
            .map(|()| vec![]),
        Scenario::Study => Box::pin(scaling::study::measure(cli.step_seconds, &cli.think))
            .await
            .map(|()| vec![]),
        Scenario::Autoscaler => {
            Box::pin(scaling::comparison::measure(cli.step_seconds, &cli.think)).await
        }
        Scenario::Reaction => Box::pin(scaling::comparison::measure_reaction()).await,
        Scenario::Boards => Box::pin(scaling::boards::measure(&cli.think))
            .await
            .map(|()| vec![]),
        Scenario::Drill => Box::pin(scaling::drill::measure(
            DRILL_SECONDS,
            &cli.think,
            cli.other.as_deref(),
        ))
        .await
        .map(|()| vec![]),
    }
}
