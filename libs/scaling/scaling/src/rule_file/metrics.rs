//! Reads the metrics of a rule.

use std::sync::Arc;

use document::{Node, YamlMap, YamlValue};

use super::{FileReader, settings::report_at, sources::NamedSource};
use crate::{
    MetricInput, MetricRule, Query, WorkloadRef, parse_quantity, quantity::read_quantity,
    strategy::StrategyType,
};

/// Keys that every metric may have.
const COMMON_KEYS: [&str; 6] = [
    "strategy",
    "source",
    "name",
    "unit",
    "when_empty",
    "active_above",
];
/// Keys whose numbers have the unit of the metric.
const VALUE_KEYS: [&str; 5] = [
    "target",
    "scale_up_above",
    "scale_down_below",
    "active_above",
    "when_empty",
];
/// Maximum number of metrics of a rule, because each is asked in every round.
const MAX_METRICS: usize = 16;

impl FileReader<'_> {
    pub(super) fn read_metrics(
        &mut self,
        map: &YamlMap<'_>,
        workload: Option<&WorkloadRef>,
    ) -> Vec<MetricRule> {
        let has_windows = map
            .get("schedule")
            .is_some_and(|value| !matches!(value.node, Node::List(items) if items.is_empty()));
        let Some(value) = map.get("metrics") else {
            if !has_windows {
                self.reader.report_missing::<()>(
                    map,
                    "metrics",
                    "a list of metrics, or a `schedule`",
                );
            }
            return vec![];
        };

        let items = self.reader.list(value).unwrap_or_default();
        if (items.is_empty() && !has_windows) || items.len() > MAX_METRICS {
            self.reader.report_problem(
                value,
                "out_of_range",
                format!("expected 1 to {MAX_METRICS} metrics"),
            );
        }

        let mut metrics: Vec<MetricRule> = Vec::new();
        for item in &items {
            let taken: Vec<_> = metrics.iter().map(|metric| metric.name.clone()).collect();
            metrics.extend(self.read_metric(item, &taken, workload));
        }
        metrics
    }

    fn read_metric(
        &mut self,
        value: &YamlValue<'_>,
        taken: &[String],
        workload: Option<&WorkloadRef>,
    ) -> Option<MetricRule> {
        let map = self.reader.open_map(value)?;
        let strategy_type = self.read_strategy_type(&map);
        let source = match map.get("source") {
            Some(value) => self.find_source(value),
            None => self
                .reader
                .report_missing(&map, "source", "the name of a source"),
        };
        // Without both, the allowed keys are unknown.
        let strategy_type = strategy_type?;
        let source = source?;

        let strategy_keys = strategy_type
            .keys
            .iter()
            .chain(strategy_type.queries)
            .copied();
        let known: Vec<_> = COMMON_KEYS
            .into_iter()
            .chain(strategy_keys)
            .chain(source.query_keys())
            .collect();
        self.reader.check_keys(&map, &known);

        let mut inputs = vec![self.read_input(&map, "", &source, workload)];
        for key in strategy_type.queries.iter().copied() {
            if let Some(value) = map.get(key) {
                inputs.push(self.read_additional(value, key, &source, workload));
            }
        }

        let strategy = (strategy_type.parse)(&mut self.reader, &map);
        let name = self.read_metric_name(&map, strategy_type.name, taken);
        let unit = map
            .get("unit")
            .and_then(|value| self.reader.text(value))
            .unwrap_or_default()
            .to_owned();
        let active_above = map
            .get("active_above")
            .and_then(|value| self.read_active_above(value));

        let inputs: Vec<MetricInput> = inputs.into_iter().collect::<Option<_>>()?;
        self.check_quantities(&map, &source, &inputs.first()?.query);
        Some(MetricRule {
            name,
            unit,
            inputs,
            strategy: strategy?,
            active_above,
        })
    }

    fn read_active_above(&mut self, value: &YamlValue<'_>) -> Option<f64> {
        let number = read_quantity(&mut self.reader, value)?;
        if number < 0.0 {
            self.reader
                .report_problem(value, "out_of_range", "expected 0 or a greater number");
        }
        Some(number)
    }

    /// Reports quantities whose suffix does not fit the values of the query.
    fn check_quantities(&mut self, map: &YamlMap<'_>, source: &NamedSource, query: &Query) {
        for value in VALUE_KEYS.into_iter().filter_map(|key| map.get(key)) {
            if let Node::Text(text) = value.node
                && text.trim().parse::<f64>().is_err()
                && parse_quantity(text).is_some()
                && let Some(problem) =
                    (self.catalog.check_quantity)(source.source_type.name, query, text.trim())
            {
                report_at(&mut self.reader, value, &problem);
            }
        }
    }

    fn read_strategy_type(&mut self, map: &YamlMap<'_>) -> Option<StrategyType> {
        let names: Vec<_> = self
            .catalog
            .strategies
            .iter()
            .map(|known| known.name)
            .collect();
        let Some(value) = map.get("strategy") else {
            return self.reader.report_missing(
                map,
                "strategy",
                &format!("one of {}", names.join(", ")),
            );
        };
        let position = self.reader.word(value, &names)?;
        self.catalog.strategies.get(position).copied()
    }

    /// Reads the name of a metric, by default that of its strategy.
    fn read_metric_name(&mut self, map: &YamlMap<'_>, strategy: &str, taken: &[String]) -> String {
        let is_free = |name: &String| !taken.contains(name);
        if let Some(value) = map.get("name") {
            let name = self.reader.text(value).unwrap_or_default().to_owned();
            if !is_free(&name) {
                self.reader.report_problem(
                    value,
                    "duplicate",
                    format!("another metric of this rule has the name `{name}`"),
                );
            }
            return name;
        }
        let numbered = (2..).map(|number| format!("{strategy}-{number}"));
        [strategy.to_owned()]
            .into_iter()
            .chain(numbered)
            .find(is_free)
            .unwrap_or_default()
    }

    /// Reads an additional query, by default to the source of its metric.
    fn read_additional(
        &mut self,
        value: &YamlValue<'_>,
        key: &'static str,
        metric_source: &NamedSource,
        workload: Option<&WorkloadRef>,
    ) -> Option<MetricInput> {
        let map = self.reader.open_map(value)?;
        let source = match map.get("source") {
            Some(value) => self.find_source(value)?,
            None => metric_source.clone(),
        };
        let known: Vec<_> = ["source", "when_empty"]
            .into_iter()
            .chain(source.query_keys())
            .collect();
        self.reader.check_keys(&map, &known);
        self.read_input(&map, key, &source, workload)
    }

    fn read_input(
        &mut self,
        map: &YamlMap<'_>,
        key: &'static str,
        source: &NamedSource,
        workload: Option<&WorkloadRef>,
    ) -> Option<MetricInput> {
        let when_empty = map
            .get("when_empty")
            .and_then(|value| read_quantity(&mut self.reader, value));
        let query = self.read_query(map, source, workload)?;
        Some(MetricInput {
            key,
            place: map.value.describe_place(),
            query: Arc::new(query),
            when_empty,
        })
    }

    /// Reads the query keys of a source from a map.
    pub(super) fn read_query(
        &mut self,
        map: &YamlMap<'_>,
        source: &NamedSource,
        workload: Option<&WorkloadRef>,
    ) -> Option<Query> {
        let settings = self
            .read_settings(map, source.source_type.query_keys)?
            .texts;
        let workload = if source.source_type.per_workload {
            workload.cloned()
        } else {
            None
        };
        Some(Query {
            source: source.name.clone(),
            settings,
            workload,
        })
    }

    /// Returns true if the metric has a value while the workload has no pods.
    pub(super) fn exists_without_pods(&self, metric: &MetricRule) -> bool {
        let source = metric
            .inputs
            .first()
            .and_then(|input| self.sources.get(&input.query.source));
        source
            .copied()
            .flatten()
            .is_none_or(|source_type| source_type.exists_without_pods)
    }
}
