//! Tests of Services that select no pod.

use super::*;

/// Returns a Service with this selector.
fn service(selector: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Service\nmetadata: {{name: s}}\nspec: {{ports: [{{port: 1}}], selector: {{{selector}}}}}\n"
    )
}

/// Returns `field message` of each warning about a selector, for a Service next to a pod with these labels.
fn selector_warnings(selector: &str, labels: &str) -> Vec<String> {
    let pod = pod("").replace("{name: p}", &format!("{{name: p, labels: {{{labels}}}}}"));
    let rendering = rendering(&format!("{}---\n{pod}", service(selector)));
    let found = warnings(&rendering)
        .into_iter()
        .filter(|problem| problem.code == "selects_no_pod");
    found
        .map(|problem| format!("{} {}", problem.field, problem.message))
        .collect()
}

#[test]
fn a_service_with_a_misspelled_selector_gets_a_warning() {
    let expected = "spec.selector.app no pod of this task has this label; did you mean `web`?";
    assert_eq!(selector_warnings("app: wbe", "app: web"), [expected]);
    assert_eq!(
        selector_warnings("app: wbe, tier: front", "app: web, tier: front, x: y"),
        [expected]
    );
}

#[test]
fn a_service_for_pods_of_this_or_another_task_gets_no_warning() {
    for (selector, labels) in [
        ("app: web", "app: web, tier: front"),
        ("app: database", "app: web"),
        ("app: web, version: v1", "app: web, version: v2"),
        ("app: wbe", "name: web"),
        ("", "app: web"),
    ] {
        assert_eq!(selector_warnings(selector, labels), [""; 0], "{selector}");
    }
}
