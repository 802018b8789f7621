//! Checks rules against each other.

use std::collections::{HashMap, HashSet};

use document::YamlValue;

use super::FileReader;
use crate::{Mode, Rule};

impl FileReader<'_> {
    /// Reports equal names, and workloads that two rules would scale.
    pub(super) fn check_conflicts(&mut self, rules: &[Rule], values: &[YamlValue<'_>]) {
        let mut names = HashSet::new();
        let mut workloads = HashMap::new();
        for (rule, value) in rules.iter().zip(values) {
            self.reader.object = format!("rule/{}", rule.name);
            if !names.insert(&rule.name) {
                self.reader
                    .report_problem(value, "duplicate", "another rule has the same name");
            }

            if rule.mode != Mode::Active {
                continue;
            }
            if let Some(other) = workloads.insert(&rule.workload, &rule.name) {
                let message = format!(
                    "the rule `{other}` already scales {}; set `mode: observe` in one of them",
                    rule.workload
                );
                self.reader.report_problem(value, "conflict", message);
            }
        }

        self.reader.object.clear();
    }
}
