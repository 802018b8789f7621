//! The commands of `marea` for manifests, scaling rules, versions and administration.

pub mod apply;
pub mod audit_log;
pub mod check;
mod commit;
pub mod dead_letter;
pub mod diff;
pub mod doctor;
pub mod follow;
pub mod get;
pub mod history;
pub mod local_sources;
pub mod notify;
pub mod options;
mod program;
pub mod promote;
mod prune_guard;
pub mod release;
mod rendering;
pub mod revert;
mod revision_diff;
pub mod rotate;
pub mod scaling;
pub mod sources;
pub mod tenant;
mod text_diff;
pub mod token;
pub mod versions;
