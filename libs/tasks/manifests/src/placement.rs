//! Places the objects that name no namespace in the one that a revision asks for.

use serde_json::Value;
use task_model::{Problem, Rendered, SourceFile, TaskId, Tenant, annotations::GENERATED};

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
}

/// Renders a revision with defaults. A task whose objects went to the tenant's first namespace without being asked
/// stays there, because its volumes and Secrets could not follow.
pub fn render_placed(
    files: &[SourceFile],
    tenant: &Tenant,
    task: TaskId,
    occasion: Occasion,
    placement: &Placement,
) -> Rendering {
    let Placement { namespace, earlier } = placement;
    if namespace.is_empty() {
        return render_revision(files, tenant, task, Defaults::Add, occasion);
    }

    let first = tenant.default_namespace();
    if namespace != first
        && earlier
            .as_ref()
            .is_some_and(|earlier| has_unplaced_objects(earlier, files, first))
    {
        // The chart has looked for its values in the other namespace.
        if let Some(secret) = list_unplaced(files).find(has_generated_values) {
            let message = format!(
                "stays in `{first}`, where the task has it, so its generated values would be replaced; set them with \
                 --values, or leave out --namespace"
            );
            let problem = Problem::error("namespace_kept", message).on(name_object(&secret));
            return Rendering {
                problems: vec![problem],
                rendered: None,
            };
        }

        let mut rendering = render_revision(files, tenant, task, Defaults::Add, occasion);
        let message = format!(
            "the objects that name no namespace stay in `{first}`, where the task has them; for `{namespace}`, delete \
             the task and apply it again, or use another name"
        );
        rendering
            .problems
            .insert(0, Problem::warning("namespace_kept", message));
        return rendering;
    }

    if !tenant.owns_namespace(namespace) {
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

fn has_generated_values(object: &Value) -> bool {
    object["kind"] == "Secret" && object["metadata"]["annotations"][GENERATED].is_string()
}
