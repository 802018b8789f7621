use scaling::{RuleFile, TenantScope};

use super::*;

/// Keys that a rule file has besides those of strategies and sources.
const OTHER_KEYS: [&str; 9] = [
    "strategy",
    "source",
    "name",
    "unit",
    "when_empty",
    "active_above",
    "pod_label",
    "policy",
    "wait_at_most",
];

#[test]
fn the_keys_of_queries_differ_from_all_keys_that_stand_next_to_them() {
    let catalog = catalog();
    let strategies = catalog
        .strategies
        .iter()
        .flat_map(|strategy| strategy.keys.iter().chain(strategy.queries));
    let taken: Vec<&str> = strategies.copied().chain(OTHER_KEYS).collect();
    for source in &catalog.sources {
        for key in source.query_keys {
            assert!(
                !taken.contains(&key.name),
                "`{}` of {}",
                key.name,
                source.name
            );
        }
    }
}

/// Returns the problems of a rule file with these settings of a source and this query, as `field: message`.
fn find_problems(source: &str, query: &str, scope: Option<&TenantScope>) -> Vec<String> {
    let text = format!(
        "sources: {{source: {{{source}}}}}
rules:
- name: web
  workload: {{kind: Deployment, namespace: shop, name: web}}
  replicas: {{max: 5}}
  metrics: [{{strategy: target, source: source, target: 1, {query}}}]
"
    );
    let parsed = RuleFile::parse_in_scope(&text, &catalog(), scope);
    let problems = parsed.err().unwrap_or_default();
    assert!(
        problems.iter().all(|problem| problem.line > 0),
        "{problems:?}"
    );
    problems
        .iter()
        .map(|problem| format!("{}: {}", problem.field, problem.message))
        .collect()
}

#[test]
fn settings_that_a_source_cannot_use_are_found_without_a_connection() {
    let metric = "rules[0].metrics[0]";
    for (source, query, expected) in [
        (
            "type: prometheus, url: 'http://a'",
            "query: sum(jobs)",
            None,
        ),
        (
            "type: prometheus, url: 'http://a'",
            "query: sum(jobs",
            Some(format!(
                "{metric}.query: the query has a syntax error: unclosed left parenthesis"
            )),
        ),
        ("type: elasticsearch, url: 'http://a'", "index: logs", None),
        (
            "type: elasticsearch, url: 'http://a'",
            "index: logs, measure: avg",
            Some(format!(
                "{metric}.field: expected a text, which `measure: avg` needs"
            )),
        ),
        (
            "type: redis, url: 'redis://a'",
            "key: jobs, measure: list_length",
            None,
        ),
        (
            "type: redis, url: 'redis://a'",
            "key: jobs, measure: stream_lag",
            Some(format!(
                "{metric}.group: expected a text, which `measure: stream_lag` needs"
            )),
        ),
        (
            "type: redis, url: 'redis://a/jobs'",
            "key: jobs, measure: list_length",
            Some("sources.source.url: its path is not the number of a database".to_owned()),
        ),
        (
            "type: http, url: 'http://a'",
            "json_path: '$.jobs['",
            Some(format!(
                "{metric}.json_path: expected a JSONPath such as $.requests"
            )),
        ),
        (
            "type: http, url: 'http://a', headers: {x-team: Zoë}",
            "json_path: $.jobs",
            None,
        ),
        (
            "type: http, url: 'http://a', headers: {a b: c}",
            "json_path: $.jobs",
            Some("sources.source.headers: `a b` is not a valid header".to_owned()),
        ),
        (
            "type: external_scaler, url: 'http://a'",
            "metadata: 7",
            Some(format!(
                "{metric}.metadata: expected a map, found a whole number"
            )),
        ),
    ] {
        assert_eq!(
            find_problems(source, query, None),
            Vec::from_iter(expected),
            "{source} {query}"
        );
    }
}

#[test]
fn a_list_cannot_show_which_pods_are_busy_but_the_rule_applies() {
    let text = "
sources: {jobs: {type: redis, url: 'redis://a'}}
rules:
- name: web
  workload: {kind: Deployment, namespace: shop, name: web}
  replicas: {max: 5}
  metrics: [{strategy: target, source: jobs, key: jobs, measure: list_length, target: 1}]
  busy: {source: jobs, key: pods, measure: MEASURE}
";
    let parse =
        |measure: &str| RuleFile::parse(&text.replace("MEASURE", measure), &catalog()).unwrap();
    assert!(parse("number").warnings.is_empty());
    let file = parse("list_length");
    let warnings: Vec<String> = file.warnings.iter().map(ToString::to_string).collect();
    let expected = "warning: rule/web: rules[0].busy.measure: `measure: list_length` has no value per pod, so all pods \
                    count as working; use another `measure` [contradiction]";
    assert_eq!((warnings, file.rules.len()), (vec![expected.to_owned()], 1));
}

#[test]
fn a_time_limit_above_the_longest_one_gets_a_warning() {
    let find_warnings = |timeout: &str| {
        let text =
            format!("sources: {{jobs: {{type: redis, url: 'redis://a', timeout: {timeout}}}}}");
        let warnings = RuleFile::parse(&text, &catalog()).unwrap().warnings;
        warnings.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert!(find_warnings("60s").is_empty());
    let expected = "warning: source/jobs: sources.jobs.timeout: at most 1m is possible, so this counts as 1m [out_of_range]";
    assert_eq!(find_warnings("2m"), [expected]);
}

#[test]
fn a_tenants_address_is_refused_with_line_and_field() {
    let scope = TenantScope {
        namespace: "shop".to_owned(),
        max_replicas: 5,
        shared_sources: BTreeMap::new(),
    };
    let find = |url: &str, scope| {
        find_problems(&format!("type: http, url: '{url}'"), "json_path: $", scope)
    };
    let expected = "sources.source.url: `127.0.0.1` is a loopback, link-local or metadata address, which sources of tenants may not use";
    assert_eq!(find("http://127.0.0.1:9000", Some(&scope)), [expected]);
    let redis = find_problems(
        "type: redis, url: 'redis://127.0.0.1:6379'",
        "key: jobs, measure: number",
        Some(&scope),
    );
    assert_eq!(redis, [expected]);
    assert!(
        find("http://127.0.0.1:9000", None).is_empty(),
        "an administrator may use it"
    );
}

#[test]
fn a_long_text_of_a_server_is_cut() {
    let text = error::shorten(&"line\n".repeat(1_000));
    assert!(
        text.starts_with("line line") && text.chars().count() <= 401,
        "{text}"
    );
}

#[test]
fn a_quantity_must_fit_the_unit_of_its_metric() {
    let find = |metric: &str| {
        let text = format!(
            "sources: {{pods: {{type: kubernetes}}, lag: {{type: prometheus, url: 'http://a'}}}}
rules:
- name: web
  workload: {{namespace: shop, name: web}}
  replicas: {{max: 5}}
  metrics: [{{strategy: target, {metric}}}]"
        );
        let problems = RuleFile::parse(&text, &catalog())
            .map_or_else(|problems| problems, |file| file.warnings);
        assert!(
            problems.iter().all(|problem| problem.code == "wrong_unit"),
            "{problems:?}"
        );
        problems.first().map(task_model::Problem::is_error)
    };
    for (metric, is_error) in [
        (
            "source: pods, resource: memory, measure: average, target: 2Gi",
            None,
        ),
        (
            "source: pods, resource: cpu, measure: total, target: 400m",
            None,
        ),
        ("source: pods, resource: cpu, target: '80'", None),
        ("source: pods, resource: cpu, target: 400m", Some(true)),
        (
            "source: pods, resource: memory, measure: average, target: 400m",
            Some(true),
        ),
        (
            "source: pods, resource: cpu, measure: average, target: 400Mi",
            Some(true),
        ),
        ("source: lag, query: lag, target: 2k", None),
        ("source: lag, query: lag, target: 5m", Some(false)),
    ] {
        assert_eq!(find(metric), is_error, "{metric}");
    }
}
