//! Generated histories of an application, checked against a plain model.
//!
//! `yaml-manager` and this service handle one message at a time, and time passes only between messages. A history that
//! breaks a rule is shrunk to a short script. `HISTORIES=FIRST..END` chooses other seeds.

mod application;
mod backend;
mod objects;
mod player;
mod rules;
mod script;
mod services;
mod trace;

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
    time::{Duration, Instant},
};

use futures::future::join_all;
use parking_lot::Mutex;
use proptest::{
    prelude::*,
    strategy::ValueTree,
    test_runner::{Config, RngAlgorithm, TestError, TestRng, TestRunner},
};

use self::{
    backend::Backend,
    player::play,
    rules::{Rule, Violation},
    script::Script,
    trace::Trace,
};

/// Seeds of `make test`, and the time after which it starts no further history.
const QUICK_SEEDS: Range<u64> = 0..40;
const QUICK_TIME: Duration = Duration::from_secs(20);
const LONG_SEEDS: Range<u64> = 0..20_000;
const REPLAYED_HISTORIES: usize = 10;
/// Real time after which a history counts as hanging. It needs seconds, even on a busy machine.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(300);
/// Each attempt plays a history.
const MAX_SHRINK_ATTEMPTS: u32 = 60;

fn create_runner(seed: u64) -> TestRunner {
    let config = Config { max_shrink_iters: MAX_SHRINK_ATTEMPTS, failure_persistence: None, ..Config::default() };
    TestRunner::new_with_rng(config, TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)))
}

/// Plays a history on the simulated cluster. One with crashes must end like the same one without.
async fn simulate(script: &Script) -> Result<Trace, Violation> {
    let trace = play(script, Backend::simulated()).await?;
    if trace.crashes > 0 {
        let calm = play(&script.without_crashes(&trace.ended_early), Backend::simulated()).await?;
        trace.compare(&calm).map_err(|difference| Rule::CrashChangesNothing.broken(difference))?;
    }
    Ok(trace)
}

/// Checks the histories of these seeds on all cores, and fails with one short script for each rule that they break.
fn check_histories(seeds: Range<u64>, time: Duration) {
    let chosen = std::env::var("HISTORIES").ok().map(|text| {
        let (first, end) = text.split_once("..").expect("HISTORIES=FIRST..END");
        (first.parse().unwrap()..end.parse().unwrap(), Duration::MAX)
    });
    let (seeds, time) = chosen.unwrap_or((seeds, time));
    let began = Instant::now();
    let next = AtomicU64::new(seeds.start);
    let failures = Mutex::new(BTreeMap::<Rule, (u64, String)>::new());
    let work = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let take_seed = |seed| (seed < seeds.end && began.elapsed() < time).then_some(seed + 1);
        while let Ok(seed) = next.fetch_update(Ordering::Relaxed, Ordering::Relaxed, take_seed) {
            let mut runner = create_runner(seed);
            let tree = script::generate().new_tree(&mut runner).unwrap();
            let script = tree.current();
            let played = runtime.block_on(async { tokio::time::timeout(HISTORY_TIMEOUT, simulate(&script)).await });
            let played = played.unwrap_or_else(|_| panic!("seed {seed} hangs:\n{script}"));
            let Err(Violation { rule, detail }) = played else { continue };
            println!("seed {seed}: {rule:?}: {detail:.200}");
            let count = failures.lock().entry(rule).and_modify(|known| known.0 += 1).or_insert((1, String::new())).0;
            if count > 1 {
                continue;
            }
            let shrunk = runner.run_one(tree, |script| match runtime.block_on(simulate(&script)) {
                Err(violation) if violation.rule == rule => Err(TestCaseError::fail(violation.detail)),
                _ => Ok(()),
            });
            let report = match shrunk {
                Err(TestError::Fail(detail, script)) => format!("seed {seed}: {detail}\n{script}"),
                other => format!("seed {seed} does not repeat: {other:?}"),
            };
            failures.lock().entry(rule).or_default().1 = report;
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().unwrap().get() {
            std::thread::Builder::new().stack_size(16 << 20).spawn_scoped(scope, work).unwrap();
        }
    });
    println!("{} histories in {:.0?}", next.into_inner() - seeds.start, began.elapsed());
    let describe = |(rule, (count, report))| format!("{rule:?} is broken in {count} histories; {report}\n");
    let reports: Vec<_> = failures.into_inner().into_iter().map(describe).collect();
    assert!(reports.is_empty(), "\n{}", reports.join("\n"));
}

#[test]
fn generated_histories_keep_the_rules() {
    check_histories(QUICK_SEEDS, QUICK_TIME);
}

/// In the first, a new workload lost the copy of a Secret. In the second, a hook of a superseded trial was rewritten.
/// In the third, a crash lets a revert end before the next command interrupts it. In the fourth, a crash is due at
/// the approval of a canary.
#[test]
fn histories_that_only_the_long_run_has_found_keep_the_rules() {
    for seed in [3638, 5481, 11202, 16964] {
        check_histories(seed..seed + 1, Duration::MAX);
    }
}

#[test]
#[ignore = "make histories"]
fn twenty_thousand_histories_keep_the_rules() {
    check_histories(LONG_SEEDS, Duration::MAX);
}

#[tokio::test]
#[ignore = "long"]
async fn the_real_api_server_agrees_with_the_simulation_on_ten_histories() {
    let Some(cluster) = testkit::Kubernetes::start(testkit::KubernetesOptions::default()).await else { return };
    let generate = |seed| script::generate().new_tree(&mut create_runner(seed)).unwrap().current();
    let scripts: Vec<_> = LONG_SEEDS.map(generate).filter(Script::can_be_replayed).take(REPLAYED_HISTORIES).collect();
    let mut simulated = vec![];
    for script in &scripts {
        simulated.push(simulate(script).await.unwrap());
    }
    let replays = scripts.iter().zip(simulated).enumerate().map(async |(index, (script, simulated))| {
        let namespace = format!("history-{index}");
        cluster.create_namespace(&namespace).await;
        let real = play(script, Backend::real(cluster.client().await, namespace)).await;
        let compared = real.map_err(|violation| format!("{violation:?}")).and_then(|real| real.compare(&simulated));
        compared.err().map(|difference| format!("{difference}\n{script}"))
    });
    let differences: Vec<_> = join_all(replays).await.into_iter().flatten().collect();
    assert_eq!(scripts.len(), REPLAYED_HISTORIES);
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
}
