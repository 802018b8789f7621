//! Validates Services, Ingresses and NetworkPolicies.

use std::net::IpAddr;

use super::{
    check_child_syntax, check_optional_syntax, check_port, check_syntax_at, check_unique, metadata,
    selector,
};
use crate::{field::Field, names, report::Report};

/// Parts that Kubernetes refuses in a path of the type `Exact` or `Prefix`, because servers may read it as another
/// path.
const AMBIGUOUS_PATH_PARTS: [&str; 5] = ["//", "/./", "/../", "%2f", "%2F"];

pub fn check_service(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else {
        return report.error(
            &root.absent("spec"),
            "missing_field",
            "a Service needs `spec`",
        );
    };

    metadata::check_labels(&spec, "selector", report);
    let kind = spec
        .text_of("type")
        .filter(|t| !t.is_empty())
        .unwrap_or("ClusterIP");
    let headless = spec.text_of("clusterIP") == Some("None");
    let ports = spec.list("ports");
    if ports.is_empty() && !headless && kind != "ExternalName" {
        report.error(
            &spec.get_or_absent("ports"),
            "missing_field",
            "a Service needs at least one port",
        );
    }

    check_service_ports(&ports, kind, report);
    check_addresses(&spec, kind, headless, report);
    match kind {
        "ExternalName" => check_external_name(&spec, report),
        _ => check_cluster_ips(&spec, report),
    }
}

fn check_service_ports(ports: &[Field<'_>], kind: &str, report: &mut Report) {
    check_unique(ports, "name", report);
    for port in ports {
        if ports.len() > 1 && port.text_of("name").unwrap_or_default().is_empty() {
            report.error(
                &port.get_or_absent("name"),
                "missing_field",
                "a Service with several ports needs a name for each",
            );
        }

        check_optional_syntax(port, "name", names::check_label, report);
        if port.text_of("targetPort") != Some("") {
            check_port(port, "targetPort", report);
        }
        check_child_syntax(port, "appProtocol", names::check_qualified_name, report);

        let node_port = port
            .get("nodePort")
            .filter(|p| p.int() != Some(0) && matches!(kind, "ClusterIP" | "ExternalName"));
        if let Some(field) = node_port {
            report.error(
                &field,
                "one_only",
                format!("a Service of type {kind} cannot have a nodePort; remove it, or set type: NodePort"),
            );
        }
    }
}

fn check_addresses(spec: &Field<'_>, kind: &str, headless: bool, report: &mut Report) {
    let ip = |text: &str| text.parse::<IpAddr>().is_ok();
    if let Some(field) = spec
        .get("clusterIP")
        .filter(|f| !matches!(f.text(), Some("" | "None")) && !f.text().is_some_and(ip))
    {
        report.error(&field, "ip", "expected an IP address or None");
    }

    check_child_syntax(
        spec,
        "loadBalancerClass",
        names::check_qualified_name,
        report,
    );
    check_distinct(&spec.list("ipFamilies"), report);
    for field in spec
        .list("loadBalancerSourceRanges")
        .iter()
        .filter(|f| !f.text().is_some_and(|t| is_cidr(t.trim())))
    {
        report.error(field, "cidr", "expected an IP range such as 10.0.0.0/8");
    }

    if headless && matches!(kind, "NodePort" | "LoadBalancer") {
        report.error(
            &spec.get_or_absent("clusterIP"),
            "one_only",
            format!("clusterIP None cannot be combined with type {kind}"),
        );
    }
    for field in spec
        .list("externalIPs")
        .iter()
        .filter(|f| !f.text().is_some_and(ip))
    {
        report.error(field, "ip", "expected an IP address");
    }

    let policy = spec
        .get("externalTrafficPolicy")
        .filter(|f| f.text() != Some("") && matches!(kind, "ClusterIP" | "ExternalName"));
    if let Some(field) = policy
        && spec.list("externalIPs").is_empty()
    {
        report.error(
            &field,
            "one_only",
            format!("a Service of type {kind} cannot have an externalTrafficPolicy; remove it"),
        );
    }

    for key in [
        "loadBalancerSourceRanges",
        "loadBalancerClass",
        "allocateLoadBalancerNodePorts",
    ] {
        if let Some(field) = spec
            .get(key)
            .filter(|f| !f.node.is_empty() && kind != "LoadBalancer")
        {
            report.error(
                &field,
                "one_only",
                format!("{key} needs type: LoadBalancer; remove it"),
            );
        }
    }
}

/// Checks a Service of type `ExternalName`, which has a host name instead of an address in the cluster.
fn check_external_name(spec: &Field<'_>, report: &mut Report) {
    let name = spec.text_of("externalName").unwrap_or_default();
    check_syntax_at(
        &spec.get_or_absent("externalName"),
        name.trim_end_matches('.'),
        names::check_subdomain,
        report,
    );
    // The API server drops these fields in the update that changes the type, but refuses them in the next one.
    for key in ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
        if let Some(field) = spec.get(key).filter(|f| !f.node.is_empty()) {
            report.error(
                &field,
                "one_only",
                format!("a Service of type ExternalName cannot have {key}; remove it"),
            );
        }
    }
}

/// Checks that the first item of `clusterIPs` is equal to `clusterIP`.
fn check_cluster_ips(spec: &Field<'_>, report: &mut Report) {
    let Some(field) = spec
        .get("clusterIPs")
        .filter(|f| !f.node.items().is_empty())
    else {
        return;
    };
    let Some(address) = spec.text_of("clusterIP").filter(|text| !text.is_empty()) else {
        // Only a warning, because the API server accepts this if the Service already exists and has these addresses.
        let message = "Kubernetes refuses to create a Service with clusterIPs but no clusterIP; remove clusterIPs";
        return report.warn(&field, "missing_field", message);
    };
    if field.items().next().and_then(|first| first.text()) != Some(address) {
        report.error(
            &field,
            "one_only",
            "the first item must be equal to clusterIP; correct it, or remove clusterIPs",
        );
    }
}

/// Reports duplicates in an atomic list. `schema_check` only searches lists of other types for duplicates.
fn check_distinct(items: &[Field<'_>], report: &mut Report) {
    for (i, item) in items.iter().enumerate() {
        if items[..i]
            .iter()
            .any(|earlier| earlier.text() == item.text())
        {
            report.error(
                item,
                "duplicate",
                "the value occurs twice in this list; keep one",
            );
        }
    }
}

pub fn check_ingress(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else {
        return report.error(
            &root.absent("spec"),
            "missing_field",
            "an Ingress needs `spec`",
        );
    };

    let rules = spec.list("rules");
    if rules.is_empty() && spec.get("defaultBackend").is_none() {
        report.error(
            &spec,
            "missing_field",
            "one of these fields is required: rules, defaultBackend",
        );
    }
    check_class(root, &spec, report);

    for tls in spec.list("tls") {
        check_optional_syntax(&tls, "secretName", names::check_subdomain, report);
        for name in tls.list("hosts") {
            let text = name.text().unwrap_or_default();
            check_syntax_at(
                &name,
                text.strip_prefix("*.").unwrap_or(text),
                names::check_subdomain,
                report,
            );
        }
    }

    for rule in &rules {
        check_host(rule, report);
        if let Some(http) = rule.get("http") {
            check_paths(&http, report);
        }
    }
    if let Some(service) = spec.get_path(&["defaultBackend", "service"]) {
        check_backend(&service, report);
    }
}

fn check_paths(http: &Field<'_>, report: &mut Report) {
    let paths = http.list("paths");
    if paths.is_empty() {
        report.error(
            &http.get_or_absent("paths"),
            "missing_field",
            "a rule needs at least one path; add it",
        );
    }

    for path in paths {
        let exact = path.text_of("pathType") != Some("ImplementationSpecific");
        let text = path.text_of("path").unwrap_or_default();
        if (exact || !text.is_empty()) && !text.starts_with('/') {
            report.error(
                &path.get_or_absent("path"),
                "path",
                "expected a path that begins with `/`",
            );
        } else if exact && is_ambiguous_path(text) {
            let message = "expected a path without `//`, `%2F` and parts named `.` or `..`";
            report.error(&path.get_or_absent("path"), "path", message);
        }

        if let Some(service) = path.get_path(&["backend", "service"]) {
            check_backend(&service, report);
        }
    }
}

fn is_ambiguous_path(path: &str) -> bool {
    AMBIGUOUS_PATH_PARTS.iter().any(|part| path.contains(*part))
        || path.ends_with("/.")
        || path.ends_with("/..")
}

/// Checks the class, which an older annotation can repeat.
fn check_class(root: &Field<'_>, spec: &Field<'_>, report: &mut Report) {
    check_child_syntax(spec, "ingressClassName", names::check_subdomain, report);
    let annotation = root.get_path(&["metadata", "annotations", "kubernetes.io/ingress.class"]);
    if let (Some(class), Some(annotation)) = (spec.text_of("ingressClassName"), annotation)
        && annotation.text() != Some(class)
    {
        report.error(
            &annotation,
            "one_only",
            "this annotation contradicts spec.ingressClassName; remove it",
        );
    }
}

fn check_host(rule: &Field<'_>, report: &mut Report) {
    let Some(field) = rule.get("host").filter(|f| f.text() != Some("")) else {
        return;
    };
    let text = field.text().unwrap_or_default();
    if text.parse::<IpAddr>().is_ok() {
        report.error(&field, "host", "expected a DNS name, not an IP address");
    }
    check_syntax_at(
        &field,
        text.strip_prefix("*.").unwrap_or(text),
        names::check_subdomain,
        report,
    );
}

fn check_backend(service: &Field<'_>, report: &mut Report) {
    check_child_syntax(service, "name", names::check_label_1035, report);
    match service.get("port") {
        None => report.error(
            &service.absent("port"),
            "missing_field",
            "a backend needs port.number or port.name",
        ),
        Some(port) => check_optional_syntax(&port, "name", names::check_port_name, report),
    }
}

pub fn check_network_policy(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else { return };
    check_distinct(&spec.list("policyTypes"), report);
    if let Some(found) = spec.get("podSelector") {
        selector::check(&found, report);
    }
    for (direction, peers) in [("ingress", "from"), ("egress", "to")] {
        for rule in spec.list(direction) {
            rule.list(peers).iter().for_each(|p| check_peer(p, report));
            for port in rule.list("ports") {
                check_port(&port, "port", report);
                check_end_port(&port, report);
            }
        }
    }
}

fn check_end_port(port: &Field<'_>, report: &mut Report) {
    let Some(end) = port.get("endPort") else {
        return;
    };
    match port.get("port").and_then(|p| p.int()) {
        None => report.error(&end, "missing_field", "endPort needs a numeric port"),
        Some(first) if end.int().is_some_and(|e| e < first) => {
            report.error(&end, "out_of_range", "expected at least the value of port");
        }
        Some(_) => {}
    }
}

fn check_peer(peer: &Field<'_>, report: &mut Report) {
    for key in ["podSelector", "namespaceSelector"] {
        if let Some(found) = peer.get(key) {
            selector::check(&found, report);
        }
    }

    let Some(block) = peer.get("ipBlock") else {
        if peer.node.entries().is_empty() {
            report.error(
                peer,
                "missing_field",
                "one of these fields is required: podSelector, namespaceSelector, ipBlock",
            );
        }
        return;
    };

    if peer.node.entries().len() > 1 {
        report.error(
            &block,
            "one_only",
            "ipBlock cannot be combined with other selectors; move it to a separate item",
        );
    }

    let ranges = block.get("cidr").into_iter().chain(block.list("except"));
    for field in ranges.filter(|f| !f.text().is_some_and(is_cidr)) {
        report.error(&field, "cidr", "expected an IP range such as 10.0.0.0/8");
    }

    let Some(whole) = block.text_of("cidr").and_then(parse_cidr) else {
        return;
    };
    for field in block.list("except") {
        if field
            .text()
            .and_then(parse_cidr)
            .is_some_and(|part| !is_part_of(part, whole))
        {
            report.error(&field, "cidr", "expected a smaller range inside `cidr`");
        }
    }
}

fn is_cidr(text: &str) -> bool {
    parse_cidr(text).is_some()
}

/// Returns the address and the prefix length of an IP range.
fn parse_cidr(text: &str) -> Option<(IpAddr, u32)> {
    let (address, bits) = text.split_once('/')?;
    let address = address.parse::<IpAddr>().ok()?;
    let bits = bits.parse::<u32>().ok()?;
    let most = if address.is_ipv4() { 32 } else { 128 };
    (bits <= most).then_some((address, bits))
}

/// Returns true if the first IP range is inside the second one and smaller.
fn is_part_of((address, bits): (IpAddr, u32), (whole, shared): (IpAddr, u32)) -> bool {
    let equal_bits = match (address, whole) {
        (IpAddr::V4(address), IpAddr::V4(whole)) => {
            (address.to_bits() ^ whole.to_bits()).leading_zeros()
        }
        (IpAddr::V6(address), IpAddr::V6(whole)) => {
            (address.to_bits() ^ whole.to_bits()).leading_zeros()
        }
        _ => return false,
    };
    bits > shared && equal_bits >= shared
}
