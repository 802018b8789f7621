//! Prunes: deletes objects of earlier revisions that the new revision does not have, once it is healthy.
//!
//! Deleting more than half of the objects needs a confirmation, because the user may have forgotten a file.

use std::collections::BTreeSet;

use document::amounts::format_phrase;
use futures::future::join_all;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{
    ObjectRef, Options, Problem, Rendered, annotations,
    record::{CONFIRM_PRUNE_OPTION, PRUNE_VOLUMES_OPTION},
};

use crate::containers::{find_deletion_place, find_deletion_step, find_reason_to_keep};
use crate::{
    StepError,
    api::Call,
    claims::has_unlisted_claims,
    data_objects::{find_keep_mark, has_volumes, is_generated_secret},
    deletion::keep_template_claims,
    desired::{DesiredObject, ObjectPair, desired_objects, desired_objects_and_checks},
    inventory::{is_kept_earlier, list_unpruned, revision_of_kept_objects},
    observation::Observation,
    owned_pods::find_pods,
    ownership::{Owner, find_owner, is_taken},
    references::find_needed_objects,
    step_error::object_error,
    task_api::{TaskApi, propagation_policy},
    view,
};

/// Warning code: objects were not pruned, because pods or other objects may need them. A later revision prunes them.
pub const PRUNE_HELD: &str = "prune_held";

/// Result of a prune.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pruned {
    /// Deleted objects.
    pub deleted: Vec<ObjectRef>,
    /// Objects that were kept on purpose.
    pub kept: Vec<ObjectRef>,
    /// Names and labels of the objects that stay until a later prune, if there are any.
    pub unpruned: Option<Rendered>,
    /// Reasons why objects were kept.
    pub warnings: Vec<Problem>,
}

/// Object that a prune may delete, with its uid.
type Deletable = (DesiredObject, String);

/// Returns the newest manifest of each object that earlier revisions have and `current` does not. A hook that
/// `current` leaves out is still in the files, and may hold data, so it does not count as dropped. Pure.
pub(crate) fn dropped_objects(current: &Rendered, earlier: &[Rendered]) -> Vec<DesiredObject> {
    // Without the API version, because two revisions may write the same object in different versions.
    let identity = |desired: &DesiredObject| {
        let ObjectRef {
            namespace, name, ..
        } = &desired.object;
        (
            desired.kind.group,
            desired.kind.kind,
            namespace.clone(),
            name.clone(),
        )
    };

    let mut seen: BTreeSet<_> = desired_objects_and_checks(current)
        .iter()
        .map(identity)
        .collect();
    let dropped = earlier
        .iter()
        .flat_map(desired_objects)
        .filter(|desired| seen.insert(identity(desired)));

    dropped
        .filter(|desired| {
            !current
                .left_out
                .iter()
                .any(|hook| hook.is_same(&desired.object))
        })
        .collect()
}

/// Returns the same as [`Session::find_prune_problem`](crate::Session::find_prune_problem), but assumes that every object exists. Pure.
fn find_expected_prune_problem(
    current: &Rendered,
    earlier: &[Rendered],
    options: &Options,
) -> Option<Problem> {
    let dropped = dropped_objects(current, earlier);
    let (kept, deleted): (Vec<_>, Vec<_>) = dropped
        .iter()
        .partition(|desired| is_kept_by_manifest(desired, options));
    // Kept objects count neither as deleted nor in the total.
    let kept: BTreeSet<_> = kept.into_iter().map(|desired| &desired.object).collect();
    let all: BTreeSet<_> = earlier
        .iter()
        .flat_map(desired_objects)
        .map(|desired| desired.object)
        .collect();
    let count = deleted
        .iter()
        .filter(|desired| !is_renamed(desired, current))
        .count();
    let total = all.iter().filter(|object| !kept.contains(object)).count();
    if options.confirm_prune || count * 2 <= total {
        return None;
    }

    let cause = describe_move(&deleted, current).unwrap_or_default();
    let text = format!(
        "would delete {count} of {total} objects{cause}: to confirm, send it again with {CONFIRM_PRUNE_OPTION}"
    );
    Some(Problem::error("prune_needs_confirmation", text))
}

/// Names the namespaces if `current` has a deleted object in another one, as after a forgotten `--namespace`.
fn describe_move(deleted: &[&DesiredObject], current: &Rendered) -> Option<String> {
    current
        .objects
        .iter()
        .map(|object| view::object_ref(&object.manifest))
        .find_map(|new| {
            let old = &deleted
                .iter()
                .find(|old| old.object.kind == new.kind && old.object.name == new.name)?
                .object;
            Some(format!(
                " in the namespace `{}`, and create new ones in the namespace `{}`",
                old.namespace, new.namespace
            ))
        })
}

/// Returns true for a setting that `current` has with another hash of kustomize at the end of its name.
fn is_renamed(dropped: &DesiredObject, current: &Rendered) -> bool {
    let ObjectRef {
        namespace,
        kind,
        name,
        ..
    } = &dropped.object;
    let Some(base) = strip_hash(name) else {
        return false;
    };

    dropped.is_setting()
        && current
            .objects
            .iter()
            .map(|object| view::object_ref(&object.manifest))
            .any(|new| {
                new.kind == *kind
                    && new.namespace == *namespace
                    && strip_hash(&new.name) == Some(base)
            })
}

fn strip_hash(name: &str) -> Option<&str> {
    let (base, hash) = name.rsplit_once('-')?;
    (hash.len() == 10 && hash.chars().all(|digit| "2456789bcdfghkmt".contains(digit)))
        .then_some(base)
}

/// See [`Session::find_prune_problem`](crate::Session::find_prune_problem).
pub(crate) async fn find_prune_problem(
    cluster: &TaskApi,
    current: &Rendered,
    earlier: &[Rendered],
    options: &Options,
) -> Result<Option<Problem>, StepError> {
    let dropped = dropped_objects(current, earlier);
    if options.confirm_prune
        || !options.prunes()
        || dropped
            .iter()
            .all(|desired| is_kept_by_manifest(desired, options))
    {
        return Ok(None);
    }

    let all = cluster
        .read_live_objects(dropped_objects(&Rendered::default(), earlier))
        .await?;
    let ours = all.into_iter().filter(|(_, live)| {
        matches!(
            find_owner(live.as_ref(), &cluster.task),
            Owner::ThisTask { .. }
        )
    });
    let mut there: BTreeSet<ObjectRef> = ours.map(|(desired, _)| desired.object).collect();

    // Of the objects that stay, Jobs may have been deleted after their end, and others may wait for dependencies.
    there.extend(
        desired_objects(current)
            .into_iter()
            .filter(|desired| desired.is_job() || !desired.dependencies().is_empty())
            .map(|desired| desired.object),
    );

    let mut earlier = earlier.to_vec();
    for revision in &mut earlier {
        revision
            .objects
            .retain(|desired| there.contains(&view::object_ref(&desired.manifest)));
    }
    Ok(find_expected_prune_problem(current, &earlier, options))
}

/// See [`Session::drops_taken_objects`](crate::Session::drops_taken_objects).
pub(crate) async fn drops_taken_objects(
    cluster: &TaskApi,
    current: &Rendered,
    earlier: &[Rendered],
) -> Result<bool, StepError> {
    let mut dropped = dropped_objects(current, earlier);
    dropped.retain(|desired| !is_kept_by_manifest(desired, &Options::default()));

    let pairs = cluster.read_live_objects(dropped).await?;
    let mut existing = pairs.iter().filter_map(|(_, live)| live.as_ref());
    Ok(existing.any(|live| {
        is_taken(live)
            && matches!(
                find_owner(Some(live), &cluster.task),
                Owner::ThisTask { .. }
            )
    }))
}

/// See [`Session::prune`](crate::Session::prune).
pub(crate) async fn prune(
    cluster: &TaskApi,
    current: &Rendered,
    earlier: &[Rendered],
    options: &Options,
    observation: &Observation,
) -> Result<Pruned, StepError> {
    let mut pruned = Pruned::default();
    let mut deletable = vec![];
    let pairs = cluster
        .read_live_objects(dropped_objects(current, earlier))
        .await?;
    let rules = KeepRules::read(cluster, current, earlier, options, &pairs).await?;
    for (desired, live) in pairs {
        let uid = match (find_owner(live.as_ref(), &cluster.task), &live) {
            (Owner::ThisTask { uid }, _) => uid,
            // An earlier attempt has deleted it, and its controller has to stay until it is gone.
            (Owner::Terminating, Some(live)) if find_deletion_step(desired.kind) < 2 => {
                view::text(live, "/metadata/uid").to_owned()
            }
            _ => continue,
        };
        match live.and_then(|live| rules.find_reason(&desired, &live)) {
            None => deletable.push((desired, uid)),
            // The prune that follows decides, because another task may take the object first.
            Some(_) if !options.prunes() && !is_kept_earlier(&desired) => {
                deletable.push((desired, uid))
            }
            Some(text) => {
                pruned
                    .warnings
                    .push(Problem::warning("not_pruned", text).on(&desired.object));
                pruned.kept.push(desired.object);
            }
        }
    }

    let mut unpruned = deletable.clone();
    if !earlier.is_empty() {
        unpruned.extend(find_left_out_hooks(cluster, current).await?);
    }
    if !options.prunes() {
        pruned.unpruned = list_unpruned(unpruned.iter().map(|(desired, _)| desired), earlier);
        return Ok(pruned);
    }

    let dropped: Vec<_> = deletable
        .iter()
        .map(|(desired, _)| desired.object.clone())
        .collect();
    for (object, text) in find_needed_objects(cluster, current, &dropped).await? {
        deletable.retain(|(desired, _)| desired.object != object);
        pruned
            .warnings
            .insert(0, Problem::warning(PRUNE_HELD, text).on(&object));
    }
    if let Some(warning) =
        take_needed_objects(cluster, &mut deletable, current, observation).await?
    {
        // First in the list, because the next prune depends on it and records hold a limited number of problems.
        pruned.warnings.insert(0, warning);
    }
    unpruned.retain(|(_, uid)| deletable.iter().all(|(_, other)| other != uid));
    pruned.unpruned = list_unpruned(unpruned.iter().map(|(desired, _)| desired), earlier);

    for (desired, _) in &deletable {
        let kept = Box::pin(keep_template_claims(cluster, desired)).await?;
        pruned.warnings.extend(kept);
    }

    let find_place = |desired: &DesiredObject| find_deletion_place(desired.kind, &desired.manifest);
    deletable.sort_by_key(|(desired, _)| (find_deletion_step(desired.kind), find_place(desired)));
    let mut steps = deletable
        .chunk_by(|(a, _), (b, _)| find_deletion_step(a.kind) == find_deletion_step(b.kind))
        .peekable();
    while let Some(step) = steps.next() {
        for tier in step.chunk_by(|(a, _), (b, _)| find_place(a) == find_place(b)) {
            for deleted in join_all(
                tier.iter()
                    .map(|(desired, uid)| delete_object(cluster, desired, uid)),
            )
            .await
            {
                pruned.deleted.push(deleted?);
            }
        }
        if steps.peek().is_some() && step[0].0.kind.is_extra {
            wait_until_gone(cluster, step).await?;
        }
    }
    Ok(pruned)
}

/// Waits until the controllers of deleted objects have removed their finalizers.
async fn wait_until_gone(cluster: &TaskApi, deleted: &[Deletable]) -> Result<(), StepError> {
    let mut attempt = 0;
    for (desired, uid) in deleted {
        while let Some(live) = cluster
            .get_object(&desired.path(), crate::api::Accept::Metadata)
            .await?
            && live["metadata"]["uid"] == **uid
        {
            let pause = cluster.api.pause_for(
                attempt,
                "it is still being deleted, so its controller has to stay",
            );
            pause.await.map_err(|error| object_error(desired, error))?;
            attempt += 1;
        }
    }

    Ok(())
}

/// Returns the task's objects that are hooks for another occasion. They stay until they leave the files.
async fn find_left_out_hooks(
    cluster: &TaskApi,
    current: &Rendered,
) -> Result<Vec<Deletable>, StepError> {
    let hooks = Rendered {
        extra_kinds: current.extra_kinds.clone(),
        ..revision_of_kept_objects(&current.left_out)
    };

    let mut found = vec![];
    for (mut hook, live) in cluster.read_live_objects(desired_objects(&hooks)).await? {
        if let (Owner::ThisTask { uid }, Some(live)) =
            (find_owner(live.as_ref(), &cluster.task), live)
        {
            hook.manifest = live;
            found.push((hook, uid));
        }
    }
    Ok(found)
}

/// Takes out the objects that pods of an earlier template may need. Such pods read ConfigMaps and Secrets again at
/// each start. Returns a warning if there are any of these objects.
///
/// While a Deployment is paused, these are all objects. A StatefulSet can keep old pods for months, so only the
/// objects that its pods refer to stay.
async fn take_needed_objects(
    cluster: &TaskApi,
    deletable: &mut Vec<Deletable>,
    current: &Rendered,
    observation: &Observation,
) -> Result<Option<Problem>, StepError> {
    if deletable.is_empty() {
        return Ok(None);
    }

    let with_old_pods = &observation.with_old_pods;
    let paused = with_old_pods
        .iter()
        .find(|workload| Kind::of(&workload.api_version, &workload.kind) == Kind::Deployment);
    let Some(workload) = paused.or(with_old_pods.first()) else {
        return Ok(None);
    };
    let held = if paused.is_some() {
        std::mem::take(deletable).len()
    } else {
        let mut sets = desired_objects(current);
        sets.retain(|desired| with_old_pods.contains(&desired.object));
        let pods = find_pods(cluster, &sets.iter().collect::<Vec<_>>()).await?;
        deletable
            .extract_if(.., |(object, _)| {
                pods.iter().flatten().any(|pod| refers_to(pod, object))
            })
            .count()
    };
    if held == 0 {
        return Ok(None);
    }
    let kept = format_phrase(
        held,
        "object of an earlier revision is kept",
        "objects of earlier revisions are kept",
    );
    let text = format!(
        "{kept}, because pods of {workload} still run an earlier template and may need old objects. The next \
         revision without such pods deletes these"
    );
    Ok(Some(Problem::warning(PRUNE_HELD, text).on(workload)))
}

async fn delete_object(
    cluster: &TaskApi,
    desired: &DesiredObject,
    uid: &str,
) -> Result<ObjectRef, StepError> {
    let call = Call::delete(&desired.path(), uid, propagation_policy(desired.kind));
    match cluster.api.send(&call).await {
        // Already deleted, or replaced by another object of the same name.
        Err(e) if e.is_not_found() || e.refusal().is_some_and(crate::Refusal::is_race) => {
            Ok(desired.object.clone())
        }
        other => other
            .map(|_| desired.object.clone())
            .map_err(|e| object_error(desired, e)),
    }
}

/// Returns true if a pod may need the object to start, because a field of the pod has the object's name. Other kinds do
/// not count: an Ingress or an autoscaler often has the name of a container, and must not stay because of it.
fn refers_to(pod: &Value, desired: &DesiredObject) -> bool {
    let ObjectRef {
        namespace, name, ..
    } = &desired.object;
    desired.kind.id.is_named_by_pods()
        && view::text(pod, "/metadata/namespace") == namespace
        && view::contains_text(&pod["spec"], name)
}

/// Returns true if a prune keeps the object, whatever the live object says.
fn is_kept_by_manifest(desired: &DesiredObject, options: &Options) -> bool {
    find_keep_mark(&desired.manifest, annotations::KEEP_WHEN_PRUNED).is_some()
        || (desired.kind.is_volume() && !options.prune_volumes)
        || (desired.kind.contains_objects() && !options.prune_cluster_wide)
}

/// Decides which of the dropped objects a prune keeps on purpose.
pub(crate) struct KeepRules {
    prune_volumes: bool,
    /// True if the task has or had volumes, whose data may need its generated passwords.
    has_volumes: bool,
    /// Reasons why Namespaces and definitions stay.
    containers: std::collections::BTreeMap<ObjectRef, String>,
}

impl KeepRules {
    /// Sends a request only if a generated Secret is `dropped` from a task that seems to have no volumes.
    pub(crate) async fn read(
        cluster: &TaskApi,
        current: &Rendered,
        earlier: &[Rendered],
        options: &Options,
        dropped: &[ObjectPair],
    ) -> Result<Self, StepError> {
        let namespaces: BTreeSet<_> = dropped
            .iter()
            .filter(|(desired, _)| is_generated_secret(&desired.manifest))
            .map(|(secret, _)| &secret.object.namespace)
            .collect();

        let mut has_volumes = has_volumes(current) || earlier.iter().any(has_volumes);
        for namespace in namespaces {
            has_volumes = has_volumes || has_unlisted_claims(cluster, namespace).await?;
        }

        let mut rules = Self {
            prune_volumes: options.prune_volumes,
            has_volumes,
            containers: Default::default(),
        };
        let mut staying: Vec<_> = current
            .objects
            .iter()
            .map(|object| view::object_ref(&object.manifest))
            .collect();
        let existing = || {
            dropped
                .iter()
                .filter_map(|(desired, live)| Some((desired, live.as_ref()?)))
        };
        staying.extend(
            existing()
                .filter(|(desired, live)| rules.find_reason(desired, live).is_some())
                .map(|(kept, _)| kept.object.clone()),
        );

        for (container, _) in existing().filter(|(desired, _)| desired.kind.contains_objects()) {
            if let Some(reason) = find_reason_to_keep(cluster, container, &staying, options).await?
            {
                rules.containers.insert(container.object.clone(), reason);
            }
        }

        Ok(rules)
    }

    /// Returns the reason why an object stays; `None` if it is deleted.
    pub(crate) fn find_reason(&self, desired: &DesiredObject, live: &Value) -> Option<String> {
        // An earlier prune keeps a generated Secret without any mark.
        let was_kept_as_data = is_kept_earlier(desired) && is_generated_secret(live);
        let in_files = if was_kept_as_data {
            None
        } else {
            find_keep_mark(&desired.manifest, annotations::KEEP_WHEN_PRUNED)
        };
        if let Some((key, value)) = find_keep_mark(live, annotations::KEEP_WHEN_PRUNED).or(in_files)
        {
            return Some(format!("was kept because of `{key}: {value}`"));
        }

        if desired.kind.contains_objects() {
            return self.containers.get(&desired.object).cloned();
        }

        // Objects from before 0.8.0 have the mark only in their stored manifests.
        let is_generated = is_generated_secret(live) || is_generated_secret(&desired.manifest);
        let content = if self.prune_volumes {
            return None;
        } else if desired.kind.is_volume() {
            "its data"
        } else if was_kept_as_data || (self.has_volumes && is_generated) {
            "its generated values, which the task's volumes may need"
        } else {
            return None;
        };
        Some(format!(
            "was kept with {content}; to delete it, send the revision with {PRUNE_VOLUMES_OPTION}"
        ))
    }
}
