//! Places the objects that name no namespace in the one that a revision asks for.

use serde_json::Value;
use task_model::ExtraKind;
use task_model::{Problem, Rendered, SourceFile, TaskId, Tenant};

use crate::{
    Defaults, Occasion, Rendering, impersonated_user, namespaces::describe_foreign_namespace,
    parse_objects, render_revision, report::Report, rollouts::name_object,
};

/// Namespace that a revision asks for.
#[derive(Debug, Clone, Default)]
pub struct Placement {
    /// Empty for the tenant's first namespace.
    pub namespace: String,
    /// Revision whose objects are in the cluster.
    pub earlier: Option<Rendered>,
    /// Custom kinds that the cluster serves. They count only for a tenant that may use every kind.
    pub served_kinds: Vec<ExtraKind>,
}

/// Renders a revision with defaults. A task whose objects went to the tenant's first namespace without being asked
/// may not move, because its volumes and Secrets could not follow.
pub fn render_placed(
    files: &[SourceFile],
    tenant: &Tenant,
    task: TaskId,
    occasion: Occasion,
    placement: &Placement,
) -> Rendering {
    let Placement {
        namespace,
        earlier,
        served_kinds,
    } = placement;
    let with_served_kinds;
    let tenant = if tenant.cluster_wide {
        with_served_kinds = Tenant {
            extra_kinds: served_kinds.clone(),
            ..tenant.clone()
        };
        &with_served_kinds
    } else {
        tenant
    };
    if namespace.is_empty() {
        return render_revision(files, tenant, task, Defaults::Add, occasion);
    }

    let first = tenant.default_namespace();
    if namespace != first
        && earlier
            .as_ref()
            .is_some_and(|earlier| has_unplaced_objects(earlier, files, first))
    {
        let message = format!(
            "the task has its objects in `{first}`, and their volumes and Secrets cannot move to `{namespace}`: leave \
             out --namespace, or delete the task and apply it again"
        );
        return Rendering {
            problems: vec![Problem::error("namespace_kept", message)],
            rendered: None,
        };
    }

    if !tenant.may_use_namespace(namespace) {
        let message = describe_foreign_namespace(namespace, tenant, &Report::default());
        let problem = Problem::error("foreign_namespace", message).at("namespace");
        return Rendering {
            problems: vec![problem],
            rendered: None,
        };
    }

    let placing = tenant.clone().with_default_namespace(namespace);
    let mut rendering = render_revision(files, &placing, task, Defaults::Add, occasion);
    if let Some(rendered) = &mut rendering.rendered {
        rendered.run_as = impersonated_user(tenant);
        rendered.namespace = Some(namespace.clone());
    }
    rendering
}

/// Returns true if a revision has chosen no namespace, and has put an object of the files into the `first` one.
fn has_unplaced_objects(earlier: &Rendered, files: &[SourceFile], first: &str) -> bool {
    if earlier.namespace.is_some() {
        return false;
    }

    let manifests = earlier.objects.iter().map(|object| &object.manifest);
    let there: Vec<_> = manifests
        .filter(|manifest| manifest["metadata"]["namespace"] == first)
        .map(name_object)
        .collect();

    list_unplaced(files).any(|object| there.contains(&name_object(&object)))
}

fn list_unplaced(files: &[SourceFile]) -> impl Iterator<Item = Value> {
    let objects = files.iter().flat_map(|file| parse_objects(file).objects);
    objects.filter(|object| {
        object["metadata"]["namespace"]
            .as_str()
            .is_none_or(str::is_empty)
    })
}
