//! Tries a revision in temporary copies of its changed Deployments, and runs its checks.
//!
//! Each step of a trial is a revision of its own, which [`Trial::render_step`] derives from the real one, and which the
//! engine applies and checks like any other. A copy reads copies of changed settings. Its pods lack a label of each
//! selector, so that no autoscaler counts them, and they get traffic only when a Service's selector is switched.

mod checks;
mod copies;
mod live_objects;
mod planning;
mod selectors;
mod state;
mod steps;

pub use checks::CheckRun;
pub use live_objects::{RemainingCopies, find_trial_namespaces};
pub(crate) use live_objects::{add_foreign_keys, label_old_pods, remove_copies};
pub(crate) use planning::plan_trial;
pub use state::Trial;
