//! Warnings about Services, Ingresses and NetworkPolicies.

use super::{address, warn_deprecated_annotation};
use crate::{field::Field, report::Report};

pub fn check_service(root: &Field<'_>, report: &mut Report) {
    let message =
        "deprecated; use service.kubernetes.io/topology-mode, or spec.trafficDistribution";
    warn_deprecated_annotation(
        root,
        "service.kubernetes.io/topology-aware-hints",
        message,
        report,
    );

    let Some(spec) = root.get("spec") else { return };
    let kind = spec
        .text_of("type")
        .filter(|t| !t.is_empty())
        .unwrap_or("ClusterIP");
    let mut ignored = |key: &'static str, why: &str| {
        if let Some(field) = spec
            .get(key)
            .filter(|f| !f.node.is_empty() && f.text() != Some("None"))
        {
            report.warn(
                &field,
                "ignored",
                format!("{key} is ignored {why}; remove it"),
            );
        }
    };

    if kind == "ClusterIP" && spec.text_of("clusterIP") == Some("None") {
        for key in ["loadBalancerIP", "externalIPs", "sessionAffinity"] {
            ignored(key, "if clusterIP is None");
        }
    }
    match kind {
        "ExternalName" => ignored("externalIPs", "for type ExternalName"),
        _ => ignored("externalName", "for types other than ExternalName"),
    }

    let single = ["clusterIP", "loadBalancerIP"]
        .iter()
        .filter_map(|key| spec.get(key));
    let listed = ["clusterIPs", "externalIPs"]
        .iter()
        .flat_map(|key| spec.list(key));
    single
        .chain(listed)
        .for_each(|field| address::check_ip(&field, report));
    spec.list("loadBalancerSourceRanges")
        .iter()
        .for_each(|field| address::check_range(field, report));

    if let Some(field) = spec
        .get("trafficDistribution")
        .filter(|f| f.text() == Some("PreferClose"))
    {
        report.warn(
            &field,
            "deprecated",
            "PreferClose is deprecated; use PreferSameZone, which means the same",
        );
    }
}

pub fn check_ingress(root: &Field<'_>, report: &mut Report) {
    if root.get_path(&["spec", "ingressClassName"]).is_none() {
        let message = "deprecated since 1.18; use spec.ingressClassName";
        warn_deprecated_annotation(root, "kubernetes.io/ingress.class", message, report);
    }
}

pub fn check_network_policy(root: &Field<'_>, report: &mut Report) {
    let Some(spec) = root.get("spec") else { return };
    for (direction, peers) in [("ingress", "from"), ("egress", "to")] {
        for block in spec
            .list(direction)
            .iter()
            .flat_map(|rule| rule.list(peers))
            .filter_map(|p| p.get("ipBlock"))
        {
            block
                .get("cidr")
                .into_iter()
                .chain(block.list("except"))
                .for_each(|f| address::check_range(&f, report));
        }
    }
}
