//! Links of the manual, its pages that are generated from the code, and the names in them that users rely on.

pub mod http_api;
mod links;
mod metrics;
mod settings;

/// Folder of the lists of names that must keep working.
const INTERFACES: &str = "services/marea/tests/interfaces";
