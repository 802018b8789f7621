//! Translates an Application of Argo CD, and names what cannot be translated. Pure.

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use task_model::{TaskName, Tenant};

use super::{
    fields::{Fields, Pruning},
    object_rules::ObjectRules,
    parse_source,
    reading::{ReadingRules, Skip, read_text},
    source::Source,
};

/// Address and name of the cluster in which Argo CD itself runs.
const OWN_CLUSTER: [&str; 2] = ["https://kubernetes.default.svc", "in-cluster"];
/// Length of a task's name.
const MAX_NAME_BYTES: usize = 52;

/// An application that can be followed.
#[derive(Debug)]
pub struct Application {
    pub name: String,
    pub task: TaskName,
    pub sources: Vec<Source>,
    pub namespace: Option<String>,
    /// Manifest of that Namespace, if the Application sets its labels or annotations.
    pub managed_namespace: Option<Value>,
    /// Name of another cluster.
    pub target: Option<String>,
    /// True if each change needs an approval.
    pub is_manual: bool,
    pub repair: bool,
    pub pruning: Pruning,
    /// True if deleting the task leaves its objects.
    pub keeps_objects: bool,
    pub rules: ObjectRules,
}

/// Reads an Application.
pub fn read_application(document: &Value, rules: &ReadingRules<'_>) -> Result<Application, Skip> {
    let spec = &document["spec"];
    let annotations = &document["metadata"]["annotations"];
    if annotations["argocd.argoproj.io/skip-reconcile"] == "true" {
        return Err(Skip::Idle(
            "it has the annotation skip-reconcile".to_owned(),
        ));
    }

    let listed = spec["sources"]
        .as_array()
        .filter(|sources| !sources.is_empty());
    let listed = listed.map_or(std::slice::from_ref(&spec["source"]), Vec::as_slice);
    let sources = listed
        .iter()
        .map(|source| Source::read(source, rules))
        .collect::<Result<_, _>>()?;

    let mut fields = Fields::default();
    for field in listed
        .iter()
        .flat_map(|source| parse_source(source).unsupported)
    {
        fields.unsupported.push(format!("spec.source.{field}"));
    }
    fields.add_annotations(annotations);
    fields.add_spec(spec);
    let namespace = read_text(spec, "/destination/namespace")?;
    let managed_namespace = build_namespace(&spec["syncPolicy"], namespace.as_deref());
    if managed_namespace.is_some() && !rules.is_cluster_wide {
        fields
            .unsupported
            .push("spec.syncPolicy.managedNamespaceMetadata without `--cluster-wide`".to_owned());
    }
    if !fields.unsupported.is_empty() {
        let fields = fields.unsupported.join(", ");
        return Err(Skip::Unsupported(format!(
            "its objects would differ, because Marea cannot honor {fields}"
        )));
    }

    let administrator = Tenant {
        cluster_wide: true,
        ..Tenant::local()
    };
    if let Some(namespace) = &namespace
        && rules.is_cluster_wide
        && !administrator.may_use_namespace(namespace)
    {
        return Err(Skip::Unsupported(format!(
            "the namespace `{namespace}` is Marea's own, which no task may change"
        )));
    }

    let name = read_text(document, "/metadata/name")?.unwrap_or_default();
    let automated = &spec["syncPolicy"]["automated"];
    let is_manual = !automated.is_object() || automated["enabled"] == false;
    Ok(Application {
        task: name_task(&name)
            .ok_or_else(|| Skip::Unsupported("its name is not valid in Kubernetes".to_owned()))?,
        name,
        sources,
        namespace,
        managed_namespace,
        target: find_target(&spec["destination"], rules.destinations)?,
        is_manual,
        repair: !is_manual && automated["selfHeal"] == true,
        pruning: fields.pruning,
        keeps_objects: fields.keeps_objects,
        rules: fields.rules,
    })
}

/// Returns the name of an Application's task: with hyphens for dots, a letter at its beginning, and a hash in place of
/// a long end.
pub fn name_task(application: &str) -> Option<TaskName> {
    if manifests::names::check_subdomain(application).is_some() {
        return None;
    }

    let prefix = if application.starts_with(|c: char| c.is_ascii_digit()) {
        "app-"
    } else {
        ""
    };
    let mut name = format!("{prefix}{}", application.replace('.', "-"));
    if name.len() > MAX_NAME_BYTES {
        let hash = hex::encode(&Sha256::digest(application)[..4]);
        name.replace_range(MAX_NAME_BYTES - hash.len() - 1.., &format!("-{hash}"));
    }
    name.parse().ok()
}

/// Returns `None` for the command's own target.
fn find_target(
    destination: &Value,
    destinations: &[(String, String)],
) -> Result<Option<String>, Skip> {
    let identify = |cluster: &str| {
        let cluster = cluster
            .trim_end_matches('/')
            .trim_end_matches(":443")
            .trim_end_matches(".cluster.local");
        if OWN_CLUSTER.contains(&cluster) {
            String::new()
        } else {
            cluster.to_owned()
        }
    };
    let name = read_text(destination, "/name")?;
    let cluster = identify(
        &name
            .clone()
            .or(read_text(destination, "/server")?)
            .unwrap_or_default(),
    );

    match destinations
        .iter()
        .find(|(known, _)| identify(known) == cluster)
    {
        Some((_, target)) if ["", "default", "in-cluster"].contains(&target.as_str()) => Ok(None),
        Some((_, target)) => Ok(Some(target.clone())),
        None if cluster.is_empty() => Ok(None),
        None if name.is_some() => Ok(name),
        None => Err(Skip::Unsupported(format!(
            "`spec.destination.server` is another cluster; name its target with --destination {cluster}=TARGET"
        ))),
    }
}

/// Argo CD sets `managedNamespaceMetadata` only together with `CreateNamespace`, and never deletes that Namespace.
fn build_namespace(policy: &Value, name: Option<&str>) -> Option<Value> {
    let metadata = policy["managedNamespaceMetadata"]
        .as_object()
        .filter(|metadata| !metadata.is_empty())?;
    let creates = policy["syncOptions"]
        .as_array()?
        .iter()
        .any(|option| option == "CreateNamespace=true");
    let mut namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata});
    namespace["metadata"]["name"] = name?.into();
    creates.then_some(namespace)
}
