//! Classifies the reasons why pods do not run.
//!
//! Each failure has a fixed sentence, because the cluster's own messages may quote commands and names of Secrets.

use std::fmt;

#[cfg(test)]
mod tests;

/// Reason of a pod that waits for a node, or for a scheduling gate.
pub const UNSCHEDULABLE: &str = "Unschedulable";
/// Reason of a container that fails a probe.
pub const PROBE_FAILED: &str = "ProbeFailed";
/// Reason of a container whose program could not be started.
pub const START_ERROR: &str = "StartError";
/// Reason of a container that keeps exiting.
pub const CRASH_LOOP: &str = "CrashLoopBackOff";
/// Reason of a container that was killed at its memory limit.
pub const OUT_OF_MEMORY: &str = "OOMKilled";

/// Failure of a pod, the least severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PodFailure {
    /// No node has room, or none fits.
    Unschedulable,
    /// The node has removed the pod.
    Evicted(Shortage),
    /// A probe of a container fails.
    Probe,
    /// A volume cannot be attached or mounted.
    Volume,
    /// The image cannot be pulled.
    ImagePull,
    /// The container cannot be started.
    Start,
    /// The container keeps exiting, with this code if it is known.
    Crash(Option<i32>),
    /// The container exceeds its memory limit.
    OutOfMemory,
    /// A ConfigMap, a Secret or another part of the container's configuration is missing or not valid.
    Configuration,
    /// The name of the image is not valid.
    ImageName,
}

/// Cause of an eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Shortage {
    /// The kubelet names none of the others.
    Unknown,
    /// The node is short of memory.
    NodeMemory,
    /// The node is short of disk space or inodes.
    NodeDisk,
    /// The pod has exceeded its own limit for local storage.
    StorageLimit,
}

impl PodFailure {
    /// Classifies the reason of a pod, a container, an event, or an object's status. The `message` only tells
    /// evictions apart, for which the kubelet has no field.
    pub fn classify(reason: &str, message: &str) -> Option<Self> {
        Some(match reason {
            UNSCHEDULABLE => Self::Unschedulable,
            "Evicted" => Self::Evicted(Shortage::read(message)),
            PROBE_FAILED => Self::Probe,
            "FailedMount" | "FailedAttachVolume" => Self::Volume,
            "ErrImagePull"
            | "ImagePullBackOff"
            | "ErrImageNeverPull"
            | "RegistryUnavailable"
            | "ImageInspectError" => Self::ImagePull,
            START_ERROR
            | "ContainerCannotRun"
            | "RunContainerError"
            | "CreateContainerError"
            | "PostStartHookError" => Self::Start,
            CRASH_LOOP => Self::Crash(None),
            OUT_OF_MEMORY => Self::OutOfMemory,
            "CreateContainerConfigError" => Self::Configuration,
            "InvalidImageName" => Self::ImageName,
            _ => return None,
        })
    }

    /// Returns the failure that a container reports: why it waits, and how it ended last.
    pub fn of_container(waiting: &str, last_end: &str, exit_code: i32) -> Option<Self> {
        Some(match Self::classify(waiting, "")? {
            Self::Crash(_) if last_end == OUT_OF_MEMORY => Self::OutOfMemory,
            Self::Crash(_) => Self::Crash(Some(exit_code)),
            other => other,
        })
    }

    /// Returns true if a rollout with such a pod has failed. A new node may still appear for a pod that has none.
    pub fn is_failure(self) -> bool {
        self != Self::Unschedulable
    }
}

impl Shortage {
    fn read(message: &str) -> Self {
        let words = [
            (" limit ", Self::StorageLimit),
            ("ephemeral-storage", Self::NodeDisk),
            ("inodes", Self::NodeDisk),
            ("memory", Self::NodeMemory),
        ];
        words
            .into_iter()
            .find(|(word, _)| message.contains(word))
            .map_or(Self::Unknown, |(_, shortage)| shortage)
    }
}

impl fmt::Display for PodFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unschedulable => "no node has room for a pod",
            Self::Evicted(_) => "a pod was evicted",
            Self::Probe => "a probe of the container fails",
            Self::Volume => "a volume cannot be mounted",
            Self::ImagePull => "the image cannot be pulled",
            Self::Start => "the container cannot be started",
            Self::Crash(None) => "the container keeps exiting",
            Self::Crash(Some(code)) => {
                return write!(f, "the container keeps exiting with code {code}");
            }
            Self::OutOfMemory => "the container exceeds its memory limit",
            Self::Configuration => "the container's configuration is missing or not valid",
            Self::ImageName => "the name of the image is not valid",
        })
    }
}
