use super::*;

fn text(text: &str) -> Value {
    Value::BulkString(text.as_bytes().to_vec())
}

fn node(endpoint: &str, port: i64, role: &str, health: &str) -> Value {
    let fields = [
        ("endpoint", text(endpoint)),
        ("port", Value::Int(port)),
        ("role", text(role)),
        ("health", text(health)),
    ];
    Value::Array(
        fields
            .into_iter()
            .flat_map(|(name, value)| [text(name), value])
            .collect(),
    )
}

fn shard(slots: &[i64], nodes: Vec<Value>) -> Fields {
    let slots = Value::Array(slots.iter().copied().map(Value::Int).collect());
    from_redis_value(Value::Array(vec![
        text("slots"),
        slots,
        text("nodes"),
        Value::Array(nodes),
    ]))
    .unwrap()
}

#[test]
fn replicas_and_masters_without_slots_are_listed_and_failed_nodes_are_not() {
    let shards = vec![
        shard(
            &[0, 16_383],
            vec![
                node("a", 1, "master", "online"),
                node("", 2, "replica", "loading"),
            ],
        ),
        shard(
            &[],
            vec![
                node("c", 3, "master", "online"),
                node("d", 4, "replica", "fail"),
            ],
        ),
    ];
    let members = parse_shards(shards, false, "queried").unwrap();
    let members: Vec<_> = members
        .iter()
        .map(|member| (member.address.to_string(), member.is_master))
        .collect();
    let expected = [("a:1", true), ("queried:2", false), ("c:3", true)];
    assert_eq!(
        members,
        expected.map(|(address, is_master)| (address.to_owned(), is_master))
    );
}

#[test]
fn slots_without_a_master_are_an_error() {
    let shards = vec![shard(
        &[5, 9],
        vec![
            node("a", 1, "master", "fail"),
            node("b", 2, "replica", "online"),
        ],
    )];
    assert_eq!(
        parse_shards(shards, false, "a").unwrap_err(),
        "no working master serves the hash slots from 5"
    );
}
