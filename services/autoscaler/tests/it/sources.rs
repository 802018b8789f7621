//! Data sources against real servers where `testkit` has them, and otherwise against small servers of the tests.

mod elasticsearch;
mod external_scaler;
mod guards;
mod http_json;
mod kubernetes;
pub mod mock;
mod opensearch;
mod prometheus;
mod prometheus_outages;
mod rabbitmq;
mod redis;
mod tls;

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use metric_sources::{BUILT_IN, Connections, SourceOwner, Sources, catalog};
use scaling::{Measurement, MissingReason, Query, RuleFile, WorkloadKind, WorkloadRef};

/// Opens the sources of an administrator's rule file. The functions below ask the one named `source`.
fn open(rule_file: &str) -> Sources {
    open_as(rule_file, &SourceOwner::Administrator, None)
}

/// Opens the sources of an owner, with access to a cluster if it has one.
fn open_as(rule_file: &str, owner: &SourceOwner, cluster: Option<kube::Client>) -> Sources {
    open_with(rule_file, owner, &Connections::new(cluster, "marea"))
}

fn open_with(rule_file: &str, owner: &SourceOwner, connections: &Connections) -> Sources {
    let file =
        RuleFile::parse(rule_file, &catalog()).unwrap_or_else(|problems| panic!("{problems:?}"));
    let definitions = file
        .sources
        .into_iter()
        .map(|source| (source, owner.clone()));
    Sources::new(BUILT_IN, definitions, connections)
}

fn query(settings: &[(&str, &str)]) -> Query {
    let settings = settings
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    Query {
        source: "source".to_owned(),
        settings: BTreeMap::from_iter(settings),
        workload: None,
    }
}

/// Returns a query about the Deployment `shop/gateway`.
fn query_of_workload(settings: &[(&str, &str)]) -> Query {
    let (namespace, name) = ("shop".to_owned(), "gateway".to_owned());
    Query {
        workload: Some(WorkloadRef {
            kind: WorkloadKind::Deployment,
            namespace,
            name,
        }),
        ..query(settings)
    }
}

/// Asks a query for rules that are due now.
async fn measure(sources: &Sources, query: Query) -> Measurement {
    sources.measure(&Arc::new(query), Timestamp::now()).await
}

/// Returns the reason for a missing value.
async fn find_reason(sources: &Sources, query: Query) -> MissingReason {
    match measure(sources, query).await {
        Measurement::Missing(reason) => reason,
        other => panic!("expected no value, got {other:?}"),
    }
}

/// Returns the text of an error.
async fn find_error(sources: &Sources, query: Query) -> String {
    match find_reason(sources, query).await {
        MissingReason::Error(text) => text,
        other => panic!("expected an error, got {other:?}"),
    }
}
