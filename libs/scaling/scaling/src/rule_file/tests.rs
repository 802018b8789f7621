use std::{collections::BTreeMap, time::Duration};

use super::*;
use crate::{BusyPolicy, CredentialRef, Mode, StepSize, tests::support::*};

const METRIC: &str = "  metrics: [{strategy: target, source: metrics, query: load, target: 10, per_replica: true}]\n";

/// Returns the problems as `line object field: message`.
fn problems(text: &str) -> Vec<String> {
    summarize_problems(RuleFile::parse(text, &catalog()))
}

fn summarize_problems(parsed: Result<RuleFile, Vec<Problem>>) -> Vec<String> {
    let problems = parsed.expect_err("the file is broken");
    problems
        .iter()
        .map(|p| format!("{} {} {}: {}", p.line, p.object, p.field, p.message))
        .collect()
}

#[test]
fn the_example_of_the_documentation_is_valid() {
    let text = r#"
sources:
  metrics: {type: prometheus, url: "http://prometheus:9090"}
  logs:    {type: prometheus, url: "https://logs:9200", username: reader, password: {env: LOGS_PASSWORD}}
rules:
  - name: gateway
    workload: {kind: Deployment, namespace: shop, name: gateway}
    mode: active
    replicas: {min: 2, max: 20}
    check_every: 15s
    metrics:
      - {strategy: threshold, source: metrics, query: 'sum(rate(http_requests_total{app="gateway"}[1m]))',
         per_replica: true, scale_up_above: 80, scale_down_below: 40, step: 2}
    scale_up:   {wait: 60s, at_most: 100%}
    scale_down: {wait: 2m, at_most: 2}
    schedule:
      - {days: mon-fri, from: "08:00", to: "20:00", time_zone: Europe/Madrid, min: 6, max: 40}
    busy: {source: metrics, query: 'jobs_in_progress{app="gateway"}', pod_label: pod, policy: wait, wait_at_most: 1h}
    when_missing: {hold_for: 10m, then_replicas: 6}
"#;
    let file = RuleFile::parse(text, &catalog()).unwrap_or_else(|problems| panic!("{problems:#?}"));
    let rule = &file.rules[0];
    assert_eq!(
        (rule.name.as_str(), rule.mode, rule.check_every),
        ("gateway", Mode::Active, Duration::from_secs(15))
    );
    assert_eq!(rule.workload.to_string(), "Deployment shop/gateway");
    assert_eq!(rule.scale_up.at_most, Some(StepSize::Percent(100)));
    assert_eq!(rule.scale_down.at_most, Some(StepSize::Count(2)));
    assert_eq!(
        rule.schedule[0].to_string(),
        "mon–fri 08:00–20:00 Europe/Madrid"
    );
    assert_eq!(
        rule.busy.as_ref().map(|busy| busy.policy),
        Some(BusyPolicy::Wait)
    );
    assert_eq!(
        file.sources[1].credentials["password"],
        CredentialRef::Env("LOGS_PASSWORD".into())
    );
    assert_eq!(
        rule.queries().next().map(ToString::to_string).as_deref(),
        Some("metrics: sum(rate(http_requests_total{app=\"gateway\"}[1m]))")
    );
}

#[test]
fn every_problem_names_its_rule_line_and_field() {
    let text = file(
        "  replica: 3\n  metrics:\n  - {strategy: threshold, source: metrics, query: a, scale_up_above: 40, scale_down_below: 80}\n  \
         - {strategy: treshold, source: metric, query: a}\n  - {strategy: target, source: metrics, target: 1, per_replicas: true}\n  schedule:\n  \
         - {days: mon-fri, from: '08:00', to: '20:00', time_zone: Europe/Madird, min: 6}\n  \
         - {from: '25:00', time_zone: UTC, min: 30}\n",
    );
    let expected = [
        "8 rule/gateway rules[0].replica: `replica` is not a setting here; did you mean `replicas`?",
        "10 rule/gateway rules[0].metrics[0].scale_down_below: expected a number below `scale_up_above`",
        "11 rule/gateway rules[0].metrics[1].strategy: expected threshold, target, backlog or forecast",
        "11 rule/gateway rules[0].metrics[1].source: there is no source `metric`; did you mean `metrics`?",
        "12 rule/gateway rules[0].metrics[2].query: expected a text",
        "12 rule/gateway rules[0].metrics[2].per_replicas: `per_replicas` is not a setting here; did you mean `per_replica`?",
        "14 rule/gateway rules[0].schedule[0].time_zone: unknown time zone `Europe/Madird`: did you mean `Europe/Madrid`?",
        "15 rule/gateway rules[0].schedule[1].from: expected a time from \"00:00\" to \"24:00\"",
    ];
    assert_eq!(problems(&text), expected);
}

#[test]
fn contradicting_limits_are_refused() {
    let text = file(METRIC).replace("min: 2, max: 20", "min: 21, max: 20");
    assert_eq!(
        problems(&text),
        ["7 rule/gateway rules[0].replicas.min: the minimum 21 is above the maximum 20"]
    );
    let text = file(METRIC).replace("max: 20", "max: 20, min_when_active: 21");
    let expected = "7 rule/gateway rules[0].replicas.min_when_active: expected a number from 2 to 20, the other limits";
    assert_eq!(problems(&text), [expected]);
    let window = "  schedule: [{from: '08:00', to: '09:00', time_zone: UTC, min: 25}]\n";
    let expected = "9 rule/gateway rules[0].schedule[0].min: in this window, the minimum 25 is above the maximum 20";
    assert_eq!(problems(&file(&format!("{METRIC}{window}"))), [expected]);
}

#[test]
fn one_wrong_limit_is_reported_once() {
    let more = "  when_missing: {hold_for: 10m, then_replicas: 6}\n  schedule: [{time_zone: UTC, max: 5}]\n";
    let text = file(&format!("{METRIC}{more}")).replace("min: 2, max: 20", "min: 21, max: 20");
    assert_eq!(
        problems(&text),
        ["7 rule/gateway rules[0].replicas.min: the minimum 21 is above the maximum 20"]
    );
}

#[test]
fn numbers_without_a_unit_are_refused_with_the_missing_unit() {
    let metric = METRIC.replace("target: 10,", "target: 10, tolerance: 10,");
    let text = file(&format!(
        "{metric}  check_every: 15\n  scale_up: {{wait: 0}}\n  scale_down: {{wait: 300}}\n"
    ));
    let expected = [
        "8 rule/gateway rules[0].metrics[0].tolerance: expected a percentage from 1% to 100%",
        "9 rule/gateway rules[0].check_every: expected a length of time with its unit, for example 15s",
        "11 rule/gateway rules[0].scale_down.wait: expected a length of time with its unit, for example 300s",
    ];
    assert_eq!(problems(&text), expected);
}

#[test]
fn a_replica_that_needs_more_than_a_day_to_start_gets_a_warning() {
    let warnings = |start_up| {
        let rule = file(&METRIC.replace("target,", &format!("forecast, start_up: {start_up},")));
        RuleFile::parse(&rule, &catalog()).expect("usable").warnings
    };
    assert_eq!(warnings("24h"), []);
    let expected =
        "8 rule/gateway rules[0].metrics[0].start_up: at most 1d is possible, so this counts as 1d";
    assert_eq!(summarize_problems(Err(warnings("25h"))), [expected]);
}

#[test]
fn a_window_from_the_end_of_a_day_starts_on_the_next_one() {
    let window = |days| {
        let schedule = format!(
            "  schedule: [{{days: {days}, from: '24:00', to: '06:00', time_zone: UTC, max: 4}}]\n"
        );
        parse_rule(&format!("{METRIC}{schedule}")).schedule[0].to_string()
    };
    let expected = [
        "tue 00:00–06:00 UTC",
        "mon, sat 00:00–06:00 UTC",
        "mon–sun 00:00–06:00 UTC",
    ];
    assert_eq!(["mon", "[fri, sun]", "mon-sun"].map(window), expected);
}

#[test]
fn a_window_without_days_never_opens_and_gets_a_warning() {
    let schedule = "  schedule: [{days: [], time_zone: UTC, max: 4}]\n";
    let parsed =
        RuleFile::parse(&file(&format!("{METRIC}{schedule}")), &catalog()).expect("usable");
    assert_eq!(parsed.rules[0].schedule[0].days, [false; 7]);
    let expected = "9 rule/gateway rules[0].schedule[0].days: without a day, this window never opens; leave out `days` to choose every day";
    assert_eq!(summarize_problems(Err(parsed.warnings)), [expected]);
}

#[test]
fn overlapping_windows_are_refused() {
    let windows = "  schedule:\n  - {days: 'mon, wed-fri', from: '08:00', to: '20:00', time_zone: UTC, min: 6}\n  \
                   - {days: [tue, wed], from: '18:00', to: '02:00', time_zone: UTC, max: 10}\n";
    let expected = "11 rule/gateway rules[0].schedule[1]: overlaps with the window mon, wed, thu, fri 08:00–20:00 UTC";
    assert_eq!(problems(&file(&format!("{METRIC}{windows}"))), [expected]);
}

#[test]
fn a_metric_that_prevents_all_steps_down_is_warned_about() {
    let metric =
        "  metrics: [{strategy: threshold, source: metrics, query: load, scale_up_above: 80}]\n";
    let warnings = RuleFile::parse(&file(metric), &catalog())
        .expect("usable")
        .warnings;
    let found: Vec<_> = warnings
        .iter()
        .map(|one| (one.line, one.field.as_str(), one.is_error()))
        .collect();
    assert_eq!(found, [(8, "rules[0].metrics[0]", false)]);
}

#[test]
fn two_rules_cannot_scale_the_same_workload() {
    let second = |mode| {
        let rule = file(METRIC)
            .split_once("rules:\n")
            .expect("rules")
            .1
            .replace("name: gateway\n", "name: other\n");
        format!("{}{rule}  mode: {mode}\n", file(METRIC))
    };
    let message = "9 rule/other rules[1]: the rule `gateway` already scales Deployment shop/gateway; set `mode: observe` in one of them";
    assert_eq!(problems(&second("active")), [message]);
    assert_eq!(
        RuleFile::parse(&second("observe"), &catalog())
            .expect("sound")
            .rules
            .len(),
        2
    );
}

#[test]
fn a_minimum_of_zero_needs_a_metric_that_exists_without_pods() {
    let usage = "  metrics: [{strategy: target, source: usage, resource: cpu, target: 70}]\n";
    let text = file(usage).replace("min: 2", "min: 0");
    assert!(
        problems(&text)[0]
            .contains("rules[0].replicas: a minimum of 0 needs a metric that exists without pods")
    );
    let text = file(&format!(
        "{usage}  schedule: [{{time_zone: UTC, min: 0}}]\n"
    ));
    let warnings = RuleFile::parse(&text, &catalog()).expect("usable").warnings;
    assert_eq!(
        warnings
            .iter()
            .map(|warning| warning.code.as_str())
            .collect::<Vec<_>>(),
        ["switches_off"]
    );
    assert!(RuleFile::parse(&file(METRIC).replace("min: 2", "min: 0"), &catalog()).is_ok());
}

#[test]
fn credentials_in_the_file_are_refused() {
    for (url, problem) in [
        (
            "'http://a', password: hunter2",
            "expected a reference to the credential",
        ),
        ("'http://me:hunter2@a'", "expected a URL without a password"),
        (
            "'htp://me:hunter2@a'",
            "expected a URL such as http://host:1234",
        ),
    ] {
        let found = problems(&file(METRIC).replace("'http://prometheus:9090'", url));
        assert!(
            found[0].contains(problem) && !found[0].contains("hunter2"),
            "{found:?}"
        );
    }
}

#[test]
fn a_url_can_be_in_a_secret() {
    let parse = |reference: &str, scope: &TenantScope| {
        let text = file(METRIC).replace("'http://prometheus:9090'", reference);
        RuleFile::parse_in_scope(&text, &catalog(), Some(scope))
    };
    let scope = TenantScope {
        namespace: "shop".into(),
        max_replicas: 50,
        shared_sources: BTreeMap::new(),
    };
    let source = parse("{secret: {name: services, key: URL}}", &scope)
        .expect("sound")
        .sources
        .remove(0);
    let secret = CredentialRef::Secret {
        namespace: Some("shop".into()),
        name: "services".into(),
        key: "URL".into(),
    };
    assert_eq!(
        (source.settings.get("url"), &source.credentials["url"]),
        (None, &secret)
    );
    for (reference, problem) in [
        (
            "{secret: {namespace: bank, name: services, key: URL}}",
            "only the namespace `shop` is allowed here",
        ),
        ("{env: URL}", "only `secret` is allowed here"),
    ] {
        let problems = summarize_problems(parse(reference, &scope));
        assert!(problems[0].contains(problem), "{problems:?}");
    }
}

#[test]
fn a_credential_among_the_headers_is_refused_for_tenants_and_warned_about_elsewhere() {
    let headers = "'http://a', headers: {X-Scope-OrgID: shop, authorization: Bearer hunter2}";
    let text = file(METRIC).replace("'http://prometheus:9090'", headers);
    let warnings = RuleFile::parse(&text, &catalog()).expect("usable").warnings;
    assert_eq!(
        (warnings.len(), warnings[0].field.as_str()),
        (1, "sources.metrics.headers.authorization")
    );
    assert!(
        !warnings[0].is_error() && !warnings[0].message.contains("hunter2"),
        "{warnings:?}"
    );
    let scope = TenantScope {
        namespace: "shop".into(),
        max_replicas: 50,
        shared_sources: BTreeMap::new(),
    };
    let problems = RuleFile::parse_in_scope(&text, &catalog(), Some(&scope)).expect_err("refused");
    assert!(
        problems[0].is_error() && problems[0].code == "credential_in_file",
        "{problems:?}"
    );
}

#[test]
fn the_value_of_a_header_is_a_text() {
    let text = file(METRIC).replace(
        "'http://prometheus:9090'",
        "'http://a', headers: {X-Scope-OrgID: 7}",
    );
    let expected = "2 source/metrics sources.metrics.headers.X-Scope-OrgID: expected a text, found a whole number; quote it";
    assert_eq!(problems(&text), [expected]);
}

#[test]
fn a_tenant_scales_only_its_own_namespace_within_its_limits() {
    let shared_sources = BTreeMap::from([("shared".to_owned(), "prometheus".to_owned())]);
    let scope = TenantScope {
        namespace: "shop".into(),
        max_replicas: 10,
        shared_sources,
    };
    let parse = |text: &str| RuleFile::parse_in_scope(text, &catalog(), Some(&scope));
    let own = "rules:\n- name: a\n  workload: {name: web}\n  replicas: {max: 10}\n  metrics: [{strategy: target, source: shared, query: a, target: 1}]\n";
    assert_eq!(
        parse(own).expect("sound").rules[0].workload.namespace,
        "shop"
    );
    let text = own
        .replace("name: web", "name: web, namespace: other")
        .replace("max: 10", "max: 11");
    let text = format!(
        "sources:\n  a: {{type: prometheus, url: 'http://a', password: {{file: /etc/passwd}}}}\n{text}"
    );
    let expected = [
        "2 source/a sources.a.password.file: only `secret` is allowed here, because `env` and `file` belong to the autoscaler",
        "5 rule/a rules[0].workload.namespace: only the namespace `shop` is allowed here",
        "6 rule/a rules[0].replicas.max: expected at most 10, the tenant's limit",
    ];
    assert_eq!(summarize_problems(parse(&text)), expected);
}

#[test]
fn an_administrator_shares_a_source_with_tenants() {
    let text = file(METRIC).replace(
        "'http://prometheus:9090'",
        "'http://a', share_with: [shop, games]",
    );
    let sources = RuleFile::parse(&text, &catalog()).expect("sound").sources;
    assert_eq!(sources[0].shared_with, ["shop", "games"]);
    let scope = TenantScope {
        namespace: "shop".into(),
        max_replicas: 50,
        shared_sources: BTreeMap::new(),
    };
    let problems = summarize_problems(RuleFile::parse_in_scope(&text, &catalog(), Some(&scope)));
    assert!(
        problems[0].contains("`share_with` is not a setting here"),
        "{problems:?}"
    );
}

#[test]
fn an_empty_or_broken_file_is_refused() {
    assert_eq!(
        problems(""),
        ["0  rules: expected `rules:`; the file is empty"]
    );
    assert_eq!(problems("rules: [").len(), 1);
    assert_eq!(problems("- a"), ["1  : expected a map, found a list"]);
    assert!(
        RuleFile::parse("rules: []", &catalog())
            .expect("no rules")
            .rules
            .is_empty()
    );
}

#[test]
fn the_sound_rules_of_a_file_with_errors_can_be_used() {
    let rule = |name, max, source| {
        let metric = METRIC.replace("source: metrics", &format!("source: {source}"));
        let workload = format!("{{kind: Deployment, namespace: shop, name: {name}}}");
        format!(
            "- name: {name}\n  workload: {workload}\n  replicas: {{min: 2, max: {max}}}\n{metric}"
        )
    };
    let text = file(METRIC).replace(
        "rules:\n",
        "  old: {type: prometheus, url: 'htp://a'}\nrules:\n",
    ) + &rule("other", 5, "old")
        + &rule("wrong", 1, "metrics");
    let parsed = RuleFile::parse_sound_parts(&text, &catalog(), None).expect("a rule file");
    assert_eq!(
        parsed
            .rules
            .iter()
            .map(|rule| rule.name.as_str())
            .collect::<Vec<_>>(),
        ["gateway"]
    );
    assert_eq!(
        parsed
            .sources
            .iter()
            .map(|one| one.name.as_str())
            .collect::<Vec<_>>(),
        ["metrics", "usage"]
    );
    let source = "4 source/old sources.old.url: expected a URL such as http://host:1234";
    let user = "13 rule/other rules[1].metrics[0].source: the source `old` has a problem, so this rule is not applied";
    let limits = "16 rule/wrong rules[2].replicas.min: the minimum 2 is above the maximum 1";
    assert_eq!(
        summarize_problems(Err(parsed.warnings)),
        [source, user, limits]
    );
    assert_eq!(
        problems(&text),
        [source, limits],
        "one mistake is reported once"
    );
    assert!(RuleFile::parse_sound_parts("rules: [", &catalog(), None).is_err());
}

#[test]
fn joined_files_are_read_as_one() {
    let (sources, rules) = file(METRIC)
        .split_once("rules:")
        .map(|(a, b)| (a.to_owned(), b.to_owned()))
        .expect("rules");
    let file =
        RuleFile::parse(&format!("rules:{rules}---\r\n{sources}"), &catalog()).expect("sound");
    assert_eq!((file.sources.len(), file.rules.len()), (2, 1));
}

#[test]
fn strategies_and_sources_have_no_keys_in_common() {
    for strategy in catalog().strategies {
        let keys: Vec<_> = strategy.keys.iter().chain(strategy.queries).collect();
        assert!(
            catalog()
                .sources
                .iter()
                .flat_map(|source| source.query_keys)
                .all(|key| !keys.contains(&&key.name))
        );
    }
}

#[test]
fn days_times_and_durations_can_be_written_in_the_usual_ways() {
    let more = "  scale_down: {wait: 1h30m}\n  schedule:\n  - days: Monday-Friday\n    from: 6:30\n    to: '9:05'\n    \
                time_zone: UTC\n    min: 4\n";
    let rule = parse_rule(&format!("{METRIC}{more}"));
    assert_eq!(rule.schedule[0].to_string(), "mon–fri 06:30–09:05 UTC");
    assert_eq!(rule.scale_down.wait, Duration::from_secs(5_400));
    for (right, wrong) in [
        ("6:30", "6:3"),
        ("Monday", "Mo"),
        ("Friday", "Fridge"),
        ("1h30m", "1h30"),
    ] {
        assert_eq!(
            problems(&file(&format!("{METRIC}{}", more.replace(right, wrong)))).len(),
            1,
            "{wrong}"
        );
    }
}

#[test]
fn a_rule_needs_metrics_or_a_window() {
    let expected = "5 rule/gateway rules[0].metrics: expected a list of metrics, or a `schedule`";
    assert_eq!(problems(&file("")), [expected]);
    assert_eq!(problems(&file("  schedule: []\n")), [expected]);
}

#[test]
fn a_text_that_is_no_quantity_is_refused_with_examples() {
    for text in ["512MB", "'NaN'", "70%"] {
        let found = problems(&file(&METRIC.replace("10", text)));
        assert!(
            found[0].contains("target: expected a number such as 70, or a quantity such as 512Mi"),
            "{found:?}"
        );
    }
}
