//! Finds workloads that keep their data, but would get new generated values, because a chart has renamed or split the
//! Secret with the old ones.

use schema::kinds::Kind;
use task_model::{ObjectRef, Problem, annotations::TENANT};

use crate::{
    StepError,
    claims::list_claims_of,
    data_objects::{has_claim_templates, is_generated_secret},
    desired::{DesiredObject, ObjectPair},
    ownership::{Owner, find_owner, is_kept_for},
    setting_references::{find_pod_spec, list_references, list_settings, refer_to_neighbour},
    task_api::TaskApi,
    view,
};

/// Returns an error for each new Secret that replaces an old one. Sends requests only if a workload with volumes reads a
/// new Secret with generated values.
pub(crate) async fn find_moved_passwords(
    cluster: &TaskApi,
    pairs: &[ObjectPair],
) -> Result<Vec<Problem>, StepError> {
    let mut problems = vec![];
    for (new, _) in pairs.iter().filter(|pair| is_new_unasked(pair)) {
        for pair @ (reader, _) in pairs {
            if !list_settings(&reader.manifest).contains(&new.object)
                || !has_earlier_data(cluster, pair, pairs).await?
            {
                continue;
            }

            let secrets = list_generated_secrets(cluster, &new.object.namespace).await?;
            if let Some(old) = secrets.iter().find(|old| stops_reading(pair, old, pairs)) {
                problems.push(describe_move(old, new, reader));
                break;
            }
        }
    }
    Ok(problems)
}

/// Returns true for a new Secret with generated values that `--regenerate` has not named.
fn is_new_unasked((desired, live): &ObjectPair) -> bool {
    let generated = &desired.generated;
    let mut keys = generated.all.iter();
    desired.is_secret() && live.is_none() && keys.any(|key| !generated.replaceable.contains(key))
}

/// Returns true if a workload mounts a volume claim that is older than its revision.
async fn has_earlier_data(
    cluster: &TaskApi,
    (workload, _): &ObjectPair,
    pairs: &[ObjectPair],
) -> Result<bool, StepError> {
    let manifest = &workload.manifest;
    for volume in view::list(find_pod_spec(manifest), "/volumes") {
        let Some(name) = volume["persistentVolumeClaim"]["claimName"].as_str() else {
            continue;
        };
        let claim = refer_to_neighbour(manifest, Kind::PersistentVolumeClaim, name);
        let is_new = pairs
            .iter()
            .any(|(own, live)| own.object == claim && live.is_none());
        if !is_new {
            return Ok(true);
        }
    }

    Ok(has_claim_templates(manifest) && !list_claims_of(cluster, workload).await?.is_empty())
}

/// Lists those of the task, and those that an earlier task has kept for it.
async fn list_generated_secrets(
    cluster: &TaskApi,
    namespace: &str,
) -> Result<Vec<ObjectRef>, StepError> {
    let task = &cluster.task;
    let selector = format!("{TENANT}={}", task.key.tenant);
    let secrets = cluster
        .list_selected(Kind::Secret.definition(), namespace, &selector)
        .await?;

    let generated = secrets
        .items
        .iter()
        .filter(|secret| is_generated_secret(secret))
        .filter(|&secret| {
            matches!(find_owner(Some(secret), task), Owner::ThisTask { .. })
                || is_kept_for(secret, task)
        });
    Ok(generated.map(view::object_ref).collect())
}

/// Returns true if a workload no longer reads a key of a Secret. A new or renamed workload may have read any Secret that
/// the revision lacks.
fn stops_reading((workload, live): &ObjectPair, secret: &ObjectRef, pairs: &[ObjectPair]) -> bool {
    let Some(live) = live else {
        return pairs.iter().all(|(own, _)| own.object != *secret);
    };

    let [before, after] = [live, &workload.manifest].map(|version| {
        let mut references = list_references(version);
        references.retain(|reference| reference.setting == *secret);
        references
    });
    // Without keys, a reference reads all of them.
    before.iter().any(|old| {
        !after.iter().any(|new| {
            new.keys.is_empty()
                || (!old.keys.is_empty() && old.keys.iter().all(|key| new.keys.contains(key)))
        })
    })
}

fn describe_move(old: &ObjectRef, new: &DesiredObject, reader: &DesiredObject) -> Problem {
    let text = format!(
        "has new generated values, but the data of {} may need those of {old}: keep the name of the Secret, set the \
         values with --values, or accept new ones with `--regenerate {}`",
        reader.object, new.object
    );
    new.locate_problem(Problem::error("generated_value_exists", text))
}
