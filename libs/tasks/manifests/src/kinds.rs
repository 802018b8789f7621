//! Decides which kinds a task may contain, and suggests alternatives for the others.

use schema::{
    kinds::{ALLOWED_KINDS, AllowedKind, Kind, find_allowed_kind, split_api_version},
    other_kinds::{find_kubernetes_kind, intern_extra_kind},
};
use task_model::{ExtraKind, Tenant};

use crate::autoscaling_v1;

/// Decision about an object's kind.
pub enum KindDecision {
    /// The object is validated and applied.
    Allowed(&'static AllowedKind),
    /// The object is accepted but not applied.
    Namespace,
    /// The object is rejected, with the problem's code and message.
    Refused(&'static str, String),
}

/// Code of the problem about a kind that the cluster does not serve yet.
pub const KIND_NOT_SERVED: &str = "kind_not_served";

/// API groups of Kubernetes that have no allowed kind, but had one or are easily mistaken for the group of one.
const RELATED_GROUPS: [&str; 2] = ["extensions", "authorization.k8s.io"];

/// Remedy for everything that only the cluster's administrator may apply.
pub const CLUSTER_WIDE_REMEDY: &str = "to apply it with Marea, the tenant needs `--cluster-wide`, an option of `marea tenant set`, `marea up` and `marea check`";

/// Returns the kind with this definition, in one of its versions.
pub fn intern_kind(api_version: &str, extra: &ExtraKind) -> &'static AllowedKind {
    intern_extra_kind(
        api_version,
        &extra.kind,
        extra.name.plural(),
        !extra.cluster_scoped,
    )
}

/// Decides about an `apiVersion` and `kind`. The `extra_kinds` of a tenant with `cluster_wide` have to include the custom
/// kinds that the task defines, and that the cluster serves.
pub fn decide_kind(api_version: &str, kind: &str, tenant: &Tenant) -> KindDecision {
    if let Some(found) = find_allowed_kind(api_version, kind) {
        return KindDecision::Allowed(found);
    }
    if (api_version, kind) == (autoscaling_v1::API_VERSION, "HorizontalPodAutoscaler") {
        return KindDecision::Allowed(Kind::HorizontalPodAutoscaler.definition());
    }
    if tenant.cluster_wide
        && let Some(known) = find_kubernetes_kind(api_version, kind)
    {
        return KindDecision::Allowed(known);
    }
    if (api_version, kind) == ("v1", "Namespace") {
        return KindDecision::Namespace;
    }

    let (group, _) = split_api_version(api_version);
    let mut extras = tenant
        .extra_kinds
        .iter()
        .filter(|extra| tenant.cluster_wide || !extra.cluster_scoped);
    if let Some(extra) = extras
        .clone()
        .find(|extra| extra.matches(api_version, kind))
    {
        return KindDecision::Allowed(intern_kind(api_version, extra));
    }
    if let Some(extra) = extras.find(|extra| extra.kind == kind && extra.name.group() == group) {
        return refuse_extra_version(api_version, extra, tenant);
    }
    if is_kubernetes_group(group)
        && let Some(served) = ALLOWED_KINDS.iter().find(|k| k.kind == kind)
    {
        return refuse_version(api_version, served);
    }

    let known = ALLOWED_KINDS
        .iter()
        .map(|k| k.kind)
        .chain(["Namespace", "List"]);
    let near = if is_kubernetes_group(group) {
        document::find_nearest(kind, known)
    } else {
        None
    };
    let message = match (suggest_alternative(kind), near) {
        (None, Some(near)) if find_kubernetes_kind(api_version, kind).is_none() => {
            format!("unknown kind {kind}: did you mean {near}?")
        }
        _ if tenant.cluster_wide => {
            let message = format!(
                "the cluster does not serve {kind} (`{api_version}`): install its CustomResourceDefinition or API service \
                 first, add the definition to this task, or correct the name"
            );
            return KindDecision::Refused(KIND_NOT_SERVED, message);
        }
        (Some(hint), _) => format!("a task cannot contain a {kind}: {hint}; {CLUSTER_WIDE_REMEDY}"),
        (None, _) => format!(
            "{}; {CLUSTER_WIDE_REMEDY}",
            describe_unknown_kind(api_version, kind, group)
        ),
    };
    KindDecision::Refused("kind_not_allowed", message)
}

/// Returns true for the API groups in which the name of an allowed kind means that kind, even with a wrong
/// `apiVersion`. In other groups it means another kind, such as the Job of Volcano.
pub fn is_kubernetes_group(group: &str) -> bool {
    RELATED_GROUPS.contains(&group) || ALLOWED_KINDS.iter().any(|known| known.group == group)
}

fn refuse_extra_version(api_version: &str, extra: &ExtraKind, tenant: &Tenant) -> KindDecision {
    let versions: Vec<_> = extra
        .api_versions
        .iter()
        .map(|version| format!("`{version}`"))
        .collect();
    let mut message = format!(
        "the tenant may use {} as {}, not as `{api_version}`",
        extra.kind,
        versions.join(" or ")
    );
    if !tenant.cluster_wide {
        message.push_str("; if the cluster serves this version by now, the administrator has to allow the kind again");
    }

    KindDecision::Refused("api_version", message)
}

fn refuse_version(api_version: &str, served: &AllowedKind) -> KindDecision {
    let current = served.api_version();
    let is_deprecated = ["alpha", "beta", "extensions/"]
        .iter()
        .any(|w| api_version.contains(w));
    let advice = match (served.id, is_deprecated) {
        (Kind::HorizontalPodAutoscaler, true) => {
            "; targetCPUUtilizationPercentage is now an item of spec.metrics"
        }
        (Kind::Ingress, true) => {
            "; serviceName and servicePort are now service.name and service.port, and each path needs a pathType"
        }
        (Kind::Deployment | Kind::StatefulSet, true) => "; spec.selector is now required",
        (Kind::PodDisruptionBudget, true) => "; an empty selector now selects every pod",
        _ => "",
    };

    let kind = served.kind;
    let message = if is_deprecated {
        format!(
            "`{api_version}` is deprecated or removed for {kind}: write `apiVersion: {current}`{advice}"
        )
    } else {
        format!("`{api_version}` has no {kind}: write `apiVersion: {current}`")
    };
    KindDecision::Refused("api_version", message)
}

fn describe_unknown_kind(api_version: &str, kind: &str, group: &str) -> String {
    if group.contains('.') && !group.ends_with(".k8s.io") {
        return format!(
            "{kind} (`{api_version}`) is a custom resource, which the administrator has to allow with `marea tenant set \
             --allow-kind`, if it has a namespace"
        );
    }
    format!(
        "a task cannot contain {kind} (`{api_version}`); it may contain {}",
        list_allowed_kinds()
    )
}

fn list_allowed_kinds() -> String {
    ALLOWED_KINDS
        .iter()
        .map(|k| k.kind)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Suggests what to use instead of a kind that is not allowed.
fn suggest_alternative(kind: &str) -> Option<&'static str> {
    Some(match kind {
        "ReplicationController" => {
            "use a Deployment (apps/v1) and write the selector as matchLabels"
        }
        "PodTemplate" => "use a Deployment or a Job, which contain their template",
        "ControllerRevision" | "EndpointSlice" | "Event" | "Lease" => {
            "Kubernetes creates it; remove it"
        }
        "Endpoints" => {
            "use a Service with a selector; ask the administrator to add addresses outside the cluster"
        }
        "ClusterRole" => "use a Role, which applies to its namespace",
        "ClusterRoleBinding" => "use a RoleBinding to a Role, which applies to its namespace",
        "PersistentVolume" => "use a PersistentVolumeClaim; the storage class creates the volume",
        "StorageClass" | "VolumeAttributesClass" | "CSIDriver" => {
            "the administrator manages it; refer to one in a PersistentVolumeClaim's storageClassName"
        }
        "PriorityClass" | "RuntimeClass" | "IngressClass" => {
            "the administrator manages it; ask for one and refer to it by name"
        }
        "LimitRange" | "ResourceQuota" => {
            "the administrator manages it for the tenant's namespaces; remove it"
        }
        "CustomResourceDefinition"
        | "APIService"
        | "MutatingWebhookConfiguration"
        | "ValidatingWebhookConfiguration"
        | "ValidatingAdmissionPolicy"
        | "InitializerConfiguration" => {
            "it affects the whole cluster, so only the administrator can apply it"
        }
        "PodSecurityPolicy" => {
            "Kubernetes no longer supports it; the tenant's policy (restricted, baseline or privileged) applies instead"
        }
        "Node" => "the administrator manages it; remove it",
        "ServiceMonitor" | "PodMonitor" | "Probe" | "PodMonitoring" => {
            "annotate the pods with prometheus.io/scrape, /port and /path, or ask the administrator to scrape the Service"
        }
        "PrometheusRule" | "Rules" | "AlertmanagerConfig" => {
            "the administrator manages alerting rules; remove it"
        }
        "ScaledObject" | "ScaledJob" => {
            "use a HorizontalPodAutoscaler, or label the worker app.kubernetes.io/component: worker to get one automatically"
        }
        "Kustomization" => "apply the folder with kustomization.yaml: `marea apply -f DIR`",
        "HelmChart" | "HelmRelease" => "apply the chart itself: `marea apply -f CHART`",
        "Gateway" | "HTTPRoute" | "Route" | "VirtualService" => "use an Ingress",
        "Rollout" => "use a Deployment",
        "Certificate" | "Issuer" => {
            "refer to a TLS Secret in the Ingress; the administrator issues certificates"
        }
        "SealedSecret" | "ExternalSecret" => "use a Secret; Marea never displays its values",
        _ => return None,
    })
}
