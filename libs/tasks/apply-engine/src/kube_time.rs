//! Converts times between our version of jiff and the one in the types of Kubernetes. Both have the same range.

use jiff::Timestamp;
use k8s_openapi::jiff::Timestamp as KubeTimestamp;

/// Converts the time in an object of Kubernetes.
pub fn from_kube_time(time: KubeTimestamp) -> Timestamp {
    Timestamp::from_nanosecond(time.as_nanosecond()).unwrap_or_default()
}

/// Converts a time for an object of Kubernetes.
pub fn to_kube_time(time: Timestamp) -> KubeTimestamp {
    KubeTimestamp::from_nanosecond(time.as_nanosecond()).unwrap_or_default()
}
