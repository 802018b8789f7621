//! Merges the rules of all texts, and finds those that would scale the same workload.

use std::collections::{BTreeMap, HashMap};

use metric_sources::SourceOwner;
use scaling::{Mode, Rule, RuleFile, SourceDefinition, TenantScope, WorkloadRef};
use task_model::{Problem, Tenant};

use super::rule_text::RuleText;

#[cfg(test)]
mod tests;

/// Maximum number of rules of a tenant. Each one costs queries and requests to the API server.
const MAX_TENANT_RULES: usize = 300;

/// Rule that was read, with its unique name.
#[derive(Debug, Clone)]
pub struct NamedRule {
    /// Unique name. A tenant's rule has its namespace and a slash in front.
    pub name: String,
    /// The rule as its file defines it.
    pub definition: Rule,
    /// Other rule that scales the workload. Then this one does nothing.
    pub conflict: Option<String>,
}

impl NamedRule {
    /// Returns true if the rule is in a ConfigMap of a tenant, and false if it is the administrator's.
    pub fn belongs_to_tenant(&self) -> bool {
        self.name.contains('/')
    }
}

/// Rules and sources in force, and all problems.
#[derive(Debug, Clone, Default)]
pub struct RuleSet {
    /// Rules by name.
    pub rules: BTreeMap<String, NamedRule>,
    /// Sources by name. A tenant's source has its namespace and a slash in front.
    pub sources: BTreeMap<String, (SourceDefinition, SourceOwner)>,
    /// Problems, each with the name of the file, or with the namespace if its ConfigMaps cannot be listed.
    pub problems: Vec<Problem>,
    /// Name of the rule that claims each workload: the active one or, if there is none, a paused one.
    pub claimed: HashMap<WorkloadRef, String>,
}

impl RuleSet {
    /// Parses the rules of a replay, which may use the sources of this set. `tenant` is the caller, unless an
    /// administrator asks.
    ///
    /// # Errors
    /// All problems of the rules.
    pub fn parse_replay_rules(
        &self,
        content: &[u8],
        tenant: Option<&Tenant>,
    ) -> Result<Self, Vec<Problem>> {
        let text = document::decode(content).map_err(|problem| vec![problem])?;
        let own = self
            .sources
            .values()
            .filter(|(_, owner)| *owner == SourceOwner::Administrator);
        let own = own.map(|(source, _)| source);
        let scope = tenant
            .map(|tenant| TenantScope::new(tenant.default_namespace(), tenant.max_replicas, own));
        let rules = RuleFile::parse_in_scope(&text, &metric_sources::catalog(), scope.as_ref())?;
        let namespace = scope.as_ref().map(|scope| scope.namespace.as_str());
        Ok(Self::merge([(namespace, &RuleText::of_rules(rules))]))
    }

    /// Merges texts in the order of precedence. Each comes with the namespace of its tenant; the administrator's has
    /// none.
    pub(super) fn merge<'t>(
        texts: impl IntoIterator<Item = (Option<&'t str>, &'t RuleText)>,
    ) -> Self {
        let mut set = Self::default();
        for (namespace, text) in texts {
            set.problems.extend(text.problems.iter().cloned());
            if set.add_sources(namespace, text) {
                set.add_rules(namespace, text);
            }
        }

        for paused in set
            .rules
            .values()
            .filter(|rule| rule.definition.mode == Mode::Paused)
        {
            set.claimed
                .entry(paused.definition.workload.clone())
                .or_insert_with(|| paused.name.clone());
        }

        set
    }

    /// Returns true if a rule sets the replicas of its workload.
    pub fn claims(&self, rule: &NamedRule) -> bool {
        self.claimed.get(&rule.definition.workload) == Some(&rule.name)
    }

    /// Adds the sources of a text. Returns `false`, and adds nothing, if another text of the tenant defines one of them
    /// differently.
    fn add_sources(&mut self, namespace: Option<&str>, text: &RuleText) -> bool {
        let owner = namespace.map_or(SourceOwner::Administrator, |name| SourceOwner::Tenant {
            namespace: name.into(),
        });

        let mut sources = Vec::new();
        for source in text.sources() {
            let name = full_name(namespace, &source.name);
            let renamed = (
                SourceDefinition {
                    name: name.clone(),
                    ..source.clone()
                },
                owner.clone(),
            );

            if self
                .sources
                .get(&name)
                .is_some_and(|known| *known != renamed)
            {
                let message = format!(
                    "another file or ConfigMap defines the source `{name}` differently; rename one"
                );
                self.problems.push(Problem {
                    file: text.name.clone(),
                    ..Problem::error("duplicate", message)
                });
                return false;
            }
            sources.push((name, renamed));
        }

        self.sources.extend(sources);
        true
    }

    fn add_rules(&mut self, namespace: Option<&str>, text: &RuleText) {
        let own: Vec<_> = text
            .sources()
            .iter()
            .map(|source| source.name.as_str())
            .collect();

        for rule in text.rules().iter().flat_map(|file| &file.rules) {
            let name = full_name(namespace, &rule.name);
            if let Some(problem) = self.find_problem(namespace, &name) {
                let problem = Problem {
                    file: text.name.clone(),
                    ..problem.on(format!("rule/{}", rule.name))
                };
                self.problems.push(problem);
                continue;
            }

            let mut rule = rule.clone();
            // Other names belong to sources that the administrator shares.
            rule.rename_sources(|source| {
                let owner = if own.contains(&source) {
                    namespace
                } else {
                    None
                };
                full_name(owner, source)
            });

            let conflict = claim_workload(&mut self.claimed, &rule, &name);
            self.rules.insert(
                name.clone(),
                NamedRule {
                    name,
                    definition: rule,
                    conflict,
                },
            );
        }
    }

    /// Returns the reason why a rule cannot be added.
    fn find_problem(&self, namespace: Option<&str>, name: &str) -> Option<Problem> {
        if self.rules.contains_key(name) {
            return Some(Problem::error(
                "duplicate",
                "another ConfigMap has a rule with this name; rename one",
            ));
        }
        let prefix = full_name(Some(namespace?), "");
        let own = self
            .rules
            .range(prefix.clone()..)
            .take_while(|(known, _)| known.starts_with(&prefix));
        let message = format!(
            "a tenant can have at most {MAX_TENANT_RULES} rules, so this one is not applied"
        );
        (own.count() >= MAX_TENANT_RULES).then(|| Problem::error("too_many", message))
    }
}

fn full_name(namespace: Option<&str>, name: &str) -> String {
    namespace.map_or_else(
        || name.to_owned(),
        |namespace| format!("{namespace}/{name}"),
    )
}

/// Claims the workload of an active rule. Returns the name of the earlier rule that has claimed it already, if any.
fn claim_workload(
    claimed: &mut HashMap<WorkloadRef, String>,
    rule: &Rule,
    name: &str,
) -> Option<String> {
    if rule.mode != Mode::Active {
        return None;
    }
    if let Some(other) = claimed.get(&rule.workload) {
        return Some(other.clone());
    }
    claimed.insert(rule.workload.clone(), name.to_owned());
    None
}
