//! Finds the objects of a task that a check has not reported, so that the status lists them all.

use futures::future::try_join_all;
use manifests::rollouts::is_check;
use task_model::{Health, ObjectRef, ObjectStatus, Rendered, object::NOT_PRUNED};

use crate::{
    StepError,
    api::Accept,
    desired::{DesiredObject, desired_objects, desired_objects_and_checks, kinds_by_namespace},
    health,
    inventory::is_kept_earlier,
    prune::dropped_objects,
    task_api::TaskApi,
    view,
};

/// Reason shown for an object that could not be read.
const UNKNOWN: &str = "Unknown";

/// See [`Session::find_other_objects`](crate::Session::find_other_objects).
pub(crate) async fn find_other_objects(
    cluster: &TaskApi,
    shown: &[ObjectStatus],
    current: &Rendered,
    earlier: &[Rendered],
) -> Vec<ObjectStatus> {
    let is_shown = |object: &ObjectRef| shown.iter().any(|status| status.object.is_same(object));
    let mut all = earlier
        .iter()
        .chain([current])
        .flat_map(|revision| &revision.objects);
    // The usual case needs no copies of the manifests.
    if all.all(|object| is_shown(&view::object_ref(&object.manifest))) {
        return vec![];
    }

    let is_other =
        |desired: &DesiredObject| !is_kept_earlier(desired) && !is_shown(&desired.object);
    let own = desired_objects(current);
    let mut others = dropped_objects(
        &Rendered::default(),
        &[std::slice::from_ref(current), earlier].concat(),
    );
    let mut checks = desired_objects_and_checks(current);
    checks.retain(|desired| is_check(&desired.manifest));
    others.extend(checks.clone());
    others.retain(is_other);

    let mut found = match read_statuses(cluster, &others).await {
        Ok(found) => found,
        Err(error) => {
            tracing::debug!(task.id = %cluster.task.key.id, %error, "could not check which objects exist");
            let known = dropped_objects(&Rendered::default(), earlier);
            known
                .into_iter()
                .filter(is_other)
                .map(describe_unread)
                .collect()
        }
    };

    for status in &mut found {
        // A check that has failed is left from another revision.
        let passed = if status.health == Health::Healthy {
            checks.as_slice()
        } else {
            &[]
        };
        if !own
            .iter()
            .chain(passed)
            .any(|desired| desired.object.is_same(&status.object))
        {
            NOT_PRUNED.clone_into(&mut status.reason);
        }
    }
    found
}

/// Returns the health of those objects that exist, belong to the task, and are not being deleted.
async fn read_statuses(
    cluster: &TaskApi,
    wanted: &[DesiredObject],
) -> Result<Vec<ObjectStatus>, StepError> {
    let mut lists = vec![];
    for (namespace, kinds) in kinds_by_namespace(wanted) {
        lists.extend(
            kinds
                .into_iter()
                .map(|kind| cluster.list(kind, namespace.clone(), Accept::Object)),
        );
    }

    let mut found = vec![];
    for live in try_join_all(lists)
        .await?
        .into_iter()
        .flat_map(|list| list.items)
    {
        let object = view::object_ref(&live);
        if !view::is_terminating(&live) && wanted.iter().any(|desired| desired.object == object) {
            found.push(health::assess(&live, &[]).to_status(&object, Some(&live)));
        }
    }
    Ok(found)
}

fn describe_unread(desired: DesiredObject) -> ObjectStatus {
    ObjectStatus {
        object: desired.object,
        health: Health::Degraded,
        reason: UNKNOWN.to_owned(),
        message: "could not be read".to_owned(),
        since: None,
    }
}
