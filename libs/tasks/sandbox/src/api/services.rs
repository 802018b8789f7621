//! Cluster addresses and node ports of Services.

use serde_json::{Value, json};

use super::names;
use crate::{
    json::{at, flag, int, items, items_mut, put, put_default, remove, text},
    store::Store,
};

/// Range of node ports.
const NODE_PORTS: std::ops::Range<u64> = 30000..32768;
/// Number of cluster addresses, `10.96.0.1` to `10.96.255.254`.
const CLUSTER_ADDRESSES: u64 = 256 * 254;

pub(super) fn assign_addresses(store: &Store, service: &mut Value) {
    if text(service, "spec.type") != "ExternalName" {
        assign_cluster_ip(store, service);
    }
    assign_node_ports(store, service);
}

fn assign_cluster_ip(store: &Store, service: &mut Value) {
    if text(service, "spec.clusterIP").is_empty() {
        let address = find_free(
            text(service, "metadata.uid"),
            CLUSTER_ADDRESSES,
            |n| format!("10.96.{}.{}", n / 254 % 256, n % 254 + 1),
            |address| store.has_service_at(address),
        );
        put(service, "spec.clusterIP", address);
    }
    put(
        service,
        "spec.clusterIPs",
        json!([text(service, "spec.clusterIP")]),
    );

    let headless =
        text(service, "spec.clusterIP") == "None" && at(service, "spec.selector").is_null();
    put_default(
        service,
        "spec.ipFamilyPolicy",
        if headless {
            "RequireDualStack"
        } else {
            "SingleStack"
        },
    );
    put_default(
        service,
        "spec.ipFamilies",
        if headless {
            json!(["IPv4", "IPv6"])
        } else {
            json!(["IPv4"])
        },
    );
}

/// Returns the first of `count` values that is not taken, starting at a position that `seed` determines. If all are
/// taken, returns one of them, because nothing is sent to simulated Services.
fn find_free(
    seed: &str,
    count: u64,
    nth_value: impl Fn(u64) -> String,
    is_taken: impl Fn(&str) -> bool,
) -> String {
    let start = names::hash_text(seed) >> 8;
    let mut candidates = (start..start + count).map(&nth_value);
    candidates
        .find(|value| !is_taken(value))
        .unwrap_or_else(|| nth_value(start))
}

fn node_ports_of(service: &Value) -> Vec<String> {
    let ports = items(service, "spec.ports")
        .iter()
        .map(|p| int(p, "nodePort", 0));
    ports.filter(|p| *p > 0).map(|p| p.to_string()).collect()
}

fn assign_node_ports(store: &Store, service: &mut Value) {
    let kind = text(service, "spec.type").to_owned();
    let needs_ports = kind == "NodePort"
        || (kind == "LoadBalancer" && flag(service, "spec.allocateLoadBalancerNodePorts"));
    if !needs_ports {
        return;
    }

    let seed = text(service, "metadata.uid").to_owned();
    let mut own = node_ports_of(service);
    let span = NODE_PORTS.end - NODE_PORTS.start;
    for port in items_mut(service, "spec.ports")
        .iter_mut()
        .filter(|p| int(p, "nodePort", 0) == 0)
    {
        let number = find_free(
            &seed,
            span,
            |n| (NODE_PORTS.start + n % span).to_string(),
            |number| store.has_service_at(number) || own.iter().any(|own| own == number),
        );
        put(
            port,
            "nodePort",
            number.parse::<i64>().expect("a number was written"),
        );
        own.push(number);
    }
}

/// Keeps the addresses and node ports that an update leaves out.
pub(super) fn keep_addresses(store: &Store, live: &Value, service: &mut Value) {
    let is_external = |s: &Value| matches!(text(s, "spec.type"), "NodePort" | "LoadBalancer");
    if text(service, "spec.type") == "ExternalName" {
        for field in [
            "clusterIP",
            "clusterIPs",
            "ipFamilies",
            "ipFamilyPolicy",
            "internalTrafficPolicy",
        ] {
            remove(service, &format!("spec.{field}"));
        }
    } else if text(live, "spec.type") == "ExternalName" {
        assign_cluster_ip(store, service);
    } else {
        for field in ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"] {
            let path = format!("spec.{field}");
            put_default(service, &path, at(live, &path).clone());
        }
    }

    if is_external(live) && is_external(service) {
        keep_node_ports(live, service);
    } else if is_external(live) {
        items_mut(service, "spec.ports")
            .iter_mut()
            .for_each(|port| drop(remove(port, "nodePort")));
        remove(service, "spec.externalTrafficPolicy");
        remove(service, "spec.allocateLoadBalancerNodePorts");
    }

    assign_node_ports(store, service);
}

fn keep_node_ports(live: &Value, service: &mut Value) {
    for port in items_mut(service, "spec.ports") {
        if let Some(held) = items(live, "spec.ports")
            .iter()
            .find(|held| held["port"] == port["port"] && held["protocol"] == port["protocol"])
        {
            put_default(port, "nodePort", held["nodePort"].clone());
        }
    }
}
