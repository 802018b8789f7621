//! Translates an Application of Argo CD, and names what cannot be translated. Pure.

use serde_json::Value;
use task_model::TaskName;

use super::{list_fields, parse_source};
use crate::options::parse_inner_path;

/// Address and name of the cluster in which Argo CD itself runs.
const OWN_CLUSTER: [&str; 2] = ["https://kubernetes.default.svc", "in-cluster"];
/// Options of a sync that describe what Marea does anyway.
const NATIVE_OPTIONS: [&str; 4] = [
    "ServerSideApply=true",
    "PruneLast=true",
    "ApplyOutOfSyncOnly=true",
    "Validate=true",
];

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
    /// Fields that have no effect.
    pub ignored: Vec<String>,
}

/// Reason why an application is not followed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Skip {
    /// It is not meant to follow this repository.
    Foreign(String),
    /// It is, but Marea cannot give its objects.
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

    if sources.iter().all(|source| {
        source["repoURL"]
            .as_str()
            .is_some_and(|address| !is_own(address))
    }) {
        return Err(Skip::Foreign("its source is another repository".to_owned()));
    }
    if !automated.is_object() || automated["enabled"] == false {
        return Err(Skip::Foreign("its sync is not automated".to_owned()));
    }
    let [source] = sources else {
        return Err(refuse_fields(&["spec.sources".to_owned()]));
    };
    if !source["repoURL"].is_string() {
        return Err(Skip::Unsupported(
            "it has no `spec.source.repoURL`".to_owned(),
        ));
    }

    let settings = parse_source(source);
    let in_source = |fields: Vec<String>| {
        fields
            .into_iter()
            .map(|field| format!("spec.source.{field}"))
            .collect()
    };
    let mut fields = Fields {
        unsupported: in_source(settings.unsupported),
        ignored: in_source(settings.ignored),
    };
    fields.add_metadata(&document["metadata"]);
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
        ignored: fields.ignored,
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

/// Paths of the fields that Marea cannot honor.
struct Fields {
    /// Those that change the objects, or their cluster.
    unsupported: Vec<String>,
    ignored: Vec<String>,
}

impl Fields {
    fn add_metadata(&mut self, metadata: &Value) {
        if list_fields(metadata).any(|(key, _)| key == "finalizers") {
            self.ignored.push("metadata.finalizers".to_owned());
        }

        let annotations = metadata["annotations"]
            .as_object()
            .into_iter()
            .flat_map(|all| all.keys());
        for key in annotations.filter(|key| key.contains("argoproj.io/")) {
            self.ignored.push(format!("the annotation {key}"));
        }
    }

    fn add_spec(&mut self, spec: &Value) {
        for (key, value) in list_fields(spec) {
            match key {
                "source" | "sources" => {}
                "project" if value == "default" => {}
                "destination" => self.add_destination(value),
                "syncPolicy" => self.add_policy(value),
                "project" | "ignoreDifferences" | "info" | "revisionHistoryLimit" => {
                    self.ignored.push(format!("spec.{key}"));
                }
                _ => self.unsupported.push(format!("spec.{key}")),
            }
        }
    }

    fn add_destination(&mut self, destination: &Value) {
        for (key, value) in list_fields(destination) {
            let address = value
                .as_str()
                .unwrap_or_default()
                .trim_end_matches('/')
                .trim_end_matches(":443");
            match key {
                "namespace" | "name" => {}
                "server" if OWN_CLUSTER.contains(&address.trim_end_matches(".cluster.local")) => {}
                _ => self.unsupported.push(format!("spec.destination.{key}")),
            }
        }
    }

    fn add_policy(&mut self, policy: &Value) {
        if policy["automated"]["prune"] != true {
            self.ignored.push(
                "the lack of spec.syncPolicy.automated.prune (Marea always prunes)".to_owned(),
            );
        }
        for (key, _) in list_fields(&policy["automated"]) {
            if !["enabled", "prune", "selfHeal"].contains(&key) {
                self.ignored
                    .push(format!("spec.syncPolicy.automated.{key}"));
            }
        }
        for (key, _) in
            list_fields(policy).filter(|(key, _)| !["automated", "syncOptions"].contains(key))
        {
            self.ignored.push(format!("spec.syncPolicy.{key}"));
        }

        for option in policy["syncOptions"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
        {
            let field = format!("spec.syncPolicy.syncOptions {option}");
            if option == "RespectIgnoreDifferences=true" {
                self.unsupported.push(field);
            } else if !NATIVE_OPTIONS.contains(&option) {
                self.ignored.push(field);
            }
        }
    }
}
