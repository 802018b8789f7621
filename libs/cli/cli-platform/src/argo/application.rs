//! Translates an Application of Argo CD, and names what cannot be translated. Pure.

use serde_json::Value;
use task_model::TaskName;

use super::{
    fields::{Fields, OWN_CLUSTER, Pruning},
    object_rules::ObjectRules,
    parse_source,
};
use crate::options::parse_inner_path;

/// An application that can be followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Application {
    pub name: TaskName,
    /// Branch or tag; `None` for the default branch.
    pub branch: Option<String>,
    pub path: String,
    pub namespace: Option<String>,
    /// Name of another cluster.
    pub target: Option<String>,
    pub repair: bool,
    /// The fields of `source` that change the rendering.
    pub source: Value,
    pub pruning: Pruning,
    /// True if deleting the task leaves its objects.
    pub keeps_objects: bool,
    pub rules: ObjectRules,
}

/// Reason why an application is not followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Skip {
    /// Argo CD would not deploy anything for it by itself.
    Idle(String),
    /// It should run, but Marea cannot give its objects.
    Unsupported(String),
}

/// Reads an Application. `is_own` recognizes the addresses of the followed repository.
pub fn read_application(
    document: &Value,
    is_own: &dyn Fn(&str) -> bool,
) -> Result<Application, Skip> {
    let spec = &document["spec"];
    let sources = spec["sources"]
        .as_array()
        .filter(|sources| !sources.is_empty());
    let sources = sources.map_or(std::slice::from_ref(&spec["source"]), Vec::as_slice);
    let automated = &spec["syncPolicy"]["automated"];
    let annotations = &document["metadata"]["annotations"];

    if !automated.is_object() || automated["enabled"] == false {
        return Err(Skip::Idle("its sync is not automated".to_owned()));
    }
    if annotations["argocd.argoproj.io/skip-reconcile"] == "true" {
        return Err(Skip::Idle(
            "it has the annotation skip-reconcile".to_owned(),
        ));
    }
    if sources.iter().all(|source| {
        source["repoURL"]
            .as_str()
            .is_some_and(|address| !is_own(address))
    }) {
        let reason = "its source is another repository; follow that with a command of its own, and remove this Application";
        return Err(Skip::Unsupported(reason.to_owned()));
    }
    let [source] = sources else {
        return Err(refuse_fields(&["spec.sources".to_owned()]));
    };
    if !source["repoURL"].is_string() {
        return Err(Skip::Unsupported(
            "it has no `spec.source.repoURL`".to_owned(),
        ));
    }

    let mut fields = Fields::default();
    for field in parse_source(source).unsupported {
        fields.unsupported.push(format!("spec.source.{field}"));
    }
    fields.add_annotations(annotations);
    fields.add_spec(spec);
    if !fields.unsupported.is_empty() {
        return Err(refuse_fields(&fields.unsupported));
    }

    let name = read_text(document, "/metadata/name")?.unwrap_or_default();
    let path = read_text(source, "/path")?.unwrap_or_default();
    let branch = read_text(source, "/targetRevision")?.filter(|branch| branch != "HEAD");
    let mut source = source.clone();
    if let Some(fields) = source.as_object_mut() {
        fields.retain(|key, _| ["helm", "directory"].contains(&key.as_str()));
    }
    Ok(Application {
        name: name
            .parse()
            .map_err(|error| Skip::Unsupported(format!("{error}")))?,
        branch,
        path: parse_inner_path(&path)
            .map_err(|error| Skip::Unsupported(format!("`spec.source.path`: {error}")))?,
        namespace: read_text(spec, "/destination/namespace")?,
        target: read_text(spec, "/destination/name")?
            .filter(|name| !OWN_CLUSTER.contains(&name.as_str())),
        repair: automated["selfHeal"] == true,
        source,
        pruning: fields.pruning,
        keeps_objects: fields.keeps_objects,
        rules: fields.rules,
    })
}

fn refuse_fields(fields: &[String]) -> Skip {
    Skip::Unsupported(format!(
        "its objects would differ, because Marea cannot honor {}",
        fields.join(", ")
    ))
}

/// Returns a text unless it is missing or empty. A tag such as `1.10` without quotes would be another number.
fn read_text(parent: &Value, pointer: &str) -> Result<Option<String>, Skip> {
    match parent.pointer(pointer) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok((!text.is_empty()).then(|| text.clone())),
        Some(_) => {
            let key = pointer.rsplit('/').next().unwrap_or_default();
            Err(Skip::Unsupported(format!(
                "`{key}` is not text; put it in quotes"
            )))
        }
    }
}
