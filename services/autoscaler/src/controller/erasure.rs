//! Removes what the rules of deleted tenants have left: measurements, decisions, pauses and other memories.

use std::{collections::HashSet, time::Duration};

use bootstrap::{ChangeWatch, Periodic};
use scaling::Query;
use task_records::TENANT_CHANGES;
use tokio_util::sync::CancellationToken;

use super::{Controller, RELOAD_INTERVAL, STORE_TIMEOUT};

/// Time between two searches for such namespaces.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10);

impl Controller {
    /// Never returns.
    pub(super) async fn erase_regularly(&self) {
        let watch = self.dependencies.context.watch_changes(TENANT_CHANGES);
        let schedule =
            Periodic::every("scaling_erasure", SEARCH_INTERVAL).first_after(SEARCH_INTERVAL);
        schedule
            .run(&CancellationToken::new(), || self.erase_namespaces(&watch))
            .await;
    }

    async fn erase_namespaces(&self, watch: &ChangeWatch) -> Result<(), blobs::Error> {
        let Some(started) = watch.begin_read().await? else {
            return Ok(());
        };

        let mut result = Ok(());
        for (namespace, _) in self
            .dependencies
            .context
            .records
            .scaling()
            .list_erasures()
            .await?
        {
            if let Err(error) = self.erase_namespace(&namespace).await {
                result = Err(error);
            }
        }
        result.map(|()| watch.complete_read(started))
    }

    async fn erase_namespace(&self, namespace: &str) -> Result<(), blobs::Error> {
        // Its last rules may just have been deleted.
        tokio::time::sleep(RELOAD_INTERVAL + RELOAD_INTERVAL / 2).await;
        let is_own = |name: &str| {
            name.split_once('/')
                .is_some_and(|(owner, _)| owner == namespace)
        };

        let rules = self.rules();
        let definitions = rules.set.rules.values().map(|rule| &rule.definition);
        let used: HashSet<&Query> = definitions
            .flat_map(|rule| rule.queries())
            .map(AsRef::as_ref)
            .collect();

        self.dependencies
            .recorder
            .edit_recordings(|recording| {
                recording.retain_queries(|query| {
                    if used.contains(query) {
                        return true;
                    }
                    // A query does not say who has sent it to a shared source.
                    let source = rules.set.sources.get(&query.source);
                    let may_be_own = is_own(&query.source)
                        || query
                            .workload
                            .as_ref()
                            .is_some_and(|workload| workload.namespace == namespace)
                        || source.is_some_and(|(source, _)| {
                            source.shared_with.iter().any(|name| name == namespace)
                        });
                    !may_be_own
                });
                recording.retain_decisions(|decision| !is_own(&decision.rule));
            })
            .await?;

        if !self.memories.erase_removed(is_own, STORE_TIMEOUT).await {
            return Err(blobs::Error::Unavailable(
                "the state of the rules was not stored".to_owned(),
            ));
        }

        self.dependencies
            .context
            .records
            .scaling()
            .delete_erasure(namespace)
            .await
    }
}
