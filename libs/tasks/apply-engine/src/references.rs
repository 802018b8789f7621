//! Finds objects that name a Service, a setting or a key that is missing or about to be deleted.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use manifests::is_never_updated;
use schema::kinds::Kind;
use serde_json::{Map, Value};
use task_model::{
    ObjectRef, Problem, Rendered, annotations, credentials_secret_name, trial::COPY_LABEL,
};

use crate::{
    StepError,
    api::{Accept, object_path},
    desired::{ObjectPair, VALUE_MAPS, desired_objects_and_checks},
    fields::is_foreign_key,
    setting_references::{find_pod_spec, list_references, refer_to_neighbour},
    task_api::TaskApi,
    view,
};

/// Code of the warning about an object that names something which does not exist.
const MISSING_REFERENCE: &str = "missing_reference";
/// Code of the warning that a deletion keeps an object for another one, and of the error that a key cannot go.
const STILL_NEEDED: &str = "still_needed";
/// Kinds that need the objects they refer to for as long as they exist.
const USER_KINDS: [Kind; 5] = [
    Kind::DaemonSet,
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::CronJob,
    Kind::Ingress,
];

/// Service or setting that an object cannot work without.
struct Need {
    target: ObjectRef,
    keys: Vec<String>,
    /// True for Secrets that often come later, or are not needed at all: certificates and logins for registries.
    may_be_missing: bool,
}

fn list_needs(object: &Value) -> Vec<Need> {
    let required = list_references(object)
        .into_iter()
        .filter(|reference| !reference.is_optional);
    let mut needs: Vec<_> = required
        .map(|found| Need {
            target: found.setting,
            keys: found.keys,
            may_be_missing: false,
        })
        .collect();
    needs.extend(list_mounted_keys(object));

    let mut add = |kind, name: &Value| {
        let Some(name) = name.as_str().filter(|name| !name.is_empty()) else {
            return;
        };
        needs.push(Need {
            target: refer_to_neighbour(object, kind, name),
            keys: vec![],
            may_be_missing: kind == Kind::Secret,
        });
    };
    view::list(find_pod_spec(object), "/imagePullSecrets")
        .iter()
        .for_each(|login| add(Kind::Secret, &login["name"]));
    let spec = &object["spec"];
    match view::kind(object) {
        Kind::StatefulSet => add(Kind::Service, &spec["serviceName"]),
        Kind::Ingress => {
            let paths = view::list(spec, "/rules")
                .iter()
                .flat_map(|rule| view::list(rule, "/http/paths"));
            let backends = paths
                .map(|path| &path["backend"])
                .chain([&spec["defaultBackend"]]);
            // The controller of AWS uses this port for a backend that is no Service.
            let services = backends
                .map(|backend| &backend["service"])
                .filter(|to| to["port"]["name"] != "use-annotation");
            services.for_each(|service| add(Kind::Service, &service["name"]));
            view::list(spec, "/tls")
                .iter()
                .for_each(|tls| add(Kind::Secret, &tls["secretName"]));
        }
        _ => {}
    }
    needs
}

/// Returns the keys that containers mount as single files. Instead of a missing one, they get an empty folder.
fn list_mounted_keys(object: &Value) -> Vec<Need> {
    let pod = find_pod_spec(object);
    let mounts: Vec<_> = ["/initContainers", "/containers"]
        .into_iter()
        .flat_map(|containers| view::list(pod, containers))
        .flat_map(|container| view::list(container, "/volumeMounts"))
        .collect();

    let mut needs = vec![];
    for volume in view::list(pod, "/volumes") {
        for (kind, source, name) in [
            (Kind::ConfigMap, &volume["configMap"], "name"),
            (Kind::Secret, &volume["secret"], "secretName"),
        ] {
            let Some(name) = source[name].as_str() else {
                continue;
            };
            let keys: Vec<_> = mounts
                .iter()
                .filter(|mount| mount["name"] == volume["name"])
                .map(|mount| view::text(mount, "/subPath").to_owned())
                .filter(|key| !key.is_empty())
                .collect();

            // With `items`, the files have other names than the keys.
            if !keys.is_empty() && source["optional"] != true && source["items"].is_null() {
                needs.push(Need {
                    target: refer_to_neighbour(object, kind, name),
                    keys,
                    may_be_missing: false,
                });
            }
        }
    }
    needs
}

fn can_be_needed(object: &ObjectRef) -> bool {
    matches!(
        Kind::of(&object.api_version, &object.kind),
        Kind::Service | Kind::ConfigMap | Kind::Secret
    )
}

fn has_key(setting: &Value, key: &str) -> bool {
    VALUE_MAPS.iter().any(|map| setting[map].get(key).is_some())
}

/// Names an object, and says if it is not the task's.
fn describe_user(cluster: &TaskApi, user: &Value) -> String {
    let owner = match view::label(user, annotations::TASK) {
        "" => ", which is in no task,",
        id if id == cluster.task.key.id.to_string() => "",
        _ => " of another task",
    };
    format!("{}{owner}", view::object_ref(user))
}

/// Returns the tenant's live objects that may need one of `targets`. Sends no request if none of these can be needed.
async fn list_users(cluster: &TaskApi, targets: &[ObjectRef]) -> Result<Vec<Value>, StepError> {
    let namespaces: BTreeSet<_> = targets
        .iter()
        .filter(|target| can_be_needed(target))
        .map(|t| &t.namespace)
        .collect();
    let lists = namespaces.into_iter().flat_map(|namespace| {
        USER_KINDS.map(async |kind| {
            match cluster
                .list_selected(kind.definition(), namespace, "")
                .await
            {
                // The account may not list this kind.
                Err(StepError::Failed(_)) => Ok(vec![]),
                listed => listed.map(|list| list.items),
            }
        })
    });

    let mut users = try_join_all(lists).await?.concat();
    users.retain(|user| {
        ["", cluster.task.key.tenant.as_str()].contains(&view::label(user, annotations::TENANT))
            && view::label(user, COPY_LABEL).is_empty()
            && !view::is_terminating(user)
    });
    Ok(users)
}

/// Returns those of the `dropped` objects that the revision or another live object needs, each with the reason.
pub(crate) async fn find_needed_objects(
    cluster: &TaskApi,
    current: &Rendered,
    dropped: &[ObjectRef],
) -> Result<BTreeMap<ObjectRef, String>, StepError> {
    if !dropped.iter().any(can_be_needed) {
        return Ok(BTreeMap::new());
    }

    let own: BTreeMap<_, _> = current
        .objects
        .iter()
        .map(|own| (view::object_ref(&own.manifest), &own.manifest))
        .collect();
    let mut others = list_users(cluster, dropped).await?;
    others.retain(|user| {
        !own.contains_key(&view::object_ref(user)) && !dropped.contains(&view::object_ref(user))
    });

    let mut needed = BTreeMap::new();
    for user in own
        .into_values()
        .filter(|manifest| manifest["kind"] != "Job")
        .chain(&others)
    {
        for Need { target, .. } in list_needs(user)
            .into_iter()
            .filter(|need| dropped.contains(&need.target))
        {
            let verb = if target.kind == "Service" {
                "naming"
            } else {
                "reading"
            };
            let user = describe_user(cluster, user);
            needed.entry(target).or_insert_with(|| {
                format!("is no longer in the files, but is kept until {user} stops {verb} it")
            });
        }
    }

    Ok(needed)
}

/// See [`Session::find_missing_references`](crate::Session::find_missing_references). `pruned` are about to be deleted.
pub(crate) async fn find_missing_references(
    cluster: &TaskApi,
    current: &Rendered,
    pruned: &[ObjectRef],
) -> Result<Vec<Problem>, StepError> {
    let all = desired_objects_and_checks(current);
    let wanted: BTreeMap<_, _> = all
        .iter()
        .map(|desired| (&desired.object, &desired.manifest))
        .collect();
    let credentials = credentials_secret_name(cluster.task.key.id);

    let mut doubts: Vec<_> = all
        .iter()
        .flat_map(|user| {
            list_needs(&user.manifest)
                .into_iter()
                .map(move |need| (user, need))
        })
        .collect();
    doubts.retain(|(_, need)| {
        let is_met = need.may_be_missing
            || need.target.name == credentials
            || wanted.get(&need.target).is_some_and(|setting| {
                need.keys
                    .iter()
                    .all(|key| has_key(setting, key) && !is_never_updated(setting))
            });
        !is_met
    });

    let targets: BTreeSet<_> = doubts.iter().map(|(_, need)| &need.target).collect();
    let reads = targets.into_iter().map(async |target| {
        let live = read_target(cluster, target)
            .await?
            .map(|live| if pruned.contains(target) { None } else { live });
        Ok::<_, StepError>((target, live))
    });
    let found: BTreeMap<_, _> = try_join_all(reads).await?.into_iter().collect();

    let mut warnings = vec![];
    for (user, need) in &doubts {
        let Some(live) = &found[&need.target] else {
            continue;
        };
        let text = describe_gap(
            need,
            wanted.get(&need.target).copied(),
            live.as_ref(),
            &cluster.task.manager(),
        );
        let warning =
            text.map(|text| user.locate_problem(Problem::warning(MISSING_REFERENCE, text)));
        warnings.extend(warning.filter(|warning| !warnings.contains(warning)));
    }

    Ok(warnings)
}

/// Reads a Service or a setting. The outer `None` means that the account may not read it.
async fn read_target(
    cluster: &TaskApi,
    target: &ObjectRef,
) -> Result<Option<Option<Value>>, StepError> {
    let path = object_path(
        Kind::of(&target.api_version, &target.kind).definition(),
        &target.namespace,
        &target.name,
    );
    match cluster.get_object(&path, Accept::Object).await {
        Err(error) if error.refusal().is_some() => Ok(None),
        read => Ok(Some(read?)),
    }
}

/// Describes the part of the target that the revision would leave missing.
/// `manifest` is the revision's version of the target.
fn describe_gap(
    need: &Need,
    manifest: Option<&Value>,
    live: Option<&Value>,
    manager: &str,
) -> Option<String> {
    let target = &need.target;
    if manifest.or(live).is_none() {
        return Some(format!(
            "names {target}, which is neither in the files nor in the namespace"
        ));
    }

    let key = need
        .keys
        .iter()
        .find(|key| !will_have_key(key, manifest, live, manager))?;
    let is_ignored = manifest.is_some_and(|manifest| has_key(manifest, key));
    let cause = if is_ignored {
        ", because it is marked as never updated; apply once without the mark"
    } else {
        ""
    };
    Some(format!(
        "reads the key `{key}`, which {target} does not have{cause}"
    ))
}

fn will_have_key(key: &str, manifest: Option<&Value>, live: Option<&Value>, manager: &str) -> bool {
    match (manifest, live) {
        (Some(manifest), Some(live)) if !is_never_updated(manifest) => {
            has_key(manifest, key)
                || VALUE_MAPS
                    .iter()
                    .any(|map| is_foreign_key(live, map, key, manager))
        }
        _ => live
            .or(manifest)
            .is_some_and(|setting| has_key(setting, key)),
    }
}

/// Returns an error for each key that the revision would take out of a setting, and that an object outside the task reads.
pub(crate) async fn find_needed_keys(
    cluster: &TaskApi,
    pairs: &[ObjectPair],
) -> Result<Vec<Problem>, StepError> {
    let manager = cluster.task.manager();
    let mut dropped = BTreeMap::new();
    for (setting, live) in pairs.iter().filter(|(desired, _)| desired.is_setting()) {
        let Some(live) = live else { continue };
        for map in VALUE_MAPS {
            let keys = live[map].as_object().into_iter().flat_map(Map::keys);
            for key in keys {
                if !has_key(&setting.manifest, key) && !is_foreign_key(live, map, key, &manager) {
                    dropped.insert((setting.object.clone(), key.clone()), setting);
                }
            }
        }
    }

    let targets: Vec<_> = dropped.keys().map(|(setting, _)| setting.clone()).collect();
    let mut users = list_users(cluster, &targets).await?;
    users.retain(|user| {
        let object = view::object_ref(user);
        view::label(user, annotations::TASK) != cluster.task.key.id.to_string()
            && pairs.iter().all(|(own, _)| own.object != object)
    });

    let mut problems = vec![];
    for user in &users {
        for Need { target, keys, .. } in list_needs(user) {
            for key in keys {
                let Some(setting) = dropped.get(&(target.clone(), key.clone())) else {
                    continue;
                };
                let text = format!(
                    "would lose the key `{key}`, which {} needs: change that workload first",
                    describe_user(cluster, user)
                );
                problems.push(setting.locate_problem(Problem::error(STILL_NEEDED, text)));
            }
        }
    }
    Ok(problems)
}

/// Returns those `objects` of a task that are needed by a live object outside them, each with a warning that names it.
pub(crate) async fn find_outside_users(
    cluster: &TaskApi,
    objects: &[ObjectRef],
) -> Result<BTreeMap<ObjectRef, Problem>, StepError> {
    let credentials = credentials_secret_name(cluster.task.key.id);
    let mut users = list_users(cluster, objects).await?;
    users.retain(|user| !objects.contains(&view::object_ref(user)));

    let mut needed = BTreeMap::new();
    for user in &users {
        for Need { target, .. } in list_needs(user) {
            // The credentials end with the task.
            if objects.contains(&target) && target.name != credentials {
                let text = format!("stays, because {} needs it", describe_user(cluster, user));
                let warning = Problem::warning(STILL_NEEDED, text).on(&target);
                needed.entry(target).or_insert(warning);
            }
        }
    }
    Ok(needed)
}
