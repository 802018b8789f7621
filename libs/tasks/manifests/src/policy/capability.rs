//! Rejects uses of permissions that the tenant has not been granted.

use task_model::{Tenant, access::Capability};

use crate::{field::Field, report::Report};

pub struct CapabilityCheck<'c> {
    pub tenant: &'c Tenant,
    pub report: &'c mut Report,
}

impl CapabilityCheck<'_> {
    /// Reports a field if the tenant lacks the capability that it needs. `what` follows the words "not allowed to use".
    fn require_capability(&mut self, field: &Field<'_>, capability: Capability, what: &str) {
        if !self.tenant.allow.contains(&capability) {
            let word = serde_json::to_value(capability).unwrap_or_default();
            let word = word.as_str().unwrap_or_default();
            let message = format!(
                "the tenant is not allowed to use {what}; remove it, or ask the administrator to allow {word}"
            );
            self.report.error(field, "denied", message);
        }
    }

    /// A tenant may also have DaemonSets as an extra kind.
    pub fn check_daemon_set(&mut self, field: &Field<'_>) {
        if !self
            .tenant
            .extra_kinds
            .iter()
            .any(|extra| extra.matches("apps/v1", "DaemonSet"))
        {
            self.require_capability(
                field,
                Capability::DaemonSet,
                "a DaemonSet, which runs on every node",
            );
        }
    }

    pub fn check_service(&mut self, root: &Field<'_>) {
        let Some(spec) = root.get("spec") else { return };
        let capability = match spec.text_of("type") {
            Some("NodePort") => Some(Capability::NodePort),
            Some("LoadBalancer") => Some(Capability::LoadBalancer),
            Some("ExternalName") => Some(Capability::ExternalName),
            _ => None,
        };
        if let (Some(capability), Some(field)) = (capability, spec.get("type")) {
            let what = format!("a Service of type {}", field.text().unwrap_or_default());
            self.require_capability(&field, capability, &what);
        }
        if let Some(field) = spec.get("externalIPs").filter(|f| !f.node.is_empty()) {
            self.require_capability(&field, Capability::ExternalIps, "externalIPs");
        }
    }

    pub fn check_ingress(&mut self, root: &Field<'_>) {
        for (key, field) in root
            .get("metadata")
            .map(|m| m.map("annotations"))
            .unwrap_or_default()
        {
            if key.contains("snippet") {
                self.require_capability(
                    &field,
                    Capability::IngressSnippets,
                    "a snippet of proxy configuration",
                );
            }
        }

        let Some(spec) = root.get("spec") else { return };
        let rules = spec.list("rules");
        if let Some(backend) = spec.get("defaultBackend") {
            self.require_capability(
                &backend,
                Capability::AnyIngressHost,
                "a default backend, which serves every host",
            );
        }

        for rule in &rules {
            self.check_host(
                &rule.get_or_absent("host"),
                rule.text_of("host").unwrap_or_default(),
            );
        }
        for host in spec.list("tls").iter().flat_map(|t| t.list("hosts")) {
            self.check_host(&host, host.text().unwrap_or_default());
        }
    }

    fn check_host(&mut self, field: &Field<'_>, host: &str) {
        let is_own = self.tenant.domains.iter().any(|domain| {
            host == domain.as_str()
                || host
                    .strip_suffix(domain.as_str())
                    .is_some_and(|h| h.ends_with('.'))
        });
        if is_own {
            return;
        }

        let own = match self.tenant.domains.join(", ") {
            none if none.is_empty() => "the tenant has no domains".to_owned(),
            some => format!("the tenant's domains are {some}"),
        };
        let what = if host.is_empty() {
            "a rule for every host".to_owned()
        } else {
            self.report.quote(host)
        };
        self.require_capability(
            field,
            Capability::AnyIngressHost,
            &format!("{what} ({own})"),
        );
    }

    pub fn check_secret(&mut self, root: &Field<'_>) {
        if root.text_of("type") == Some("kubernetes.io/service-account-token") {
            let message = "long-lived ServiceAccount tokens are not allowed; name the ServiceAccount in the pod instead";
            self.report
                .error(&root.get_or_absent("type"), "refused_field", message);
        }
    }

    pub fn check_pod(&mut self, spec: &Field<'_>) {
        if let Some(field) = spec.get("nodeName").filter(|f| f.text() != Some("")) {
            self.require_capability(
                &field,
                Capability::NodeName,
                "nodeName, which bypasses the scheduler",
            );
        }

        for key in ["priorityClassName", "priority"] {
            if let Some(field) = spec.get(key).filter(|f| f.text() != Some("")) {
                self.require_capability(&field, Capability::PriorityClassName, key);
            }
        }
        if let Some(field) = spec
            .get("schedulerName")
            .filter(|f| !matches!(f.text(), Some("" | "default-scheduler")))
        {
            self.require_capability(&field, Capability::SchedulerName, "another scheduler");
        }

        for toleration in spec.list("tolerations") {
            let key = toleration.text_of("key").unwrap_or_default();
            let control = [
                "node-role.kubernetes.io/control-plane",
                "node-role.kubernetes.io/master",
                "",
            ];
            if control.contains(&key) {
                self.require_capability(
                    &toleration,
                    Capability::ControlPlaneTolerations,
                    "a toleration of the control plane's taint",
                );
            }
        }
    }
}
