//! Tests of the annotation `marea.dev/depends-on`.

use super::*;

/// Returns a ConfigMap that depends on others.
fn config(name: &str, depends_on: &str) -> String {
    let annotations = format!("annotations: {{marea.dev/depends-on: '{depends_on}'}}");
    format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, {annotations}}}\n")
}

/// Returns `object code message` of each problem.
fn problems(text: &str) -> Vec<String> {
    rendering(text)
        .problems
        .iter()
        .map(|p| format!("{} {} {}", p.object, p.code, p.message))
        .collect()
}

#[test]
fn dependencies_within_the_namespace_are_accepted_and_kept() {
    let text =
        config("a", "Deployment/web, ConfigMap/b") + &config("b", "Deployment/web") + "---\n";
    let rendering = rendering(&(text + &deployment("web", "", "", "")));
    assert_eq!(rendering.problems, []);
    let kept = &objects(&rendering)[0]["metadata"]["annotations"]["marea.dev/depends-on"];
    assert_eq!(kept, "Deployment/web, ConfigMap/b");
}

#[test]
fn an_unknown_dependency_is_refused_with_a_suggestion() {
    let other =
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: other}\n";
    for (depends_on, expected) in [
        (
            "Deployment/wep",
            "`Deployment/wep`; did you mean Deployment/web?",
        ),
        (
            "deployment/web",
            "`deployment/web`; did you mean Deployment/web?",
        ),
        (
            "Job/x, Deployment/web, Job/y",
            "`Job/x`, `Job/y`; correct the name, or remove it",
        ),
        (
            "ConfigMap/settings",
            "`ConfigMap/settings`; correct the name, or remove it",
        ),
    ] {
        let text = config("a", depends_on) + other + "---\n" + &deployment("web", "", "", "");
        let message = format!("the task has no such object in the namespace default: {expected}");
        assert_eq!(
            problems(&text),
            [format!("ConfigMap/a unknown_dependency {message}")]
        );
    }
    // The missing object may be in the file that cannot be read.
    let unreadable = config("a", "Job/x") + "---\nkind: [\n";
    assert!(
        problems(&unreadable)
            .iter()
            .all(|problem| !problem.contains("unknown_dependency"))
    );
}

#[test]
fn cycles_are_refused_with_the_names_of_their_objects() {
    let text = config("a", "ConfigMap/b")
        + &config("b", "ConfigMap/c")
        + &config("c", "ConfigMap/b")
        + &config("d", "ConfigMap/d");
    let expected = [
        "ConfigMap/b circular_dependency ConfigMap/b waits for ConfigMap/c, which waits for ConfigMap/b, so none of them \
         would start; remove a dependency",
        "ConfigMap/d circular_dependency an object cannot depend on itself; remove it from the list",
    ];
    assert_eq!(problems(&text), expected);
    let all = (0..500)
        .map(|i| config(&format!("m{i}"), &format!("ConfigMap/m{}", (i + 1) % 500)))
        .collect::<String>();
    assert_eq!(problems(&all).len(), 1);
}
