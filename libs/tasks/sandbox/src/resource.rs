//! Table of the resources that the sandbox serves.

use schema::{
    TypeSchema,
    kinds::{KIND_COUNT, Kind, NameRule, PodMode},
};
use serde_json::{Value, json};

mod added;

pub(crate) use added::{define_resources, find_any, list_builtin};

/// One resource of the API.
#[derive(Debug)]
pub(crate) struct Resource {
    /// [`Kind::Other`] if a task cannot contain the kind.
    pub(crate) id: Kind,
    pub(crate) group: &'static str,
    pub(crate) version: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) plural: &'static str,
    pub(crate) short: &'static [&'static str],
    pub(crate) namespaced: bool,
    pub(crate) names: NameRule,
    /// Returns the status of a new object; `None` if the resource has no `status` subresource.
    pub(crate) status: Option<fn() -> Value>,
    /// True if the resource has a `scale` subresource.
    pub(crate) scale: bool,
    /// True if the API server counts `metadata.generation`.
    pub(crate) generation: bool,
    /// Dotted path of the pod template; empty for a pod itself.
    pub(crate) template: Option<&'static str>,
    pub(crate) archive: ArchiveMode,
    /// True if a CustomResourceDefinition adds it.
    pub(crate) is_custom: bool,
    /// Position of a resource that is not in [`RESOURCES`], and has no schema.
    added_index: Option<ResourceIndex>,
}

/// Where the store keeps the objects of a resource if it has an [`Archive`](crate::Archive).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ArchiveMode {
    /// Always in memory. For kinds such as Pod, because controllers often read all of their objects.
    Never,
    /// Archived, and with a controller, which must see all of the objects after a start.
    Active,
    /// Archived, and without a controller. Only the garbage collector handles the objects, when these are being deleted
    /// or have lost an owner.
    Passive,
}

/// Position in [`RESOURCES`], or among the resources that follow them.
pub(crate) type ResourceIndex = u32;

/// Returns a resource with the columns of the table of kinds.
const fn accepted(id: Kind) -> Resource {
    let definition = id.definition();
    let template = match id.pods() {
        PodMode::None => None,
        PodMode::Itself => Some(""),
        PodMode::Replicas | PodMode::FixedReplicas | PodMode::PerNode | PodMode::UntilComplete => {
            Some("spec.template")
        }
        PodMode::Scheduled => Some("spec.jobTemplate.spec.template"),
    };

    Resource {
        id,
        group: definition.group,
        version: definition.version,
        kind: definition.kind,
        plural: definition.plural,
        short: &[],
        namespaced: true,
        names: id.name_rule(),
        status: None,
        scale: id.is_scalable(),
        generation: template.is_some(),
        template,
        archive: ArchiveMode::Never,
        is_custom: false,
        added_index: None,
    }
}

/// Returns a resource that a task cannot contain.
const fn other(group: &'static str, kind: &'static str, plural: &'static str) -> Resource {
    Resource {
        group,
        version: "v1",
        kind,
        plural,
        ..accepted(Kind::Other)
    }
}

/// Number of resources that a task cannot contain.
const OTHER_COUNT: usize = 5;

/// All resources that have a schema. The length makes the compiler ask for the row of a new kind.
pub(crate) static RESOURCES: [Resource; KIND_COUNT + OTHER_COUNT] = [
    Resource {
        short: &["ns"],
        namespaced: false,
        names: NameRule::Label,
        status: Some(|| json!({"phase": "Active"})),
        ..other("", "Namespace", "namespaces")
    },
    Resource {
        short: &["sa"],
        ..accepted(Kind::ServiceAccount)
    },
    Resource {
        short: &["cm"],
        archive: ArchiveMode::Passive,
        ..accepted(Kind::ConfigMap)
    },
    Resource {
        archive: ArchiveMode::Passive,
        ..accepted(Kind::Secret)
    },
    Resource {
        short: &["pvc"],
        status: Some(pending_status),
        ..accepted(Kind::PersistentVolumeClaim)
    },
    Resource {
        short: &["svc"],
        status: Some(balancer_status),
        ..accepted(Kind::Service)
    },
    Resource {
        short: &["po"],
        status: Some(pending_status),
        ..accepted(Kind::Pod)
    },
    Resource {
        short: &["ev"],
        ..other("", "Event", "events")
    },
    Resource {
        short: &["deploy"],
        status: Some(empty_status),
        ..accepted(Kind::Deployment)
    },
    Resource {
        short: &["rs"],
        status: Some(|| json!({"replicas": 0})),
        archive: ArchiveMode::Active,
        ..accepted(Kind::ReplicaSet)
    },
    Resource {
        short: &["ds"],
        status: Some(
            || json!({"currentNumberScheduled": 0, "desiredNumberScheduled": 0, "numberMisscheduled": 0, "numberReady": 0}),
        ),
        ..accepted(Kind::DaemonSet)
    },
    Resource {
        short: &["sts"],
        names: NameRule::ShortSubdomain(63),
        status: Some(|| json!({"replicas": 0, "availableReplicas": 0})),
        ..accepted(Kind::StatefulSet)
    },
    Resource {
        status: Some(empty_status),
        archive: ArchiveMode::Active,
        ..accepted(Kind::Job)
    },
    Resource {
        short: &["cj"],
        status: Some(empty_status),
        archive: ArchiveMode::Active,
        ..accepted(Kind::CronJob)
    },
    Resource {
        short: &["hpa"],
        status: Some(|| json!({"desiredReplicas": 0})),
        ..accepted(Kind::HorizontalPodAutoscaler)
    },
    Resource {
        short: &["ing"],
        status: Some(balancer_status),
        generation: true,
        archive: ArchiveMode::Passive,
        ..accepted(Kind::Ingress)
    },
    Resource {
        short: &["netpol"],
        generation: true,
        archive: ArchiveMode::Passive,
        ..accepted(Kind::NetworkPolicy)
    },
    Resource {
        short: &["pdb"],
        names: NameRule::Subdomain,
        status: Some(
            || json!({"disruptionsAllowed": 0, "currentHealthy": 0, "desiredHealthy": 0, "expectedPods": 0}),
        ),
        generation: true,
        ..accepted(Kind::PodDisruptionBudget)
    },
    Resource {
        archive: ArchiveMode::Passive,
        ..accepted(Kind::Role)
    },
    Resource {
        archive: ArchiveMode::Passive,
        ..accepted(Kind::RoleBinding)
    },
    other("coordination.k8s.io", "Lease", "leases"),
    Resource {
        generation: true,
        ..other("discovery.k8s.io", "EndpointSlice", "endpointslices")
    },
    other("apps", "ControllerRevision", "controllerrevisions"),
];

fn empty_status() -> Value {
    json!({})
}

fn pending_status() -> Value {
    json!({"phase": "Pending"})
}

fn balancer_status() -> Value {
    json!({"loadBalancer": {}})
}

/// Returns the resource of a kind of Kubernetes; their names are unique.
pub(crate) fn resource_of_kind(kind: &str) -> &'static Resource {
    find_any(|r| r.is(kind)).expect("controllers name kinds of the table")
}

/// Returns the resource at a position.
pub(crate) fn resource_at(index: ResourceIndex) -> &'static Resource {
    let listed = usize::try_from(index)
        .ok()
        .and_then(|index| RESOURCES.get(index));
    listed
        .or_else(|| find_any(|r| r.added_index == Some(index)))
        .expect("positions come from resources")
}

impl Resource {
    /// Returns true for this kind of Kubernetes, and false for a custom resource of the same name.
    pub(crate) fn is(&self, kind: &str) -> bool {
        self.kind == kind && !self.is_custom
    }
    /// Returns `apps/v1`, or `v1` for the core group.
    pub(crate) fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_owned()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// Returns the start of the keys of all objects, for example `apps/v1/deployments/`.
    pub(crate) fn key_prefix(&self) -> String {
        if self.is_custom {
            // All versions have the same objects.
            return format!("{}/{}/{}/", self.group, self.kind, self.plural);
        }

        format!("{}/{}/", self.api_version(), self.plural)
    }

    /// Returns `deployments.apps`, or `pods` for the core group, as in the API server's messages.
    pub(crate) fn qualified_name(&self) -> String {
        if self.group.is_empty() {
            self.plural.to_owned()
        } else {
            format!("{}.{}", self.plural, self.group)
        }
    }

    /// Returns `Deployment.apps`, or `Pod` for the core group.
    pub(crate) fn qualified_kind(&self) -> String {
        if self.group.is_empty() {
            self.kind.to_owned()
        } else {
            format!("{}.{}", self.kind, self.group)
        }
    }

    /// Returns the kind's type from the schema.
    pub(crate) fn schema(&self) -> &'static TypeSchema {
        if self.added_index.is_some() {
            return &added::OPEN_SCHEMA;
        }

        schema::schema_of_kind(self.group, self.version, self.kind)
            .expect("every served kind is a root of extract.py")
    }

    /// Returns the position in the table.
    pub(crate) fn index(&self) -> ResourceIndex {
        if let Some(index) = self.added_index {
            return index;
        }

        let position = RESOURCES
            .iter()
            .position(|r| r.kind == self.kind)
            .expect("the resource is in the table");
        ResourceIndex::try_from(position).expect("the table is short")
    }
}
