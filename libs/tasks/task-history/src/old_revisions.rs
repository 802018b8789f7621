//! Decides which old revisions of a task can be removed without changing what later commands do.

use std::collections::BTreeSet;

use blobs::Error;
use serde_json::Value;
use task_model::{
    Action, ObjectRef, Outcome, Rendered, Revision, object::NOT_PRUNED, record::Ending,
};

use crate::{History, RecordReader, history::PRUNE_HELD};

impl History<'_> {
    /// Returns the revisions below the newest `count` that nothing needs; none while a command is in progress.
    /// `are_same` is that of [`History::find_previous`].
    pub async fn select_removable(
        &self,
        count: usize,
        are_same: fn(&Rendered, &Rendered) -> bool,
    ) -> Result<BTreeSet<Revision>, Error> {
        let all: Vec<Revision> = self
            .existing_records_below(Revision::MAX)
            .map(|(revision, _)| revision)
            .collect();
        let Some(last) = self
            .last_revision()
            .filter(|last| self.existing_records(*last).outcome)
        else {
            return Ok(BTreeSet::new());
        };
        let Some((pruned_at, pruned)) = self.find_last_prune(&all).await? else {
            return Ok(BTreeSet::new());
        };

        let live = pruned.live.unwrap_or(pruned_at);
        let mut kept: BTreeSet<Revision> = all.iter().copied().take(count).chain([live]).collect();
        kept.extend(all.iter().filter(|revision| **revision >= pruned_at));
        kept.extend(self.find_previous(are_same).await?);
        kept.extend(self.find_healthy_below(live).await?);
        // The passwords of the task follow from its last rotation.
        kept.extend(
            Some(self.credentials_generation(last).await?).filter(|rotation| *rotation > 1),
        );
        kept.extend(self.find_followed(&all).await?);
        self.add_lasting(&mut kept, &pruned).await?;

        for revision in kept.clone() {
            if let Some(command) = self.command(revision).await? {
                kept.extend(self.follow_reverts(command).await?.1);
            }
        }

        Ok(all
            .into_iter()
            .filter(|revision| !kept.contains(revision))
            .collect())
    }

    /// Returns the last command that has pruned the objects of all revisions before it.
    async fn find_last_prune(
        &self,
        newest_first: &[Revision],
    ) -> Result<Option<(Revision, Outcome)>, Error> {
        let mut outcomes = RecordReader::for_outcomes(self);
        for revision in newest_first {
            if let Some(outcome) = outcomes.read(*revision).await?
                && matches!(outcome.ending, Ending::Applied | Ending::Reverted)
                && outcome
                    .problems
                    .iter()
                    .all(|problem| problem.code != PRUNE_HELD)
            {
                return Ok(Some((*revision, outcome)));
            }
        }
        Ok(None)
    }

    /// Returns the last files that `marea follow` has sent, and a revert that has taken them back. Without them, it would
    /// send a failed or reverted commit again.
    async fn find_followed(&self, newest_first: &[Revision]) -> Result<Vec<Revision>, Error> {
        let mut reverts = Vec::new();
        for revision in newest_first {
            let Some(command) = self.command(*revision).await? else {
                continue;
            };

            match command.action {
                Action::Revert { .. } => {
                    reverts.push((*revision, self.follow_reverts(command).await?.0.revision))
                }
                Action::Apply { .. } if !command.options.provenance.followed_path.is_empty() => {
                    // The oldest one has taken it back; later ones may only be restarts.
                    let back = reverts.iter().rev().find(|(_, files)| files < revision);
                    return Ok(back
                        .map(|(revert, _)| *revert)
                        .into_iter()
                        .chain([*revision])
                        .collect());
                }
                Action::Apply { .. } | Action::Delete => {}
            }
        }
        Ok(vec![])
    }

    async fn find_healthy_below(&self, revision: Revision) -> Result<Option<Revision>, Error> {
        let mut outcomes = RecordReader::for_outcomes(self);
        for below in self.accepted_below(revision) {
            if outcomes
                .read(below)
                .await?
                .is_some_and(|outcome| outcome.ending == Ending::Applied)
            {
                return Ok(Some(below));
            }
        }
        Ok(None)
    }

    /// Adds the newest revision that knows of each thing which only the deletion of the task removes or reports.
    async fn add_lasting(
        &self,
        kept: &mut BTreeSet<Revision>,
        pruned: &Outcome,
    ) -> Result<(), Error> {
        let left = pruned
            .objects
            .iter()
            .filter(|status| status.reason == NOT_PRUNED);
        let unpruned = &left
            .map(|status| &status.object)
            .chain(&pruned.kept)
            .cloned()
            .collect::<Vec<_>>();

        let mut accepted = self.accepted_below(Revision::MAX);
        accepted.sort_by_key(|revision| !kept.contains(revision));
        let mut known = BTreeSet::new();
        for revision in accepted {
            let before = known.len();
            known.extend(list_lasting(
                &self.rendered(revision).await?.unwrap_or_default(),
                unpruned,
            ));
            kept.extend((known.len() > before).then_some(revision));
        }
        Ok(())
    }
}

/// Names the servers, namespaces, claim templates and unpruned objects of a revision.
fn list_lasting(rendered: &Rendered, unpruned: &[ObjectRef]) -> Vec<String> {
    let mut lasting: Vec<String> = rendered
        .needs
        .iter()
        .map(|server| format!("server {server}"))
        .collect();

    for manifest in rendered.objects.iter().map(|object| &object.manifest) {
        let [kind, namespace, name] =
            ["/kind", "/metadata/namespace", "/metadata/name"].map(|pointer| {
                manifest
                    .pointer(pointer)
                    .and_then(Value::as_str)
                    .unwrap_or_default()
            });
        lasting.push(format!("namespace {namespace}"));
        if unpruned.iter().any(|object| {
            [&object.kind, &object.namespace, &object.name] == [kind, namespace, name]
        }) {
            lasting.push(format!("object {kind} {namespace} {name}"));
        }

        let templates = manifest["spec"]["volumeClaimTemplates"]
            .as_array()
            .into_iter()
            .flatten();
        lasting.extend(
            templates.map(|template| {
                format!("claims {namespace} {name} {}", template["metadata"]["name"])
            }),
        );
    }

    lasting
}
