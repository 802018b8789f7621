use serde_json::json;

use super::*;

fn parse(result_type: &str, result: serde_json::Value) -> Result<Vec<Series>, SourceError> {
    parse_series(
        serde_json::from_value(json!({"resultType": result_type, "result": result})).unwrap(),
    )
}

#[test]
fn vectors_and_scalars_have_numbers() {
    let vector = parse(
        "vector",
        json!([{"metric": {"pod": "a"}, "value": [1_700_000_000.5, "1.5"]}]),
    )
    .unwrap();
    assert_eq!(vector[0].value.number(), Ok(1.5));
    assert_eq!(
        parse("scalar", json!([1_700_000_000, "2"])).unwrap()[0]
            .value
            .number(),
        Ok(2.0)
    );
    assert!(Sample(0.0, "NaN".to_owned()).number().unwrap().is_nan());
    assert_eq!(Sample(0.0, "+Inf".to_owned()).number(), Ok(f64::INFINITY));
}

#[test]
fn a_range_is_refused_with_the_expected_type() {
    let error = parse("matrix", json!([])).unwrap_err().to_string();
    assert_eq!(
        error,
        "`query`: returns a matrix; expected an instant vector or a scalar"
    );
}

#[test]
fn the_selectors_of_a_query_are_found_without_its_functions_and_labels() {
    let find = |query: &str| selectors::find_selectors(query).join(" ");
    assert_eq!(
        find(r#"sum by (pod) (rate(jobs {app = "a#}\""}[5m] offset 1h)) > 1e+3"#),
        r#"jobs{app="a#}\""}"#
    );
    assert_eq!(
        find("a / on (pod) group_left (node) b:c or a # d\nunless {job=`x\\`}"),
        "a b:c {job=`x\\`}"
    );
    assert_eq!(
        find(r#"label_replace(shop.jobs{a.b="é"}, "x", "y", "z", ".*") default 0"#),
        r#"shop.jobs{a.b="é"}"#
    );
    assert_eq!(
        find(r"sum(queue\-length) without (pod) < +Inf"),
        r"queue\-length"
    );
    assert_eq!(find("vector(1)") + &find("WITH (f = {a='b'}) jobs{f}"), "");
    assert_eq!(find("a+b+c+d+e+f+g+h+i"), "a b c d e f g h");
}
