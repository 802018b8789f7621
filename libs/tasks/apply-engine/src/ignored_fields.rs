//! Gives the fields that an object's annotations ignore their live values, so that they are neither edits nor
//! conflicts, and no write resets them.

mod merge;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use manifests::annotations::ignored::{
    IGNORE_CHANGES, IGNORE_EDITS, IgnoredFields, PathStep, has_ignored_fields, parse_ignored_fields,
};
use serde_json::Value;
use task_model::{ObjectRef, Rendered, annotations::SPEC_HASH, trial::COPY_LABEL};

use self::merge::keep_live_values;
use crate::{
    StepError,
    api::{Accept, object_path},
    desired::{DesiredObject, ObjectPair, desired_objects},
    fields::{self, Path},
    task_api::TaskApi,
    trial::ORIGINAL_ANNOTATION,
    view,
};

/// Parts that a trial's copy shares with its original.
const COPIED_PARTS: [&str; 3] = ["/data", "/binaryData", "/spec/template/spec"];

/// Manifests of the objects with ignored fields. They show whether the files change such a field.
#[derive(Debug, Default)]
pub(crate) struct IgnoredHistory(BTreeMap<ObjectRef, ManifestVersions>);

#[derive(Debug)]
struct ManifestVersions {
    current: Value,
    /// Those of the live revision, and of the later ones, which may have written theirs.
    earlier: Vec<Value>,
}

impl IgnoredHistory {
    /// `earlier` has the unpruned revisions, newest first.
    pub(crate) fn new(current: &Rendered, earlier: &[Rendered], live: Option<&Rendered>) -> Self {
        let mut objects = BTreeMap::new();
        for desired in desired_objects(current) {
            if has_ignored_fields(&desired.manifest) {
                let versions = ManifestVersions {
                    current: desired.manifest,
                    earlier: vec![],
                };
                objects.insert(desired.object, versions);
            }
        }
        if objects.is_empty() {
            return Self::default();
        }

        let later = earlier.iter().take_while(|other| Some(*other) != live);
        for desired in later.chain(live).flat_map(desired_objects) {
            if let Some(versions) = objects.get_mut(&desired.object) {
                versions.earlier.push(desired.manifest);
            }
        }
        Self(objects)
    }

    /// Prepares an object that has just been read.
    pub(crate) fn keep_live_fields(&self, desired: &mut DesiredObject, live: Option<&Value>) {
        let Some(live) = live else { return };
        // A Job is replaced, never updated.
        if desired.is_job() || desired.lacks_secrets() || !has_ignored_fields(&desired.manifest) {
            return;
        }

        // An edit must not look like another spec, which would wait for its dependencies again.
        if desired.gets_spec_hash() {
            desired.manifest["metadata"]["annotations"][SPEC_HASH] = desired.spec_hash().into();
        }
        let versions = self.0.get(&desired.object);
        let earlier = versions.map_or(&[][..], |versions| &versions.earlier);
        desired.manifest = merge_ignored(&desired.manifest, &desired.manifest, live, earlier);
    }

    /// Gives the copies of a trial the values that their originals will keep.
    pub(crate) async fn complete_copies(
        &self,
        cluster: &TaskApi,
        pairs: &mut [ObjectPair],
    ) -> Result<(), StepError> {
        for (copy, _) in pairs.iter_mut().filter(|(copy, _)| !copy.is_job()) {
            let name = match view::annotation(&copy.manifest, ORIGINAL_ANNOTATION) {
                "" => view::label(&copy.manifest, COPY_LABEL),
                whole => whole,
            };
            let original = ObjectRef {
                name: name.to_owned(),
                ..copy.object.clone()
            };
            let Some(versions) = self.0.get(&original) else {
                continue;
            };
            let path = object_path(copy.kind, &original.namespace, &original.name);
            let Some(live) = cluster.get_object(&path, Accept::Object).await? else {
                continue;
            };

            let mut merged =
                merge_ignored(&copy.manifest, &versions.current, &live, &versions.earlier);
            for part in COPIED_PARTS {
                if let Some(own) = copy.manifest.pointer_mut(part)
                    && let Some(kept) = merged.pointer_mut(part)
                {
                    *own = kept.take();
                }
            }
        }
        Ok(())
    }
}

/// Updates the kept values in a manifest that was prepared for the live object `before`.
pub(crate) fn refresh_live_fields(manifest: &Value, before: &Value, live: &Value) -> Value {
    // Where the manifest differs from that object, the files have changed the field.
    merge_ignored(manifest, manifest, live, std::slice::from_ref(before))
}

/// Returns the fields that an apply may take without a conflict, because it changes only ignored values in them.
pub(crate) fn list_takeable_fields(manifest: &Value, live: &Value) -> Vec<String> {
    if !has_ignored_fields(manifest) {
        return vec![];
    }

    let merged = merge_ignored(manifest, manifest, live, &[]);
    let entries = view::list(live, "/metadata/managedFields").iter();
    entries
        .flat_map(|entry| list_leaves(&entry["fieldsV1"]))
        .filter(|path| find_value(&merged, path) == find_value(live, path))
        .map(|path| fields::format_path(&path))
        .collect()
}

/// Returns true for an entry of `managedFields` that has to stay, because it says which fields are ignored.
pub(crate) fn is_ignored_manager(live: &Value, entry: &Value) -> bool {
    let manager = IgnoredFields::Manager(view::text(entry, "/manager").to_owned());
    [IGNORE_EDITS, IGNORE_CHANGES]
        .iter()
        .any(|key| read_entries(live, key).contains(&manager))
}

/// Returns a manifest with the live values of the fields that the annotations of `annotated` name.
fn merge_ignored(manifest: &Value, annotated: &Value, live: &Value, earlier: &[Value]) -> Value {
    let mut merged = manifest.clone();
    for (key, earlier) in [(IGNORE_EDITS, earlier), (IGNORE_CHANGES, &[])] {
        for entry in read_entries(annotated, key) {
            for path in list_paths(entry, manifest, live) {
                merged = keep_live_values(merged, &path, live, earlier);
            }
        }
    }
    merged
}

fn read_entries(object: &Value, key: &str) -> Vec<IgnoredFields> {
    parse_ignored_fields(view::annotation(object, key)).unwrap_or_default()
}

fn list_paths(entry: IgnoredFields, manifest: &Value, live: &Value) -> Vec<Vec<PathStep>> {
    match entry {
        IgnoredFields::Path(mut steps) => {
            if manifest["kind"] == "Secret"
                && let Some(PathStep::Key(map)) = steps.first_mut()
                && map == "stringData"
            {
                "data".clone_into(map);
            }
            vec![steps]
        }
        IgnoredFields::Manager(name) => view::list(live, "/metadata/managedFields")
            .iter()
            .filter(|entry| entry["manager"] == name)
            .flat_map(|entry| list_leaves(&entry["fieldsV1"]))
            .filter_map(|path| locate_field(manifest, &path))
            .collect(),
    }
}

/// Returns the paths of the fields that a manager owns as a whole.
fn list_leaves(owned: &Value) -> Vec<Path> {
    let mut leaves = vec![];
    let members = owned.as_object().into_iter().flatten();
    for (member, below) in members.filter(|(member, _)| *member != ".") {
        let mut inner = list_leaves(below);
        if inner.is_empty() {
            inner.push(vec![]);
        }

        for mut path in inner {
            path.insert(0, member.clone());
            leaves.push(path);
        }
    }
    leaves
}

fn find_value<'a>(object: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter()
        .try_fold(object, |value, member| fields::find_member(value, member))
}

/// Translates a path of `fieldsV1`; `None` if the manifest lacks the field.
fn locate_field(mut value: &Value, path: &[String]) -> Option<Vec<PathStep>> {
    let mut steps = vec![];
    for member in path {
        let key = match member.strip_prefix("f:") {
            Some(name) => name.to_owned(),
            None => {
                let mut items = value.as_array()?.iter();
                items
                    .position(|item| fields::is_item(item, member))?
                    .to_string()
            }
        };
        steps.push(PathStep::Key(key));
        value = fields::find_member(value, member)?;
    }
    Some(steps)
}
