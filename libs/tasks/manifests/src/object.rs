//! Extracts objects from documents: flattens lists and checks kinds.

use schema::kinds::AllowedKind;
use task_model::{Problem, SourceFile, Tenant, annotations::SECRET_COPIES};

use crate::{
    autoscaling_v1,
    field::Field,
    files,
    kinds::{self, KindDecision},
    namespaces::describe_foreign_namespace,
    node::{Data, MapEntry, YamlNode},
    report::Report,
    stand_ins::StandIn,
};

/// A submitted object of an allowed kind.
#[derive(Debug)]
pub struct Object {
    /// Kind of the object.
    pub kind: &'static AllowedKind,
    /// Content of the object.
    pub node: YamlNode,
    /// Index of the file among the submitted files.
    pub file: usize,
    /// Index of the document in the file.
    pub document: u32,
}

impl Object {
    /// Lets the next problems belong to this object and its file.
    pub fn enter(&self, files: &[SourceFile], report: &mut Report) {
        report.enter_file(&files::displayed_name(&files[self.file].name));
        self.enter_without_file(report);
    }

    /// Lets the next problems belong to this object.
    pub fn enter_without_file(&self, report: &mut Report) {
        report.enter_object(self.kind.kind, self.name());
        if self.annotation(SECRET_COPIES).is_some() {
            report.hide_values();
        }
    }

    /// Returns the whole object as a field.
    pub fn root(&self) -> Field<'_> {
        Field::root(&self.node)
    }

    /// Returns the name; empty if there is none.
    pub fn name(&self) -> &str {
        object_name(&self.node)
    }

    /// Returns `Kind/name`.
    pub fn kind_and_name(&self) -> String {
        format!("{}/{}", self.kind.kind, self.name())
    }

    /// Returns the object's namespace, or the tenant's default. Empty if the object belongs to the whole cluster.
    pub fn namespace<'o>(&'o self, tenant: &'o Tenant) -> &'o str {
        if !self.kind.is_namespaced {
            return "";
        }
        let own = self
            .node
            .entry("metadata")
            .and_then(|m| m.value.entry("namespace"))
            .and_then(|n| n.value.text());
        own.filter(|n| !n.is_empty())
            .unwrap_or_else(|| tenant.default_namespace())
    }

    /// Returns an annotation of the object itself, not of its pods.
    pub fn annotation(&self, key: &str) -> Option<Field<'_>> {
        self.root().get_path(&["metadata", "annotations", key])
    }

    /// Returns every `metadata` in the object, including those of the pod template, job template and volume claim
    /// templates.
    pub fn all_metadata(&self) -> Vec<Field<'_>> {
        let root = self.root();
        let mut all = vec![root.get("metadata")];
        if self.kind.template.is_some_and(|path| !path.is_empty()) {
            all.push(self.template().and_then(|t| t.get("metadata")));
            all.push(root.get_path(&["spec", "jobTemplate", "metadata"]));
        }
        let claims = root
            .get("spec")
            .map(|s| s.list("volumeClaimTemplates"))
            .unwrap_or_default();
        all.extend(claims.iter().map(|c| c.get("metadata")));
        all.into_iter().flatten().collect()
    }

    /// Returns the spec of the object's pod.
    pub fn pod_spec(&self) -> Option<Field<'_>> {
        self.template()?.get("spec")
    }

    /// Returns the field that contains the pod's `metadata` and `spec`: the pod template, or a Pod itself.
    pub fn template(&self) -> Option<Field<'_>> {
        self.root().get_path(self.kind.template?)
    }
}

fn object_name(node: &YamlNode) -> &str {
    let name = node
        .entry("metadata")
        .and_then(|m| m.value.entry("name"))
        .and_then(|n| n.value.text());
    name.unwrap_or_default()
}

/// Returns the objects in a document, with `List`s flattened at any depth.
pub fn flatten_lists(root: YamlNode, report: &mut Report) -> Vec<YamlNode> {
    let mut items = Vec::new();
    collect_items(root, &mut items, report);
    items
}

fn collect_items(node: YamlNode, items: &mut Vec<YamlNode>, report: &mut Report) {
    if !is_list(&node) {
        return items.push(node);
    }

    let inherited = inheritable_entries(&node);
    let Data::Map(entries) = node.data else {
        return;
    };
    for entry in entries {
        match (entry.key.as_str(), entry.value.data) {
            ("items", Data::List(inner)) => inner.into_iter().for_each(|mut item| {
                add_inherited(&mut item, &inherited);
                collect_items(item, items, report);
            }),
            ("items", Data::Null) | ("apiVersion" | "kind" | "metadata", _) => {}
            ("items", _) => {
                let problem =
                    Problem::error("wrong_type", "expected a list of objects").at("items");
                report.push(entry.at, problem.on("List"));
            }
            (key, _) => {
                let problem =
                    Problem::error("unknown_field", "unknown field of a List; remove it").at(key);
                report.push(entry.at, problem);
            }
        }
    }
}

/// Returns true for an object, and for a `List` that contains one at any depth.
pub fn contains_object(node: &YamlNode) -> bool {
    !is_list(node)
        || node
            .entry("items")
            .is_some_and(|items| items.value.items().iter().any(contains_object))
}

fn is_list(node: &YamlNode) -> bool {
    let kind = node
        .entry("kind")
        .and_then(|e| e.value.text())
        .unwrap_or_default();
    kind == "List" || (kind.ends_with("List") && node.entry("items").is_some())
}

/// Returns the `apiVersion` and `kind` that the items of a typed list such as `DeploymentList` may omit.
fn inheritable_entries(list: &YamlNode) -> Vec<MapEntry> {
    let kind = list
        .entry("kind")
        .and_then(|e| e.value.text())
        .and_then(|k| k.strip_suffix("List"));
    let (Some(kind), Some(version)) = (kind.filter(|k| !k.is_empty()), list.entry("apiVersion"))
    else {
        return vec![];
    };
    let mut named = list.entry("kind").cloned().expect("a list has a kind");
    named.value.data = Data::String(kind.to_owned());
    vec![version.clone(), named]
}

fn add_inherited(item: &mut YamlNode, inherited: &[MapEntry]) {
    for entry in inherited
        .iter()
        .filter(|e| item.entry(&e.key).is_none())
        .cloned()
        .collect::<Vec<_>>()
    {
        if let Data::Map(entries) = &mut item.data {
            entries.push(entry);
        }
    }
}

/// Returns the object if it has an allowed kind, and reports it otherwise. `file` and `document` are indexes.
pub fn read_object(
    node: YamlNode,
    file: usize,
    document: u32,
    tenant: &Tenant,
    report: &mut Report,
) -> Option<Object> {
    let kind = check_kind(&node, tenant, report)?;
    let node = match Field::root(&node).text_of("apiVersion") {
        Some(autoscaling_v1::API_VERSION) => autoscaling_v1::convert(node, report),
        _ => Some(node),
    };
    node.map(|node| Object {
        kind,
        node,
        file,
        document,
    })
}

fn check_kind(
    node: &YamlNode,
    tenant: &Tenant,
    report: &mut Report,
) -> Option<&'static AllowedKind> {
    let root = Field::root(node);
    if !matches!(node.data, Data::Map(_)) {
        let message = match node.text().and_then(|text| StandIn::find(text.as_bytes())) {
            Some(stand_in) => format!("the file {}", stand_in.describe()),
            None => {
                format!(
                    "expected an object (a map with apiVersion, kind and metadata), found {}",
                    node.type_name()
                )
            }
        };
        report.push(node.at, Problem::error("not_an_object", message));
        return None;
    }

    let kind = require_text(&root, "kind", report);
    report.enter_object(kind.unwrap_or("object"), object_name(node));
    let api_version = require_text(&root, "apiVersion", report);
    match kinds::decide_kind(api_version?, kind?, tenant) {
        KindDecision::Allowed(kind) => Some(kind),
        KindDecision::Namespace => {
            check_namespace(&root, tenant, report);
            None
        }
        KindDecision::Refused(code, message) => {
            let field = if code == "api_version" {
                "apiVersion"
            } else {
                "kind"
            };
            report.error(&root.get_or_absent(field), code, message);
            None
        }
    }
}

fn require_text<'n>(root: &Field<'n>, key: &'static str, report: &mut Report) -> Option<&'n str> {
    let field = root.get_or_absent(key);
    let found = root.text_of(key).filter(|t| !t.is_empty());
    if found.is_none() {
        report.error(
            &field,
            "missing_field",
            format!("every object needs `{key}`{}", suggest_command(root, key)),
        );
    }
    found
}

/// Suggests a command if the file is for another program, or a contest file. `key` is the key that it lacks.
fn suggest_command(root: &Field<'_>, key: &str) -> &'static str {
    match key {
        "kind" if root.text_of("apiVersion").is_some() && root.get("version").is_some() => {
            "; this looks like a Helm chart: apply its folder, which has Chart.yaml"
        }
        "kind" if root.get("services").is_some() => {
            "; this looks like a file for Docker Compose: convert it, for example with `kompose convert`"
        }
        "apiVersion" if root.get("tallies").is_some() || root.get("fields").is_some() => {
            "; this looks like a contest file: check it with `marea contest check`, and take its ballots with \
             `marea up --contests DIR`"
        }
        _ => "",
    }
}

/// Accepts a Namespace that the tenant owns, but does not apply it: Marea creates missing namespaces for tenants that
/// may use every namespace, and an administrator creates those of all other tenants.
fn check_namespace(root: &Field<'_>, tenant: &Tenant, report: &mut Report) {
    let name = object_name(root.node);
    let field = root
        .get_path(&["metadata", "name"])
        .unwrap_or_else(|| root.absent("metadata"));

    if name.is_empty() {
        report.error(&field, "missing_field", "a Namespace needs metadata.name");
    } else if tenant.owns_namespace(name) {
        let reason = if tenant.every_namespace {
            "Marea creates missing namespaces itself"
        } else {
            "an administrator manages the tenant's namespaces"
        };
        report.warn(
            &field,
            "namespace_not_applied",
            format!("{reason}, so this object is ignored"),
        );
    } else {
        let message = describe_foreign_namespace(name, tenant, report);
        report.error(&field, "foreign_namespace", message);
    }
}
