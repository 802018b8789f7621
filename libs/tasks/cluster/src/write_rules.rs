//! The effects that a command's options have on the manifests that are written. Pure.

use domain::Options;
use jiff::Timestamp;
use schema::{kinds::Kind, quantity::Quantity};
use serde_json::Value;

use crate::{desired::DesiredObject, view};

/// Annotation of a pod template with the time of the last command that asked for new pods. The number of a revision
/// would not do, because it can repeat after a take-over or a restore.
const RESTART_ANNOTATION: &str = "marea.dev/restarted-at";
const CLAIM_SIZE: &str = "/spec/resources/requests/storage";

/// Rules for the writes of a session.
#[derive(Debug, Clone, Copy, Default)]
pub struct WriteRules {
    /// Take edited fields, and objects that no live task has.
    pub take_over: bool,
    /// Time of a command that replaces all pods.
    pub restart: Option<Timestamp>,
    /// True if the files were applied before. Their volume claims may have grown since.
    pub keep_claim_sizes: bool,
}

impl WriteRules {
    /// Returns the rules of a command.
    pub fn new(options: &Options, created: Timestamp, is_revert: bool) -> Self {
        let keep_claim_sizes = is_revert || options.keep_claim_sizes;
        Self { take_over: options.take_over, restart: options.restart.then_some(created), keep_claim_sizes }
    }

    /// Adapts a manifest that is about to replace a live object.
    pub(crate) fn adapt_manifest(self, desired: &DesiredObject, live: &Value, manifest: &mut Value) {
        if desired.kind.id.has_rollouts() {
            // Dropping the annotation would replace the pods again.
            let last = view::annotation(&live["spec"]["template"], RESTART_ANNOTATION).parse().ok();
            if let Some(time) = self.restart.or(last) {
                manifest["spec"]["template"]["metadata"]["annotations"][RESTART_ANNOTATION] = time.to_string().into();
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
