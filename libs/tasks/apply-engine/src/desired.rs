//! Prepares the objects of a rendered revision for the engine. Pure.

use std::collections::{BTreeMap, BTreeSet};

use manifests::{
    GeneratedKeys, REDACTED,
    annotations::ignored::has_ignored_fields,
    annotations::{DEPENDS_ON, REPLACE, SECRET_COPIES, TASK, parse_dependencies},
    find_keep_annotation, is_never_updated, list_never_marks,
    rollouts::is_check,
};
use schema::kinds::{self, AllowedKind, Kind};
use schema::other_kinds::{find_kubernetes_kind, is_definition, name_definition};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use task_model::{ExtraKind, ObjectRef, Problem, Rendered, record::RenderedObject};
use task_model::{annotations::SPEC_HASH, trial::COPY_LABEL};

use crate::{fields, scaled_workloads::list_scaled_workloads, secrets, task::Task, view};

/// Object to apply.
#[derive(Debug, Clone)]
pub(crate) struct DesiredObject {
    pub kind: &'static AllowedKind,
    pub object: ObjectRef,
    pub manifest: Value,
    pub autoscaler: Autoscaler,
    /// Numbers of the changes of this setting, or of this workload's settings; see [`crate::settings`].
    pub changes: ChangeNumbers,
    /// Time of the command in milliseconds, which marks its runs of Jobs. 0 outside a command.
    pub stamp: u64,
    pub rerun: Rerun,
    /// True if the object has to be written although it has this spec; see [`crate::outdated`].
    pub is_outdated: bool,
    /// Manifest that the live revision has for this object, if it differs.
    pub earlier: Option<Value>,
    /// Uid of a live object that is not the task's, but that it may take over.
    pub takeable_uid: Option<String>,
    /// Keys of a setting whose values its chart has generated.
    pub generated: GeneratedKeys,
    /// True if a mark on the live setting keeps values of the files from being applied.
    pub has_ignored_values: bool,
    /// True if the revision creates or changes the definition of its kind, so that the cluster cannot check it yet.
    pub has_new_definition: bool,
    /// True if the revision defines its kind without a status, so that no controller will report one.
    pub lacks_status: bool,
    file: String,
    line: u32,
}

/// Fields of a ConfigMap or Secret with its keys and values.
pub(crate) const VALUE_MAPS: [&str; 2] = ["data", "binaryData"];

/// Desired object and live object, if there is one.
pub(crate) type ObjectPair = (DesiredObject, Option<Value>);

/// Autoscaler of a workload, as far as it was looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Autoscaler {
    None,
    /// Autoscaler of the same revision.
    SameRevision,
    /// Another autoscaler in the cluster.
    Other,
    /// Listing autoscalers is forbidden.
    Unknown,
}

/// Identifies an object within its namespace: `<plural>/<name>`. The plural of an extra kind includes the group.
pub(crate) type ObjectKey = String;

/// Returns the objects of a revision without its checks, which run only as [`crate::trial`] prepares them.
pub(crate) fn desired_objects(rendered: &Rendered) -> Vec<DesiredObject> {
    let mut all = desired_objects_and_checks(rendered);
    all.retain(|desired| !is_check(&desired.manifest));
    all
}

/// Returns all objects of a revision, which has only allowed kinds after rendering.
pub(crate) fn desired_objects_and_checks(rendered: &Rendered) -> Vec<DesiredObject> {
    let scaled = list_scaled_workloads(rendered);
    let mut all: Vec<_> = rendered
        .objects
        .iter()
        .filter_map(|object| {
            Some(DesiredObject::new(
                find_kind(object, &rendered.extra_kinds)?,
                object,
            ))
        })
        .collect();
    let manifests = rendered.objects.iter().map(|object| &object.manifest);
    let without_status: BTreeSet<_> = manifests
        .filter(|manifest| is_definition(manifest) && !may_have_status(manifest))
        .map(|manifest| view::text(manifest, "/metadata/name"))
        .collect();

    for desired in &mut all {
        desired.lacks_status = desired.kind.is_custom
            && without_status.contains(name_definition(desired.kind).as_str());
        let key = (
            desired.object.namespace.clone(),
            desired.object.kind.clone(),
            desired.object.name.clone(),
        );
        if scaled.contains(&key) {
            desired.autoscaler = Autoscaler::SameRevision;
        }
    }
    all
}

/// Returns true if the objects of a definition can store a status.
fn may_have_status(definition: &Value) -> bool {
    view::list(definition, "/spec/versions")
        .iter()
        .any(|version| {
            let schema = &version["schema"]["openAPIV3Schema"];
            !schema["properties"]["status"].is_null()
                || schema["x-kubernetes-preserve-unknown-fields"] == true
        })
}

fn find_kind(object: &RenderedObject, extra_kinds: &[ExtraKind]) -> Option<&'static AllowedKind> {
    let manifest = &object.manifest;
    find_known_kind(
        view::text(manifest, "/apiVersion"),
        view::text(manifest, "/kind"),
        extra_kinds,
    )
}

/// Returns a kind that Marea knows, or one of `extra_kinds`. Says nothing about whether a tenant may use it.
pub(crate) fn find_known_kind(
    api_version: &str,
    kind: &str,
    extra_kinds: &[ExtraKind],
) -> Option<&'static AllowedKind> {
    kinds::find_allowed_kind(api_version, kind)
        .or_else(|| find_kubernetes_kind(api_version, kind))
        .or_else(|| {
            let extra = extra_kinds
                .iter()
                .find(|extra| extra.matches(api_version, kind))?;
            Some(manifests::intern_kind(api_version, extra))
        })
}

/// Sets `policyTypes` to the API server's default. Otherwise a policy that was created without egress rules would keep
/// `[Ingress]`, and rules added later would have no effect.
fn complete_policy_types(manifest: &mut Value) {
    let spec = &mut manifest["spec"];
    if spec.is_object() && view::list(spec, "/policyTypes").is_empty() {
        let has_egress = !view::list(spec, "/egress").is_empty();
        spec["policyTypes"] = if has_egress {
            json!(["Ingress", "Egress"])
        } else {
            json!(["Ingress"])
        };
    }
}

/// Kinds of a task's objects by namespace.
pub(crate) type KindsByNamespace = BTreeMap<String, BTreeSet<&'static AllowedKind>>;

/// Returns the kinds of the objects by namespace.
pub(crate) fn kinds_by_namespace<'a>(
    all: impl IntoIterator<Item = &'a DesiredObject>,
) -> KindsByNamespace {
    let mut kinds = KindsByNamespace::new();
    for desired in all {
        kinds
            .entry(desired.object.namespace.clone())
            .or_default()
            .insert(desired.kind);
    }
    kinds
}

impl DesiredObject {
    fn new(kind: &'static AllowedKind, rendered: &RenderedObject) -> Self {
        let object = view::object_ref(&rendered.manifest);
        let mut manifest = rendered.manifest.clone();
        let generated = GeneratedKeys::take(&mut manifest);
        match kind.id {
            Kind::Secret => secrets::encode_string_data(&mut manifest),
            Kind::NetworkPolicy => complete_policy_types(&mut manifest),
            _ => {}
        }

        Self {
            kind,
            object,
            manifest,
            autoscaler: Autoscaler::None,
            changes: ChangeNumbers::default(),
            stamp: 0,
            rerun: Rerun::Never,
            is_outdated: false,
            earlier: None,
            takeable_uid: None,
            generated,
            has_ignored_values: false,
            has_new_definition: false,
            lacks_status: false,
            file: rendered.file.clone(),
            line: rendered.line,
        }
    }

    /// Converts an object from the API server.
    pub(crate) fn from_live(kind: &'static AllowedKind, object: &Value) -> Self {
        Self::new(
            kind,
            &RenderedObject {
                manifest: object.clone(),
                file: String::new(),
                document: 0,
                line: 0,
            },
        )
    }

    pub(crate) fn key(&self) -> ObjectKey {
        let AllowedKind { plural, group, .. } = self.kind;
        let name = &self.object.name;
        if self.kind.is_extra {
            format!("{plural}.{group}/{name}")
        } else {
            format!("{plural}/{name}")
        }
    }

    pub(crate) fn path(&self) -> String {
        crate::api::object_path(self.kind, &self.object.namespace, &self.object.name)
    }

    /// Returns true for a `kind: Job`, and for a hook Pod that runs like one.
    pub(crate) fn is_job(&self) -> bool {
        view::is_job(&self.manifest)
    }

    /// Returns true if a `kind: Job` may be replaced even if it is running or may have run.
    pub(crate) fn may_be_replaced(&self) -> bool {
        view::annotation(&self.manifest, REPLACE) == "true"
    }

    pub(crate) fn is_secret(&self) -> bool {
        self.kind.id == Kind::Secret
    }

    /// Returns true for a Secret, and for an object to which a chart has copied values of one.
    pub(crate) fn has_secret_values(&self) -> bool {
        self.is_secret() || !view::annotation(&self.manifest, SECRET_COPIES).is_empty()
    }

    pub(crate) fn is_setting(&self) -> bool {
        matches!(self.kind.id, Kind::ConfigMap | Kind::Secret)
    }

    /// Replaces the values of a setting that is never updated with those of the `existing` one. Leaves out the keys of
    /// other managers, which stay theirs unless the task takes the setting over. Returns true if all values are kept.
    ///
    /// Any other Secret keeps only the generated values that the command line could not read, or that it drops.
    pub(crate) fn keep_values(&mut self, existing: Option<&Value>, task: &Task) -> bool {
        let Some(existing) = existing else {
            return false;
        };
        self.generated
            .insert_kept_values(&mut self.manifest, existing);
        if self.is_secret() && view::label(&self.manifest, COPY_LABEL).is_empty() {
            self.generated
                .insert_dropped_keys(&mut self.manifest, existing);
        }

        let is_marked = is_never_updated(&self.manifest);
        if !is_marked && !has_foreign_never_mark(existing, &task.manager()) {
            return false;
        }
        if !is_marked {
            let differs = self
                .list_other_values(existing)
                .any(|key| !self.generated.all.contains(key));
            self.has_ignored_values |= differs;
        }

        let is_own = view::label(existing, TASK) == task.key.id.to_string();
        for map in VALUE_MAPS {
            self.manifest
                .as_object_mut()
                .map(|fields| fields.remove(map));
            for (key, value) in existing[map].as_object().into_iter().flatten() {
                if !is_own || !fields::is_foreign_key(existing, map, key, &task.manager()) {
                    self.manifest[map][key] = value.clone();
                }
            }
        }
        true
    }

    /// Returns the keys of a setting whose values the live object does not have.
    pub(crate) fn list_other_values<'a>(
        &'a self,
        live: &'a Value,
    ) -> impl Iterator<Item = &'a String> {
        VALUE_MAPS.into_iter().flat_map(move |map| {
            let keys = self.manifest[map]
                .as_object()
                .into_iter()
                .flat_map(|values| values.keys());
            keys.filter(move |key| {
                self.read_value(&self.manifest, map, key) != self.read_value(live, map, key)
            })
        })
    }

    /// Returns a value of this setting's manifest or live object, as the API server would store it.
    pub(crate) fn read_value(&self, object: &Value, map: &str, key: &str) -> Option<String> {
        // The API server drops the line breaks of base64.
        let ignored: &[char] = if self.is_secret() || map == "binaryData" {
            &['\n', '\r']
        } else {
            &[]
        };
        Some(
            object[map]
                .get(key)?
                .as_str()
                .unwrap_or_default()
                .replace(ignored, ""),
        )
    }

    /// Returns true if the object outlives its task.
    pub(crate) fn is_kept(&self) -> bool {
        is_kept(&self.manifest)
    }

    /// Returns true if the object has `spec.replicas`.
    pub(crate) fn is_scalable(&self) -> bool {
        self.kind.id.is_scalable()
    }

    /// Returns true if decisions need the full live object, not only metadata: for the end of a Job, the live
    /// `replicas`, changed settings, or the size of a claim.
    pub(crate) fn needs_full_object(&self) -> bool {
        self.is_job()
            || self.is_scalable()
            || has_ignored_fields(&self.manifest)
            || matches!(
                self.kind.id,
                Kind::ConfigMap | Kind::Secret | Kind::PersistentVolumeClaim
            )
    }

    /// Returns true if the manifest has placeholders instead of secret values, because its record was not decrypted.
    pub(crate) fn lacks_secrets(&self) -> bool {
        (self.has_secret_values() || self.kind.is_custom)
            && view::contains_text(&self.manifest, REDACTED)
    }

    /// Returns the kinds and names of the objects that must be healthy or complete before this one is applied.
    pub(crate) fn dependencies(&self) -> Vec<(&str, &str)> {
        parse_dependencies(view::annotation(&self.manifest, DEPENDS_ON)).unwrap_or_default()
    }

    /// Returns a hash of the spec that does not depend on the order of fields. For kinds without a spec, the hash
    /// covers everything except the metadata and the values of a Secret.
    pub(crate) fn spec_hash(&self) -> String {
        // During a trial, a Job reads copies of its settings, but is still the same Job.
        let pinned = view::annotation(&self.manifest, SPEC_HASH);
        if !pinned.is_empty() {
            return pinned.to_owned();
        }
        let mut text = vec![];
        match &self.manifest["spec"] {
            Value::Null => write_canonical_json(&self.content_without_secrets(), &mut text),
            spec => write_canonical_json(spec, &mut text),
        }
        hex::encode(&Sha256::digest(text)[..16])
    }

    /// Returns true if the live object gets the hash of its spec. For an object without a namespace, the hash replaces
    /// the records in a parent.
    pub(crate) fn gets_spec_hash(&self) -> bool {
        self.is_job() || !self.dependencies().is_empty() || !self.kind.is_namespaced
    }

    /// Returns true if the live object was applied with this spec.
    pub(crate) fn has_spec_of(&self, live: &Value) -> bool {
        view::annotation(live, SPEC_HASH) == self.spec_hash()
    }

    fn content_without_secrets(&self) -> Value {
        let mut content = self.manifest.clone();
        content["metadata"] = Value::Null;
        if is_never_updated(&self.manifest) {
            VALUE_MAPS
                .into_iter()
                .for_each(|map| content[map] = Value::Null);
        }
        if self.is_secret()
            && let Some(data) = content.get_mut("data").and_then(Value::as_object_mut)
        {
            // The hash is visible to more people than the Secret, and could be used to guess a short value.
            data.values_mut().for_each(|value| *value = Value::Null);
        }
        content
    }

    /// Adds the object and its position in the manifest to a problem.
    pub(crate) fn locate_problem(&self, problem: Problem) -> Problem {
        Problem {
            file: self.file.clone(),
            line: self.line,
            ..problem.on(&self.object)
        }
    }

    /// Returns the manifest to send. With a `uid`, the write fails if the object was replaced.
    pub(crate) fn build_manifest(&self, owner: Option<&Value>, uid: Option<&str>) -> Value {
        let mut manifest = self.manifest.clone();
        let metadata = &mut manifest["metadata"];
        let holds_data = self.kind.id == Kind::PersistentVolumeClaim
            || (self.is_secret() && !self.generated.all.is_empty());
        if let Some(owner) = owner
            && self.kind.is_namespaced
            && !self.is_kept()
            && !holds_data
        {
            metadata["ownerReferences"] = json!([owner]);
        }
        if let Some(uid) = uid {
            metadata["uid"] = json!(uid);
        }
        if self.gets_spec_hash() {
            metadata["annotations"][SPEC_HASH] = json!(self.spec_hash());
        }
        manifest
    }
}

/// Returns true if somebody else has marked a live setting as never updated. The task's own mark ends when it leaves
/// the files.
fn has_foreign_never_mark(live: &Value, manager: &str) -> bool {
    list_never_marks(live).any(|(map, key)| {
        let entries = view::list(live, "/metadata/managedFields").iter();
        let owners: Vec<_> = entries
            .filter(|entry| {
                entry["fieldsV1"]["f:metadata"][format!("f:{map}")]
                    .get(format!("f:{key}"))
                    .is_some()
            })
            .collect();
        owners.is_empty() || owners.iter().any(|entry| entry["manager"] != manager)
    })
}

/// Returns true if a manifest or a live object outlives its task.
pub(crate) fn is_kept(object: &Value) -> bool {
    find_keep_annotation(object).is_some()
}

/// Writes a value as text for the hash, with sorted keys. `serde_json` sorts keys only if no crate in the build enables
/// `preserve_order`.
fn write_canonical_json(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Object(map) => {
            let sorted: BTreeMap<_, _> = map.iter().collect();
            for (key, value) in sorted {
                serde_json::to_writer(&mut *out, key).expect("a text is JSON");
                write_canonical_json(value, out);
            }
            out.push(b'}');
        }
        Value::Array(items) => {
            items
                .iter()
                .for_each(|item| write_canonical_json(item, out));
            out.push(b']');
        }
        scalar => {
            serde_json::to_writer(&mut *out, scalar).expect("a value is JSON");
            out.push(b',');
        }
    }
}

/// Whether a command runs a Job again that has run with the same spec.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rerun {
    /// No, and an earlier success still counts if its last run has failed.
    Never,
    /// No, and its last run decides, because the revision has never been healthy.
    NeverUnproven,
    /// Only if it has failed, or has not run since this stamp.
    IfBefore(u64),
    Always,
}

/// Numbers of the changes of a setting. A workload has only the last one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ChangeNumbers {
    pub last: u64,
    pub by_key: BTreeMap<String, u64>,
}
