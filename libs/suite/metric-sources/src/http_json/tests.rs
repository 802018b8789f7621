use serde_json::json;

use super::{
    select::{find_age, find_values, read_pods},
    *,
};

#[test]
fn a_path_selects_values_and_a_wrong_one_is_named() {
    let answer = json!({"queues": [{"name": "a", "depth": 3}, {"name": "b", "depth": "4"}]});
    let found = find_values(&answer, "json_path", "$.queues[?@.name=='b'].depth").unwrap();
    assert_eq!(found, [&json!("4")]);
    assert_eq!(
        find_values(&answer, "json_path", "$.missing").unwrap(),
        Vec::<&Value>::new()
    );
    let error = find_values(&answer, "json_path", "$.[")
        .unwrap_err()
        .to_string();
    assert!(
        error.starts_with("`json_path`: is not a JSONPath"),
        "{error}"
    );
}

#[test]
fn a_path_cannot_take_hours_or_all_memory() {
    let nested: Value =
        serde_json::from_str(&format!("{}1{}", "[".repeat(100), "]".repeat(100))).expect("JSON");
    let lists = format!("${}", "[0,0]".repeat(100));
    for path in [
        &format!("$[?{}", "length(".repeat(100)),
        &format!("${}", "..*".repeat(50)),
        &lists,
    ] {
        assert!(find_values(&nested, "json_path", path).is_err(), "{path}");
    }
    let many: Value = vec![0; 100_000].into();
    assert!(find_values(&many, "json_path", "$[?@ == $[0]]").is_err());
    let few = json!([{"a": [1, 2]}, {"a": [1]}, 2]);
    assert_eq!(
        find_values(&few, "json_path", "$[?length(@.a) == $[2]].a[0]").unwrap(),
        [&json!(1)]
    );
    let long_name = json!({ ("a".repeat(1_000_000)): vec![0; 100_000] });
    assert!(find_values(&long_name, "json_path", "$[*][*]").is_err());
    assert_eq!(
        find_values(
            &json!({ "$(..": [[1], 2] }),
            "json_path",
            "$['$(..'][0,1]..*"
        )
        .unwrap(),
        [&json!(1)]
    );
}

#[test]
fn a_time_is_text_or_a_unix_time_in_seconds_or_milliseconds() {
    let answer = json!({"text": "2020-01-01T00:00:00Z", "seconds": 1_577_836_800, "milliseconds": 1_577_836_800_000_i64});
    let ages = ["$.text", "$.seconds", "$.milliseconds"]
        .map(|path| find_age(&answer, path).unwrap().as_secs());
    assert!(
        ages.iter().all(|age| age.abs_diff(ages[0]) <= 1),
        "{ages:?}"
    );
    assert!(ages[0] > 150_000_000);
    assert!(find_age(&answer, "$.missing").is_err());
}

#[test]
fn pods_are_keys_or_entries() {
    let expected = PodValues::from([("a".to_owned(), 1.0), ("b".to_owned(), 0.0)]);
    assert_eq!(
        read_pods(&[&json!({"a": 1, "b": 0})], "pod"),
        Ok(expected.clone())
    );
    let entries = [
        &json!({"pod": "a", "value": 1}),
        &json!({"pod": "b", "value": "0"}),
    ];
    assert_eq!(read_pods(&entries, "pod"), Ok(expected));
    assert!(read_pods(&[&json!({"pod": "a", "value": null})], "pod").unwrap()["a"].is_nan());
    assert!(read_pods(&[&json!({"value": 1, "name": {}}), &json!(2)], "pod").is_err());
}
