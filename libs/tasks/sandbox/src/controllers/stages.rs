//! Stages of a pod's life: one table for the sandbox's kubelet and for kwok.

mod kwok;

use document::duration;
use jiff::SignedDuration;
use serde_json::Value;

pub use kwok::kwok_stages;

use crate::{
    api::hash_text,
    json::{at, text},
    names,
};

/// State of a pod before a stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PodState {
    Deleted,
    Unscheduled,
    Scheduled,
    Running,
    /// A container ended and waits for its restart.
    BackOff,
    Ended,
}

/// Outcome that a pod's annotation asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Normal,
    ImagePullBackOff,
    CrashLoopBackOff,
    Unschedulable,
    OutOfMemory,
}

/// Effect of a stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    Gone,
    Unschedulable,
    Bound,
    PullFailed,
    Running,
    /// Containers run but are not ready.
    Starting,
    Complete,
    Crashed,
}

/// Time that a pod waits before a stage.
#[derive(Debug, Clone, Copy)]
pub(super) enum Delay {
    /// A random time between these, in milliseconds.
    Between(u64, u64),
    /// The time in the pod's annotation, or this many milliseconds.
    RunFor(u64),
    /// The kubelet's back-off: 10 s, 20 s, up to 5 min.
    BackOff,
}

/// One stage.
#[derive(Debug)]
pub(super) struct Stage {
    pub(super) name: &'static str,
    from: PodState,
    outcomes: &'static [Outcome],
    /// `Some(true)`: only for pods that end by themselves; `Some(false)`: only for others; `None`: for all.
    ends: Option<bool>,
    pub(super) delay: Delay,
    pub(super) effect: Effect,
}

use Outcome::{CrashLoopBackOff, ImagePullBackOff, Normal, OutOfMemory, Unschedulable};

const ANY_OUTCOME: &[Outcome] = &[
    Normal,
    ImagePullBackOff,
    CrashLoopBackOff,
    Unschedulable,
    OutOfMemory,
];
const CRASHES: &[Outcome] = &[CrashLoopBackOff, OutOfMemory];

const fn new_stage(
    name: &'static str,
    from: PodState,
    outcomes: &'static [Outcome],
    delay: Delay,
    effect: Effect,
) -> Stage {
    Stage {
        name,
        from,
        outcomes,
        ends: None,
        delay,
        effect,
    }
}

const fn for_ending(ends: bool, stage: Stage) -> Stage {
    Stage {
        ends: Some(ends),
        ..stage
    }
}

/// The table. A pod's next stage is the first that matches.
pub(super) static STAGES: [Stage; 10] = [
    new_stage(
        "pod-delete",
        PodState::Deleted,
        ANY_OUTCOME,
        Delay::Between(20, 100),
        Effect::Gone,
    ),
    new_stage(
        "pod-unschedulable",
        PodState::Unscheduled,
        &[Unschedulable],
        Delay::Between(0, 0),
        Effect::Unschedulable,
    ),
    new_stage(
        "pod-schedule",
        PodState::Unscheduled,
        ANY_OUTCOME,
        Delay::Between(0, 0),
        Effect::Bound,
    ),
    new_stage(
        "pod-pull-failed",
        PodState::Scheduled,
        &[ImagePullBackOff],
        Delay::Between(100, 300),
        Effect::PullFailed,
    ),
    for_ending(
        true,
        new_stage(
            "pod-start",
            PodState::Scheduled,
            &[Normal],
            Delay::Between(50, 150),
            Effect::Running,
        ),
    ),
    for_ending(
        false,
        new_stage(
            "pod-ready",
            PodState::Scheduled,
            &[Normal],
            Delay::Between(300, 1000),
            Effect::Running,
        ),
    ),
    for_ending(
        true,
        new_stage(
            "pod-complete",
            PodState::Running,
            &[Normal],
            Delay::RunFor(1000),
            Effect::Complete,
        ),
    ),
    new_stage(
        "pod-start-crashing",
        PodState::Scheduled,
        CRASHES,
        Delay::Between(50, 150),
        Effect::Starting,
    ),
    new_stage(
        "pod-crash",
        PodState::Running,
        CRASHES,
        Delay::Between(200, 400),
        Effect::Crashed,
    ),
    new_stage(
        "pod-restart",
        PodState::BackOff,
        CRASHES,
        Delay::BackOff,
        Effect::Starting,
    ),
];

/// Returns the next stage of a pod.
pub(super) fn next_stage(state: PodState, outcome: Outcome, ends: bool) -> Option<&'static Stage> {
    STAGES.iter().find(|s| {
        s.from == state && s.outcomes.contains(&outcome) && s.ends.is_none_or(|e| e == ends)
    })
}

fn get_annotation<'a>(pod: &'a Value, name: &str) -> &'a str {
    at(pod, "metadata.annotations")
        .get(name)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// Reads the outcome from a pod's annotation.
pub(super) fn requested_outcome(pod: &Value) -> Outcome {
    match get_annotation(pod, names::OUTCOME) {
        "ImagePullBackOff" => ImagePullBackOff,
        "CrashLoopBackOff" => CrashLoopBackOff,
        "Unschedulable" => Unschedulable,
        "OOMKilled" => OutOfMemory,
        _ => Normal,
    }
}

/// Returns true if a pod ends by itself.
pub(super) fn ends_by_itself(pod: &Value) -> bool {
    text(pod, "spec.restartPolicy") != "Always"
}

/// Returns the time before a stage; the same for the same pod and seed.
pub(super) fn stage_delay(stage: &Stage, pod: &Value, restarts: i64, seed: u64) -> SignedDuration {
    let milliseconds = match stage.delay {
        Delay::Between(min, max) => {
            let random = hash_text(&format!(
                "{}{}{seed}",
                text(pod, "metadata.uid"),
                stage.name
            )) >> 16;
            min + random % (max - min + 1)
        }
        Delay::RunFor(default) => {
            let time = duration::require_unit(get_annotation(pod, names::RUN_FOR))
                .and_then(duration::parse);
            time.and_then(|time| u64::try_from(time.as_millis()).ok())
                .unwrap_or(default)
        }
        Delay::BackOff => (10_000 << (restarts.clamp(1, 6) - 1).unsigned_abs()).min(300_000),
    };
    SignedDuration::from_millis(i64::try_from(milliseconds).unwrap_or(i64::MAX))
}
