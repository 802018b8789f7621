//! Looks up extra kinds: those that an administrator allows a tenant in addition to `schema::kinds::ALLOWED_KINDS`.

use std::time::Duration;

use schema::kinds::ALLOWED_KINDS;
use serde_json::Value;
use serde_json::json;
use task_model::{ExtraKind, Problem, ResourceName, Tenant};
use task_model::{access::CLUSTER_WIDE_USER, extra_kind::KIND_NOT_GRANTED};

use crate::{
    Engine, StepError,
    api::{Accept, Api, Call, Error, SendDeadline},
    pod_security::find_pod_security_problem,
    view,
};

/// Verbs that applying, checking and deleting objects need.
const VERBS: [&str; 6] = ["get", "list", "watch", "create", "patch", "delete"];

/// Namespaced resources that reach beyond the tenant's namespaces. The controllers of most create any object with their
/// own rights. Others grant rights, lift the limits of a namespace, or route traffic to pods in other namespaces.
///
/// Each entry is an API group with the plurals of its resources. Without plurals, it stands for the whole group.
const POWERFUL_RESOURCES: [(&str, &[&str]); 9] = [
    ("", &["endpoints", "limitranges", "resourcequotas"]),
    (
        "argoproj.io",
        &["applications", "applicationsets", "appprojects"],
    ),
    ("authorization.openshift.io", &[]),
    ("discovery.k8s.io", &["endpointslices"]),
    ("fleet.cattle.io", &[]),
    ("helm.cattle.io", &[]),
    ("helm.toolkit.fluxcd.io", &[]),
    ("kustomize.toolkit.fluxcd.io", &[]),
    ("operators.coreos.com", &[]),
];

/// A resource in one version: its `apiVersion`, and its description by the cluster.
type ServedVersion = (String, Value);

impl Engine {
    /// Returns the namespace in which this process runs, if it runs in the cluster.
    pub fn find_own_namespace(&self) -> Option<String> {
        let namespace = self.api.client().default_namespace();
        (namespace != "default").then(|| namespace.to_owned())
    }

    /// Returns the definitions of the tenant's extra kinds. Temporary errors are retried for `retry_time`.
    ///
    /// # Errors
    /// [`StepError::Failed`] if the cluster does not serve a kind, if no tenant may use it, or if a namespace of the
    /// tenant does not enforce the tenant's policy.
    pub async fn look_up_extra_kinds(
        &self,
        tenant: &Tenant,
        retry_time: Duration,
    ) -> Result<Vec<ExtraKind>, StepError> {
        let api = self
            .api
            .for_session(None, SendDeadline::unlimited(), retry_time);
        let mut found = vec![];
        let mut problems = vec![];
        let account = self.api.for_session(
            manifests::impersonated_user(tenant).as_deref(),
            SendDeadline::unlimited(),
            retry_time,
        );
        if tenant.cluster_wide {
            if is_permitted(
                &account,
                json!({"group": "*", "resource": "*", "verb": "*"}),
            )
            .await?
            {
                return Ok(vec![]);
            }
            let text = format!(
                "the cluster has not made the user `{CLUSTER_WIDE_USER}` its administrator, or does not let cluster-applier act \
                 as that user: an operator has to run `kubectl apply -k k8s/tenants/cluster-wide`"
            );
            return Err(StepError::Failed(vec![
                Problem::error("cluster_wide_not_granted", text).at("cluster_wide"),
            ]));
        }

        for ExtraKind { name, .. } in &tenant.extra_kinds {
            match define_kind(name, &find_versions(&api, name).await?, &found) {
                Ok(kind) => found.push(kind),
                Err(text) => {
                    let problem = Problem::error("kind_not_allowed", format!("`{name}` {text}"));
                    problems.push(problem.at("extra_kinds"));
                }
            }
        }
        if !problems.is_empty() {
            return Err(StepError::Failed(problems));
        }

        for namespace in &tenant.namespaces {
            let problem = find_pod_security_problem(&api, namespace, tenant.policy).await?;
            problems.extend(problem.map(|problem| problem.at("namespaces")));
            for name in tenant.list_granted_kinds() {
                let write = json!({"group": name.group(), "resource": name.plural(), "namespace": namespace, "verb": "patch"});
                if !is_permitted(&account, write).await? {
                    let text = format!(
                        "the tenant's account may not write `{name}` in the namespace `{namespace}`"
                    );
                    problems.push(Problem::error(KIND_NOT_GRANTED, text).at("extra_kinds"));
                }
            }
        }
        if problems.is_empty() {
            Ok(found)
        } else {
            Err(StepError::Failed(problems))
        }
    }
}

/// Returns true if the cluster lets the account do this, and lets this process act as the account.
async fn is_permitted(account: &Api, attributes: Value) -> Result<bool, Error> {
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": attributes},
    });
    match account
        .send(&Call::create(
            "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
            "marea",
            &review,
        ))
        .await
    {
        Err(error) if error.refusal().is_some() => Ok(false),
        response => Ok(response?.body["status"]["allowed"] == true),
    }
}

/// Returns the resource in every version that the cluster serves, the preferred one first.
async fn find_versions(api: &Api, name: &ResourceName) -> Result<Vec<ServedVersion>, Error> {
    let mut found = vec![];
    for api_version in list_versions(api, name.group()).await? {
        let (_, resources) = read_resources(api, &api_version).await?;
        let resource = resources
            .into_iter()
            .find(|resource| view::text(resource, "/name") == name.plural());
        found.extend(resource.map(|resource| (api_version, resource)));
    }
    Ok(found)
}

/// Returns the path of an `apiVersion`, and the descriptions of its resources.
pub(crate) async fn read_resources(
    api: &Api,
    api_version: &str,
) -> Result<(String, Vec<Value>), Error> {
    let root = format!(
        "/{}/{api_version}",
        if api_version.contains('/') {
            "apis"
        } else {
            "api"
        }
    );
    let resources = view::list(&read_document(api, &root).await?, "/resources").to_vec();
    Ok((root, resources))
}

async fn list_versions(api: &Api, group: &str) -> Result<Vec<String>, Error> {
    if group.is_empty() {
        return Ok(vec!["v1".to_owned()]);
    }
    let document = read_document(api, &format!("/apis/{group}")).await?;
    let preferred = view::text(&document, "/preferredVersion/groupVersion");
    let all = view::list(&document, "/versions")
        .iter()
        .map(|version| view::text(version, "/groupVersion"));
    let mut all = all.map(str::to_owned).collect::<Vec<_>>();
    all.sort_by_key(|version| version != preferred);
    Ok(all)
}

/// Returns a document of the cluster's discovery; null if it does not exist.
async fn read_document(api: &Api, path: &str) -> Result<Value, Error> {
    match api.send(&Call::get(path, &[], Accept::Object)).await {
        Err(error) if error.is_not_found() => Ok(Value::Null),
        other => Ok(other?.body),
    }
}

/// Defines a kind, or returns why the tenant cannot have it. `others` are the tenant's other extra kinds.
fn define_kind(
    name: &ResourceName,
    versions: &[ServedVersion],
    others: &[ExtraKind],
) -> Result<ExtraKind, String> {
    let Some((_, resource)) = versions.first() else {
        let text = "is not served by the cluster: install its CustomResourceDefinition, or correct the name as \
            `kubectl api-resources -o name` prints it";
        return Err(text.to_owned());
    };
    if let Some(text) = find_obstacle(name, resource, others) {
        return Err(text);
    }

    let api_versions = versions
        .iter()
        .map(|(api_version, _)| api_version.clone())
        .collect();
    Ok(ExtraKind {
        name: name.clone(),
        kind: view::text(resource, "/kind").to_owned(),
        api_versions,
        cluster_scoped: false,
    })
}

/// Returns the reason why this tenant, or every tenant, is refused a kind; `None` if the tenant can have it.
fn find_obstacle(name: &ResourceName, resource: &Value, others: &[ExtraKind]) -> Option<String> {
    if resource["namespaced"] != true {
        return Some(
            "belongs to the whole cluster, so only a tenant with `--cluster-wide` can apply it"
                .to_owned(),
        );
    }
    if is_powerful(name) {
        return Some(
            "can give a tenant rights beyond its namespaces, so only a tenant with `--cluster-wide` can apply it"
                .to_owned(),
        );
    }

    let kind = view::text(resource, "/kind");
    let verbs = view::list(resource, "/verbs");
    if let Some(missing) = VERBS
        .iter()
        .find(|needed| !verbs.iter().any(|verb| verb == **needed))
    {
        return Some(format!(
            "cannot be applied, because the cluster does not support `{missing}` for it"
        ));
    }

    // Messages, dependencies and health rules identify an object by its kind and name, without the API group. So a
    // tenant cannot have two kinds with the same name.
    if let Some(known) = ALLOWED_KINDS
        .iter()
        .find(|known| known.kind == kind && !is_allowed_by_name(known, name))
    {
        let api_version = known.api_version();
        let text = format!("has the kind {kind}, which every task may contain as `{api_version}`");
        return Some(format!("{text}; another kind cannot have this name"));
    }

    let other = others.iter().find(|other| other.kind == kind)?;
    Some(format!(
        "has the kind {kind}, like `{}`; a tenant can have only one of them",
        other.name
    ))
}

/// Returns true for DaemonSets and ReplicaSets, which stored tenants may have as extra kinds.
fn is_allowed_by_name(known: &schema::kinds::AllowedKind, name: &ResourceName) -> bool {
    name.group() == known.group && ["DaemonSet", "ReplicaSet"].contains(&known.kind)
}

fn is_powerful(name: &ResourceName) -> bool {
    let mut listed = POWERFUL_RESOURCES
        .iter()
        .filter(|(group, _)| *group == name.group());
    listed.any(|(_, plurals)| plurals.is_empty() || plurals.contains(&name.plural()))
}
