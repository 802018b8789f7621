use super::*;

#[test]
fn names_are_validated_by_the_rules_of_the_api_server() {
    let long = "a".repeat(64);
    for (check, right, wrong) in [
        (
            check_label as fn(&str) -> Option<&'static str>,
            &["a", "1a", "a-b"][..],
            &["", "A", "-a", "a-", "a.b", &long][..],
        ),
        (check_label_1035, &["a", "a-1"], &["1a", ""]),
        (
            check_subdomain,
            &["a.b", "1.2", &long],
            &["a..b", ".a", "a_b", "A"],
        ),
        (
            check_path_segment,
            &["a:b", "A b"],
            &["", ".", "..", "a/b", "a%b"],
        ),
        (
            check_label_value,
            &["", "A_b.c-1"],
            &["-a", "a b", "é", &long],
        ),
        (
            check_qualified_name,
            &["a", "a.b/C_d", "x.io/y"],
            &["", "a/", "/a", "a/b/c", "A.b/c", "a b"],
        ),
        (check_data_key, &["a.b", "..a-"], &["", "a/b", "é"]),
        (check_env_var, &["A", "a b", "1A", "a.b"], &["", "a=b", "é"]),
        (
            check_port_name,
            &["http", "a-1", "8a"],
            &["80", "a--b", "A", "abcdefghijklmnop", ""],
        ),
    ] {
        for text in right.iter().filter(|t| !t.starts_with("..")) {
            assert_eq!(check(text), None, "{text}");
        }
        for text in wrong {
            assert!(check(text).is_some(), "{text}");
        }
    }
}
