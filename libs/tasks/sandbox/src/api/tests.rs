use serde_json::json;

use super::*;
use crate::{
    api::normalize::canonical_quantity, controllers::initial_namespaces, store::HistoryLimits,
};

fn store() -> Store {
    let mut store = Store::new(
        HistoryLimits {
            changes: 100,
            bytes: 1_000_000,
        },
        0,
        None,
    );
    for call in initial_namespaces() {
        store.commit(
            run(&store, &call)
                .expect("namespaces are created")
                .write
                .expect("a write"),
        );
    }
    store
}

fn run(store: &Store, call: &Call) -> Result<Reply, Failure> {
    execute(
        store,
        call,
        CallContext {
            now: Timestamp::UNIX_EPOCH,
            seed: 1,
        },
    )
}

fn call(verb: Verb, kind: &str, name: &str, body: Value) -> Call {
    Call::new(
        verb,
        &Key::new(crate::resource::resource_of_kind(kind), "default", name),
        "tester",
    )
    .with_body(body)
}

#[test]
fn quantities_are_written_as_by_the_api_server() {
    for (given, expected) in [
        (json!("1000m"), "1"),
        (json!("0.5"), "500m"),
        (json!(2), "2"),
        (json!("1024Mi"), "1Gi"),
        (json!("1.5Gi"), "1.5Gi"),
        (json!("100000"), "100k"),
        (json!("1e3"), "1k"),
        (json!("0"), "0"),
        (json!("no quantity"), "no quantity"),
    ] {
        assert_eq!(canonical_quantity(&given), expected, "{given}");
    }
}

#[test]
fn names_may_have_long_parts_but_no_other_characters() {
    let create = |name: &str| run(&store(), &call(Verb::Create, "ConfigMap", name, json!({})));
    // The 63rd character is a hyphen.
    assert!(create(&format!("{}a", "ab-".repeat(30))).is_ok());
    for name in [
        "\u{e9}".repeat(40),
        format!("{}A", "a".repeat(70)),
        "a..b".to_owned(),
    ] {
        assert_eq!(
            create(&name).expect_err("an invalid name").code,
            422,
            "{name}"
        );
    }
}

#[test]
fn the_same_call_on_the_same_store_gives_the_same_reply() {
    let (one, two) = (store(), store());
    let call = call(
        Verb::Create,
        "Service",
        "s",
        json!({"spec": {"ports": [{"port": 80}]}}),
    );
    assert_eq!(
        run(&one, &call).expect("created").body,
        run(&two, &call).expect("created").body
    );
}

#[test]
fn cluster_addresses_and_node_ports_are_unique() {
    let mut store = store();
    let mut seen = std::collections::BTreeSet::new();
    for n in 0..200 {
        let body = json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}});
        let reply = run(
            &store,
            &call(Verb::Create, "Service", &format!("s-{n}"), body),
        )
        .expect("created");
        let spec = &reply.body["spec"];
        assert!(
            seen.insert(spec["clusterIP"].to_string())
                && seen.insert(spec["ports"][0]["nodePort"].to_string())
        );
        store.commit(reply.write.expect("a write"));
    }
}

#[test]
fn services_are_created_even_if_every_node_port_is_taken() {
    let mut store = store();
    let mut ports = std::collections::BTreeSet::new();
    for n in 0..2_770 {
        let body = json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}});
        let reply = run(
            &store,
            &call(Verb::Create, "Service", &format!("s-{n}"), body),
        )
        .expect("created");
        ports.insert(reply.body["spec"]["ports"][0]["nodePort"].as_u64());
        store.commit(reply.write.expect("a write"));
    }
    assert_eq!(
        ports.len(),
        2_768,
        "each port of the range is used before one is used twice"
    );
}

#[test]
fn the_addresses_of_a_deleted_service_are_free_again() {
    let mut store = store();
    let body = json!({"spec": {"type": "NodePort", "ports": [{"port": 80}]}});
    let reply = run(&store, &call(Verb::Create, "Service", "s", body)).expect("created");
    let (spec, write) = (&reply.body["spec"], reply.write.expect("a write"));
    let (address, port) = (
        spec["clusterIP"].as_str().expect("a text"),
        spec["ports"][0]["nodePort"].to_string(),
    );
    let key = write.key.clone();
    store.commit(write);
    assert!(store.has_service_at(address) && store.has_service_at(&port));
    store.commit(Write { key, object: None });
    assert!(!store.has_service_at(address) && !store.has_service_at(&port));
}

#[test]
fn a_dry_run_writes_nothing() {
    let call = Call {
        dry_run: true,
        ..call(Verb::Create, "ConfigMap", "a", json!({}))
    };
    assert!(run(&store(), &call).expect("created").write.is_none());
}

#[test]
fn a_pod_without_service_account_is_forbidden() {
    let body = json!({"spec": {"containers": [{"name": "c", "image": "i"}]}});
    let failure = run(&store(), &call(Verb::Create, "Pod", "p", body)).expect_err("no account");
    assert_eq!((failure.code, failure.reason), (403, "Forbidden"));
}
