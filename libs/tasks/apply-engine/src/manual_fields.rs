//! Sorts the fields that people have set with their tools by what the files say about them. Pure.
//!
//! A server-side apply leaves a field alone as long as any other manager owns it. That is right for a controller. But a
//! person's edit would outlive its adoption into the files, and even its removal from them.

use std::cell::LazyCell;

use manifests::is_never_updated;
use serde_json::{Value, json};
use task_model::Problem;

use crate::{
    desired::DesiredObject,
    fields::{self, Path},
    problems::shorten,
    view,
};

/// Beginnings of the managers of people's tools. Every other manager counts as a controller.
const TOOLS: [&str; 12] = [
    "kubectl",
    "helm",
    "before-first-apply",
    "k9s",
    "curl",
    "Mozilla",
    "dashboard",
    "headlamp",
    "node-fetch",
    "GoogleCloudConsole",
    "OpenAPI-Generator",
    "rancher",
];
/// Fields whose members are independent of each other, as the items of a list are.
const COLLECTIONS: [&str; 7] = [
    "f:metadata",
    "f:spec",
    "f:template",
    "f:annotations",
    "f:labels",
    "f:data",
    "f:binaryData",
];
/// Fields in which an addition changes what the object does.
const CONTENTS: [&str; 5] = ["f:spec", "f:data", "f:binaryData", "f:rules", "f:subjects"];
const MAX_NAMED_FIELDS: usize = 5;

/// Fields of people's tools in one object.
#[derive(Debug, Default)]
pub(crate) struct ManualFields {
    /// Fields that the task owns, too.
    shared: Vec<Path>,
    /// Fields that have left the files.
    dropped: Vec<Path>,
    /// Fields that the files never had.
    added: Vec<Path>,
}

/// One field in the task's `fieldsV1`, in the manifest, and in that of the live revision.
struct Versions<'a> {
    owned: Option<&'a Value>,
    wanted: Option<&'a Value>,
    earlier: Option<&'a Value>,
}

/// Returns true for an entry of `managedFields` that a person's tool has written.
pub(crate) fn is_manual(entry: &Value) -> bool {
    let manager = view::text(entry, "/manager");
    // Flux's `helm-controller` is no person.
    let is_tool =
        TOOLS.iter().any(|tool| manager.starts_with(tool)) && !manager.ends_with("-controller");
    is_tool && view::text(entry, "/subresource").is_empty()
}

fn list_manual_entries(live: &Value) -> impl Iterator<Item = &Value> {
    view::list(live, "/metadata/managedFields")
        .iter()
        .filter(|entry| is_manual(entry))
}

impl ManualFields {
    pub(crate) fn find(
        live: &Value,
        manifest: &Value,
        earlier: Option<&Value>,
        manager: &str,
    ) -> Self {
        let mut found = Self::default();
        let owned = LazyCell::new(|| fields::applied_by(live, manager));
        for entry in list_manual_entries(live) {
            let versions = Versions {
                owned: Some(&owned),
                wanted: Some(manifest),
                earlier,
            };
            found.visit(&[], &entry["fieldsV1"], &versions);
        }
        found
    }

    fn visit(&mut self, parent: &[String], theirs: &Value, versions: &Versions<'_>) {
        for (member, below) in theirs
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(member, _)| *member != ".")
        {
            let path = [parent, std::slice::from_ref(member)].concat();
            if path == ["f:spec", "f:replicas"] {
                continue;
            }

            let here = Versions {
                owned: versions.owned.and_then(|owned| owned.get(member)),
                wanted: versions
                    .wanted
                    .and_then(|wanted| fields::find_member(wanted, member)),
                earlier: versions
                    .earlier
                    .and_then(|old| fields::find_member(old, member)),
            };

            let mut members = below
                .as_object()
                .into_iter()
                .flat_map(|all| all.keys())
                .filter(|name| *name != ".")
                .peekable();
            let is_leaf = members.peek().is_none();
            let is_collection = COLLECTIONS.contains(&member.as_str())
                || members.any(|name| !name.starts_with("f:"));
            let was_wanted = here.owned.is_some() || here.earlier.is_some();

            if !is_leaf && (here.wanted.is_some() || is_collection) {
                self.visit(&path, below, &here);
            } else if here.wanted.is_some() || is_collection {
                // Of a collection, only its own ownership is left, which must not keep it from becoming empty.
                self.shared.extend(here.owned.map(|_| path));
            } else if was_wanted {
                self.dropped.push(path);
            } else if !(is_leaf && is_default(parent, theirs, member)) {
                self.added.push(path);
            }
        }
    }

    /// Returns the fields that an apply may change without a conflict, as the API server names them.
    pub(crate) fn list_shared(&self) -> impl Iterator<Item = String> {
        self.shared.iter().map(|path| fields::format_path(path))
    }

    /// Returns the `managedFields` in which only the task owns the dropped fields, so that its next apply removes them.
    pub(crate) fn claim_dropped(&self, live: &Value, manager: &str) -> Option<Value> {
        let is_own = |entry: &Value| entry["manager"] == manager && entry["operation"] == "Apply";
        let entries = view::list(live, "/metadata/managedFields");
        if self.dropped.is_empty() || !entries.iter().any(is_own) {
            return None;
        }
        let mut entries = entries.to_vec();
        for entry in entries.iter_mut().filter(|entry| is_own(entry)) {
            self.dropped
                .iter()
                .for_each(|path| fields::insert(&mut entry["fieldsV1"], path));
        }
        self.release_dropped(&mut entries);
        Some(json!(entries))
    }

    /// Does to the result of a dry run what [`Self::claim_dropped`] does to a real apply.
    pub(crate) fn remove_dropped(&self, planned: &mut Value) {
        self.dropped
            .iter()
            .for_each(|path| fields::remove_value(planned, path));
        if let Some(Value::Array(entries)) = planned.pointer_mut("/metadata/managedFields") {
            self.release_dropped(entries);
        }
    }

    fn release_dropped(&self, entries: &mut Vec<Value>) {
        for path in &self.dropped {
            entries.retain_mut(|entry| {
                !is_manual(entry) || fields::remove(&mut entry["fieldsV1"], path)
            });
        }
    }
}

/// Returns true for a value that the API server has probably filled into a structure which a person has created, and
/// which the files have adopted: a key of a list item, or for example a threshold of a probe.
fn is_default(parent: &[String], theirs: &Value, member: &str) -> bool {
    let (Some(last), Some(name)) = (parent.last(), member.strip_prefix("f:")) else {
        return false;
    };
    let is_key = fields::parse_keys(last).is_some_and(|keys| keys.contains_key(name));
    is_key || (theirs.get(".").is_some() && !COLLECTIONS.contains(&last.as_str()))
}

/// Returns a warning that names the fields which people have added to an object. Names no value, which may be secret.
pub(crate) fn describe_additions(
    desired: &DesiredObject,
    live: &Value,
    manager: &str,
) -> Option<Problem> {
    if desired.is_job() || is_never_updated(&desired.manifest) {
        return None;
    }

    let ManualFields { added, .. } = ManualFields::find(live, &desired.manifest, None, manager);
    let added = added.iter().filter(|path| {
        CONTENTS.contains(&path[0].as_str()) && !path.iter().any(|member| is_mark(member))
    });
    let names: Vec<_> = added
        .map(|path| fields::format_path(path).split_off(1))
        .collect();
    if names.is_empty() {
        return None;
    }

    let (named, others) = names.split_at(names.len().min(MAX_NAMED_FIELDS));
    let listed = shorten(&named.join(", "));
    let more = if others.is_empty() {
        String::new()
    } else {
        format!(" and {} more", others.len())
    };
    let text = format!(
        "has more than its files say, and keeps it: {listed}{more}; add that to the files, or remove it with kubectl"
    );
    Some(desired.locate_problem(Problem::warning("field_added", text)))
}

fn is_mark(member: &str) -> bool {
    ["f:kubectl.kubernetes.io/", "f:marea.dev/"]
        .iter()
        .any(|mark| member.starts_with(mark))
}
