//! The commands of `marea` for manifests, scaling rules, versions and administration.

pub mod apply;
pub mod audit_log;
pub mod check;
pub mod dead_letter;
pub mod diff;
pub mod doctor;
pub mod get;
pub mod local_sources;
pub mod options;
pub mod promote;
mod prune_guard;
pub mod release;
pub mod revert;
mod revision_diff;
pub mod rotate;
pub mod scaling;
pub mod sources;
pub mod tenant;
mod text_diff;
pub mod token;
pub mod versions;
