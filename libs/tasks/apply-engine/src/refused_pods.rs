//! Finds out why a StatefulSet or a `kind: Job` gets no pods. Unlike Deployments, these kinds report the reason only in
//! events.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use serde_json::Value;
use task_model::ObjectRef;

use crate::{
    api::Error,
    desired::ObjectPair,
    health::{self, KindRules, Phase},
    task_api::TaskApi,
    view,
};

/// Reasons by object.
pub(crate) type RefusedPods = BTreeMap<ObjectRef, String>;

/// Returns the reason why the cluster refuses pods, for every object with too few pods.
///
/// # Errors
/// If the API server does not answer.
pub(crate) async fn find_refused_pods(
    cluster: &TaskApi,
    pairs: &[ObjectPair],
    pods: &[Value],
) -> Result<RefusedPods, Error> {
    let waiting = pairs
        .iter()
        .filter_map(|(desired, live)| Some((desired, live.as_ref()?)));
    let waiting = waiting.filter(|(_, live)| lacks_pods(live, pods));
    let texts = waiting.map(async |(desired, live)| {
        let refusal = read_last_refusal(cluster, &desired.object.namespace, live).await?;
        Ok::<_, Error>(refusal.map(|text| (desired.object.clone(), text)))
    });
    Ok(try_join_all(texts).await?.into_iter().flatten().collect())
}

/// Returns the message of the newest event about creating pods if that event is a refusal.
async fn read_last_refusal(
    cluster: &TaskApi,
    namespace: &str,
    live: &Value,
) -> Result<Option<String>, Error> {
    let about = format!("involvedObject.uid={}", view::text(live, "/metadata/uid"));
    let events = cluster.list_events(namespace, &about).await?.into_iter();
    let creations = events.filter(|e| {
        matches!(
            view::text(e, "/reason"),
            "FailedCreate" | "SuccessfulCreate"
        )
    });
    let newest = creations.max_by_key(view::resource_version);
    let refusal = newest.filter(|event| view::text(event, "/reason") == "FailedCreate");
    Ok(refusal.map(|event| crate::problems::shorten(view::text(&event, "/message"))))
}

fn lacks_pods(live: &Value, pods: &[Value]) -> bool {
    let wanted = (KindRules::of(view::kind(live)).count_expected_pods)(live);
    if wanted == 0 {
        return false;
    }
    let assessment = health::assess(live, pods);
    let own = pods
        .iter()
        .filter(|pod| health::belongs_to(pod, live))
        .count();
    assessment.phase == Phase::InProgress
        && assessment.reason.is_empty()
        && i64::try_from(own).is_ok_and(|n| n < wanted)
}
