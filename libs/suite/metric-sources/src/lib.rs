//! Data sources: they answer the queries of scaling rules with measurements.
//!
//! To add one, create a module that implements [`Source`] and defines a [`SourceFactory`], and add that to
//! [`BUILT_IN`]. [`Sources`] holds the sources that the rules define, and asks equal queries once.

mod address_guard;
mod answer;
mod cluster_reader;
mod connections;
mod credentials;
mod elasticsearch;
mod error;
mod external_scaler;
mod http_client;
mod http_json;
mod http_source;
mod kubernetes_metrics;
mod placeholder;
mod prometheus;
mod query_cache;
mod rabbitmq;
mod redis;
mod referenced_source;
mod registry;
mod settings;
mod settings_check;
mod socket;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use scaling::{Catalog, Measurement, Query, catalog::SourceType};

pub use self::{
    connections::Connections, credentials::SourceOwner, error::SourceError, registry::Sources,
    settings::SourceSettings,
};

/// Generated interface of KEDA's external scalers.
pub mod keda {
    #![expect(missing_docs, clippy::allow_attributes, reason = "generated")]
    include!("generated/externalscaler.rs");
}

/// Source types that every rule file may use.
pub const BUILT_IN: &[SourceFactory] = &[
    prometheus::FACTORY,
    elasticsearch::FACTORY,
    rabbitmq::FACTORY,
    redis::FACTORY,
    kubernetes_metrics::FACTORY,
    http_json::FACTORY,
    external_scaler::FACTORY,
];

/// Values by pod name. A pod with a value above zero is working. One whose value is not a finite number may be working.
pub type PodValues = BTreeMap<String, f64>;

/// Answers queries of one `sources:` entry. The caller limits the time and the number of concurrent calls.
#[async_trait]
pub trait Source: Send + Sync {
    /// Returns the current value. An answer without a current number is [`Measurement::Missing`], never zero.
    ///
    /// # Errors
    /// If the source cannot be asked or refuses the query.
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError>;

    /// Returns one value per pod. `pod_label` names the label or field of the answer that holds the pod's name.
    ///
    /// # Errors
    /// If the source cannot be asked or refuses the query.
    async fn measure_pods(&self, query: &Query, pod_label: &str) -> Result<PodValues, SourceError> {
        let _ = (query, pod_label);
        Err(SourceError::NoPodValues)
    }

    /// Returns false if no pod is working on what the query is about. Pods without a value are idle then. Most sources
    /// cannot know this, and return true.
    ///
    /// # Errors
    /// If the source cannot be asked or refuses the query.
    async fn has_work_in_progress(&self, query: &Query) -> Result<bool, SourceError> {
        let _ = query;
        Ok(true)
    }

    /// Returns the time after which the source shows work that a pod begins now. A pod is idle only if it still looks
    /// idle after this time.
    ///
    /// # Errors
    /// If the source cannot be asked or refuses the query.
    async fn find_work_delay(&self, query: &Query) -> Result<Duration, SourceError> {
        let _ = query;
        Ok(Duration::ZERO)
    }

    /// Waits until the source itself reports that the answer has changed. Most sources never do.
    async fn wait_for_change(&self, query: &Query) {
        let _ = query;
        std::future::pending().await
    }
}

/// Creates the sources of one type.
#[derive(Debug, Clone, Copy)]
pub struct SourceFactory {
    /// Name and keys for rule files.
    pub source_type: SourceType,
    /// Creates a source. Sends nothing.
    pub create: fn(SourceSettings) -> Result<Arc<dyn Source>, SourceError>,
}

/// Returns the catalog of all built-in strategies and source types.
pub fn catalog() -> Catalog {
    let catalog = Catalog::new(BUILT_IN.iter().map(|factory| factory.source_type));
    Catalog {
        check_source: settings_check::check_settings,
        check_quantity: settings_check::check_quantity,
        ..catalog
    }
}
