//! Tests of the annotations of Helm and Argo CD.

use super::*;
use crate::{Occasion, check_rendered, render_revision};

const BOTH_OCCASIONS: [Occasion; 2] = [Occasion::Install, Occasion::Upgrade];

fn config(name: &str, annotations: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, annotations: {{{annotations}}}}}\n"
    )
}

fn job_with(name: &str, annotations: &str, container: &str) -> String {
    format!(
        "---\napiVersion: batch/v1\nkind: Job\nmetadata: {{name: {name}, annotations: {{{annotations}}}}}\n\
         spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: c, image: i, {container}}}]}}}}}}\n"
    )
}

fn job(name: &str, annotations: &str) -> String {
    job_with(name, annotations, "")
}

fn web(annotations: &str) -> String {
    format!(
        "---\n{}",
        deployment("web", &format!("annotations: {{{annotations}}}"), "", "")
    )
}

fn render_on(occasion: Occasion, documents: &[String]) -> Rendering {
    render_revision(
        &[file("t.yaml", &documents.concat())],
        &Tenant::local(),
        task(),
        Defaults::Add,
        occasion,
    )
}

/// Returns the name of each applied object, followed by the value of an annotation if it has one.
fn list_annotation(rendering: &Rendering, key: &str) -> Vec<String> {
    let describe = |object: &Value| {
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        let value = object["metadata"]["annotations"][key].as_str();
        value.map_or_else(|| name.to_owned(), |value| format!("{name}: {value}"))
    };
    objects(rendering).iter().map(describe).collect()
}

fn list_order(rendering: &Rendering) -> Vec<String> {
    list_annotation(rendering, "marea.dev/depends-on")
}

fn list_left_out(rendering: &Rendering) -> Vec<String> {
    let hooks = rendering
        .rendered
        .iter()
        .flat_map(|rendered| &rendered.left_out);
    hooks
        .map(|hook| format!("{}/{hook}", hook.namespace))
        .collect()
}

/// Returns `object code` of each problem.
fn list_codes(rendering: &Rendering) -> Vec<String> {
    rendering
        .problems
        .iter()
        .map(|problem| format!("{} {}", problem.object, problem.code))
        .collect()
}

#[test]
fn hooks_for_other_occasions_are_left_out_with_a_warning() {
    let helm = [
        "pre-delete",
        "'post-delete, Pre-Rollback'",
        "post-rollback",
        "test",
        "test-success",
        "pre-delet",
    ];
    let argo = ["PreDelete", "PostDelete", "SyncFail", "Skip"];
    let helm = helm.into_iter().map(|hook| format!("helm.sh/hook: {hook}"));
    for hook in helm.chain(argo.map(|hook| format!("argocd.argoproj.io/hook: {hook}"))) {
        for occasion in BOTH_OCCASIONS {
            let rendering = render_on(occasion, &[web(""), job("wipe", &hook)]);
            assert_eq!(list_order(&rendering), ["web"], "{hook}");
            assert_eq!(list_left_out(&rendering), ["default/Job/wipe"], "{hook}");
            assert_eq!(list_codes(&rendering), ["Job/wipe hook_left_out"], "{hook}");
        }
    }
    let misspelled = render_on(
        Occasion::Install,
        &[web(""), job("wipe", "helm.sh/hook: pre-delet")],
    );
    assert!(
        misspelled.problems[0]
            .message
            .ends_with("did you mean `pre-delete`?"),
        "{misspelled:?}"
    );
}

#[test]
fn a_hook_that_never_runs_is_not_checked_and_is_not_enough_for_a_task() {
    let role = config("wipe", "helm.sh/hook: pre-delete").replace("ConfigMap", "ClusterRole");
    assert_eq!(errors(&(web("") + &role)), Vec::<String>::new());
    assert_eq!(errors(&role), ["1  empty"]);
}

#[test]
fn installing_and_upgrading_run_their_own_hooks() {
    let documents = [
        web(""),
        config("password", "helm.sh/hook: pre-install"),
        job("migrate", "helm.sh/hook: 'post-install,pre-upgrade'"),
        job("notify", "helm.sh/hook: post-upgrade"),
    ];
    let first = render_on(Occasion::Install, &documents);
    assert_eq!(
        list_order(&first),
        ["web", "password", "migrate: Deployment/web"]
    );
    assert_eq!(list_codes(&first), ["Job/notify hook_left_out"]);
    let later = render_on(Occasion::Upgrade, &documents);
    assert_eq!(
        list_order(&later),
        [
            "web: Job/migrate",
            "migrate",
            "notify: Job/migrate, Deployment/web"
        ]
    );
    assert_eq!(list_left_out(&later), ["default/ConfigMap/password"]);
    assert_eq!(list_codes(&later), ["ConfigMap/password hook_left_out"]);
}

#[test]
fn hooks_of_the_other_occasion_are_checked_and_may_share_a_name_or_be_sent_alone() {
    let (install, upgrade) = (
        job("db", "helm.sh/hook: pre-install"),
        job("db", "helm.sh/hook: pre-upgrade"),
    );
    for occasion in BOTH_OCCASIONS {
        assert_eq!(
            list_order(&render_on(occasion, &[install.clone(), upgrade.clone()])),
            ["db"]
        );
        assert_eq!(
            list_order(&render_on(occasion, std::slice::from_ref(&upgrade))),
            ["db"]
        );
    }
    let broken = job_with("db", "helm.sh/hook: pre-upgrade", "imagee: j");
    assert_eq!(
        render_on(Occasion::Install, &[web(""), broken]).rendered,
        None
    );
}

#[test]
fn helm_hooks_run_one_by_one_by_weight_and_name() {
    let hook = |name: &str, weight: i32| {
        job(
            name,
            &format!("helm.sh/hook: pre-install, helm.sh/hook-weight: '{weight}'"),
        )
    };
    let rendering = render_on(
        Occasion::Install,
        &[hook("a", 10), hook("c", 9), hook("b", 9), hook("d", -1)],
    );
    assert_eq!(
        list_order(&rendering),
        ["a: Job/d, Job/b, Job/c", "c: Job/d, Job/b", "b: Job/d", "d"]
    );
    assert_eq!(rendering.problems, []);
}

#[test]
fn argo_cd_orders_by_phase_and_then_by_wave() {
    let documents = [
        job(
            "smoke",
            "argocd.argoproj.io/hook: PostSync, argocd.argoproj.io/sync-wave: '-9'",
        ),
        config("late", "argocd.argoproj.io/sync-wave: '1'"),
        web(""),
        job("seed", "argocd.argoproj.io/hook: Sync"),
        job(
            "schema",
            "argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/sync-wave: '9', helm.sh/hook: test",
        ),
    ];
    let expected = [
        "smoke: Job/schema, Deployment/web, Job/seed",
        "late: Job/schema, Deployment/web, Job/seed",
        "web: Job/schema",
        "seed: Job/schema",
        "schema",
    ];
    for occasion in BOTH_OCCASIONS {
        assert_eq!(list_order(&render_on(occasion, &documents)), expected);
    }
}

#[test]
fn objects_that_a_hook_needs_do_not_wait_for_it() {
    let hook = "helm.sh/hook: pre-install, marea.dev/depends-on: Job/database";
    let documents = [
        job_with("migrate", hook, "envFrom: [{configMapRef: {name: shared}}]"),
        job_with(
            "database",
            "",
            "env: [{name: A, valueFrom: {configMapKeyRef: {name: tuning, key: a}}}]",
        ),
        config("shared", ""),
        config("tuning", ""),
        config("account", "").replace("ConfigMap", "ServiceAccount"),
        // Has the name of the containers, but no pod reads it.
        config("c", "marea.dev/depends-on: 'ConfigMap/shared, Job/migrate'"),
    ];
    let expected = [
        "migrate: Job/database",
        "database",
        "shared",
        "tuning",
        "account",
        "c: ConfigMap/shared, Job/migrate, Job/database",
    ];
    assert_eq!(
        list_order(&render_on(Occasion::Install, &documents)),
        expected
    );
}

#[test]
fn an_object_may_depend_on_a_hook_that_is_left_out() {
    let documents = [
        web("marea.dev/depends-on: Job/init"),
        job("init", "helm.sh/hook: pre-install"),
    ];
    assert_eq!(
        list_codes(&render_on(Occasion::Upgrade, &documents)),
        ["Job/init hook_left_out"]
    );
}

#[test]
fn a_pod_that_is_a_hook_has_to_end() {
    let hook = pod("  restartPolicy: Never\n").replace(
        "{name: p}",
        "{name: p, annotations: {helm.sh/hook: pre-install}}",
    );
    let rendering = render_on(
        Occasion::Install,
        &[hook, web("helm.sh/resource-policy: keep")],
    );
    assert_eq!(
        list_annotation(&rendering, "marea.dev/wait"),
        ["p: complete", "web"]
    );
    assert_eq!(list_order(&rendering), ["p", "web: Pod/p"]);
    // A revert checks the added annotations.
    assert_eq!(
        check_rendered(&rendering.rendered.unwrap(), &Tenant::local()),
        []
    );
}

#[test]
fn policies_against_deletion_keep_an_object() {
    let documents = [
        config("a", "helm.sh/resource-policy: ' Keep'"),
        config(
            "b",
            "argocd.argoproj.io/sync-options: 'ServerSideApply=true, Prune=false'",
        ),
        config("c", "argocd.argoproj.io/sync-options: Delete=false"),
        config("d", "helm.sh/chart: shop-1.0.0"),
    ];
    let rendering = render_on(Occasion::Install, &documents);
    assert_eq!(
        list_annotation(&rendering, "marea.dev/on-delete"),
        ["a: keep", "b: keep", "c: keep", "d"]
    );
    assert_eq!(rendering.problems, []);
}

#[test]
fn annotations_without_effect_get_a_warning() {
    for (annotations, expected) in [
        ("helm.sh/hook: ''", "is empty"),
        ("helm.sh/hooks: test", "did you mean `helm.sh/hook`?"),
        (
            "helm.sh/hook: 'pre-install,pre-upgarde'",
            "did you mean `pre-upgrade`?",
        ),
        (
            "helm.sh/hook: 'pre-install,pre-rollback'",
            "never runs hooks for pre-rollback",
        ),
        (
            "helm.sh/hook: pre-install, argocd.argoproj.io/hook: Sync",
            "also has argocd.argoproj.io/hook",
        ),
        (
            "helm.sh/hook: pre-install, helm.sh/hook-delete-policy: hook-succeeded",
            "a hook stays",
        ),
        ("helm.sh/hook-weight: '1'", "not a hook"),
        ("helm.sh/resource-policy: kep", "follows only `keep`"),
        (
            "argocd.argoproj.io/sync-wave: first",
            "expected a whole number",
        ),
        (
            "argocd.argoproj.io/sync-options: 'Prune=false,Replace=true'",
            "`Replace=true` has no effect",
        ),
        (
            "argocd.argoproj.io/compare-options: IgnoreExtraneous",
            "has no effect in Marea",
        ),
    ] {
        let rendering = render_on(Occasion::Install, &[config("a", annotations)]);
        assert_eq!(
            list_codes(&rendering),
            ["ConfigMap/a annotation_unused"],
            "{annotations}"
        );
        assert!(
            rendering.problems[0].message.contains(expected),
            "{:?}",
            rendering.problems
        );
    }
    let in_template = job("a", "").replace(
        "{template: {",
        "{template: {metadata: {annotations: {helm.sh/hook: test}}, ",
    );
    let as_label = config("b", "helm.sh/resource-policy: keep").replace("annotations", "labels");
    let rendering = render_on(Occasion::Install, &[in_template, as_label]);
    assert_eq!(
        list_codes(&rendering),
        ["Job/a annotation_unused", "ConfigMap/b annotation_unused"]
    );
}

#[test]
fn objects_wait_across_namespaces_and_pods_above_the_limit_are_refused() {
    let early = |i: usize| job(&format!("j{i}"), "argocd.argoproj.io/sync-wave: '-1'");
    let elsewhere = config("a", "").replace("name: a", "name: a, namespace: other");
    let rendering = render_on(Occasion::Install, &[early(0), elsewhere]);
    assert_eq!(list_order(&rendering), ["j0", "a: default/Job/j0"]);
    assert_eq!(rendering.problems, []);

    let after_jobs = |jobs: usize| web("") + &(0..jobs).map(early).collect::<String>();
    assert_eq!(errors(&after_jobs(100)), Vec::<String>::new());
    assert!(errors(&after_jobs(101))[0].ends_with("order_ignored"));
}

#[test]
fn a_job_that_argo_cd_recreates_runs_for_each_revision() {
    let options = "argocd.argoproj.io/sync-options: 'Force=true,Replace=true'";
    let rendering = render_on(Occasion::Upgrade, &[job("report", options)]);

    assert_eq!(
        list_annotation(&rendering, "marea.dev/run"),
        ["report: each-revision"]
    );
    assert_eq!(rendering.problems, []);
}

#[test]
fn a_hook_for_two_phases_runs_in_both() {
    let hook = "helm.sh/hook: 'pre-upgrade,post-upgrade,post-install', helm.sh/hook-delete-policy: hook-succeeded";
    let documents = [web(""), job("sync", hook)];

    let upgrade = render_on(Occasion::Upgrade, &documents);
    assert_eq!(
        list_order(&upgrade),
        [
            "web: Job/sync",
            "sync",
            "sync-post-upgrade: Job/sync, Deployment/web"
        ]
    );
    assert_eq!(upgrade.problems, []);
    assert_eq!(
        list_order(&render_on(Occasion::Install, &documents)),
        ["web", "sync: Deployment/web"]
    );
}

#[test]
fn a_workload_that_a_hook_depends_on_brings_its_service() {
    let service = |name: &str| {
        let label = if name == "web" { "b" } else { name };
        let spec = format!("{{selector: {{a: {label}}}, ports: [{{port: 80}}]}}");
        format!("---\napiVersion: v1\nkind: Service\nmetadata: {{name: {name}}}\nspec: {spec}\n")
    };
    let migration = job(
        "migrate",
        "helm.sh/hook: pre-install, marea.dev/depends-on: Deployment/web",
    );
    let order = list_order(&render_on(
        Occasion::Install,
        &[web(""), service("web"), service("other"), migration],
    ));
    assert_eq!(
        order.iter().filter(|object| *object == "web").count(),
        2,
        "{order:?}"
    );
    assert!(
        order.iter().any(|object| object.starts_with("other: ")),
        "{order:?}"
    );
}

#[test]
fn hook_jobs_with_generated_names_get_fixed_ones() {
    let generate = |annotations| {
        job("migrate-", annotations).replace("name: migrate-", "generateName: migrate-")
    };
    let hook = generate("argocd.argoproj.io/hook: PreSync");

    let rendering = render_on(Occasion::Upgrade, &[hook.clone(), hook, web("")]);
    assert_eq!(
        list_order(&rendering),
        [
            "migrate-hook",
            "migrate-hook2",
            "web: Job/migrate-hook, Job/migrate-hook2"
        ]
    );
    assert!(errors(&generate(""))[0].ends_with("metadata.generateName refused_field"));
}

#[test]
fn a_mark_against_updates_is_refused_where_it_would_not_protect() {
    for mark in [
        "marea.dev/update: never",
        "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent",
    ] {
        let rendering = render_on(Occasion::Install, &[config("a", mark), job("b", mark)]);
        assert_eq!(list_codes(&rendering), ["Job/b annotation_value"], "{mark}");
        assert!(rendering.problems[0].is_error());
    }
}
