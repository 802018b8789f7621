//! Reports the state of a run's pods to its coordinator, and reads the outcome of the run.

use std::{io, time::Duration};

use apply_engine::{Observation, StepError, Verdict};
use computation::{RUN_FAILED, RUN_STOPPED, RunSpec, find_run_spec};
use piece_store::{RunStore, STORAGE_FULL, StartImage, is_storage_full};
use pieces::{Phase, STOPPED};
use serde_json::Value;
use task_model::{Problem, Rendered, object::JOB_DEADLINE_EXCEEDED};

use crate::{
    lifecycle::RunVerdict,
    revision_applier::RevisionApplier,
    run_pods::{PodFindings, admit_workers, inspect_pods},
};

/// Time limit for the requests to the storage for tasks, whose outage must not hold up the step.
const STORAGE_TIMEOUT: Duration = Duration::from_secs(5);

impl RunVerdict {
    fn fail(message: impl Into<String>) -> Self {
        Self::Failed(Problem::error(RUN_FAILED, message.into()))
    }

    fn stop() -> Self {
        Self::Stopped(Problem::error(RUN_STOPPED, STOPPED))
    }
}

pub(super) async fn supervise_run(
    task: &RevisionApplier<'_>,
    rendered: &Rendered,
    observation: &Observation,
) -> RunVerdict {
    let found = rendered
        .objects
        .iter()
        .find_map(|object| Some((find_run_spec(&object.manifest)?, &object.manifest)));
    let Some(((spec, job), store)) = found.zip(task.servers.open_run(task.key.id)) else {
        return RunVerdict::Fine;
    };

    let pods = match observation.verdict {
        Verdict::Healthy => Ok(vec![]),
        _ => {
            task.session
                .list_remaining_pods(job["metadata"]["namespace"].as_str().unwrap_or_default())
                .await
        }
    };
    let pods = match pods {
        Ok(pods) => pods,
        Err(error) => {
            tracing::debug!(task.id = %task.key.id, %error, "could not list the pods of a computation");
            return RunVerdict::Unknown;
        }
    };

    let findings = inspect_pods(&spec, &pods);
    let judged =
        tokio::time::timeout(STORAGE_TIMEOUT, judge_run(task, &spec, &store, findings)).await;

    let is_late = observation
        .objects
        .iter()
        .any(|status| status.reason == JOB_DEADLINE_EXCEEDED);
    match (
        judged.unwrap_or_else(|late| Err(late.into())),
        &observation.verdict,
    ) {
        (Ok(ended @ (RunVerdict::Failed(_) | RunVerdict::Stopped(_))), _) => ended,
        (_, Verdict::Failed(_)) if is_late => {
            RunVerdict::fail("the run has reached its time limit")
        }
        (Ok(verdict), _) => verdict,
        (Err(error), _) if is_storage_full(&error) => RunVerdict::fail(STORAGE_FULL),
        (Err(error), _) => {
            tracing::warn!(task.id = %task.key.id, %error, "could not read the state of a computation");
            RunVerdict::Unknown
        }
    }
}

async fn judge_run(
    task: &RevisionApplier<'_>,
    spec: &RunSpec,
    store: &RunStore,
    findings: PodFindings<'_>,
) -> io::Result<RunVerdict> {
    let stored = store.read_status().await?;
    if stored
        .as_ref()
        .is_some_and(|status| status.start > spec.start)
    {
        return Ok(RunVerdict::fail(
            "a revert cannot bring back the result of a run; run its command again",
        ));
    }

    let status = stored
        .filter(|status| status.start == spec.start)
        .unwrap_or_default();
    match (status.phase, findings.obstacle) {
        (Phase::Done, _) => return Ok(RunVerdict::Fine),
        (Phase::Failed, _) => return Ok(RunVerdict::fail(status.summarize_failure())),
        (Phase::Interrupted, _) => return Ok(RunVerdict::stop()),
        (_, Some(obstacle)) => return Ok(RunVerdict::fail(obstacle)),
        (_, None) => {}
    }

    if spec.run.find_digest().is_none()
        && let Some(obstacle) = pin_image(task, spec, store, &findings.workers).await?
    {
        return Ok(RunVerdict::fail(obstacle));
    }

    for death in findings.deaths {
        store.write_death(death).await?;
    }
    for pod in findings.spent {
        if let Err(error) = task.session.replace_pod(pod).await {
            tracing::warn!(task.id = %task.key.id, ?error, "could not replace a worker that has died");
        }
    }

    // A coordinator that hands out pieces stops by itself, after it has filed their results.
    if findings.has_coordinator && status.phase != Phase::Starting {
        return Ok(RunVerdict::Fine);
    }
    Ok(if store.is_stop_requested(spec.start).await? {
        RunVerdict::stop()
    } else {
        RunVerdict::Starting
    })
}

/// Admits the workers that have the image of the first one, and restarts the others with it. Returns why that is refused.
async fn pin_image(
    task: &RevisionApplier<'_>,
    spec: &RunSpec,
    store: &RunStore,
    workers: &[(&Value, &Value)],
) -> io::Result<Option<String>> {
    let known = match store.read_image().await? {
        Some(known) if known.start == spec.start => known,
        _ => StartImage {
            start: spec.start,
            name: spec.run.image.clone(),
            ..StartImage::default()
        },
    };
    let mut image = known.clone();
    let others = admit_workers(&mut image, workers);
    if image != known {
        store.write_image(&image).await?;
    }

    let pinned = format!("{}@{}", spec.run.image, image.digest);
    for pod in others {
        match task.session.set_worker_image(pod, &pinned).await {
            Ok(()) => {}
            Err(StepError::Failed(_)) => {
                return Ok(Some(format!(
                    "a worker has another image than the first, and the cluster refuses to change it; use --image {pinned}"
                )));
            }
            Err(error) => return Err(io::Error::other(format!("{error:?}"))),
        }
    }
    Ok(None)
}
