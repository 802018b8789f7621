//! Checks that a namespace enforces a Pod Security Standard. Extra kinds need this, because Marea does not see the pods
//! that their controllers create.

use task_model::{Problem, access::Policy};

use crate::{
    api::{Accept, Api, Call, Error},
    view,
};

/// Label with the standard that Kubernetes enforces for all pods of a namespace.
const ENFORCE_LABEL: &str = "pod-security.kubernetes.io/enforce";

/// Returns a problem if the pods of a namespace do not have to meet the policy.
pub(crate) async fn find_pod_security_problem(
    api: &Api,
    namespace: &str,
    policy: Policy,
) -> Result<Option<Problem>, Error> {
    let path = format!("/api/v1/namespaces/{namespace}");
    // Sent as the process, so that the tenant's ServiceAccount needs no permission to read the namespace.
    let (code, text) = match api
        .as_process()
        .send(&Call::get(&path, &[], Accept::Metadata))
        .await
    {
        Ok(response) => {
            let enforced =
                serde_json::from_value::<Policy>(view::label(&response.body, ENFORCE_LABEL).into());
            if enforced.is_ok_and(|enforced| enforced <= policy) {
                return Ok(None);
            }
            let text = "does not enforce the tenant's policy for pods, which extra kinds need: an administrator has to add";
            ("pod_security_not_enforced", text)
        }
        Err(error) if error.is_not_found() => (
            "namespace_missing",
            "does not exist: an administrator has to create it with",
        ),
        Err(error) if error.refusal().is_some_and(|refusal| refusal.code == 403) => {
            let text = "cannot be read: cluster-applier needs the permission to `get` it, to check that it has";
            ("forbidden_by_cluster", text)
        }
        Err(error) => return Err(error),
    };

    let text = format!("the namespace `{namespace}` {text} the label `{ENFORCE_LABEL}: {policy}`");
    Ok(Some(Problem::error(code, text)))
}
