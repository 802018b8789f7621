//! The effects that a command's options have on the manifests that are written. Pure.

use jiff::Timestamp;
use manifests::{annotations::RUN, is_hook};
use schema::{kinds::Kind, quantity::Quantity};
use serde_json::Value;
use task_model::Options;

use crate::{
    desired::{DesiredObject, Rerun},
    view,
};

/// Annotation of a pod template with the time of the last command that asked for new pods. The number of a revision
/// would not do, because it can repeat after a take-over or a restore.
const RESTART_ANNOTATION: &str = "marea.dev/restarted-at";
const CLAIM_SIZE: &str = "/spec/resources/requests/storage";

/// Rules for the writes of a session.
#[derive(Debug, Clone, Default)]
pub struct WriteRules {
    /// Take edited fields, and objects that no live task has.
    pub take_over: bool,
    /// Take edited fields of the task's own objects.
    pub undo_edits: bool,
    /// Time of a command that replaces all pods.
    pub restart: Option<Timestamp>,
    /// True if the files were applied before. Their volume claims may have grown since.
    pub keep_claim_sizes: bool,
    /// Time of the command.
    pub created: Option<Timestamp>,
    /// True if the command has files. Only then do hooks and Jobs for each revision run again.
    pub has_files: bool,
    /// Job that runs again, as `Job/name`.
    pub rerun: Option<String>,
    /// True for a revert that continues its revision.
    pub continues: bool,
    /// For a return to a revision that has never been healthy, the time at which its files were sent.
    pub unproven_since: Option<Timestamp>,
}

impl WriteRules {
    /// Returns the rules of a command.
    pub fn new(options: &Options, created: Timestamp, is_revert: bool) -> Self {
        Self {
            take_over: options.take_over,
            undo_edits: options.undo_edits,
            restart: options.restart.then_some(created),
            keep_claim_sizes: is_revert || options.keep_claim_sizes,
            created: Some(created),
            has_files: !is_revert,
            rerun: options.rerun.clone(),
            continues: options.continues_revision(),
            unproven_since: None,
        }
    }

    /// Returns the rules for the return to the live revision, after the command has failed.
    pub fn after_failure(options: &Options, created: Timestamp) -> Self {
        Self {
            rerun: None,
            continues: false,
            ..Self::new(options, created, true)
        }
    }

    /// Returns true if a write takes the fields that others have edited.
    pub(crate) fn takes_fields(&self) -> bool {
        self.take_over || self.undo_edits
    }

    /// Tells an object which command writes it, and whether that runs it again.
    pub(crate) fn mark_object(&self, desired: &mut DesiredObject) {
        let to_stamp = |time: Timestamp| time.as_millisecond().max(0).cast_unsigned();
        desired.stamp = self.created.map_or(0, to_stamp);
        // A revision that has kept its generated values differs from the live ones only after `--regenerate`.
        if !self.has_files && desired.generated.is_compared && self.unproven_since.is_none() {
            desired.generated.replaceable = desired.generated.all.clone();
        }

        if !desired.is_job() {
            return;
        }

        let runs_each_time = is_hook(&desired.manifest)
            || view::annotation(&desired.manifest, RUN) == "each-revision";
        // A failed revision may not have got to all of its Jobs.
        let continued = if self.continues {
            self.unproven_since
        } else {
            None
        };

        desired.rerun = match continued {
            _ if self
                .rerun
                .as_ref()
                .is_some_and(|name| *name == desired.object.to_string()) =>
            {
                Rerun::Always
            }
            _ if self.has_files && runs_each_time => Rerun::Always,
            Some(since) if runs_each_time => Rerun::IfBefore(to_stamp(since)),
            _ if self.unproven_since.is_some() => Rerun::NeverUnproven,
            _ => Rerun::Never,
        };
    }

    /// Adapts a manifest that is about to replace a live object.
    pub(crate) fn adapt_manifest(
        &self,
        desired: &DesiredObject,
        live: &Value,
        manifest: &mut Value,
    ) {
        if desired.kind.id.has_rollouts() {
            // Dropping the annotation would replace the pods again.
            let last = view::annotation(&live["spec"]["template"], RESTART_ANNOTATION)
                .parse()
                .ok();
            if let Some(time) = self.restart.or(last) {
                manifest["spec"]["template"]["metadata"]["annotations"][RESTART_ANNOTATION] =
                    time.to_string().into();
            }
        }

        if self.keep_claim_sizes && desired.kind.id == Kind::PersistentVolumeClaim {
            keep_larger_size(manifest, live);
        } else if self.keep_claim_sizes
            && let Some(Value::Array(claims)) = manifest.pointer_mut("/spec/volumeClaimTemplates")
        {
            claims
                .iter_mut()
                .zip(view::list(live, "/spec/volumeClaimTemplates"))
                .for_each(|(claim, live)| keep_larger_size(claim, live));
        }
    }
}

fn keep_larger_size(claim: &mut Value, live: &Value) {
    let parse = |size: &Value| Quantity::parse(size.to_string().trim_matches('"'));
    if let Some((wanted, current)) = claim.pointer_mut(CLAIM_SIZE).zip(live.pointer(CLAIM_SIZE))
        && parse(wanted) < parse(current)
    {
        wanted.clone_from(current);
    }
}
