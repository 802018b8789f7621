//! Examples in the documentation and the manifests: they are valid, and the shown code is the tested one.

use std::{collections::BTreeMap, fs, sync::Arc};

use jiff::{Timestamp, tz::TimeZone};
use metric_sources::{Connections, SourceOwner, Sources, catalog};
use scaling::{Catalog, Measurement, Query, RuleFile, TenantScope};

use crate::planned_load::PLANNED_LOAD;

/// Sources that excerpts refer to.
const SOURCES: &str = "
sources:
  metrics: {type: prometheus, url: 'http://prometheus:9090'}
  broker: {type: rabbitmq, url: 'http://broker:15672'}
  cluster: {type: kubernetes}
---
";

/// Keys of rules, each with the value that an excerpt without it gets.
const RULE: [(&str, &str); 4] = [
    ("name", "example"),
    ("workload", "{namespace: shop, name: gateway}"),
    ("replicas", "{min: 1, max: 50}"),
    (
        "metrics",
        "[{strategy: target, source: metrics, query: load, target: 1}]",
    ),
];

fn read(path: &str) -> String {
    fs::read_to_string(testkit::workspace().join(path)).unwrap()
}

/// Returns the YAML blocks of a page, without manifests and patches for Kubernetes.
fn read_examples(page: &str) -> Vec<String> {
    let text = read(page).replace("$(TASK_ID)", "1");
    let blocks = text
        .split("\n```yaml\n")
        .skip(1)
        .map(|rest| rest.split("\n```").next().unwrap().to_owned());
    let is_manifest = |block: &String| {
        ["apiVersion:", "configMapGenerator:", "patches:", "spec:"]
            .iter()
            .any(|start| block.starts_with(start))
    };
    blocks.filter(|block| !is_manifest(block)).collect()
}

/// Completes an excerpt to a rule file.
fn complete(excerpt: &str) -> String {
    let has = |key: &str| {
        excerpt
            .lines()
            .any(|line| line.starts_with(&format!("{key}:")))
    };
    if has("sources") {
        return excerpt.to_owned();
    }
    if has("rules") {
        return format!("{SOURCES}{excerpt}");
    }
    let missing = RULE
        .iter()
        .filter(|(key, _)| !has(key))
        .map(|(key, value)| format!("{key}: {value}"));
    let lines: Vec<String> = missing.chain(excerpt.lines().map(str::to_owned)).collect();
    format!("{SOURCES}rules:\n- {}\n", lines.join("\n  "))
}

fn assert_valid(text: &str, place: &str) -> RuleFile {
    RuleFile::parse(text, &catalog())
        .unwrap_or_else(|problems| panic!("{place}: {problems:#?}\n{text}"))
}

#[test]
fn every_rule_of_the_manual_is_valid() {
    let mut count = 0;
    for page in ["docs/scaling/autoscaling.md", "docs/scaling/rules.md"] {
        for example in read_examples(page) {
            count += 1;
            if example.starts_with("# Rules of the tenant") {
                let shared_sources =
                    BTreeMap::from([("metrics-of-demo".to_owned(), "prometheus".to_owned())]);
                let scope = TenantScope {
                    namespace: "demo".to_owned(),
                    max_replicas: 50,
                    shared_sources,
                };
                RuleFile::parse_in_scope(&example, &catalog(), Some(&scope)).unwrap();
            } else {
                assert_valid(&complete(&example), page);
            }
        }
    }
    assert!(count >= 8, "{count} examples");
}

#[test]
fn the_first_rule_of_the_guide_is_valid() {
    let guide = read("docs/scaling/autoscaling.md");
    let (_, rest) = guide
        .split_once("/tmp/scaling/rules.yaml <<'YAML'\n")
        .unwrap();
    let (rules, _) = rest.split_once("   YAML\n").unwrap();
    assert_eq!(assert_valid(rules, "the first rule").rules.len(), 1);
}

#[test]
fn the_rule_files_of_the_manifests_are_valid_with_and_without_their_example() {
    for path in ["k8s/base/scaling-rules.yaml", "docker/scaling/rules.yaml"] {
        let text = read(path);
        assert_eq!(assert_valid(&text, path).rules.len(), 0);
        // The example follows the first empty comment.
        let (active, example) = text.split_once("\n#\n").unwrap();
        let example: Vec<&str> = example
            .lines()
            .map(|line| line.strip_prefix("# ").unwrap())
            .collect();
        let text = format!(
            "{}\n{}\n",
            active.replace("\nrules: []\n", "\n"),
            example.join("\n")
        );
        assert_eq!(assert_valid(&text, path).rules.len(), 1);
    }
}

#[test]
fn the_guides_show_the_code_that_the_tests_compile() {
    for (guide, code) in [
        (
            "docs/scaling/extend.md",
            "libs/scaling/scaling/tests/it/slots.rs",
        ),
        (
            "docs/scaling/extend.md",
            "services/autoscaler/tests/it/planned_load.rs",
        ),
    ] {
        let shown = format!("```rust\n{}```\n", read(code));
        assert!(read(guide).contains(&shown), "copy {code} into {guide}");
    }
}

#[tokio::test]
async fn rules_can_use_a_source_of_another_crate() {
    let today = Timestamp::now().to_zoned_datetime(TimeZone::UTC).date();
    // The day may change during the test.
    let tomorrow = today.tomorrow().unwrap();
    let text = format!(
        "sources: {{sales: {{type: planned_load, days: {{'{today}': 9000, '{tomorrow}': 9000}}}}}}"
    );
    let file = RuleFile::parse(&text, &Catalog::new([PLANNED_LOAD.source_type])).unwrap();
    let definitions = file
        .sources
        .into_iter()
        .map(|source| (source, SourceOwner::Administrator));
    let sources = Sources::new(
        &[PLANNED_LOAD],
        definitions,
        &Connections::new(None, "marea"),
    );
    let settings = BTreeMap::from([("percent".to_owned(), "50".to_owned())]);
    let query = Query {
        source: "sales".to_owned(),
        settings,
        workload: None,
    };
    assert_eq!(
        sources.measure(&Arc::new(query), Timestamp::now()).await,
        Measurement::Value(4500.0)
    );
}
