//! Prepares a tenant's namespaces for its extra kinds, with the operator's own kubectl. No service of Marea may do that.

use std::time::Duration;

use cli_base::{CommandResult, failure::Failure, report};
use client::Client;
use serde_json::{Value, json};
use task_model::{Tenant, access::Policy, api::NamespaceState, extra_kind::KIND_NOT_GRANTED};

use crate::program::{prepare_program, run_program, run_with_input};

const ENFORCE_LABEL: &str = "pod-security.kubernetes.io/enforce";
const PURPOSE: &str = "grant the tenant's kinds";
/// The API servers learn of a new binding a moment after it is stored.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(300);

/// Returns true if the server has refused a tenant only for what [`grant_kinds`] adds.
pub(super) fn can_remedy(error: &client::Error) -> bool {
    let client::Error::Refused(refusal) = error else {
        return false;
    };

    let problems = &refusal.body.errors;
    !problems.is_empty()
        && problems.iter().all(|problem| {
            [KIND_NOT_GRANTED, "pod_security_not_enforced"].contains(&problem.code.as_str())
        })
}

/// Makes each namespace enforce the tenant's policy, lets Marea write and watch the kinds there, and stores the tenant.
pub(super) async fn grant_kinds(client: &Client, tenant: &Tenant) -> CommandResult {
    for namespace in client
        .get_tenant_use(tenant.name.as_str())
        .await?
        .namespaces
    {
        enforce_policy(&namespace, tenant.policy).await?;
        grant_in_namespace(&namespace.name, tenant).await?;
    }

    for _ in 1..ATTEMPTS {
        match client.put_tenant(tenant, false).await {
            Err(error) if can_remedy(&error) => tokio::time::sleep(PAUSE).await,
            result => return Ok(result.map(drop)?),
        }
    }
    Ok(client.put_tenant(tenant, false).await.map(drop)?)
}

async fn enforce_policy(namespace: &NamespaceState, policy: Policy) -> CommandResult {
    let name = &namespace.name;
    let live = read_object(&["namespace", name]).await?;
    if live["metadata"]["uid"] != namespace.uid {
        return Err(Failure::failed(format!("kubectl is connected to another cluster than Marea: its namespace `{name}` is not the tenant's"))
            .hint("choose Marea's cluster with `kubectl config use-context` or KUBECONFIG, and run the command again"));
    }

    let enforced =
        serde_json::from_value::<Policy>(live["metadata"]["labels"][ENFORCE_LABEL].clone());
    if !enforced.is_ok_and(|enforced| enforced <= policy) {
        let label = format!("{ENFORCE_LABEL}={policy}");
        run_program(
            prepare_program("kubectl").args(["label", "--overwrite", "namespace", name, &label]),
            PURPOSE,
        )
        .await?;
        report!("labeled the namespace {name} with {label}");
    }
    Ok(())
}

/// Adds roles per kind, so that they stay when the kind is withdrawn, and Marea can still delete its objects.
async fn grant_in_namespace(namespace: &str, tenant: &Tenant) -> CommandResult {
    let applier =
        read_object(&["rolebinding", "marea-applier", "--namespace", namespace]).await?["subjects"]
            .take();
    let runner = match &tenant.service_account {
        Some(name) => {
            json!([{"kind": "ServiceAccount", "name": name, "namespace": tenant.default_namespace()}])
        }
        None => applier.clone(),
    };
    let grants: [(_, _, &[&str]); 2] = [
        (
            "runner",
            runner,
            &["get", "list", "watch", "create", "patch", "delete"],
        ),
        ("applier", applier, &["list", "watch"]),
    ];

    let mut items = vec![];
    for kind in tenant.list_granted_kinds() {
        for (role, subjects, verbs) in grants.iter().filter(|(_, subjects, _)| subjects.is_array())
        {
            let name = format!("marea-{role}:{kind}");
            let metadata = json!({"name": name, "namespace": namespace, "labels": {"app.kubernetes.io/part-of": "marea"}});
            let rule =
                json!({"apiGroups": [kind.group()], "resources": [kind.plural()], "verbs": verbs});
            let reference =
                json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": name});
            let api_version = "rbac.authorization.k8s.io/v1";
            items.push(json!({"apiVersion": api_version, "kind": "Role", "metadata": metadata, "rules": [rule]}));
            items.push(json!({"apiVersion": api_version, "kind": "RoleBinding", "metadata": metadata, "roleRef": reference, "subjects": subjects}));
        }
    }

    let list = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
    run_with_input(
        prepare_program("kubectl").args(["apply", "--filename", "-"]),
        list.as_bytes(),
        PURPOSE,
    )
    .await?;
    report!("granted the tenant's kinds in the namespace {namespace}");
    Ok(())
}

/// Returns null for an object that does not exist.
async fn read_object(arguments: &[&str]) -> Result<Value, Failure> {
    let mut get = prepare_program("kubectl");
    get.arg("get")
        .args(arguments)
        .args(["--ignore-not-found", "--output", "json"]);
    Ok(serde_json::from_str(&run_program(&mut get, PURPOSE).await?).unwrap_or_default())
}
