//! Tests of Namespaces among the manifests of a task, and of the namespace that a revision asks for.

use task_model::Rendered;

use super::*;
use crate::{Occasion, Placement, render_placed};

#[test]
fn an_ignored_namespace_names_who_creates_it() {
    let manifests = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n---\n\
                     apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: shop}\n";
    let limited = Tenant {
        every_namespace: false,
        namespaces: vec!["shop".to_owned()],
        ..Tenant::local()
    };
    for (tenant, expected) in [
        (
            Tenant::local(),
            "Marea creates missing namespaces itself, so this object is ignored",
        ),
        (
            limited,
            "an administrator manages the tenant's namespaces, so this object is ignored",
        ),
    ] {
        let rendering = rendered_by(&tenant, manifests);
        let messages: Vec<_> = warnings(&rendering)
            .into_iter()
            .map(|warning| warning.message.as_str())
            .collect();
        assert_eq!((messages, objects(&rendering).len()), (vec![expected], 1));
    }
}

fn place(namespace: &str, earlier: Option<Rendered>) -> Rendering {
    let manifests = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n---\n\
                     {apiVersion: v1, kind: ConfigMap, metadata: {name: b, namespace: first}}";
    let namespaces = ["first", "staging", "live"].map(str::to_owned).into();
    let tenant = Tenant {
        every_namespace: false,
        namespaces,
        service_account: Some("runner".into()),
        ..Tenant::local()
    };

    let placement = Placement {
        served_kinds: vec![],
        namespace: namespace.to_owned(),
        earlier,
    };
    render_placed(
        &[file("t.yaml", manifests)],
        &tenant,
        task(),
        Occasion::Install,
        &placement,
    )
}

fn list_namespaces(rendering: &Rendering) -> Vec<Value> {
    objects(rendering)
        .iter()
        .map(|object| object["metadata"]["namespace"].clone())
        .collect()
}

#[test]
fn objects_without_a_namespace_go_to_that_of_the_revision() {
    let placed = place("staging", None);
    assert_eq!(list_namespaces(&placed), ["staging", "first"]);
    assert_eq!(
        placed.rendered.as_ref().unwrap().run_as.as_deref(),
        Some("system:serviceaccount:first:runner")
    );

    assert_eq!(
        list_namespaces(&place("live", placed.rendered)),
        ["live", "first"]
    );
    assert_eq!(
        errors_of(&place("other", None)),
        ["0 namespace foreign_namespace"]
    );
}

#[test]
fn a_task_that_has_never_asked_for_a_namespace_does_not_move() {
    let refused = place("staging", place("", None).rendered);

    assert!(refused.rendered.is_none());
    assert_eq!(refused.problems[0].code, "namespace_kept");
}
