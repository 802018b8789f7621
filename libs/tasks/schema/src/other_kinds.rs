//! Kinds that are not in [`ALLOWED_KINDS`](crate::kinds::ALLOWED_KINDS): further kinds of Kubernetes, and custom
//! resources. Only the cluster knows their schemas.

use std::{
    collections::BTreeSet,
    sync::{LazyLock, Mutex, PoisonError},
};

use serde_json::Value;

pub use crate::kinds::DEFINITION;
use crate::kinds::{AllowedKind, EXTRA_KIND, split_api_version};

const ADMISSION: &str = "admissionregistration.k8s.io";
const FLOW_CONTROL: &str = "flowcontrol.apiserver.k8s.io";
const RBAC: &str = "rbac.authorization.k8s.io";
const STORAGE: &str = "storage.k8s.io";

/// Group, kind, plural, whether it is namespaced, and tier. Webhooks and API services come last, because they refuse
/// requests until their pods run.
#[rustfmt::skip]
const ROWS: [(&str, &str, &str, bool, u8); 26] = [
    ("", "Namespace", "namespaces", false, 0),
    ("", "LimitRange", "limitranges", true, 0),
    ("", "ResourceQuota", "resourcequotas", true, 0),
    ("", "PersistentVolume", "persistentvolumes", false, 0),
    ("", "PodTemplate", "podtemplates", true, 2),
    ("", "Endpoints", "endpoints", true, 2),
    ("apiextensions.k8s.io", DEFINITION, "customresourcedefinitions", false, 0),
    (RBAC, "ClusterRole", "clusterroles", false, 0),
    (RBAC, "ClusterRoleBinding", "clusterrolebindings", false, 1),
    ("scheduling.k8s.io", "PriorityClass", "priorityclasses", false, 0),
    ("node.k8s.io", "RuntimeClass", "runtimeclasses", false, 0),
    ("networking.k8s.io", "IngressClass", "ingressclasses", false, 0),
    ("resource.k8s.io", "DeviceClass", "deviceclasses", false, 0),
    (STORAGE, "StorageClass", "storageclasses", false, 0),
    (STORAGE, "VolumeAttributesClass", "volumeattributesclasses", false, 0),
    (STORAGE, "CSIDriver", "csidrivers", false, 0),
    (FLOW_CONTROL, "PriorityLevelConfiguration", "prioritylevelconfigurations", false, 0),
    (FLOW_CONTROL, "FlowSchema", "flowschemas", false, 1),
    ("coordination.k8s.io", "Lease", "leases", true, 2),
    ("discovery.k8s.io", "EndpointSlice", "endpointslices", true, 2),
    (ADMISSION, "ValidatingAdmissionPolicy", "validatingadmissionpolicies", false, 0),
    (ADMISSION, "ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", false, 5),
    (ADMISSION, "MutatingWebhookConfiguration", "mutatingwebhookconfigurations", false, 5),
    (ADMISSION, "ValidatingWebhookConfiguration", "validatingwebhookconfigurations", false, 5),
    ("apiregistration.k8s.io", "APIService", "apiservices", false, 5),
    ("networking.k8s.io", "ServiceCIDR", "servicecidrs", false, 0),
];

/// Further kinds of Kubernetes that need no discovery. None of them creates pods.
pub static KUBERNETES_KINDS: LazyLock<[AllowedKind; ROWS.len()]> = LazyLock::new(|| {
    ROWS.map(|(group, kind, plural, is_namespaced, tier)| AllowedKind {
        group,
        version: "v1",
        kind,
        plural,
        is_namespaced,
        tier,
        is_custom: false,
        ..EXTRA_KIND
    })
});

/// Returns the kind of [`KUBERNETES_KINDS`] with this `apiVersion` and `kind`.
pub fn find_kubernetes_kind(api_version: &str, kind: &str) -> Option<&'static AllowedKind> {
    let (group, version) = split_api_version(api_version);
    KUBERNETES_KINDS
        .iter()
        .find(|known| (known.kind, known.group, known.version) == (kind, group, version))
}

/// Returns the kind with this definition. Each definition is stored once and never freed. There are few, because only
/// administrators can define any.
pub fn intern_extra_kind(
    api_version: &str,
    kind: &str,
    plural: &str,
    is_namespaced: bool,
) -> &'static AllowedKind {
    static INTERNED: Mutex<BTreeSet<&'static AllowedKind>> = Mutex::new(BTreeSet::new());

    if let Some(known) = find_kubernetes_kind(api_version, kind) {
        return known;
    }

    let (group, version) = split_api_version(api_version);
    let wanted = (kind, group, version, plural, is_namespaced);
    let mut interned = INTERNED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(found) = interned
        .iter()
        .find(|k| (k.kind, k.group, k.version, k.plural, k.is_namespaced) == wanted)
    {
        return found;
    }

    let new = Box::leak(Box::new(AllowedKind {
        group: group.to_owned().leak(),
        version: version.to_owned().leak(),
        kind: kind.to_owned().leak(),
        plural: plural.to_owned().leak(),
        is_namespaced,
        ..EXTRA_KIND
    }));
    interned.insert(new);
    new
}

/// Returns the name of the definition that the objects of a custom kind need.
pub fn name_definition(kind: &AllowedKind) -> String {
    format!("{}.{}", kind.plural, kind.group)
}

/// Returns true for a manifest or live object of a CustomResourceDefinition.
pub fn is_definition(object: &Value) -> bool {
    object["kind"] == DEFINITION && object["apiVersion"] == "apiextensions.k8s.io/v1"
}
