//! Finds out from the status of a container why it does not run. Pure.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use task_model::{
    PodFailure,
    pod_failure::{CRASH_LOOP, OUT_OF_MEMORY, START_ERROR},
};

use super::{
    pod_problem::{EndedContainer, PodProblem, Severity},
    status::has_ended,
};
use crate::{
    problems::shorten,
    view::{int, list, text, time},
};

/// Container of a pod.
#[derive(Debug, Clone, Copy)]
pub(super) struct Container<'a> {
    pub pod: &'a Value,
    pub spec: &'a Value,
    pub status: &'a Value,
    /// True if the container is meant to run until its pod is deleted.
    pub is_long_running: bool,
}

/// Returns the containers of a pod that have a status, init containers first.
pub(super) fn list_containers(pod: &Value) -> impl Iterator<Item = Container<'_>> {
    let restarts_always = text(pod, "/spec/restartPolicy") == "Always";
    let groups = [
        (
            "/spec/initContainers",
            "/status/initContainerStatuses",
            false,
        ),
        (
            "/spec/containers",
            "/status/containerStatuses",
            restarts_always,
        ),
    ];

    groups
        .into_iter()
        .flat_map(move |(specs, statuses, is_long_running)| {
            list(pod, statuses).iter().map(move |status| {
                let spec = list(pod, specs)
                    .iter()
                    .find(|spec| spec["name"] == status["name"])
                    .unwrap_or(&Value::Null);
                Container {
                    pod,
                    spec,
                    status,
                    is_long_running: is_long_running || spec["restartPolicy"] == "Always",
                }
            })
        })
}

impl<'a> Container<'a> {
    pub(super) fn name(self) -> &'a str {
        text(self.status, "/name")
    }

    /// Returns the start of the current run, or `None` if the container does not run.
    pub(super) fn started(self) -> Option<Timestamp> {
        time(self.status, "/state/running/startedAt")
    }

    pub(super) fn is_ready(self) -> bool {
        self.status["ready"] == true
    }

    pub(super) fn has_probe(self, field: &str) -> bool {
        self.spec[field].is_object()
    }

    /// Returns the state of the last run that has ended, unless it ended as it should.
    pub(super) fn last_failure(self) -> Option<&'a Value> {
        let end = self
            .status
            .pointer("/state/terminated")
            .or_else(|| self.status.pointer("/lastState/terminated"))?;
        // The kubelet stops a sidecar when the other containers of its pod have ended.
        let is_stopped_sidecar = self.spec["restartPolicy"] == "Always" && has_ended(self.pod);
        let has_failed =
            int(end, "/exitCode") != 0 || self.is_long_running || end["reason"] == OUT_OF_MEMORY;
        (has_failed && !is_stopped_sidecar).then_some(end)
    }

    /// Returns the duration of the run that [`Container::last_failure`] describes.
    pub(super) fn last_run_time(self) -> Option<SignedDuration> {
        let end = self.last_failure()?;
        Some(time(end, "/finishedAt")?.duration_since(time(end, "/startedAt")?))
    }

    /// Creates a problem of this container.
    pub(super) fn create_problem(
        self,
        severity: Severity,
        reason: &str,
        message: &str,
    ) -> PodProblem {
        PodProblem::new(
            severity,
            reason,
            format!("container `{}`: {message}", self.name()),
        )
    }

    /// Returns why the container waits or, unless it is ready, why it has ended.
    pub(super) fn find_problem(self) -> Option<PodProblem> {
        let waiting = text(self.status, "/state/waiting/reason");
        let message = text(self.status, "/state/waiting/message");
        let Some(failure) = PodFailure::classify(waiting, message) else {
            return if self.is_ready() {
                None
            } else {
                self.describe_failure()
            };
        };

        let severity = Severity::Waiting(failure);
        Some(match failure {
            PodFailure::Crash(_) => match self.describe_failure() {
                Some(failure) => PodProblem {
                    severity,
                    ..failure
                },
                None => self.create_problem(severity, waiting, &shorten(message)),
            },
            PodFailure::Configuration if message.contains("runAsNonRoot") => {
                let message = "the image runs as root, but `runAsNonRoot` is set: set `runAsUser`, or use an image that \
                               does not run as root";
                PodProblem {
                    permanent: true,
                    ..self.create_problem(severity, waiting, message)
                }
            }
            // The message contains the output of the hook.
            PodFailure::Start if waiting == "PostStartHookError" => {
                self.create_problem(severity, waiting, "its `postStart` hook has failed")
            }
            PodFailure::Start => self.describe_start_error(severity, waiting, message),
            _ => PodProblem {
                permanent: failure == PodFailure::ImageName,
                ..self.create_problem(severity, waiting, &shorten(message))
            },
        })
    }

    /// Describes the last run that has failed. Leaves out the termination message, which the program has written.
    pub(super) fn describe_failure(self) -> Option<PodProblem> {
        let end = self.last_failure()?;
        let restarts = int(self.status, "/restartCount");
        let reason = text(end, "/reason");
        let times = format_restarts(restarts);

        let (reason, message) = match PodFailure::classify(reason, "") {
            Some(PodFailure::Start) => {
                return Some(self.describe_start_error(
                    Severity::Ended,
                    START_ERROR,
                    text(end, "/message"),
                ));
            }
            Some(PodFailure::OutOfMemory) => {
                let limit = self
                    .spec
                    .pointer("/resources/limits/memory")
                    .and_then(Value::as_str);
                let why = match limit {
                    Some(limit) => format!("it exceeded its memory limit of {limit}"),
                    None => "it exceeded its memory limit, or the memory of its node".to_owned(),
                };
                (OUT_OF_MEMORY, format!("killed{times} because {why}"))
            }
            _ => {
                let is_loop =
                    restarts > 0 || text(self.status, "/state/waiting/reason") == CRASH_LOOP;
                let message = format!("exited{times} with code {}", int(end, "/exitCode"));
                (if is_loop { CRASH_LOOP } else { "Error" }, message)
            }
        };

        let ended = EndedContainer {
            pod: text(self.pod, "/metadata/name").to_owned(),
            name: self.name().to_owned(),
            is_previous: self.status.pointer("/state/terminated").is_none(),
        };
        Some(PodProblem {
            ended: Some(ended),
            ..self.create_problem(Severity::Ended, reason, &message)
        })
    }

    /// Describes an error of the container runtime. A missing program is permanent, unless a volume may supply it.
    fn describe_start_error(self, severity: Severity, reason: &str, message: &str) -> PodProblem {
        // The runtime quotes the program after the kubelet has put in variables, which may hold secrets.
        let written = [text(self.spec, "/command/0"), text(self.spec, "/args/0")]
            .into_iter()
            .find(|word| !word.is_empty());
        let with_variable = written.filter(|word| word.contains("$("));
        let Some(program) =
            find_missing_program(message).map(|program| with_variable.unwrap_or(program))
        else {
            let why = with_variable.map_or_else(
                || shorten(message),
                |word| format!("`{}` cannot be run", shorten(word)),
            );
            return self.create_problem(severity, reason, &format!("cannot start: {why}"));
        };

        let mut mounts = list(self.spec, "/volumeMounts")
            .iter()
            .map(|mount| text(mount, "/mountPath"));
        // Without a leading slash, the program is searched in the working folder or in `PATH`.
        let may_be_mounted = if with_variable.is_some() {
            mounts.next().is_some()
        } else if program.starts_with('/') {
            mounts.any(|folder| std::path::Path::new(program).starts_with(folder))
        } else {
            mounts.any(|folder| program.contains('/') || folder.ends_with("bin"))
        };

        let place = if may_be_mounted {
            "the image or its volumes"
        } else {
            "the image"
        };
        let message = format!(
            "the program `{}` does not exist in {place}",
            shorten(program)
        );
        PodProblem {
            permanent: !may_be_mounted,
            ..self.create_problem(severity, reason, &message)
        }
    }
}

/// Returns the program in runc's message that it does not exist.
fn find_missing_program(message: &str) -> Option<&str> {
    let (program, why) = message.split_once("exec: \"")?.1.split_once("\": ")?;
    (why.contains("no such file or directory") || why.contains("executable file not found"))
        .then_some(program)
}

/// Returns the number of restarts in words. Empty for 0, because the kubelet may report that a container ended before
/// it counts the restart.
fn format_restarts(restarts: i64) -> String {
    match restarts {
        ..=0 => String::new(),
        1 => " once".to_owned(),
        more => format!(" {more} times"),
    }
}
