//! Finds out whether something else scales the workload of a rule.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::join_all;
use scaling::Mode;
use schema::autoscalers::AutoscalerKind;

use super::Controller;
use crate::{
    rules::{NamedRule, RuleSet},
    workloads::OtherAutoscalers,
};

/// Result of a search for other autoscalers in a namespace.
#[derive(Debug, Clone)]
pub(super) enum FoundAutoscalers {
    /// All of them.
    Complete(OtherAutoscalers),
    /// This service may not list a kind of them.
    Forbidden {
        /// Plural name of the kind.
        kind: &'static str,
    },
}

impl Controller {
    /// Searches other autoscalers in the namespaces of all active rules. Returns `false` if some namespaces are still
    /// unknown.
    pub(super) async fn search_other_autoscalers(&self, set: &RuleSet) -> bool {
        let active = set
            .rules
            .values()
            .filter(|rule| rule.definition.mode == Mode::Active);
        let namespaces: BTreeSet<String> = active
            .map(|rule| rule.definition.workload.namespace.clone())
            .collect();
        let kinds = &self.dependencies.workloads.find_autoscaler_kinds().await;
        let searches = namespaces.into_iter().map(|namespace| async move {
            let found = self.search_namespace(&namespace, kinds).await?;
            Some((namespace, found))
        });
        let results = join_all(searches).await;
        let is_complete = results.iter().all(Option::is_some);
        self.other_autoscalers
            .store(Arc::new(results.into_iter().flatten().collect()));
        is_complete
    }

    /// Searches a namespace. Returns the last known result during an outage.
    async fn search_namespace(
        &self,
        namespace: &str,
        kinds: &[AutoscalerKind],
    ) -> Option<FoundAutoscalers> {
        let mut found = OtherAutoscalers::new();
        for kind in kinds {
            match self
                .dependencies
                .workloads
                .list_other_autoscalers(*kind, namespace)
                .await
            {
                // A ScaledObject replaces its HorizontalPodAutoscaler, which KEDA would create again.
                Ok(listed) => found.extend(listed),
                Err(error) if error.is_forbidden() => {
                    return Some(FoundAutoscalers::Forbidden { kind: kind.plural });
                }
                Err(error) => {
                    tracing::warn!(namespace, %error, "could not list other autoscalers; using the known ones");
                    return self.other_autoscalers.load().get(namespace).cloned();
                }
            }
        }

        Some(FoundAutoscalers::Complete(found))
    }

    /// Returns the reason why a rule must not scale its workload.
    pub(super) fn find_refusal(&self, rule: &NamedRule) -> Option<String> {
        let workload = &rule.definition.workload;
        if rule.definition.mode != Mode::Active {
            return None;
        }
        if let Some(other) = &rule.conflict {
            return Some(format!(
                "the rule `{other}` already scales {workload}; set `mode: observe` in one of them"
            ));
        }

        let by_namespace = self.other_autoscalers.load();
        let Some(known) = by_namespace.get(&workload.namespace) else {
            return Some(format!(
                "it is not known yet whether another autoscaler scales {workload}"
            ));
        };
        match known {
            FoundAutoscalers::Complete(known) => {
                let other = known.get(workload)?;
                Some(format!(
                    "the {other} already scales {workload}; delete it, or set `mode: observe`"
                ))
            }
            FoundAutoscalers::Forbidden { kind } => Some(format!(
                "the autoscaler lacks the right to list {kind} in the namespace `{}`, so another one may scale \
                 {workload}; bind the ClusterRole `marea-autoscaler` there",
                workload.namespace
            )),
        }
    }
}
