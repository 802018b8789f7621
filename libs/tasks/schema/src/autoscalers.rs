//! Kinds that set the replicas of another object, and the kind that they scale.

/// Kind of an autoscaler, as Kubernetes names it.
#[derive(Debug, Clone, Copy)]
pub struct AutoscalerKind {
    /// API group.
    pub group: &'static str,
    /// API version.
    pub version: &'static str,
    /// For example `ScaledObject`.
    pub kind: &'static str,
    /// Name in paths and permissions.
    pub plural: &'static str,
}

impl AutoscalerKind {
    /// Kubernetes' own kind.
    pub const HORIZONTAL_POD_AUTOSCALER: Self = Self {
        group: "autoscaling",
        version: "v2",
        kind: "HorizontalPodAutoscaler",
        plural: "horizontalpodautoscalers",
    };
    /// KEDA's kind. Clusters without KEDA do not have its API.
    pub const SCALED_OBJECT: Self = Self {
        group: "keda.sh",
        version: "v1alpha1",
        kind: "ScaledObject",
        plural: "scaledobjects",
    };

    /// Returns the `apiVersion`, for example `autoscaling/v2`.
    pub fn api_version(self) -> String {
        format!("{}/{}", self.group, self.version)
    }

    /// Returns true if this is the kind's group and name. The version does not matter.
    pub fn matches(self, group: &str, kind: &str) -> bool {
        (group, kind) == (self.group, self.kind)
    }
}

/// Returns true if objects of a kind scale a workload.
pub fn is_autoscaler(group: &str, kind: &str) -> bool {
    [
        AutoscalerKind::HORIZONTAL_POD_AUTOSCALER,
        AutoscalerKind::SCALED_OBJECT,
    ]
    .iter()
    .any(|autoscaler| autoscaler.matches(group, kind))
}

/// Returns the kind of the workload that an autoscaler scales. `named` is the kind in its `scaleTargetRef`. It is empty
/// if a ScaledObject omits the kind, which means a Deployment.
pub fn resolve_scaled_kind(named: &str) -> &str {
    if named.is_empty() {
        "Deployment"
    } else {
        named
    }
}
