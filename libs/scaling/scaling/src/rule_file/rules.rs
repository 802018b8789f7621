//! Reads one rule.

use std::time::Duration;

use document::{Node, YamlMap, YamlValue};
use task_model::Problem;

use super::{
    FileReader,
    limits::read_step_limits,
    names::{read_label, read_object_name},
};
use crate::{
    MissingFallback, Mode, ReplicaLimits, Rule, StepLimits, WhenMissing, WorkloadKind, WorkloadRef,
    catalog::INVALID_SETTING, read_duration,
};

const KEYS: [&str; 12] = [
    "name",
    "workload",
    "mode",
    "replicas",
    "check_every",
    "metrics",
    "scale_up",
    "scale_down",
    "schedule",
    "busy",
    "when_missing",
    "when_set_by_hand",
];
const DEFAULT_CHECK_EVERY: Duration = Duration::from_secs(15);
/// Maximum time between two checks. A rule that checks less often cannot follow its load.
const MAX_CHECK_EVERY: Duration = Duration::from_secs(3_600);
/// Time for which replicas set by hand stay by default.
const DEFAULT_HOLD_MANUAL: Duration = Duration::from_secs(3_600);
/// Metrics show a new replica after about half a minute.
const DEFAULT_SCALE_UP: StepLimits = StepLimits {
    wait: Duration::from_secs(30),
    at_most: None,
};
/// The same five minutes as a `HorizontalPodAutoscaler`.
const DEFAULT_SCALE_DOWN: StepLimits = StepLimits {
    wait: Duration::from_secs(300),
    at_most: None,
};

impl FileReader<'_> {
    /// Reads the rules of a document. Returns each with its value, for later problems.
    pub(super) fn read_rules<'n>(&mut self, document: &YamlMap<'n>) -> Vec<(Rule, YamlValue<'n>)> {
        let values = document
            .get("rules")
            .and_then(|value| self.reader.list(value))
            .unwrap_or_default();

        let mut rules = Vec::new();
        for value in values {
            let known = self.reader.problems.len();
            let Some(rule) = self.read_rule(&value) else {
                continue;
            };

            // A rule is kept even if the check refuses its query, because the server may accept it. If the server
            // refuses it too, the metric is missing.
            let is_left_out = self.keeps_sound_parts
                && self
                    .reader
                    .problems
                    .iter()
                    .skip(known)
                    .any(|problem| problem.is_error() && problem.code != INVALID_SETTING);
            if !is_left_out {
                rules.push((rule, value));
            }
        }

        rules
    }

    /// Reads a rule. All its parts are read even if one has problems.
    fn read_rule(&mut self, value: &YamlValue<'_>) -> Option<Rule> {
        let map = self.reader.open_map(value)?;
        let name = match map.get("name") {
            Some(value) => read_label(&mut self.reader, value),
            None => self
                .reader
                .report_missing(&map, "name", "a name for the rule"),
        };
        let object = name.map_or(String::new(), |name| format!("rule/{name}"));
        self.within(object, |this| {
            this.read_rule_parts(name.unwrap_or_default(), &map)
        })
    }

    fn read_rule_parts(&mut self, name: &str, map: &YamlMap<'_>) -> Option<Rule> {
        self.reader.check_keys(map, &KEYS);
        let workload = self.read_workload(map);
        let replicas = self.read_replica_limits(map);
        let min_when_active = self.read_active_minimum(map, replicas);

        let known = self.reader.problems.len();
        let metrics = self.read_metrics(map, workload.as_ref());
        let schedule = self.read_schedule(map, replicas);
        let can_start_by_metric = metrics
            .iter()
            .any(|metric| self.exists_without_pods(metric));

        // A metric or window with an error is absent, but may be the one that starts the workload.
        let listed = map.get("metrics").map_or(0, |value| {
            if let Node::List(items) = value.node {
                items.len()
            } else {
                0
            }
        });
        let is_complete = metrics.len() == listed
            && !self
                .reader
                .problems
                .iter()
                .skip(known)
                .any(Problem::is_error);
        if is_complete
            && !can_start_by_metric
            && let Some(limits) = replicas
        {
            self.check_start_by_schedule(map, limits, &schedule, !metrics.is_empty());
        }

        let busy = map
            .get("busy")
            .and_then(|value| self.read_busy_pods(value, workload.as_ref()));
        Some(Rule {
            name: name.to_owned(),
            mode: self.read_mode(map),
            check_every: self.read_check_every(map),
            scale_up: read_step_limits(&mut self.reader, map, "scale_up", DEFAULT_SCALE_UP),
            scale_down: read_step_limits(&mut self.reader, map, "scale_down", DEFAULT_SCALE_DOWN),
            when_missing: self.read_when_missing(map, replicas),
            hold_manual_for: self.read_manual_hold(map),
            workload: workload?,
            replicas: replicas?,
            min_when_active,
            metrics,
            can_start_by_metric,
            schedule,
            busy,
        })
    }

    fn read_workload(&mut self, map: &YamlMap<'_>) -> Option<WorkloadRef> {
        let Some(value) = map.get("workload") else {
            return self.reader.report_missing(
                map,
                "workload",
                "the workload to scale, with `kind`, `namespace` and `name`",
            );
        };
        let map = self.reader.map(value, &["kind", "namespace", "name"])?;

        let kind = match map.get("kind") {
            Some(value) => self.reader.word(value, &["Deployment", "StatefulSet"]),
            None => Some(0),
        };
        let namespace = match (map.get("namespace"), self.scope) {
            (Some(value), _) => self.read_namespace(value),
            (None, Some(scope)) => Some(scope.namespace.clone()),
            (None, None) => {
                self.reader
                    .report_missing(&map, "namespace", "the namespace of the workload")
            }
        };
        let name = match map.get("name") {
            Some(value) => read_object_name(&mut self.reader, value),
            None => self
                .reader
                .report_missing(&map, "name", "the name of the workload"),
        };

        let kind = if kind? == 0 {
            WorkloadKind::Deployment
        } else {
            WorkloadKind::StatefulSet
        };
        Some(WorkloadRef {
            kind,
            namespace: namespace?,
            name: name?.to_owned(),
        })
    }

    fn read_mode(&mut self, map: &YamlMap<'_>) -> Mode {
        let modes = [Mode::Active, Mode::Observe, Mode::Paused];
        let chosen = map
            .get("mode")
            .and_then(|value| self.reader.word(value, &["active", "observe", "paused"]));
        chosen
            .and_then(|position| modes.get(position))
            .copied()
            .unwrap_or_default()
    }

    fn read_check_every(&mut self, map: &YamlMap<'_>) -> Duration {
        let Some(value) = map.get("check_every") else {
            return DEFAULT_CHECK_EVERY;
        };
        let chosen = read_duration(&mut self.reader, value).unwrap_or(DEFAULT_CHECK_EVERY);
        if chosen > MAX_CHECK_EVERY {
            self.reader
                .report_problem(value, "out_of_range", "expected a time from 1s to 1h");
        }
        chosen
    }

    fn read_when_missing(
        &mut self,
        map: &YamlMap<'_>,
        limits: Option<ReplicaLimits>,
    ) -> WhenMissing {
        let map = map
            .get("when_missing")
            .and_then(|value| self.reader.map(value, &["hold_for", "then_replicas"]));
        let Some(map) = map else {
            return WhenMissing::default();
        };

        let hold_for = map
            .get("hold_for")
            .and_then(|value| read_duration(&mut self.reader, value));
        let replicas = match (map.get("then_replicas"), map.get("hold_for")) {
            (Some(value), Some(_)) => self.read_replicas(value, 0),
            (Some(_), None) => self.reader.report_missing(
                &map,
                "hold_for",
                "the time for which the number stays first",
            ),
            (None, _) => self.reader.report_missing(
                &map,
                "then_replicas",
                "the number of replicas after `hold_for`",
            ),
        };

        let outside = limits
            .zip(replicas)
            .filter(|(limits, replicas)| limits.clamp(*replicas) != *replicas);
        if let (Some((limits, _)), Some(value)) = (outside, map.get("then_replicas")) {
            let message = format!(
                "expected a number from {} to {}, the limits of the rule",
                limits.min, limits.max
            );
            self.reader.report_problem(value, "contradiction", message);
        }

        let fallback = hold_for
            .zip(replicas)
            .map(|(hold_for, replicas)| MissingFallback { hold_for, replicas });
        WhenMissing { fallback }
    }

    fn read_manual_hold(&mut self, map: &YamlMap<'_>) -> Duration {
        let map = map
            .get("when_set_by_hand")
            .and_then(|value| self.reader.map(value, &["hold_for"]));
        let hold_for = map.as_ref().and_then(|map| map.get("hold_for"));
        hold_for
            .and_then(|value| read_duration(&mut self.reader, value))
            .unwrap_or(DEFAULT_HOLD_MANUAL)
    }
}
