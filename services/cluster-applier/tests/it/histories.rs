//! Generated histories of an application, checked against a plain model.
//!
//! `yaml-manager` and this service handle one message at a time, and time passes only between messages. A history that
//! breaks a rule is shrunk to a short script. `HISTORIES=FIRST..END` chooses other seeds.

mod application;
mod backend;
mod found;
mod generator;
mod objects;
mod player;
mod reach;
mod rules;
mod script;
mod services;
mod status;
mod trace;

use std::{collections::BTreeMap, ops::Range, thread, time::Instant};

use futures::future::join_all;
use parking_lot::Mutex;
use proptest::test_runner::{TestCaseError, TestError};
use testkit::HANG_TIMEOUT;

use self::{
    backend::Backend,
    generator::{generate_script, generate_tree},
    player::play,
    reach::{Situations, choose_seeds, count_situations},
    rules::{Rule, Violation},
    script::Script,
    trace::Trace,
};

/// Seeds of `make test`, and the number of situations that they reach. `make histories` prints such a choice.
const QUICK_SEEDS: [u64; 40] = [
    5, 10, 29, 47, 64, 86, 122, 126, 133, 136, 164, 173, 188, 199, 209, 214, 228, 286, 327, 339,
    340, 346, 373, 379, 385, 389, 397, 399, 408, 413, 415, 416, 462, 468, 476, 484, 485, 630, 1757,
    3301,
];
const QUICK_SITUATIONS: usize = 205;
const LONG_SEEDS: Range<u64> = 0..20_000;
const REPLAYED_HISTORIES: usize = 10;
/// The futures of the services are large without optimization.
const STACK_BYTES: usize = 16 << 20;

/// Plays a history on the simulated cluster. One with crashes must end like the same one without.
async fn simulate(script: &Script) -> Result<Trace, Violation> {
    let trace = play(script, Backend::simulated()).await?;
    if trace.crashes > 0 {
        let calm = play(
            &script.without_crashes(&trace.ended_early),
            Backend::simulated(),
        )
        .await?;
        trace
            .compare(&calm)
            .map_err(|difference| Rule::CrashChangesNothing.broken(difference))?;
    }
    Ok(trace)
}

fn run_simulation(name: &str, script: &Script) -> Result<Trace, Violation> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let played =
        runtime.block_on(async { tokio::time::timeout(HANG_TIMEOUT, simulate(script)).await });
    played.unwrap_or_else(|_| panic!("{name} hangs:\n{script}"))
}

fn check_script(script: Script) {
    let playing = thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(move || run_simulation("the history", &script));
    playing.unwrap().join().unwrap().unwrap();
}

/// Describes a short history that breaks the same rule as that of the seed.
fn shrink_history(seed: u64, rule: Rule) -> String {
    let (tree, mut runner) = generate_tree(seed);
    let shrunk = runner.run_one(tree, |script| {
        match run_simulation("a shrunk history", &script) {
            Err(violation) if violation.rule == rule => Err(TestCaseError::fail(violation.detail)),
            _ => Ok(()),
        }
    });
    match shrunk {
        Err(TestError::Fail(detail, script)) => format!("seed {seed}: {detail}\n{script}"),
        other => format!("seed {seed} does not repeat: {other:?}"),
    }
}

/// Plays the histories of these seeds on all cores, and returns what each has reached. Fails with one short script for
/// each rule that they break.
fn check_histories(seeds: impl Iterator<Item = u64> + Send) -> BTreeMap<u64, Situations> {
    let began = Instant::now();
    let seeds = Mutex::new(seeds);
    let reached = Mutex::new(BTreeMap::new());
    let failures = Mutex::new(BTreeMap::<Rule, (u64, String)>::new());

    let work = || {
        for seed in std::iter::from_fn(|| seeds.lock().next()) {
            match run_simulation(&format!("seed {seed}"), &generate_script(seed)) {
                Ok(trace) => drop(reached.lock().insert(seed, trace.situations)),
                Err(Violation { rule, detail }) => {
                    println!("seed {seed}: {rule:?}: {detail:.200}");
                    let count = failures
                        .lock()
                        .entry(rule)
                        .and_modify(|known| known.0 += 1)
                        .or_insert((1, String::new()))
                        .0;
                    if count == 1 {
                        let report = shrink_history(seed, rule);
                        failures.lock().entry(rule).or_default().1 = report;
                    }
                }
            }
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().unwrap().get() {
            thread::Builder::new()
                .stack_size(STACK_BYTES)
                .spawn_scoped(scope, work)
                .unwrap();
        }
    });
    println!(
        "{} histories passed in {:.0?}",
        reached.lock().len(),
        began.elapsed()
    );

    let describe =
        |(rule, (count, report))| format!("{rule:?} is broken in {count} histories; {report}\n");
    let reports: Vec<_> = failures.into_inner().into_iter().map(describe).collect();
    assert!(reports.is_empty(), "\n{}", reports.join("\n"));
    reached.into_inner()
}

fn read_chosen_seeds() -> Option<Range<u64>> {
    let text = std::env::var("HISTORIES").ok()?;
    let (first, end) = text.split_once("..").expect("HISTORIES=FIRST..END");
    Some(first.parse().unwrap()..end.parse().unwrap())
}

/// Checks a range of histories, and prints those that `make test` would need to reach as much.
fn explore_histories(seeds: Range<u64>) {
    let reached = check_histories(seeds);
    println!(
        "these seeds reach all {} situations: {:?}",
        count_situations(&reached),
        choose_seeds(&reached, QUICK_SEEDS.len())
    );
}

#[test]
fn generated_histories_keep_the_rules() {
    if let Some(seeds) = read_chosen_seeds() {
        return explore_histories(seeds);
    }

    let count = count_situations(&check_histories(QUICK_SEEDS.into_iter()));
    println!("they reach {count} situations");
    // A change of the engine may remove a few situations. After one of the generator, the seeds mean other histories.
    let is_enough = count >= QUICK_SITUATIONS * 95 / 100;
    assert!(
        is_enough,
        "QUICK_SEEDS reach only {count} of {QUICK_SITUATIONS} situations; choose them again"
    );
}

#[test]
#[ignore = "make histories"]
fn twenty_thousand_histories_keep_the_rules() {
    explore_histories(read_chosen_seeds().unwrap_or(LONG_SEEDS));
}

#[tokio::test]
#[ignore = "long"]
async fn the_real_api_server_agrees_with_the_simulation_on_ten_histories() {
    let Some(cluster) = testkit::Kubernetes::start(testkit::KubernetesOptions::default()).await
    else {
        return;
    };
    let scripts: Vec<_> = LONG_SEEDS
        .map(generate_script)
        .filter(Script::can_be_replayed)
        .take(REPLAYED_HISTORIES)
        .collect();
    let mut simulated = vec![];
    for script in &scripts {
        simulated.push(simulate(script).await.unwrap());
    }
    let replays =
        scripts
            .iter()
            .zip(simulated)
            .enumerate()
            .map(async |(index, (script, simulated))| {
                let namespace = format!("history-{index}");
                cluster.create_namespace(&namespace).await;
                let real = play(script, Backend::real(cluster.client().await, namespace)).await;
                let compared = real
                    .map_err(|violation| format!("{violation:?}"))
                    .and_then(|real| real.compare(&simulated));
                compared
                    .err()
                    .map(|difference| format!("{difference}\n{script}"))
            });
    let differences: Vec<_> = join_all(replays).await.into_iter().flatten().collect();
    assert_eq!(scripts.len(), REPLAYED_HISTORIES);
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
}
