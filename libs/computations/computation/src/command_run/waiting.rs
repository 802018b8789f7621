//! Says in the words of a run what its pods wait for.

use task_model::{Health, ObjectStatus, PodFailure, object::QUEUED};

use super::RunSpec;
use crate::scaling_rule::name_workers;

impl RunSpec {
    /// Returns what the run, or some of its workers, wait for. `objects` are those of its revision, and `queued` is
    /// what Kueue lets it wait for, if that is known.
    pub fn explain_waiting(
        &self,
        objects: &[ObjectStatus],
        has_workers: bool,
        queued: Option<&str>,
    ) -> Option<String> {
        let unready = || {
            objects
                .iter()
                .filter(|status| status.health == Health::Progressing)
        };

        if let Some(outage) = unready().find(|status| status.reason == "Unavailable") {
            return Some(format!("waiting, because {}", outage.message));
        }

        let coordinator = unready().find(|status| status.object.kind == "Job");
        if let Some(obstacle) = coordinator.and_then(|status| self.name_obstacle(status, 0)) {
            return Some(format!("the coordinator is waiting for {obstacle}"));
        }

        (0..self.count_sizes())
            .rev()
            .find_map(|size| {
                let status = unready()
                    .find(|status| status.object.name == name_workers(&self.run.name, size))?;
                let obstacle = match queued {
                    Some(queued) if status.reason == QUEUED => queued.to_owned(),
                    _ => self.name_obstacle(status, size)?,
                };

                Some(match self.find_memory(size) {
                    Some(memory) if size > 0 => {
                        format!("pieces that need {memory} are waiting for {obstacle}")
                    }
                    _ if has_workers => format!("further workers are waiting for {obstacle}"),
                    _ => format!("waiting for {obstacle}"),
                })
            })
            .or_else(|| {
                (!has_workers)
                    .then(|| "waiting for a worker to start, or to fetch its image".to_owned())
            })
    }

    fn name_obstacle(&self, status: &ObjectStatus, size: u8) -> Option<String> {
        let says = |text: &str| status.message.contains(text);
        let needs = [
            (
                "Insufficient cpu",
                self.run
                    .options
                    .cpu
                    .as_ref()
                    .map_or("free CPU".to_owned(), |cpu| format!("{cpu} free CPUs")),
            ),
            (
                "Insufficient memory",
                self.find_memory(size)
                    .map_or("free memory".to_owned(), |bytes| {
                        format!("{bytes} of free memory")
                    }),
            ),
            (
                "Insufficient ephemeral-storage",
                "enough free disk space".to_owned(),
            ),
            ("disk-pressure", "a disk that is not full".to_owned()),
            ("Insufficient nvidia.com/gpu", "a free GPU".to_owned()),
            ("Too many pods", "room for another pod".to_owned()),
        ];

        let needs: Vec<String> = needs
            .into_iter()
            .filter(|(text, _)| says(text))
            .map(|(_, need)| need)
            .collect();

        let detail = status
            .message
            .split_once(": ")
            .map_or(&*status.message, |(_, detail)| detail);
        let Some(failure) = PodFailure::classify(&status.reason, "") else {
            return match status.reason.as_str() {
                _ if says("exceeded quota") => {
                    Some("room in the tenant's quota, which other pods use".to_owned())
                }
                QUEUED => Some("admission by the cluster's queue".to_owned()),
                "FailedCreate" => Some(format!("the cluster, which refuses the pods: {detail}")),
                _ => None,
            };
        };

        Some(match failure {
            PodFailure::Unschedulable if !needs.is_empty() => {
                format!("a node with {}", needs.join(" and "))
            }
            PodFailure::Unschedulable if says("PersistentVolumeClaim") || says("volume") => {
                "a volume of --mount".to_owned()
            }
            PodFailure::Unschedulable if says("affinity/selector") => {
                let labels: Vec<String> = self
                    .run
                    .options
                    .node
                    .iter()
                    .map(|(key, value)| format!("{key}={value}"))
                    .collect();
                if labels.is_empty() {
                    "a node that is no spot node".to_owned()
                } else {
                    format!("a node with {}", labels.join(" and "))
                }
            }
            PodFailure::Unschedulable => "a node that accepts pods".to_owned(),
            PodFailure::ImagePull => format!("an image that cannot be fetched yet: {detail}"),
            PodFailure::Volume => format!("a volume that cannot be mounted yet: {detail}"),
            PodFailure::Crash(_) | PodFailure::Configuration | PodFailure::Start => {
                format!("a container that cannot start: {detail}")
            }
            PodFailure::Evicted(_)
            | PodFailure::Probe
            | PodFailure::OutOfMemory
            | PodFailure::ImageName => {
                return None;
            }
        })
    }
}
