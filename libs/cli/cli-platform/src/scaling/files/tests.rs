use cli_base::options::{ColorWhen, OutputFormat};
use testkit::Folder;

use super::*;
use crate::check::format_verdict;

const RULES: &str = "
sources:
  numbers: {type: http, url: 'http://numbers', headers: {Authorization: Bearer secret}}
rules:
  - name: web
    workload: {kind: Deployment, namespace: default, name: web}
    replicas: {min: 1, max: 10}
    metrics: [{strategy: target, source: numbers, json_path: $.requests, per_replica: true, target: 50}]
";

/// Returns the problems of a file with these rules, and the last line of the output.
fn check_text(rules: &str) -> (Vec<Problem>, String) {
    let folder = Folder::new("rules");
    let file = folder.write("rules.yaml", rules);
    let sources = Sources::read(slice::from_ref(&file), false).expect("a readable file");
    let (problems, rules) = check_files(&sources, None);
    assert!(
        problems
            .iter()
            .all(|problem| problem.file == file.display().to_string()),
        "{problems:?}"
    );
    let ui = Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Never);
    let verdict = format_verdict(&problems, "1 file", &describe_rules(rules), &ui);
    (problems, verdict)
}

#[test]
fn a_file_with_a_warning_is_valid_and_the_warning_is_shown() {
    let (problems, verdict) = check_text(RULES);
    assert_eq!(
        problems
            .iter()
            .map(|problem| problem.code.as_str())
            .collect::<Vec<_>>(),
        ["credential_in_file"]
    );
    assert_eq!(verdict, "ok: 1 file, 1 rule; 0 errors, 1 warning");
    let (_, verdict) = check_text(&RULES.replace("min: 1", "min: 11"));
    assert_eq!(verdict, "refused: 1 file; 1 error, 1 warning");
    let (problems, verdict) =
        check_text(&RULES.replace("Authorization: Bearer secret", "X-Scope: shop"));
    assert_eq!((problems, verdict.as_str()), (vec![], "ok: 1 file, 1 rule"));
}

#[test]
fn every_wrong_promql_query_is_shown_with_its_rule_line_and_field() {
    let rules = "
sources: {metrics: {type: prometheus, url: 'http://metrics'}}
rules:
  - name: web
    workload: {kind: Deployment, namespace: default, name: web}
    replicas: {min: 1, max: 10}
    metrics:
      - {strategy: target, source: metrics, query: 'sum(rate(requests[1m])', target: 50}
      - {strategy: backlog, source: metrics, query: sum(jobs), empty_within: 2m, processed: {query: 'rate(jobs[1m]'}}
    busy: {source: metrics, query: 'jobs{app=web}'}
";
    let (problems, verdict) = check_text(rules);
    let shown: Vec<_> = problems
        .iter()
        .map(|one| (one.line, one.object.as_str(), one.field.as_str()))
        .collect();
    let expected = [
        (8, "rule/web", "rules[0].metrics[0].query"),
        (9, "rule/web", "rules[0].metrics[1].processed.query"),
        (10, "rule/web", "rules[0].busy.query"),
    ];
    assert_eq!(
        (shown, verdict.as_str()),
        (expected.to_vec(), "refused: 1 file; 3 errors")
    );
}

#[test]
fn a_function_that_only_some_servers_know_causes_a_warning() {
    let rules = "
sources: {metrics: {type: prometheus, url: 'http://metrics'}}
rules:
  - name: web
    workload: {kind: Deployment, namespace: default, name: web}
    replicas: {min: 1, max: 10}
    metrics: [{strategy: target, source: metrics, query: 'sum(xrate(requests[1m]))', target: 50}]
";
    let (problems, verdict) = check_text(rules);
    assert_eq!(verdict, "ok: 1 file, 1 rule; 0 errors, 1 warning");
    assert!(
        problems[0]
            .message
            .ends_with("unknown function with name 'xrate'"),
        "{problems:?}"
    );
}

#[test]
fn problems_of_a_config_map_have_their_place_in_the_manifest() {
    let manifest = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: scaling, namespace: shop, labels: {marea.dev/scaling-rules: 'true'}}
data:
  rules.yaml: |
    sources: {numbers: {type: http, url: 'http://numbers'}}
    rules:
      - name: web
        workload: {name: web}
        replicas: {min: 1, max: 10}
        metrics: [{strategy: target, source: numbers, json_path: $.requests, per_replica: true, target: 50}]
";
    assert_eq!(
        check_text(manifest),
        (vec![], "ok: 1 file, 1 rule".to_owned())
    );
    let places = |manifest: &str| {
        let (problems, _) = check_text(manifest);
        problems
            .iter()
            .map(|problem| (problem.line, problem.column))
            .collect::<Vec<_>>()
    };
    assert_eq!(places(&manifest.replace("min: 1,", "min: 11,")), [(15, 25)]);
    let quoted =
        manifest.split_once(" |").expect("a block").0.to_owned() + " \"rules:\\n  - name: 7\"\n";
    let found = places(&quoted);
    assert!(
        !found.is_empty() && found.iter().all(|place| *place == (10, 15)),
        "{found:?}"
    );
}

#[test]
fn a_valid_file_without_rules_is_reported_as_such() {
    for text in [
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: scaling}\n",
        "rules: []\n",
    ] {
        let (problems, verdict) = check_text(text);
        assert!(
            problems.is_empty() && verdict.starts_with("ok: 1 file, no scaling rules "),
            "{problems:?} {verdict}"
        );
    }
}

#[test]
fn the_sample_rule_is_valid() {
    let sample = include_str!("../../../../../../docs/samples/scaling.yaml");
    assert_eq!(
        check_text(sample),
        (vec![], "ok: 1 file, 1 rule".to_owned())
    );
    let (problems, _) = check_text(&sample.replace(
        "name: worker-scaling",
        "name: worker-scaling\n  namespace: shop",
    ));
    assert_eq!(
        problems
            .iter()
            .map(|problem| problem.code.as_str())
            .collect::<Vec<_>>(),
        ["unknown_source"]
    );
}

#[test]
fn only_the_rules_of_a_tenant_may_contain_the_id_of_their_task() {
    let content = "
sources:
  marea-$(TASK_ID): {type: http, url: {secret: {name: marea-$(TASK_ID)-services, key: URL}}}
rules:
  - name: web
    workload: {name: web}
    replicas: {min: 1, max: 10}
    metrics: [{strategy: target, source: marea-$(TASK_ID), json_path: $.requests, per_replica: true, target: 50}]
";
    let file = SourceFile {
        name: "rules.yaml".to_owned(),
        content: content.to_owned(),
    };
    let scope = TenantScope::new("demo", 10, []);
    assert_eq!(
        parse_file(&file, Some(&scope))
            .expect("valid rules")
            .rules
            .len(),
        1
    );
    let problems =
        parse_file(&file, None).expect_err("nothing replaces the text in an administrator's file");
    assert!(
        problems.iter().any(|problem| problem.code == "not_a_name"),
        "{problems:?}"
    );
}

#[test]
fn rules_that_the_autoscaler_would_not_find_are_reported() {
    let manifest = "apiVersion: v1
kind: ConfigMap
metadata: {name: scaling, labels: {marea.dev/scaling-rules: 'true'}}
data: {rules.yaml: 'rules: []'}
";
    assert_eq!(check_text(manifest).0, []);
    for (right, wrong, line, is_error) in [
        ("ConfigMap", "Configmap", 2, true),
        ("ConfigMap", "Secret", 2, true),
        ("v1", "apps/v1", 1, true),
        ("labels", "annotations", 3, true),
        ("scaling-rules", "scaling-rule", 3, true),
        ("'rules: []'", "{rules: []}", 4, true),
        ("\ndata", "\ndate", 3, false),
    ] {
        let (problems, _) = check_text(&manifest.replace(right, wrong));
        let found: Vec<_> = problems
            .iter()
            .map(|one| (one.code.as_str(), one.line, one.is_error()))
            .collect();
        assert_eq!(found, [("unread_rules", line, is_error)], "{wrong}");
    }
}
