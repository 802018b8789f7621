use task_model::Severity;

use super::*;

fn check(query: &str) -> Option<(Severity, String)> {
    check_query(query)
        .err()
        .map(|problem| (problem.severity, problem.message))
}

#[test]
fn queries_of_prometheus_are_accepted() {
    for query in [
        "up",
        "1",
        r#"sum(rate(http_requests_total{app="gateway", code!~"5..|4.."}[1m]))"#,
        r#"marea:pod_http_requests:rate1m{service='it\'s "default"'} offset 5m"#,
        "sum by (pod) (jobs) / on (pod) group_left sum by (pod) (slots) or vector(0) # it's a comment",
        "histogram_quantile(0.95, sum by (le) (rate(request_seconds_bucket[5m])))",
        "max_over_time(sum(queue)[10m:1m]) > bool 3",
        r#"label_replace(up, "pod", "$1", "instance", `([^:]+):\d+`)"#,
    ] {
        assert_eq!(check(query), None, "{query}");
    }
}

#[test]
fn a_syntax_error_is_refused_with_its_reason() {
    for (query, reason) in [
        ("sum(rate(requests[1m])", ": unclosed left parenthesis"),
        ("sum(requests))", ": unexpected right parenthesis ')'"),
        ("requests{app='gateway}", ": unterminated quoted string '"),
        (
            "requests{app=gateway}",
            ": unexpected identifier 'gateway' in label matching, expected string",
        ),
        (
            "rate(requests[$__rate_interval])",
            ": unexpected character inside brackets: '$'",
        ),
        ("sum by pod (requests)", ""),
        ("requests / / 2.5", ""),
        ("# only a comment", ": no expression found in input"),
    ] {
        assert_eq!(
            check(query),
            Some((
                Severity::Error,
                format!("the query has a syntax error{reason}")
            )),
            "{query}"
        );
    }
}

#[test]
fn a_query_that_is_not_a_number_is_refused() {
    let expected = "the query returns a matrix; expected an instant vector or a scalar";
    assert_eq!(
        check("requests[5m]"),
        Some((Severity::Error, expected.to_owned()))
    );
}

#[test]
fn what_only_some_servers_know_is_no_error() {
    for query in [
        "xrate(requests[1m])",
        "rate(requests)",
        "sum(requests) default 0",
        "WITH (f = {app='gateway'}) sum(requests{f})",
        "rate(requests[1m * 2])",
        "requests > 1_000",
        "sum(mail.queue.size)",
        "sum by (k8s.pod) (jobs{host.name='a'})",
        r"sum(queue\-length)",
    ] {
        let (severity, message) = check(query).expect("the parser does not know it");
        let is_warning = severity == Severity::Warning;
        assert!(
            is_warning && message.starts_with("not every server accepts this query"),
            "{query}: {message}"
        );
    }
}

#[test]
fn extreme_queries_are_no_danger() {
    let nest = |start: &str, end: &str| {
        let depth = (MAX_CHECKED_BYTES - 10) / (start.len() + end.len());
        format!("sum({}up{})", start.repeat(depth), end.repeat(depth))
    };
    for query in [
        nest("-", ""),
        nest("", "+up"),
        nest("up^", ""),
        nest("(", ")"),
    ] {
        assert_eq!(check(&query), None, "{query}");
    }
    let expressions = "(a{999}){999}".repeat(100);
    assert_eq!(
        check(&format!("up{{pod=~'{expressions}'}}")),
        None,
        "expressions are not compiled"
    );
    assert_eq!(
        check(&"(".repeat(1_000_000)),
        None,
        "a query that is too long is not checked"
    );
}

#[test]
fn the_parser_does_not_get_lengths_of_time_at_which_it_panics() {
    for query in [
        "rate(up[1e30])",
        "max_over_time(up[5m:1e+30])",
        "up offset 1e30",
        "up OFFSET -Inf",
        "up offset nan",
    ] {
        assert!(has_impossible_length(query), "{query}");
        let (severity, message) = check(query).expect("a problem");
        assert!(
            severity == Severity::Warning && message.ends_with("it cannot be checked"),
            "{message}"
        );
    }
    for query in [
        "rate(up[300])",
        "up offset 5m > 1e30",
        "max_over_time(up[1h:]) < +Inf",
        "kafka_offset / 1e30",
    ] {
        assert!(!has_impossible_length(query), "{query}");
    }
}
