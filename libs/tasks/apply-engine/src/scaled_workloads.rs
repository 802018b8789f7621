//! Finds the workloads that a revision's own autoscalers scale: HorizontalPodAutoscalers, and KEDA's ScaledObjects for
//! tenants that may use them. Pure.

use std::collections::BTreeSet;

use kube::api::{ApiResource, GroupVersionKind};
use schema::autoscalers::{AutoscalerKind, is_autoscaler, resolve_scaled_kind};
use serde_json::Value;
use task_model::Rendered;

use crate::view;

/// Returns the description of a kind that kube needs for requests.
pub fn to_api_resource(kind: AutoscalerKind) -> ApiResource {
    let AutoscalerKind {
        group,
        version,
        kind,
        plural,
    } = kind;
    ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, version, kind), plural)
}

/// Returns the API group and the kind that a manifest or an owner reference names.
pub(crate) fn read_group_and_kind(object: &Value) -> (&str, &str) {
    let group = view::text(object, "/apiVersion")
        .split_once('/')
        .map_or("", |(group, _)| group);
    (group, view::text(object, "/kind"))
}

/// Returns the kind and name of the workload that an autoscaler scales.
pub fn read_scaled_workload(autoscaler: &Value) -> (String, String) {
    let kind = resolve_scaled_kind(view::text(autoscaler, "/spec/scaleTargetRef/kind"));
    (
        kind.to_owned(),
        view::text(autoscaler, "/spec/scaleTargetRef/name").to_owned(),
    )
}

/// Namespace, kind and name of a workload that is scaled.
pub(crate) type ScaleTarget = (String, String, String);

/// Returns the workloads that the autoscalers of a revision scale.
pub(crate) fn list_scaled_workloads(rendered: &Rendered) -> BTreeSet<ScaleTarget> {
    let manifests = rendered.objects.iter().map(|object| &object.manifest);
    let autoscalers = manifests.filter(|manifest| {
        let (group, kind) = read_group_and_kind(manifest);
        is_autoscaler(group, kind)
    });
    let scaled = autoscalers.map(|manifest| {
        let (kind, name) = read_scaled_workload(manifest);
        (
            view::text(manifest, "/metadata/namespace").to_owned(),
            kind,
            name,
        )
    });
    scaled.collect()
}

/// Returns true if an autoscaler of an earlier revision scaled a workload that `current` has without an autoscaler.
/// Then `current` has to be applied again after that autoscaler was pruned, to set the replicas from the manifest.
pub fn drops_autoscaler(current: &Rendered, earlier: &[Rendered]) -> bool {
    let mut dropped: BTreeSet<_> = earlier.iter().flat_map(list_scaled_workloads).collect();
    for scaled in list_scaled_workloads(current) {
        dropped.remove(&scaled);
    }
    if dropped.is_empty() {
        return false;
    }

    current.objects.iter().any(|object| {
        let text = |pointer| view::text(&object.manifest, pointer).to_owned();
        dropped.contains(&(
            text("/metadata/namespace"),
            text("/kind"),
            text("/metadata/name"),
        ))
    })
}
