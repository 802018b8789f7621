//! The table of the kinds that a task may contain.
//!
//! A property that several crates need is a column of the table. A decision that needs code is a `match` on [`Kind`]
//! without a `_` arm, so that the compiler asks for it when the table gets a row.
//!
//! To add a kind:
//!
//! 1. Add its row, and fix what `cargo check --workspace --keep-going` reports, until it reports nothing.
//! 2. Add its type to `ROOTS` in `extract.py`, and generate `kubernetes.json` again.
//! 3. Add it to `k8s/tenants/roles/roles.yaml` and `docs/tasks/manifests.md`.
//!
//! Tests of `schema` and `manifests` fail until steps 2 and 3 are done.

use crate::TypeSchema;

/// Kind of the objects that define custom resources.
pub const DEFINITION: &str = "CustomResourceDefinition";

/// Defines [`Kind`] and [`ALLOWED_KINDS`] from the same rows.
macro_rules! define_kinds {
    ($($kind:ident, $api:ident, $plural:literal, $tier:literal, $pods:ident, $provides:ident, $names:expr;)+) => {
        /// Name of a kind, for decisions that depend on it.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $(
                #[doc = concat!("`kind: ", stringify!($kind), "`")]
                $kind,
            )+
            /// Any name that is not in [`ALLOWED_KINDS`], such as that of an extra kind.
            Other,
        }

        /// All kinds that every task may contain, by tier. Namespace is missing because a task may name its tenant's
        /// namespaces but does not apply them.
        pub static ALLOWED_KINDS: [AllowedKind; KIND_COUNT] = [$(
            AllowedKind {
                group: $api.0,
                version: $api.1,
                kind: stringify!($kind),
                plural: $plural,
                tier: $tier,
                template: PodMode::$pods.template(),
                is_extra: false, is_custom: false, is_namespaced: true,
                id: Kind::$kind,
                pods: PodMode::$pods,
                provides: Provides::$provides,
                names: $names,
            },
        )+];
    };
}

define_kinds! {
    // kind, API, plural, tier, `PodMode`, `Provides`, `NameRule`
    ServiceAccount, CORE, "serviceaccounts", 0, None, Identity, NameRule::Subdomain;
    Role, RBAC, "roles", 0, None, Permissions, NameRule::PathSegment;
    NetworkPolicy, NETWORKING, "networkpolicies", 0, None, Nothing, NameRule::Subdomain;
    RoleBinding, RBAC, "rolebindings", 1, None, Permissions, NameRule::PathSegment;
    Secret, CORE, "secrets", 1, None, Data, NameRule::Subdomain;
    ConfigMap, CORE, "configmaps", 1, None, Data, NameRule::Subdomain;
    PersistentVolumeClaim, CORE, "persistentvolumeclaims", 1, None, Data, NameRule::Subdomain;
    Service, CORE, "services", 2, None, Nothing, NameRule::Label1035;
    PodDisruptionBudget, POLICY, "poddisruptionbudgets", 2, None, Nothing, NameRule::PathSegment;
    Deployment, APPS, "deployments", 3, Replicas, Nothing, NameRule::Subdomain;
    // The names of its pods begin with its own, and are host names.
    StatefulSet, APPS, "statefulsets", 3, Replicas, Nothing, NameRule::Label;
    DaemonSet, APPS, "daemonsets", 3, PerNode, Nothing, NameRule::Subdomain;
    ReplicaSet, APPS, "replicasets", 3, FixedReplicas, Nothing, NameRule::Subdomain;
    Pod, CORE, "pods", 3, Itself, Nothing, NameRule::Subdomain;
    // Its name becomes the value of the pods' label `job-name`.
    Job, BATCH, "jobs", 4, UntilComplete, Nothing, NameRule::ShortSubdomain(63);
    // The names of its Jobs have eleven more characters.
    CronJob, BATCH, "cronjobs", 4, Scheduled, Nothing, NameRule::ShortSubdomain(52);
    HorizontalPodAutoscaler, AUTOSCALING, "horizontalpodautoscalers", 5, None, Nothing, NameRule::Subdomain;
    Ingress, NETWORKING, "ingresses", 5, None, Nothing, NameRule::Subdomain;
}

/// A kind that a task may contain.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AllowedKind {
    /// API group; empty for the core group.
    pub group: &'static str,
    /// API version. Kinds in [`ALLOWED_KINDS`] have a stable one, extra kinds may have any.
    pub version: &'static str,
    /// Kind.
    pub kind: &'static str,
    /// Resource name in API paths.
    pub plural: &'static str,
    /// Apply order, from 0. Objects of the same tier are applied concurrently. The docs call tiers stages and count
    /// from 1.
    pub tier: u8,
    /// Path of the pod template within the object; empty for a Pod itself.
    pub template: Option<&'static [&'static str]>,
    /// True if only some tenants may use the kind. Only the cluster knows its schema and its pod templates.
    pub is_extra: bool,
    /// True for an extra kind that Marea does not know. Its controller may create anything.
    pub is_custom: bool,
    /// False if its objects belong to the whole cluster.
    pub is_namespaced: bool,
    /// The name in `kind`, as a type.
    pub id: Kind,
    pub(crate) pods: PodMode,
    pub(crate) provides: Provides,
    pub(crate) names: NameRule,
}

/// How the objects of a kind run pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PodMode {
    /// They have no pod template that Marea knows of.
    None,
    /// The object is the pod.
    Itself,
    /// They keep `spec.replicas` pods running.
    Replicas,
    /// They keep `spec.replicas` pods running, and replace none when the template changes.
    FixedReplicas,
    /// They keep one pod running on each node.
    PerNode,
    /// They run pods until enough have succeeded.
    UntilComplete,
    /// They start Jobs later.
    Scheduled,
}

/// What the objects of a kind give to pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Provides {
    Nothing,
    /// Files or variables. The pod names the object.
    Data,
    /// An account with permissions. The pod names the object.
    Identity,
    /// Permissions of an account. The pod does not name the object.
    Permissions,
}

/// Names that the objects of a kind may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameRule {
    /// DNS subdomain of RFC 1123.
    Subdomain,
    /// DNS subdomain of at most this many characters.
    ShortSubdomain(usize),
    /// DNS label of RFC 1123.
    Label,
    /// DNS label of RFC 1035, which begins with a letter.
    Label1035,
    /// Any text that can be a segment of a URL's path.
    PathSegment,
}

const CORE: (&str, &str) = ("", "v1");
const APPS: (&str, &str) = ("apps", "v1");
const BATCH: (&str, &str) = ("batch", "v1");
const NETWORKING: (&str, &str) = ("networking.k8s.io", "v1");
const POLICY: (&str, &str) = ("policy", "v1");
const RBAC: (&str, &str) = ("rbac.authorization.k8s.io", "v1");
const AUTOSCALING: (&str, &str) = ("autoscaling", "v2");

/// Number of tiers.
pub const TIER_COUNT: u8 = 6;

/// Number of kinds in [`ALLOWED_KINDS`].
pub const KIND_COUNT: usize = Kind::Other as usize;

/// Columns of extra kinds.
pub(crate) const EXTRA_KIND: AllowedKind = AllowedKind {
    group: "",
    version: "",
    kind: "",
    plural: "",
    // After everything that their objects may refer to, and before the autoscalers that scale them.
    tier: 4,
    template: None,
    is_extra: true,
    is_custom: true,
    is_namespaced: true,
    id: Kind::Other,
    pods: PodMode::None,
    provides: Provides::Nothing,
    names: NameRule::Subdomain,
};

/// Returns the allowed kind with this `apiVersion` and `kind`.
pub fn find_allowed_kind(api_version: &str, kind: &str) -> Option<&'static AllowedKind> {
    ALLOWED_KINDS
        .iter()
        .find(|k| k.kind == kind && k.api_version() == api_version)
}

/// Splits an `apiVersion` into its group, which is empty for the core group, and its version.
pub fn split_api_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}

impl Kind {
    /// Returns the kind of an object. A custom resource is [`Kind::Other`] even if it has the name of an allowed kind.
    pub fn of(api_version: &str, name: &str) -> Self {
        let (group, _) = split_api_version(api_version);
        ALLOWED_KINDS
            .iter()
            .find(|known| known.kind == name && (known.group == group || !group.contains('.')))
            .map_or(Self::Other, |known| known.id)
    }

    /// Returns the kind's row of the table. That of [`Kind::Other`] has empty names.
    pub const fn definition(self) -> &'static AllowedKind {
        if matches!(self, Self::Other) {
            &EXTRA_KIND
        } else {
            &ALLOWED_KINDS[self as usize]
        }
    }

    /// Returns true if the health of an object can change after the API server has accepted it.
    pub const fn is_active(self) -> bool {
        use Kind::{
            DaemonSet, Deployment, Job, Other, PersistentVolumeClaim, Pod, ReplicaSet, StatefulSet,
        };
        matches!(
            self,
            Deployment
                | StatefulSet
                | DaemonSet
                | ReplicaSet
                | Pod
                | Job
                | PersistentVolumeClaim
                | Other
        )
    }

    /// Returns how objects of the kind run pods.
    pub const fn pods(self) -> PodMode {
        self.definition().pods
    }

    /// Returns the names that objects of the kind may have.
    pub const fn name_rule(self) -> NameRule {
        self.definition().names
    }

    /// Returns true if objects of the kind have `spec.replicas`.
    pub const fn is_scalable(self) -> bool {
        match self.pods() {
            PodMode::Replicas | PodMode::FixedReplicas => true,
            PodMode::None
            | PodMode::Itself
            | PodMode::PerNode
            | PodMode::UntilComplete
            | PodMode::Scheduled => false,
        }
    }

    /// Returns true if a change of the pod template replaces the pods.
    pub fn has_rollouts(self) -> bool {
        match self.pods() {
            PodMode::Replicas | PodMode::PerNode => true,
            PodMode::None
            | PodMode::Itself
            | PodMode::FixedReplicas
            | PodMode::UntilComplete
            | PodMode::Scheduled => false,
        }
    }

    /// Returns true if an object of the kind can come to an end, after which it gets no more pods.
    pub fn can_complete(self) -> bool {
        match self.pods() {
            PodMode::Itself | PodMode::UntilComplete => true,
            PodMode::None
            | PodMode::Replicas
            | PodMode::FixedReplicas
            | PodMode::PerNode
            | PodMode::Scheduled => false,
        }
    }

    /// Returns true if pods may need an object of the kind to start, and refer to it by name.
    pub fn is_named_by_pods(self) -> bool {
        matches!(
            self.definition().provides,
            Provides::Data | Provides::Identity
        )
    }

    /// Returns true if objects of the kind only give permissions.
    pub fn gives_permissions(self) -> bool {
        matches!(
            self.definition().provides,
            Provides::Identity | Provides::Permissions
        )
    }
}

impl PodMode {
    const fn template(self) -> Option<&'static [&'static str]> {
        let path: &'static [&'static str] = match self {
            Self::None => return None,
            Self::Itself => &[],
            Self::Replicas | Self::FixedReplicas | Self::PerNode | Self::UntilComplete => {
                &["spec", "template"]
            }
            Self::Scheduled => &["spec", "jobTemplate", "spec", "template"],
        };
        Some(path)
    }
}

impl AllowedKind {
    /// Returns the `apiVersion`: `apps/v1`, or `v1` for the core group.
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_owned()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// Returns the schema of the kind; `None` for an extra kind.
    pub fn schema(&self) -> Option<&'static TypeSchema> {
        if self.is_extra {
            None
        } else {
            crate::schema_of_kind(self.group, self.version, self.kind)
        }
    }

    /// Returns true if objects of the kind may create pods.
    pub fn may_have_pods(&self) -> bool {
        self.template.is_some() || self.is_custom
    }

    /// Returns true for this kind of Kubernetes, and false for a custom resource of the same name.
    pub fn is(&self, kind: &str) -> bool {
        !self.is_custom && self.kind == kind
    }

    /// Returns true if objects of the kind only give permissions, in a namespace or in the whole cluster.
    pub fn gives_permissions(&self) -> bool {
        self.id.gives_permissions() || self.is("ClusterRole") || self.is("ClusterRoleBinding")
    }

    /// Returns true if deleting an object of the kind also deletes other objects: a Namespace, or a definition.
    pub fn contains_objects(&self) -> bool {
        self.is("Namespace") || self.is(DEFINITION)
    }

    /// Returns true if objects of the kind hold data: volumes and their claims.
    pub fn is_volume(&self) -> bool {
        self.id == Kind::PersistentVolumeClaim || self.is("PersistentVolume")
    }
}
