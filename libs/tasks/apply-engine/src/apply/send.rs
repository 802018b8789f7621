//! Sends an object by server-side apply. Some changes need several requests.

use serde_json::{Value, json};

use crate::{
    api::{Accept, ApiResponse, Call, Conflicts, Error, WriteMode},
    desired::DesiredObject,
    exclusive_fields, fields,
    job_ttl::is_created_at_most_once,
    secrets,
    task_api::TaskApi,
};

/// Manifest that is ready to send.
#[derive(Debug, Clone)]
pub(crate) struct Outgoing {
    pub manifest: Value,
    /// True if the object is to be created.
    pub creates: bool,
    /// Fields that this task may take over from any manager.
    pub takeovers: Vec<String>,
    /// Treatment of all other fields of other managers.
    pub conflicts: Conflicts,
}

/// Applies an object. Forces a conflict only if every conflicting field belongs to this task or may be taken over.
pub(crate) async fn send_object(
    cluster: &TaskApi,
    desired: &DesiredObject,
    out: Outgoing,
    mode: WriteMode,
) -> Result<ApiResponse, Error> {
    let manager = cluster.task.manager();
    let path = desired.path();
    let Outgoing {
        manifest,
        creates,
        takeovers,
        mut conflicts,
    } = out;
    let at_most_once = creates && mode == WriteMode::Persist && is_created_at_most_once(desired);
    let mut claimed_defaults = false;

    loop {
        let call =
            Call::apply(&path, &manager, conflicts, mode, &manifest).at_most_once(at_most_once);
        let refusal = match cluster.api.send(&call).await {
            Err(Error::Refused(refusal)) => refusal,
            other => return other,
        };

        if conflicts == Conflicts::Refuse && refusal.may_be_forced(&manager, &takeovers) {
            conflicts = Conflicts::Force;
        } else if refusal.code == 422 && !creates && !claimed_defaults {
            claimed_defaults = true;
            let Some(claiming) = build_claiming_manifest(cluster, desired, &manifest).await? else {
                return Err(Error::Refused(refusal));
            };
            if mode == WriteMode::DryRun {
                let patch = fields::patch(&claiming, &manifest);
                return cluster
                    .api
                    .send(&Call::merge_patch(&path, &manager, mode, &patch))
                    .await;
            }

            cluster
                .api
                .send(&Call::apply(
                    &path,
                    &manager,
                    Conflicts::Refuse,
                    mode,
                    &claiming,
                ))
                .await?;
        } else {
            return Err(Error::Refused(refusal));
        }
    }
}

/// Returns the last applied manifest plus the defaults that block the new manifest. Applying the result makes this
/// manager the owner of the defaults, so that the next apply removes them. `None` if no default blocks.
async fn build_claiming_manifest(
    cluster: &TaskApi,
    desired: &DesiredObject,
    manifest: &Value,
) -> Result<Option<Value>, Error> {
    let Some(schema) = desired.kind.schema() else {
        return Ok(None);
    };
    let Some(live) = cluster.get_object(&desired.path(), Accept::Object).await? else {
        return Ok(None);
    };
    let manager = cluster.task.manager();
    let stale = exclusive_fields::stale_fields(schema, &live, &manager, manifest);
    let mut owned = fields::applied_by(&live, &manager);
    stale
        .iter()
        .for_each(|path| fields::insert(&mut owned, path));
    Ok((!stale.is_empty()).then(|| fields::extract_manifest(&owned, &live)))
}

/// Removes keys of earlier revisions from a Secret that was just applied. Returns the Secret, and the keys that the
/// API server refused to remove.
pub(super) async fn remove_unowned_keys(
    cluster: &TaskApi,
    desired: &DesiredObject,
    applied: Value,
) -> Result<(Value, Option<String>), Error> {
    let mut live = applied;
    for attempt in 0.. {
        let keys = secrets::unowned_keys(&live);
        if keys.is_empty() {
            break;
        }

        let mut patch = json!({"metadata": {
            "uid": live["metadata"]["uid"], "resourceVersion": live["metadata"]["resourceVersion"],
        }});
        keys.iter().for_each(|key| patch["data"][key] = Value::Null);
        let call = Call::merge_patch(
            &desired.path(),
            &cluster.task.manager(),
            WriteMode::Persist,
            &patch,
        );

        match cluster.api.send(&call).await {
            Ok(response) => return Ok((response.body, None)),
            Err(Error::Refused(refusal)) if refusal.is_race() => {
                cluster.api.pause_after_race(attempt, &refusal).await?;
                let Some(now) = cluster.get_object(&desired.path(), Accept::Object).await? else {
                    break;
                };
                live = now;
            }
            // For example an immutable Secret.
            Err(Error::Refused(_)) => return Ok((live, Some(keys.join(", ")))),
            Err(error) => return Err(error),
        }
    }

    Ok((live, None))
}
