//! Services of type LoadBalancer: assigns an address from a range reserved for documentation.

use serde_json::{Value, json};

use super::Reconciliation;
use crate::{
    api::{Call, Verb, hash_text},
    json::{items, put, text},
    store::Key,
};

pub(super) fn reconcile(key: &Key, service: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let needs_address = text(service, "spec.type") == "LoadBalancer";
    let has_address = !items(service, "status.loadBalancer.ingress").is_empty();

    if needs_address != has_address {
        let mut new = service.clone();
        let ip = format!(
            "203.0.113.{}",
            hash_text(text(service, "metadata.uid")) % 254 + 1
        );
        let balancer = if needs_address {
            json!({"ingress": [{"ip": ip, "ipMode": "VIP"}]})
        } else {
            json!({})
        };

        put(&mut new, "status.loadBalancer", balancer);
        plan.push_call(
            Call::new(Verb::Update, key, "cloud-controller-manager")
                .with_body(new)
                .with_subresource("status"),
        );
    }
    plan
}
