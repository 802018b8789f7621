//! Validates pod specs.

use std::{collections::HashSet, net::IpAddr};

use super::{
    check_child_syntax, check_optional_syntax, check_unique,
    container::{self, ContainerKind},
    metadata, resources, volume,
};
use crate::{field::Field, names, report::Report};

/// Maximum number of `nameservers` (`MaxDNSNameservers`). The names in parentheses are constants of Kubernetes.
const MAX_NAMESERVERS: usize = 3;
/// Maximum number of `searches` (`MaxDNSSearchPaths`).
const MAX_SEARCH_DOMAINS: usize = 32;
/// Maximum length of all `searches`, separated by spaces (`MaxDNSSearchListChars`).
const MAX_SEARCH_BYTES: usize = 2_048;
/// Default of `terminationGracePeriodSeconds`: seconds after which a stopping pod is killed.
const DEFAULT_GRACE_PERIOD: i64 = 30;

/// Checks the spec of a pod. `claims` are the names of volumes that a StatefulSet adds.
pub fn check(spec: &Field<'_>, claims: &[&str], report: &mut Report) {
    volume::check_volumes(spec, report);
    let volumes = spec.list("volumes");
    let names = volumes
        .iter()
        .filter_map(|v| v.text_of("name"))
        .chain(claims.iter().copied())
        .collect::<HashSet<_>>();

    let main = spec.list("containers");
    let init = spec.list("initContainers");
    if main.is_empty() && spec.get("containers").is_some() {
        report.error(
            &spec.get_or_absent("containers"),
            "missing_field",
            "a pod needs at least one container",
        );
    }

    main.iter()
        .for_each(|c| container::check(c, ContainerKind::Main, &names, report));
    init.iter()
        .for_each(|c| container::check(c, ContainerKind::Init, &names, report));
    check_unique(
        &init.into_iter().chain(main).collect::<Vec<_>>(),
        "name",
        report,
    );

    if let Some(field) = spec
        .get("ephemeralContainers")
        .filter(|f| !f.node.items().is_empty())
    {
        report.error(
            &field,
            "ephemeral_containers",
            "ephemeral containers can only be added to running pods; remove them",
        );
    }

    check_settings(spec, report);
    check_sleeping_hooks(spec, report);
    check_tolerations(spec, report);
    check_affinity(spec, report);
}

fn check_settings(spec: &Field<'_>, report: &mut Report) {
    metadata::check_labels(spec, "nodeSelector", report);
    check_optional_syntax(spec, "serviceAccountName", names::check_subdomain, report);
    check_optional_syntax(spec, "hostname", names::check_label, report);
    check_optional_syntax(spec, "subdomain", names::check_label, report);
    resources::check_pod(spec, report);
    container::check_profiles(spec, report);

    for alias in spec.list("hostAliases") {
        if let Some(ip) = alias
            .get("ip")
            .filter(|f| f.text().is_none_or(|t| t.parse::<IpAddr>().is_err()))
        {
            report.error(&ip, "ip", "expected an IP address");
        }
        for name in alias.list("hostnames") {
            super::check_syntax_at(
                &name,
                name.text().unwrap_or_default(),
                names::check_subdomain,
                report,
            );
        }
    }

    let user = spec.get("hostUsers").filter(|f| f.bool() == Some(false));
    if let Some(field) = user
        && ["hostNetwork", "hostPID", "hostIPC"]
            .iter()
            .any(|k| spec.bool_of(k) == Some(true))
    {
        report.error(
            &field,
            "one_only",
            "hostUsers: false cannot be combined with hostNetwork, hostPID or hostIPC",
        );
    }

    check_dns(spec, report);
    for gate in spec.list("readinessGates") {
        check_child_syntax(&gate, "conditionType", names::check_qualified_name, report);
    }

    let sysctls = spec
        .get("securityContext")
        .map(|c| c.list("sysctls"))
        .unwrap_or_default();
    check_unique(&sysctls, "name", report);
    sysctls
        .iter()
        .for_each(|s| check_child_syntax(s, "name", names::check_sysctl_name, report));

    for constraint in spec.list("topologySpreadConstraints") {
        check_child_syntax(
            &constraint,
            "topologyKey",
            names::check_qualified_name,
            report,
        );
        let is_soft = constraint.text_of("whenUnsatisfiable") == Some("ScheduleAnyway");
        if is_soft && let Some(domains) = constraint.get("minDomains") {
            report.error(
                &domains,
                "one_only",
                "minDomains needs whenUnsatisfiable: DoNotSchedule",
            );
        }
        if let Some(selector) = constraint.get("labelSelector") {
            super::selector::check(&selector, report);
        }
    }
}

fn check_dns(spec: &Field<'_>, report: &mut Report) {
    let servers = spec
        .get("dnsConfig")
        .map(|config| config.list("nameservers"))
        .unwrap_or_default();
    if servers.is_empty() && spec.text_of("dnsPolicy") == Some("None") {
        report.error(
            &spec.get_or_absent("dnsConfig"),
            "missing_field",
            "dnsPolicy None needs dnsConfig.nameservers",
        );
    }

    let Some(config) = spec.get("dnsConfig") else {
        return;
    };
    if servers.len() > MAX_NAMESERVERS {
        let message = format!("expected at most {MAX_NAMESERVERS} nameservers; remove some");
        report.error(&config.get_or_absent("nameservers"), "too_long", message);
    }

    for server in servers
        .iter()
        .filter(|s| s.text().is_none_or(|t| t.parse::<IpAddr>().is_err()))
    {
        report.error(server, "ip", "expected an IP address");
    }
    for option in config
        .list("options")
        .iter()
        .filter(|o| o.text_of("name").unwrap_or_default().is_empty())
    {
        report.error(
            &option.get_or_absent("name"),
            "missing_field",
            "an option of dnsConfig needs a name",
        );
    }

    check_search_domains(&config, report);
}

fn check_search_domains(config: &Field<'_>, report: &mut Report) {
    let domains = config.list("searches");
    let spaces = domains.len().saturating_sub(1);
    let bytes = domains
        .iter()
        .map(|domain| domain.text().map_or(0, str::len))
        .sum::<usize>()
        + spaces;

    if domains.len() > MAX_SEARCH_DOMAINS || bytes > MAX_SEARCH_BYTES {
        let most = format!(
            "{MAX_SEARCH_DOMAINS} search domains with {MAX_SEARCH_BYTES} characters in total"
        );
        report.error(
            &config.get_or_absent("searches"),
            "too_long",
            format!("expected at most {most}; remove some"),
        );
    }

    for domain in &domains {
        super::check_syntax_at(
            domain,
            domain.text().unwrap_or_default(),
            names::check_search_domain,
            report,
        );
    }
}

/// Checks that no hook sleeps longer than the grace period of its pod.
fn check_sleeping_hooks(spec: &Field<'_>, report: &mut Report) {
    let grace_period = spec
        .get("terminationGracePeriodSeconds")
        .and_then(|f| f.int())
        .unwrap_or(DEFAULT_GRACE_PERIOD);

    for container in ["initContainers", "containers"]
        .iter()
        .flat_map(|list| spec.list(list))
    {
        for hook in ["postStart", "preStop"] {
            let seconds = container.get_path(&["lifecycle", hook, "sleep", "seconds"]);
            if let Some(field) =
                seconds.filter(|s| s.int().is_some_and(|seconds| seconds > grace_period))
            {
                let message = format!(
                    "expected at most {grace_period}; to sleep longer, raise terminationGracePeriodSeconds"
                );
                report.error(&field, "out_of_range", message);
            }
        }
    }
}

fn check_tolerations(spec: &Field<'_>, report: &mut Report) {
    for toleration in spec.list("tolerations") {
        let key = toleration.text_of("key").unwrap_or_default();
        let exists = toleration.text_of("operator") == Some("Exists");
        if !key.is_empty() {
            check_child_syntax(&toleration, "key", names::check_qualified_name, report);
            check_child_syntax(&toleration, "value", names::check_label_value, report);
        } else if !exists {
            let message = "a toleration without a key needs operator: Exists";
            report.error(&toleration.get_or_absent("operator"), "toleration", message);
        }

        if let Some(value) = toleration
            .get("value")
            .filter(|v| exists && v.text() != Some(""))
        {
            report.error(
                &value,
                "one_only",
                "operator Exists does not accept a value; remove it",
            );
        }

        if let Some(field) = toleration.get("tolerationSeconds")
            && toleration.text_of("effect") != Some("NoExecute")
        {
            report.error(
                &field,
                "toleration",
                "tolerationSeconds needs effect: NoExecute",
            );
        }
    }
}

/// Checks the label requirements of node affinity.
fn check_node_terms(spec: &Field<'_>, report: &mut Report) {
    let Some(affinity) = spec.get_path(&["affinity", "nodeAffinity"]) else {
        return;
    };

    let required = affinity
        .get("requiredDuringSchedulingIgnoredDuringExecution")
        .map(|r| r.list("nodeSelectorTerms"));
    let preferred = affinity.list("preferredDuringSchedulingIgnoredDuringExecution");
    if required.as_ref().is_some_and(Vec::is_empty) {
        report.error(
            &affinity,
            "missing_field",
            "a required node affinity needs nodeSelectorTerms",
        );
    }

    let terms = required
        .unwrap_or_default()
        .into_iter()
        .chain(preferred.iter().filter_map(|p| p.get("preference")));
    for expression in terms.flat_map(|t| t.list("matchExpressions")) {
        check_child_syntax(&expression, "key", names::check_qualified_name, report);
        let values = expression.list("values").len();
        let expected = match expression.text_of("operator") {
            Some("In" | "NotIn") if values == 0 => "In and NotIn need values",
            Some("Exists" | "DoesNotExist") if values > 0 => {
                "Exists and DoesNotExist do not accept values"
            }
            Some("Gt" | "Lt") if values != 1 => "Gt and Lt need exactly one value",
            _ => continue,
        };
        report.error(
            &expression.get_or_absent("values"),
            "missing_field",
            expected,
        );
    }
}

fn check_affinity(spec: &Field<'_>, report: &mut Report) {
    check_node_terms(spec, report);

    for kind in ["podAffinity", "podAntiAffinity"] {
        let Some(affinity) = spec.get_path(&["affinity", kind]) else {
            continue;
        };
        let required = affinity.list("requiredDuringSchedulingIgnoredDuringExecution");
        let preferred = affinity.list("preferredDuringSchedulingIgnoredDuringExecution");
        for term in required
            .into_iter()
            .chain(preferred.iter().filter_map(|p| p.get("podAffinityTerm")))
        {
            check_child_syntax(&term, "topologyKey", names::check_qualified_name, report);
            for name in term.list("namespaces") {
                super::check_syntax_at(
                    &name,
                    name.text().unwrap_or_default(),
                    names::check_label,
                    report,
                );
            }
            if let Some(selector) = term.get("labelSelector") {
                super::selector::check(&selector, report);
            }
        }
    }
}
