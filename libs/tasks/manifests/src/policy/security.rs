//! A pod as the Pod Security Standards see it: spec, annotations and all containers.

use crate::{field::Field, object::Object, report::Report};

/// A Pod or pod template.
pub struct Pod<'n> {
    /// Spec of the pod.
    pub spec: Field<'n>,
    /// Metadata of the pod.
    pub metadata: Option<Field<'n>>,
    /// Init, main and ephemeral containers.
    pub containers: Vec<Field<'n>>,
}

impl<'n> Pod<'n> {
    /// Returns the pod of an object, if it has one.
    pub fn of(object: &'n Object) -> Option<Self> {
        let template = object.template()?;
        let spec = template.get("spec")?;
        let lists = ["initContainers", "containers", "ephemeralContainers"];
        let containers = lists.iter().flat_map(|l| spec.list(l)).collect();
        Some(Self {
            metadata: template.get("metadata"),
            spec,
            containers,
        })
    }

    /// Returns the security contexts of the pod and its containers that are set.
    pub fn security_contexts(&self) -> impl Iterator<Item = Field<'n>> + '_ {
        std::iter::once(&self.spec)
            .chain(&self.containers)
            .filter_map(|f| f.get("securityContext"))
    }

    /// Returns a field of every security context in which it is set.
    pub fn fields_in_contexts<'p>(
        &'p self,
        path: &'p [&'p str],
    ) -> impl Iterator<Item = Field<'n>> + 'p {
        self.security_contexts()
            .filter_map(move |c| c.get_path(path))
    }

    /// Returns true if the pod runs on Windows, where some controls do not apply.
    pub fn is_windows(&self) -> bool {
        self.spec.get_path(&["os", "name"]).and_then(|n| n.text()) == Some("windows")
    }

    /// Returns true if the pod has its own user namespace, which relaxes some controls since 1.35.
    pub fn has_user_namespace(&self) -> bool {
        self.spec.bool_of("hostUsers") == Some(false)
    }
}

/// Reports a field that violates a Pod Security Standard.
pub fn forbid(field: &Field<'_>, policy: &str, reason: &str, report: &mut Report) {
    report.error(
        field,
        "pod_security",
        format!("not allowed by the policy {policy}: {reason}"),
    );
}
