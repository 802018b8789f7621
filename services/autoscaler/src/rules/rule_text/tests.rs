use super::*;

const VALID: &str = "rules:
  - name: gateway
    workload: {kind: Deployment, namespace: shop, name: gateway}
    replicas: {min: 2, max: 20}
    metrics:
      - {strategy: threshold, source: metrics, query: up, scale_up_above: 80, scale_down_below: 40}
sources:
  metrics: {type: prometheus, url: 'http://prometheus:9090'}
";

fn update(text: &mut RuleText, content: &str) -> bool {
    text.update(Ok(content.into()), None, &metric_sources::catalog())
}

fn names(text: &RuleText) -> Vec<&str> {
    text.rules()
        .iter()
        .flat_map(|file| &file.rules)
        .map(|rule| rule.name.as_str())
        .collect()
}

#[test]
fn a_broken_file_leaves_the_last_good_rules_in_force() {
    let mut text = RuleText::new("rules.yaml".into(), &BTreeMap::new());
    assert!(update(&mut text, VALID));
    assert!(!update(&mut text, VALID));
    assert!(update(&mut text, "rules: [{name: other}]"));
    assert_eq!(names(&text), ["gateway"]);
    assert!(
        !text.problems.is_empty()
            && text
                .problems
                .iter()
                .all(|problem| problem.file == "rules.yaml")
    );
    assert!(update(&mut text, VALID));
    assert!(text.problems.is_empty());
}

#[test]
fn a_file_that_is_broken_at_the_start_has_the_rules_that_an_earlier_leader_stored() {
    let stored = BTreeMap::from([("rules.yaml".to_owned(), VALID.to_owned())]);
    let mut text = RuleText::new("rules.yaml".into(), &stored);
    assert!(update(&mut text, "rules: ["));
    assert_eq!(names(&text), ["gateway"]);
    assert_eq!(text.valid_text(), Some(VALID));
}

#[test]
fn a_file_that_was_never_valid_has_its_sound_rules_in_force() {
    let worker = "rules:
  - name: worker
    workload: {kind: Deployment, namespace: shop, name: worker}
    replicas: {min: 2, max: 5}
    metrics: [{strategy: target, source: jobs, key: jobs, measure: list_length, target: 1}]
";
    let source = "sources:\n  jobs: {type: redis, url: 'redis://jobs/wrong'}\n";
    let broken = VALID
        .replace("rules:\n", worker)
        .replace("sources:\n", source);
    let mut text = RuleText::new("rules.yaml".into(), &BTreeMap::new());
    assert!(update(&mut text, &broken));
    assert_eq!((names(&text), text.valid_text()), (vec!["gateway"], None));
    let objects: Vec<_> = text
        .problems
        .iter()
        .map(|problem| problem.object.as_str())
        .collect();
    assert_eq!(objects, ["rule/worker", "source/jobs"]);
    assert!(update(&mut text, &broken.replace("/wrong", "/1")));
    assert_eq!(
        (names(&text), text.problems.len()),
        (vec!["worker", "gateway"], 0)
    );
    assert!(update(&mut text, &broken));
    assert_eq!(
        names(&text),
        ["worker", "gateway"],
        "now there are last valid rules"
    );
}

#[test]
fn a_rule_that_worked_stays_in_force_if_a_new_version_refuses_its_query() {
    let refused = VALID.replace("query: up", "query: up(");
    let mut text = RuleText::new(
        "rules.yaml".into(),
        &BTreeMap::from([("rules.yaml".to_owned(), refused.clone())]),
    );
    assert!(update(&mut text, &refused));
    assert_eq!((names(&text), text.problems.len()), (vec!["gateway"], 1));
}

#[test]
fn only_the_first_queries_of_a_tenant_are_checked() {
    let metric = format!(
        "{{strategy: target, source: metrics, query: 'up{}(', target: 1}}",
        " ".repeat(1_000)
    );
    let rule = |number| {
        let workload = format!("{{kind: Deployment, namespace: shop, name: web-{number}}}");
        format!(
            "  - {{name: web-{number}, workload: {workload}, replicas: {{min: 1, max: 5}}, metrics: [{metric}]}}\n"
        )
    };
    let rules = VALID.replace(
        "rules:\n",
        &format!("rules:\n{}", (0..100).map(rule).collect::<String>()),
    );
    let scope = TenantScope {
        namespace: "shop".into(),
        max_replicas: 20,
        shared_sources: BTreeMap::new(),
    };
    let count_problems = |scope| {
        let mut text = RuleText::new("rules.yaml".into(), &BTreeMap::new());
        text.update(Ok(rules.clone().into()), scope, &metric_sources::catalog());
        text.problems.len()
    };
    assert_eq!(
        (count_problems(None), count_problems(Some(&scope))),
        (100, 65)
    );
}

#[test]
fn the_rules_of_a_tenant_that_a_lower_limit_allows_stay_in_force() {
    let small = "rules:
  - name: small
    workload: {name: small}
    replicas: {max: 5}
    metrics: [{strategy: target, source: metrics, query: up, target: 1}]
";
    let both = VALID.replace("rules:\n", small);
    let (mut text, catalog) = (
        RuleText::new("shop/scaling/rules.yaml".into(), &BTreeMap::new()),
        metric_sources::catalog(),
    );
    let mut names_within = |max_replicas| {
        let scope = TenantScope {
            namespace: "shop".into(),
            max_replicas,
            shared_sources: BTreeMap::new(),
        };
        text.update(Ok(both.clone().into()), Some(&scope), &catalog);
        names(&text).join(", ")
    };
    assert_eq!(
        (names_within(20), names_within(10)),
        ("small, gateway".to_owned(), "small".to_owned())
    );
}
