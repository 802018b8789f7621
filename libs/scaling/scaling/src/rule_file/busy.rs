//! Reads the query for busy pods.

use std::{sync::Arc, time::Duration};

use document::{Node, YamlMap, YamlValue};

use super::{FileReader, sources::NamedSource};
use crate::{BusyPodsRule, BusyPolicy, WorkloadRef, read_duration};

const KEYS: [&str; 5] = [
    "source",
    "pod_label",
    "policy",
    "wait_at_most",
    "when_empty",
];
const DEFAULT_WAIT_AT_MOST: Duration = Duration::from_secs(3_600);

impl FileReader<'_> {
    pub(super) fn read_busy_pods(
        &mut self,
        value: &YamlValue<'_>,
        workload: Option<&WorkloadRef>,
    ) -> Option<BusyPodsRule> {
        let map = self.reader.open_map(value)?;
        let source = match map.get("source") {
            Some(value) => self.find_source(value)?,
            None => {
                return self
                    .reader
                    .report_missing(&map, "source", "the name of a source");
            }
        };

        let known: Vec<_> = KEYS.into_iter().chain(source.query_keys()).collect();
        self.reader.check_keys(&map, &known);
        if !source.source_type.has_pod_values
            && let Some(value) = map.get("source")
        {
            let name = source.source_type.name;
            let message = format!("a source of type {name} has no value per pod; use another one");
            self.reader.report_problem(value, "contradiction", message);
        }
        self.warn_about_missing_pod_values(&map, &source);

        let query = self.read_query(&map, &source, workload);
        let pod_label = map
            .get("pod_label")
            .and_then(|value| self.reader.text(value))
            .unwrap_or("pod")
            .to_owned();
        let policy = map
            .get("policy")
            .and_then(|value| self.reader.word(value, &["wait", "idle_first"]));
        let wait_at_most = map
            .get("wait_at_most")
            .and_then(|value| read_duration(&mut self.reader, value));
        let when_empty = map
            .get("when_empty")
            .and_then(|value| self.reader.integer(value, 0, 0));

        Some(BusyPodsRule {
            query: Arc::new(query?),
            place: map.value.describe_place(),
            pod_label,
            policy: if policy == Some(1) {
                BusyPolicy::IdleFirst
            } else {
                BusyPolicy::Wait
            },
            wait_at_most: wait_at_most.unwrap_or(DEFAULT_WAIT_AT_MOST),
            idle_when_empty: when_empty.is_some(),
        })
    }

    /// Warns about keys with which the source has no value per pod. The rule still applies, because its metrics do not
    /// need such values.
    fn warn_about_missing_pod_values(&mut self, map: &YamlMap<'_>, source: &NamedSource) {
        for key in source.source_type.query_keys {
            let Some(value) = map.get(key.name) else {
                continue;
            };
            if let Node::Text(chosen) = value.node
                && key.without_pod_values.contains(&chosen.as_str())
            {
                let name = key.name;
                let message = format!(
                    "`{name}: {chosen}` has no value per pod, so all pods count as working; use another `{name}`"
                );
                self.reader.report_warning(value, "contradiction", message);
            }
        }
    }
}
