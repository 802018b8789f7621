use super::*;

/// Returns a text with the source `metrics` at a host, and a rule of this name for a Deployment.
fn text(file: &str, host: &str, rule: &str, workload: &str) -> RuleText {
    let content = format!(
        "sources: {{metrics: {{type: prometheus, url: 'http://{host}:9090'}}}}
rules:
  - name: {rule}
    workload: {{kind: Deployment, namespace: shop, name: {workload}}}
    replicas: {{min: 2, max: 20}}
    metrics:
      - {{strategy: threshold, source: metrics, query: up, scale_up_above: 80, scale_down_below: 40}}
"
    );
    let (mut text, catalog) = (
        RuleText::new(file.into(), &BTreeMap::new()),
        metric_sources::catalog(),
    );
    text.update(Ok(content.into()), None, &catalog);
    assert!(text.problems.is_empty(), "{:?}", text.problems);
    text
}

#[test]
fn a_rule_for_a_workload_that_another_rule_scales_is_refused_with_its_name() {
    let (own, other) = (
        text("rules.yaml", "a", "gateway", "gateway"),
        text("shop/r/r", "b", "mine", "gateway"),
    );
    let set = RuleSet::merge([(None, &own), (Some("shop"), &other)]);
    assert_eq!(set.rules["gateway"].conflict, None);
    assert_eq!(set.rules["shop/mine"].conflict.as_deref(), Some("gateway"));
}

#[test]
fn tenants_may_use_the_same_names() {
    let (own, shop) = (
        text("rules.yaml", "a", "r", "one"),
        text("shop/r/r", "b", "r", "two"),
    );
    let bank = text("bank/r/r", "c", "r", "three");
    let set = RuleSet::merge([(None, &own), (Some("shop"), &shop), (Some("bank"), &bank)]);
    assert_eq!(
        set.sources.keys().collect::<Vec<_>>(),
        ["bank/metrics", "metrics", "shop/metrics"]
    );
    let source = |rule: &str| {
        set.rules[rule]
            .definition
            .queries()
            .next()
            .expect("a query")
            .source
            .clone()
    };
    assert_eq!(
        ["r", "shop/r", "bank/r"].map(source),
        ["metrics", "shop/metrics", "bank/metrics"]
    );
    assert!(set.problems.is_empty());
}

#[test]
fn a_source_has_one_definition_per_tenant() {
    let (one, two) = (
        text("shop/a/r", "a", "first", "one"),
        text("shop/b/r", "b", "second", "two"),
    );
    let set = RuleSet::merge([(Some("shop"), &one), (Some("shop"), &two)]);
    assert_eq!(set.rules.keys().collect::<Vec<_>>(), ["shop/first"]);
    assert_eq!(set.problems[0].file, "shop/b/r");
}

#[test]
fn a_tenant_has_a_limited_number_of_rules() {
    let texts: Vec<_> = (0..=MAX_TENANT_RULES)
        .map(|number| {
            text(
                &format!("shop/{number}/r"),
                "a",
                &format!("r{number}"),
                &format!("w{number}"),
            )
        })
        .collect();
    let merge = |namespace| RuleSet::merge(texts.iter().map(|text| (namespace, text)));
    let set = merge(Some("shop"));
    assert_eq!((set.rules.len(), set.problems.len()), (MAX_TENANT_RULES, 1));
    assert!(
        set.problems[0].message.contains("at most 300 rules"),
        "{:?}",
        set.problems
    );
    assert_eq!(
        merge(None).rules.len(),
        MAX_TENANT_RULES + 1,
        "the administrator has no limit"
    );
}
