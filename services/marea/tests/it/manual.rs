//! Links of the manual, its pages that are generated from the code, and the names in them that users rely on.

mod http_api;
mod links;
mod metrics;
mod settings;
