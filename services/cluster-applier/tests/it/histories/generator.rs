//! Generates the history of a seed.
//!
//! Each history uses only a few of the features and acts. If it drew from all of them, a sequence that needs the same two
//! acts several times would hardly ever occur.

use proptest::{
    collection::vec,
    prelude::*,
    sample::{select, subsequence},
    strategy::ValueTree,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use task_model::trial::TrialStep;

use super::{
    application::{Application, Change, Fault, Hook, Origin, Rollout},
    script::{Act, Edit, Script, Step},
};

/// Each attempt plays a history.
const MAX_SHRINK_ATTEMPTS: u32 = 60;
/// Acts besides applies. One that is listed twice is chosen more often.
const OTHER_ACTS: &[Act] = &[
    Act::Revert,
    Act::Revert,
    Act::Restart,
    Act::Rerun,
    Act::Approve,
    Act::Edit(Edit::SetImage),
    Act::Edit(Edit::AddVariable),
    Act::Edit(Edit::SetVariable),
    Act::Edit(Edit::SetMode),
    Act::Undo,
    Act::Delete,
];

/// The acts and mishaps from which the steps of one history are drawn.
#[derive(Debug)]
struct Repertoire {
    changes: Vec<Change>,
    other_acts: Vec<Act>,
    fault: Option<Fault>,
    reverts: bool,
    takes_over: bool,
    crashes: bool,
    interrupts: bool,
}

/// Returns the history of a seed, and the runner that can shrink it.
pub fn generate_tree(seed: u64) -> (impl ValueTree<Value = Script>, TestRunner) {
    let config = Config {
        max_shrink_iters: MAX_SHRINK_ATTEMPTS,
        failure_persistence: None,
        ..Config::default()
    };
    let random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
    let mut runner = TestRunner::new_with_rng(config, random);

    let repertoire = generate_repertoire()
        .new_tree(&mut runner)
        .unwrap()
        .current();
    let first_crash = sometimes(repertoire.crashes, 0.2, 1..20_u32);
    let parts = (
        generate_application(),
        first_crash,
        vec(generate_step(repertoire), 0..8),
    );
    let script = parts.prop_map(|(application, crash_after, mut steps)| {
        steps.insert(
            0,
            Step {
                crash_after,
                ..Act::apply(Change::Nothing).into()
            },
        );
        Script { application, steps }
    });
    (script.new_tree(&mut runner).unwrap(), runner)
}

pub fn generate_script(seed: u64) -> Script {
    generate_tree(seed).0.current()
}

fn generate_repertoire() -> impl Strategy<Value = Repertoire> {
    let fault = prop::option::weighted(
        0.45,
        select(&[Fault::BadImage, Fault::FailingHook, Fault::MissingKey][..]),
    );
    let flags = [0.5, 0.25, 0.25, 0.35].map(prop::bool::weighted);
    let parts = (
        subsequence(Change::ALL, 1..=3),
        subsequence(OTHER_ACTS, 1..=2),
        fault,
        flags,
    );
    parts.prop_map(
        |(changes, other_acts, fault, [reverts, takes_over, crashes, interrupts])| Repertoire {
            changes,
            other_acts,
            fault,
            reverts,
            takes_over,
            crashes,
            interrupts,
        },
    )
}

/// Simpler values come first, because proptest shrinks towards them.
fn generate_application() -> impl Strategy<Value = Application> {
    let origins = [
        Origin::New,
        Origin::New,
        Origin::New,
        Origin::New,
        Origin::HelmTemplate,
        Origin::HelmManifest,
    ];
    let rollouts = [
        Rollout::Rolling,
        Rollout::Rolling,
        Rollout::Canary,
        Rollout::ManualCanary,
        Rollout::BlueGreen,
    ];
    let hooks = [
        Hook::None,
        Hook::None,
        Hook::Plain,
        Hook::WithTtl,
        Hook::AroundEachRevision,
    ];
    let flags = [0.25, 0.2, 0.25, 0.2, 0.35].map(prop::bool::weighted);

    let parts = (
        select(origins.to_vec()),
        select(rollouts.to_vec()),
        select(hooks.to_vec()),
        flags,
    );
    parts.prop_map(
        |(
            origin,
            rollout,
            hook,
            [
                has_database,
                has_schedule,
                has_ingress,
                has_autoscaler,
                has_check,
            ],
        )| {
            Application {
                origin,
                rollout,
                hook,
                has_database,
                has_schedule,
                has_ingress,
                has_autoscaler,
                has_check,
            }
        },
    )
}

fn generate_step(repertoire: Repertoire) -> impl Strategy<Value = Step> {
    let fault = select(vec![None, None, repertoire.fault]);
    let flags =
        [repertoire.reverts, repertoire.takes_over].map(|is_used| select(vec![false, is_used]));
    let apply = (select(repertoire.changes), fault, flags).prop_map(
        |(change, fault, [reverts, takes_over])| Act::Apply {
            change,
            fault,
            reverts,
            takes_over,
        },
    );

    let act = prop_oneof![3 => apply, 2 => select(repertoire.other_acts)];
    let crash_after = sometimes(repertoire.crashes, 0.4, 1..40_u32);
    let until = sometimes(
        repertoire.interrupts,
        0.4,
        select(&[TrialStep::StartingCopy, TrialStep::Updating][..]),
    );
    (act, crash_after, until).prop_map(|(act, crash_after, until)| Step {
        act,
        crash_after,
        until,
    })
}

/// Gives a value with this probability, or never if the history does not use the feature.
fn sometimes<S: Strategy>(
    is_used: bool,
    probability: f64,
    values: S,
) -> impl Strategy<Value = Option<S::Value>> {
    let occurs = prop::bool::weighted(if is_used { probability } else { 0.0 });
    (occurs, values).prop_map(|(occurs, value)| occurs.then_some(value))
}
