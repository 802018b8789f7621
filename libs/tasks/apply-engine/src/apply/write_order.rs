//! Writes the objects of a revision in order: by the [tier](schema::kinds::AllowedKind::tier) of their kind, and each
//! object after those that it depends on.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use schema::kinds::TIER_COUNT;
use task_model::ObjectRef;

use super::{
    combine_errors,
    write_object::{ObjectWriter, WriteError, WriteResult},
};
use crate::{
    StepError,
    credential_secrets::CredentialSecrets,
    dependencies::{ReadyObjects, need_not_wait},
    desired::{ChangeNumbers, DesiredObject, ObjectPair},
    health::Phase,
    observation::assess_object,
    pod_reader::PodReader,
    records::{TaskNamespace, find_job_record},
    settings::{collect_numbers, mark_waiting_readers, number_workloads},
};

/// Writes of an apply.
#[derive(Default)]
pub(super) struct Writes {
    pub completed: Vec<(DesiredObject, WriteResult)>,
    /// Objects whose write got no response.
    pub unconfirmed: BTreeSet<ObjectRef>,
    /// True if an object was written that had waited for others.
    pub wrote_waiting_objects: bool,
}

/// Writes the objects of a revision in order.
pub(crate) struct TierWriter {
    pub writer: ObjectWriter,
    pub secrets: CredentialSecrets,
    pub pods: PodReader,
}

impl TierWriter {
    /// Writes the credentials, then the objects in rounds. Each round writes the objects whose dependencies have become
    /// ready. Returns the objects that still wait.
    pub(super) async fn write_objects(
        &self,
        pairs: Vec<ObjectPair>,
        task_namespaces: &BTreeMap<String, TaskNamespace>,
        writes: &mut Writes,
    ) -> Result<Vec<ObjectPair>, StepError> {
        self.secrets
            .write_credentials(&pairs, task_namespaces)
            .await?;

        // A live object counts as ready only after this apply has written it, because it may have an older spec.
        let mut ready = ReadyObjects::new(&pairs);
        let mut waiting = pairs;
        loop {
            let is_free = |(desired, live): &ObjectPair| {
                need_not_wait(desired, live.as_ref(), task_namespaces)
            };
            let is_due =
                |pair: &ObjectPair| is_free(pair) || ready.find_unready(&pair.0).is_empty();

            // Workloads are written after the settings of their round.
            let written = writes
                .completed
                .iter()
                .map(|(setting, _)| (setting, setting.changes.clone()));
            let others = waiting
                .iter()
                .filter(|(desired, _)| desired.is_setting())
                .map(|pair @ (setting, live)| {
                    (
                        setting,
                        if is_due(pair) {
                            setting.changes.clone()
                        } else {
                            ChangeNumbers::read(setting, live.as_ref())
                        },
                    )
                });
            let numbers = collect_numbers(written.chain(others));
            number_workloads(&mut waiting, &numbers);
            mark_waiting_readers(&mut waiting, &self.writer.cluster.task.manager());

            let (due, held): (Vec<_>, Vec<_>) = waiting.into_iter().partition(is_due);
            if due.is_empty() {
                return Ok(held);
            }

            // Due objects that are not free have waited for their dependencies until now.
            writes.wrote_waiting_objects |= due.iter().any(|pair| !is_free(pair));
            let earlier = writes.completed.len();
            self.write_tiers(due, task_namespaces, writes).await?;

            for (desired, written) in &writes.completed[earlier..] {
                let job = find_job_record(desired, task_namespaces);
                let live = written.live.as_ref();
                // The end of a deleted Job is looked up after the writes.
                let is_known = live.is_some() || job.is_none_or(|job| !job.lacks_end());
                if is_known
                    && assess_object(desired, live, job, &[]).phase == Phase::Current
                    && (!is_awaited(desired, &held, &ready)
                        || Box::pin(self.pods.has_stayed_up(desired, live)).await?)
                {
                    ready.mark_ready(&desired.object);
                }
            }

            waiting = held;
        }
    }

    /// Writes the tiers in order and the objects of a tier concurrently. Stops after the first tier with a problem.
    pub(super) async fn write_tiers(
        &self,
        mut pairs: Vec<ObjectPair>,
        task_namespaces: &BTreeMap<String, TaskNamespace>,
        writes: &mut Writes,
    ) -> Result<(), StepError> {
        for tier in 0..TIER_COUNT {
            let (now, later): (Vec<_>, Vec<_>) = pairs
                .into_iter()
                .partition(|(desired, _)| desired.kind.tier == tier);
            pairs = later;
            let running = now.into_iter().map(async |(desired, live)| {
                let written = self
                    .writer
                    .write_object(&desired, live, &task_namespaces[&desired.object.namespace])
                    .await;
                (desired, written)
            });

            let mut errors = vec![];
            for (desired, written) in join_all(running).await {
                match written {
                    Ok(written) => writes.completed.push((desired, written)),
                    Err(WriteError { error, unconfirmed }) => {
                        writes
                            .unconfirmed
                            .extend(unconfirmed.then_some(desired.object));
                        errors.push(error);
                    }
                }
            }
            combine_errors(errors)?;
        }

        Ok(())
    }
}

/// Whether one of the `held` objects waits for `desired`.
fn is_awaited(desired: &DesiredObject, held: &[ObjectPair], ready: &ReadyObjects) -> bool {
    let name = desired.object.to_string();
    held.iter().any(|(other, _)| {
        ready
            .find_unready(other)
            .iter()
            .any(|awaited| awaited.ends_with(&name))
    })
}
