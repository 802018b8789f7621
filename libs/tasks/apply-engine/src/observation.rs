//! Health of a revision's objects, from their live state and the records of Jobs. Pure.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use schema::kinds::Kind;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use task_model::{Health, ObjectRef, ObjectStatus, Problem, record::FinishedJob, record::job_key};

use crate::{
    computations::{allow_waiting, is_worker},
    dependencies::hold_back,
    desired::{DesiredObject, ObjectPair},
    fair_share::allow_queueing,
    health::{
        self, Assessment, EndedContainer, MISSING, Phase, PodData, PodProblem, Severity,
        StableTime, WAITING,
    },
    job_ttl::{DELETED, END_UNKNOWN, JOB_OUTCOME_UNKNOWN, assess_deleted_job},
    jobs, manual_fields,
    outdated::{assess_outdated, mark_outdated},
    records::{JobRecord, TaskNamespace, find_job_record},
    refused_pods::RefusedPods,
    settings::{SettingNumbers, read_numbers},
    task::Task,
    view,
};

/// Maximum number of crashes in an observation, which travel in the message of the next step.
const MAX_CRASHES: usize = 20;
/// Time in which the nodes learn of a ready pod, plus the second by which Kubernetes rounds its times.
const ROUTING_TIME: SignedDuration = SignedDuration::from_secs(3);
/// Reason shown for an object whose pods the cluster refuses.
const REFUSED: &str = "FailedCreate";

/// Health of a task's objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observation {
    /// Highest resourceVersion in the responses.
    pub resource_version: u64,
    /// Objects in the order of the revision.
    pub objects: Vec<ObjectStatus>,
    /// Result for the revision.
    pub verdict: Verdict,
    /// Finished `kind: Job`s by `task_model::record::job_key`.
    pub finished_jobs: BTreeMap<String, FinishedJob>,
    /// Objects to apply again, because they are gone or were overwritten under this task's own manager.
    pub overwritten: Vec<ObjectRef>,
    /// Objects that waited for others and are to be applied now.
    pub due: Vec<ObjectRef>,
    /// Warnings about a revision that counts as healthy.
    pub warnings: Vec<Problem>,
    /// Workloads that keep pods of an earlier template, which may need ConfigMaps and Secrets of earlier revisions:
    /// paused Deployments, and StatefulSets with `OnDelete` or a `partition`.
    pub with_old_pods: Vec<ObjectRef>,
    /// The resourceVersion at which Jobs were listed, for
    /// [`Session::with_jobs_version`](crate::Session::with_jobs_version); 0 if there was no list.
    pub jobs_version: u64,
    /// Last crash of each object that is not healthy, for [`Session::with_crashes`](crate::Session::with_crashes).
    pub crashes: Vec<Crash>,
    /// Earliest time at which the health may change although no object changes, so that no watch reports it.
    pub check_at: Option<Timestamp>,
    /// True if the objects with a deadline are ready, and only have to stay up.
    pub is_settling: bool,
}

/// Failure of a container, or eviction of a pod. Contains no text that a container has written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crash {
    pub(crate) object: ObjectRef,
    reason: String,
    message: String,
    pub(crate) container: Option<EndedContainer>,
}

impl Crash {
    fn of_object(object: &ObjectRef, assessment: &Assessment) -> Option<Self> {
        let cause = assessment
            .cause
            .as_ref()
            .filter(|cause| cause.is_crash() && assessment.phase != Phase::Current)?;
        let PodProblem {
            reason,
            message,
            ended,
            ..
        } = cause.clone();
        Some(Self {
            object: object.clone(),
            reason,
            message,
            container: ended,
        })
    }

    fn to_problem(&self) -> PodProblem {
        PodProblem {
            ended: self.container.clone(),
            ..PodProblem::new(Severity::Ended, &self.reason, self.message.clone())
        }
    }
}

/// Result of a check for the revision.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Verdict {
    /// Every `kind: Job` is complete and every other object is current.
    #[default]
    Healthy,
    /// Not healthy yet. Fails with these problems at the deadline. Without problems, there is no deadline, for example
    /// because only Jobs are still running.
    Pending(Vec<Problem>),
    /// Cannot become healthy by itself.
    Failed(Vec<Problem>),
}

impl Observation {
    /// Returns the worst health of all objects.
    pub fn health(&self) -> Health {
        self.objects
            .iter()
            .map(|o| o.health)
            .max()
            .unwrap_or(Health::Healthy)
    }

    /// Returns the time from which the Services lead to the pods of healthy workloads on all nodes.
    pub fn find_reachable_time(&self) -> Timestamp {
        let workloads = self.objects.iter().filter(|status| {
            Kind::of(&status.object.api_version, &status.object.kind).has_rollouts()
        });
        workloads
            .filter_map(|status| status.since)
            .max()
            .unwrap_or_default()
            + ROUTING_TIME
    }

    /// Asks for another check by this time at the latest.
    pub fn check_by(&mut self, time: Option<Timestamp>) {
        self.check_at = self.check_at.into_iter().chain(time).min();
    }

    /// Returns true if an object of this kind is not healthy yet.
    pub fn waits_for(&self, kind: &str) -> bool {
        self.objects
            .iter()
            .any(|o| o.object.kind == kind && o.health != Health::Healthy)
    }
}

/// Pods of a task, and what else explains the health of their objects.
#[derive(Debug, Default)]
pub(crate) struct Pods {
    pub live: Vec<Value>,
    /// The resourceVersion of their list. It orders observations that differ only in how long containers have run.
    pub version: u64,
    pub refused: RefusedPods,
    /// Warnings about the pods.
    pub events: Vec<Value>,
    pub stable_time: StableTime,
    /// Crashes that an earlier check has seen.
    pub crashes: Vec<Crash>,
    /// Time at which the pods were read.
    pub now: Timestamp,
}

/// Assesses an object.
pub(crate) fn assess_object(
    desired: &DesiredObject,
    live: Option<&Value>,
    job: Option<&JobRecord>,
    pods: &[Value],
) -> Assessment {
    if let Some(success) = jobs::assess_earlier_success(desired, live, job) {
        return success;
    }
    match (live, job) {
        (Some(live), _) => assess_live(desired, live, |live| health::assess(live, pods)),
        (None, Some(job)) => assess_deleted_job(job),
        (None, None) => Assessment::new(
            Phase::InProgress,
            MISSING,
            format!("{} is not in the cluster", desired.object),
        ),
    }
}

/// Assesses a live object as its revision sees it. A pause counts as healthy only if the manifest asks for it, or if it
/// holds nothing back.
fn assess_live(
    desired: &DesiredObject,
    live: &Value,
    assess: impl FnOnce(&Value) -> Assessment,
) -> Assessment {
    let live = health::forget_earlier_deadline(live, jobs::find_command_time(desired));
    let assessment = assess(&live);
    if desired.lacks_status && assessment.message == health::NO_STATUS {
        return Assessment::current("", "applied");
    }

    let is_paused_by_hand = desired.kind.id == Kind::Deployment
        && assessment.reason == health::PAUSED
        && desired.manifest["spec"]["paused"] != true;
    if is_paused_by_hand && health::keeps_old_pods(&live) {
        let message =
            "somebody has paused it, so its old pods still run: use `kubectl rollout resume`";
        return Assessment::new(Phase::InProgress, health::PAUSED, message);
    }
    assessment
}

/// Assesses an object with its pods, the reason why the cluster refused further pods, and its last known crash.
fn assess_with_pods(
    (desired, live): &ObjectPair,
    task_namespaces: &BTreeMap<String, TaskNamespace>,
    pods: &Pods,
) -> Assessment {
    // The Jobs of a computation show whether its workers do their work.
    let stable_time = if is_worker(desired) {
        StableTime::default()
    } else {
        pods.stable_time
    };
    let data = PodData {
        pods: &pods.live,
        events: &pods.events,
        stable_time,
        now: pods.now,
    };

    let job = find_job_record(desired, task_namespaces);
    let assessment = match live {
        Some(live) => jobs::assess_earlier_success(desired, Some(live), job)
            .unwrap_or_else(|| assess_live(desired, live, |live| health::assess_with(live, &data))),
        None => assess_object(desired, None, job, &[]),
    };

    let is_explained = assessment.phase == Phase::Current
        || assessment.cause.is_some()
        || assessment.reason == REFUSED;
    match (
        pods.refused.get(&desired.object),
        pods.crashes
            .iter()
            .find(|crash| crash.object == desired.object),
    ) {
        (Some(why), _) => {
            let message = format!("{}: {why}", assessment.message);
            Assessment {
                reason: REFUSED.to_owned(),
                message,
                ..assessment
            }
        }
        (None, Some(crash)) if !is_explained && assessment.reason != MISSING => {
            crash.to_problem().add_to(assessment)
        }
        (None, _) => assessment,
    }
}

/// Assesses the objects of a revision. `emptied` are the settings that it drops and still names. Pure.
pub(crate) fn observe(
    pairs: &mut [ObjectPair],
    emptied: &[ObjectPair],
    task_namespaces: &BTreeMap<String, TaskNamespace>,
    pods: &Pods,
    task: &Task,
) -> Observation {
    let manager = &task.manager();
    let numbers = read_numbers(pairs.iter().chain(emptied));
    mark_outdated(pairs, &numbers, task_namespaces, manager);
    let pairs = &*pairs;

    let mut assessments: Vec<_> = pairs
        .iter()
        .map(|pair| assess_with_pods(pair, task_namespaces, pods))
        .collect();
    let mut due = hold_back(pairs, task_namespaces, &mut assessments);
    assess_outdated(pairs, &mut assessments, &mut due);
    allow_queueing(pairs, &mut assessments);
    allow_waiting(pairs, &mut assessments);

    let mut objects = vec![];
    let mut overwritten = vec![];
    let mut findings = Findings::default();
    for (pair @ (DesiredObject { object, .. }, live), assessment) in pairs.iter().zip(&assessments)
    {
        objects.push(assessment.to_status(object, live.as_ref()));
        findings.add(pair, assessment);
        findings.add_old_result(pair, task_namespaces, &numbers, task);
        findings.warnings.extend(
            live.as_ref()
                .and_then(|live| manual_fields::describe_additions(&pair.0, live, manager)),
        );

        let is_held = assessment.reason == WAITING || due.contains(object);
        if !is_held && needs_repair(pair, assessment, task_namespaces, manager) {
            overwritten.push(object.clone());
        }
    }

    let Findings {
        failed,
        unready,
        warnings,
        with_old_pods,
    } = findings;
    let crashes = pairs
        .iter()
        .zip(&assessments)
        .filter_map(|((desired, _), found)| Crash::of_object(&desired.object, found));
    let mut with_deadline = assessments
        .iter()
        .filter(|found| found.phase == Phase::InProgress);

    Observation {
        resource_version: pairs
            .iter()
            .flat_map(|(_, live)| live)
            .map(view::resource_version)
            .fold(pods.version, u64::max),
        verdict: decide_verdict(&objects, failed, unready),
        objects,
        finished_jobs: collect_finished_jobs(pairs, task_namespaces),
        overwritten,
        due,
        warnings,
        with_old_pods,
        jobs_version: 0,
        crashes: crashes.take(MAX_CRASHES).collect(),
        check_at: assessments
            .iter()
            .filter(|found| found.phase != Phase::Current)
            .filter_map(|found| found.check_at)
            .min(),
        is_settling: with_deadline.all(|found| found.is_settling),
    }
}

/// Problems and warnings of the objects.
#[derive(Default)]
struct Findings {
    failed: Vec<Problem>,
    unready: Vec<Problem>,
    warnings: Vec<Problem>,
    with_old_pods: Vec<ObjectRef>,
}

impl Findings {
    fn add(&mut self, (desired, live): &ObjectPair, assessment: &Assessment) {
        let Assessment {
            phase,
            reason,
            message,
            ..
        } = assessment;
        let problem = |code| {
            desired.locate_problem(Problem::error(code, format!("{reason} {message}").trim()))
        };

        if live.as_ref().is_some_and(health::keeps_old_pods) {
            self.with_old_pods.push(desired.object.clone());
        }
        match phase {
            Phase::Current if reason == health::PAUSED => self
                .warnings
                .push(desired.locate_problem(Problem::warning("deployment_paused", message))),
            Phase::Current | Phase::Unbounded => {}
            Phase::Failed if live.is_none() && reason == DELETED => {
                self.failed
                    .push(desired.locate_problem(Problem::error("job_deleted", message)));
            }
            Phase::Failed if live.is_none() && reason == END_UNKNOWN => {
                self.failed
                    .push(desired.locate_problem(Problem::error(JOB_OUTCOME_UNKNOWN, message)));
            }
            Phase::Failed => self.failed.push(problem("not_healthy")),
            Phase::InProgress => self
                .unready
                .push(problem(task_model::status::NOT_READY_IN_TIME)),
        }
    }

    /// Adds a warning about the result of an earlier revision. A revision that fails reports only errors, so the
    /// Job's error gets the same text.
    fn add_old_result(
        &mut self,
        (desired, live): &ObjectPair,
        task_namespaces: &BTreeMap<String, TaskNamespace>,
        numbers: &SettingNumbers,
        task: &Task,
    ) {
        let record = find_job_record(desired, task_namespaces);
        let Some(warning) =
            jobs::describe_old_result(desired, live.as_ref(), record, numbers, task)
        else {
            return;
        };

        match self
            .failed
            .last_mut()
            .filter(|error| error.object == warning.object)
        {
            Some(error) => error.message = format!("{}; {}", error.message, warning.message),
            None => self.warnings.push(warning),
        }
    }
}

/// Returns true if an object is missing, or was overwritten under this task's own manager.
fn needs_repair(
    (desired, live): &ObjectPair,
    assessment: &Assessment,
    task_namespaces: &BTreeMap<String, TaskNamespace>,
    manager: &str,
) -> bool {
    let Some(live) = live else {
        return assessment.phase == Phase::InProgress;
    };
    if !desired.kind.is_namespaced {
        return !desired.has_spec_of(live);
    }

    let task_namespace = task_namespaces.get(&desired.object.namespace);
    let applied =
        task_namespace.and_then(|known| known.records.applied_versions.get(&desired.key()));
    applied.is_some_and(|applied| applied.was_overwritten(live, manager))
}

fn decide_verdict(
    objects: &[ObjectStatus],
    failed: Vec<Problem>,
    unready: Vec<Problem>,
) -> Verdict {
    let is_pending = objects
        .iter()
        .any(|object| object.health == Health::Progressing);
    match (failed.is_empty(), is_pending) {
        (false, _) => Verdict::Failed(failed),
        (true, true) => Verdict::Pending(unready),
        (true, false) => Verdict::Healthy,
    }
}

fn collect_finished_jobs(
    pairs: &[ObjectPair],
    task_namespaces: &BTreeMap<String, TaskNamespace>,
) -> BTreeMap<String, FinishedJob> {
    pairs
        .iter()
        .filter_map(|(desired, _)| {
            let record = find_job_record(desired, task_namespaces)?;
            let finished = jobs::to_finished_job(record, desired.spec_hash())?;
            Some((job_key(&desired.object), finished))
        })
        .collect()
}
