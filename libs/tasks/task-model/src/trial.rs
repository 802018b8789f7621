//! Steps of a trial, in which a temporary copy of a Deployment runs a new revision before the original does.

use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize};

/// Label of the temporary objects of a trial, and of the copy's pods: the name of the original.
pub const COPY_LABEL: &str = "marea.dev/copy-of";
/// Annotation of a copied Deployment: the [`TrialStep`].
pub const STEP_ANNOTATION: &str = "marea.dev/trial-step";
/// Name of the note with the state of a revision's trial. Its field `step` is the [`TrialStep`].
pub const TRIAL_NOTE: &str = "trial";
/// Name of the note with the [`CanaryApproval`] of a revision.
pub const APPROVAL_NOTE: &str = "approval";

/// Permission for a canary to replace the old pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredApproval")]
pub struct CanaryApproval {
    /// A person, the id of a token, or `local`.
    pub actor: String,
    /// Time of the approval. Notes of format 7 and earlier have none.
    pub time: Option<Timestamp>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum StoredApproval {
    Actor(String),
    Timed {
        actor: String,
        time: Option<Timestamp>,
    },
}

impl From<StoredApproval> for CanaryApproval {
    fn from(stored: StoredApproval) -> Self {
        match stored {
            StoredApproval::Actor(actor) => Self { actor, time: None },
            StoredApproval::Timed { actor, time } => Self { actor, time },
        }
    }
}

/// Step of a trial, in order. A trial skips those that it does not need.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum TrialStep {
    /// The copy starts, without traffic.
    StartingCopy,
    /// The checks run against the copy.
    CheckingCopy,
    /// The copy serves next to the old pods.
    Canary,
    /// The checks run again.
    CheckingCanary,
    /// The copy of a blue-green rollout gets all traffic.
    Switching,
    /// The whole revision is applied, while the copy still serves.
    Updating,
    /// The Services select the original again.
    Returning,
    /// The copy drains, and is deleted.
    RemovingCopy,
}

impl TrialStep {
    /// All steps, in order.
    pub const ALL: [Self; 8] = [
        Self::StartingCopy,
        Self::CheckingCopy,
        Self::Canary,
        Self::CheckingCanary,
        Self::Switching,
        Self::Updating,
        Self::Returning,
        Self::RemovingCopy,
    ];

    /// Returns the name in annotations and in the reason of the copy's status.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::StartingCopy => "StartingCopy",
            Self::CheckingCopy => "CheckingCopy",
            Self::Canary => "Canary",
            Self::CheckingCanary => "CheckingCanary",
            Self::Switching => "Switching",
            Self::Updating => "Updating",
            Self::Returning => "Returning",
            Self::RemovingCopy => "RemovingCopy",
        }
    }

    /// Returns the step with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.as_str() == name)
    }

    /// Reads an optional step. One that only a newer version has counts as none.
    pub(crate) fn read_known<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Self>, D::Error> {
        Ok(Option::<String>::deserialize(deserializer)?
            .as_deref()
            .and_then(Self::parse))
    }

    /// Describes the step for people.
    pub fn describe(self) -> &'static str {
        match self {
            Self::StartingCopy => "starting a copy without traffic",
            Self::CheckingCopy => "checking the copy",
            Self::Canary => "running next to the old pods",
            Self::CheckingCanary => "checking the canary again",
            Self::Switching => "switching traffic to the copy",
            Self::Updating => "updating the original",
            Self::Returning => "returning traffic to the original",
            Self::RemovingCopy => "removing the copy",
        }
    }
}
