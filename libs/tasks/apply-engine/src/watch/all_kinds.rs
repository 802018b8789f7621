//! Watches every kind that a cluster serves, in all namespaces, for tenants that may apply all of them.

use std::{collections::BTreeMap, time::Duration};

use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use schema::kinds::AllowedKind;
use task_model::TaskKey;
use tokio::sync::mpsc::Sender;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::select_watched;
use crate::{Engine, StepError, desired::find_known_kind};

/// Longest time until a new kind is watched, unless this process applies one of its objects.
const DISCOVERY_PAUSE: Duration = Duration::from_secs(30);
/// Time after which the discovery has a new definition.
const PUBLICATION_TIME: Duration = Duration::from_millis(500);

impl Engine {
    /// Watches all kinds as the user `run_as`, and never ends. Leaves out what [`Engine::watch`] sees with `namespaces`.
    pub async fn watch_all_kinds(
        &self,
        namespaces: &[String],
        run_as: Option<&str>,
        changed: Sender<TaskKey>,
    ) {
        let mut watched = BTreeMap::<&AllowedKind, DropGuard>::new();
        let mut watches = FuturesUnordered::new();
        let mut discovery = self.list_watchable_kinds(false).boxed();

        loop {
            let kinds = tokio::select! {
                kinds = &mut discovery => kinds,
                Some(_) = watches.next() => continue,
            };
            discovery = self.list_watchable_kinds(true).boxed();
            let Ok(mut kinds) =
                kinds.inspect_err(|error| tracing::warn!(%error, "kinds of the cluster not read"))
            else {
                continue;
            };

            kinds.retain(|kind| kind.is_extra || !namespaces.is_empty());
            watched.retain(|kind, _| kinds.contains(kind));
            for kind in kinds {
                watched.entry(kind).or_insert_with(|| {
                    let stop = CancellationToken::new();
                    watches.push(stop.clone().run_until_cancelled_owned(self.watch_kind(
                        kind,
                        select_watched(kind),
                        &[],
                        run_as,
                        &changed,
                    )));
                    stop.drop_guard()
                });
            }
        }
    }

    /// Returns each kind in its preferred version. With `waits`, only when there may be new ones.
    async fn list_watchable_kinds(
        &self,
        waits: bool,
    ) -> Result<Vec<&'static AllowedKind>, StepError> {
        if waits
            && tokio::time::timeout(DISCOVERY_PAUSE, self.applied_kinds.wait_for_new_kind())
                .await
                .is_ok()
        {
            tokio::time::sleep(PUBLICATION_TIME).await;
        }

        let served = self.list_served_kinds(DISCOVERY_PAUSE).await?;
        // Controllers copy the labels of a task to these, or change them all the time.
        let derived = ["Event", "Endpoints", "EndpointSlice", "ControllerRevision"];
        Ok(served
            .iter()
            .filter(|extra| !derived.contains(&extra.kind.as_str()))
            .filter_map(|extra| {
                find_known_kind(
                    extra.api_versions.first()?,
                    &extra.kind,
                    std::slice::from_ref(extra),
                )
            })
            .collect())
    }
}
