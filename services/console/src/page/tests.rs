mod contests;
mod overview;
mod releases;
mod tasks;
mod trials;

use jiff::Timestamp;
use task_model::{
    Fact, FactBody, Health, ObjectRef, ObjectStatus, Rendered, SourceFile, TaskStatus,
    fact::CommandKind, record::RenderedObject, status::compute_status,
};

use super::*;

const EVIL: &str = "<script>alert(1)</script>\"'><img src=x onerror=alert(1)>";

fn fact(revision: u32, millis: i64, body: FactBody) -> Fact {
    Fact {
        tenant: "local".parse().expect("a label"),
        task: "019a0000-0000-7000-8000-000000000001"
            .parse()
            .expect("an id"),
        name: "swj-demo".parse().expect("a label"),
        revision,
        time: Timestamp::from_millisecond(millis).expect("in range"),
        stamps: Default::default(),
        body,
    }
}

fn object(name: &str, health: Health, message: &str) -> ObjectStatus {
    let object = ObjectRef {
        kind: "Deployment".into(),
        name: name.into(),
        namespace: "default".into(),
        ..ObjectRef::default()
    };
    ObjectStatus {
        object,
        health,
        reason: String::new(),
        message: message.into(),
        since: Some(Timestamp::UNIX_EPOCH),
    }
}

pub(super) fn status(message: &str) -> TaskStatus {
    let problem = Problem {
        file: message.into(),
        line: 3,
        ..Problem::warning("w", message)
    };
    let submitted = |files| FactBody::Submitted {
        command: CommandKind::Apply,
        files,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let objects = vec![
        object("worker", Health::Healthy, message),
        object("other", Health::Degraded, message),
    ];
    let applied = FactBody::Applied {
        observed_version: 1,
        objects: objects.clone(),
        kept: vec![],
        warnings: vec![],
    };
    compute_status(&[
        fact(1, 0, submitted(2)),
        fact(1, 900, applied),
        fact(2, 1_000, submitted(1)),
        fact(
            2,
            1_100,
            FactBody::Validated {
                objects: 2,
                warnings: vec![problem],
                added: vec![message.into()],
            },
        ),
        fact(2, 1_200, FactBody::ApplyStarted { objects: 2 }),
        fact(
            2,
            1_300,
            FactBody::Progress {
                observed_version: 2,
                health: Health::Progressing,
                objects,
                trial_step: None,
                after_failure: false,
            },
        ),
    ])
    .expect("facts")
}

fn rendered() -> Rendered {
    let manifest =
        serde_json::json!({ "kind": EVIL, "metadata": { "name": EVIL }, "data": { EVIL: EVIL } });
    let object = RenderedObject {
        manifest,
        file: EVIL.into(),
        document: 0,
        line: 1,
    };
    Rendered {
        objects: vec![object],
        ..Rendered::default()
    }
}

/// Every page, made of hostile text.
fn pages() -> Vec<(&'static str, String)> {
    let (task, now) = (status(EVIL), Timestamp::UNIX_EPOCH);
    let list_of = TaskList {
        applications: vec![],
        tasks: vec![task.clone()],
        next: Some(EVIL.into()),
        state: None,
        name: EVIL.into(),
        cursor: Some(EVIL.into()),
    };
    let form = UploadForm {
        name: EVIL.into(),
        text: EVIL.into(),
        file_names: vec![EVIL.into()],
        replaces: None,
        options: client::RevisionOptions::default(),
        key: EVIL.into(),
        latest: Some(2),
        outdated: Some(1),
        taken_by: None,
        problems: vec![Problem::error(EVIL, EVIL).at(EVIL).on(EVIL)],
    };
    let source = SourceFile {
        name: EVIL.into(),
        content: format!("</pre></textarea>{EVIL}"),
    };
    let shown = RevisionManifests {
        revision: 2,
        sources: vec![source],
        rendered: Some(rendered()),
    };
    vec![
        (
            "list",
            task_list(&list_of, now, Some(&crate::Account::default())).into_string(),
        ),
        (
            "task",
            super::task(
                &task,
                &TaskDetails::default(),
                &ObjectChoice(Some(EVIL.into())),
                now,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "manifests",
            manifests(&task, &shown, 0, Some(&crate::Account::default())).into_string(),
        ),
        (
            "history",
            task_history(&task, &[], 0, now, Some(&crate::Account::default())).into_string(),
        ),
        (
            "upload",
            upload(&form, Some(&crate::Account::default())).into_string(),
        ),
        (
            "delete",
            confirm_delete(
                &task,
                &plan_deletion(&task),
                false,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "revert",
            confirm_revert(
                &task,
                &RevertPage {
                    to: 1,
                    problems: form.problems.clone(),
                    ..RevertPage::default()
                },
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "failure",
            Failure {
                errors: &form.problems,
                reloads: true,
                earlier_page: Some(EVIL),
                ..Failure::new(404, EVIL)
            }
            .render(Some(&crate::Account::default()))
            .into_string(),
        ),
        (
            "costs",
            render_costs(&create_usage(), EVIL, Some(&crate::Account::default())).into_string(),
        ),
        (
            "login",
            render_login(&LoginPage {
                next: EVIL,
                provider: Some(EVIL.to_owned()),
                token_problem: EVIL,
                provider_problem: EVIL,
            })
            .into_string(),
        ),
    ]
    .into_iter()
    .chain(contests::contest_pages())
    .chain(scaling_pages())
    .chain(releases::version_pages())
    .chain(tasks::task_pages())
    .chain([overview::overview_page()])
    .collect()
}

/// The pages of scaling rules, made of hostile text.
fn scaling_pages() -> [(&'static str, String); 2] {
    let workload = serde_json::json!({ "kind": "Deployment", "namespace": EVIL, "name": EVIL });
    let limits = serde_json::json!({ "min": 1, "max": 9 });
    let metric = serde_json::json!({ "name": EVIL, "measurement": { "value": 7.5 }, "replicas": 3, "text": EVIL });
    let decision = serde_json::json!({
        "at": Timestamp::UNIX_EPOCH, "rule": EVIL, "workload": workload, "applied": false, "from": 2, "to": 3,
        "limits": limits, "metrics": [metric], "reason": { "cause": "metric", "text": EVIL },
    });
    let rule = serde_json::json!({
        "name": EVIL, "workload": workload, "mode": "paused", "limits": limits, "problem": EVIL, "manual": "zero",
        "pause": { "since": Timestamp::UNIX_EPOCH }, "last_decision": decision,
    });
    let point = serde_json::json!({ "at": Timestamp::UNIX_EPOCH, "value": 7.5 });
    let series = serde_json::json!([{ "name": EVIL, "unit": EVIL, "points": [point] }]);
    let all = serde_json::json!({ "rules": [rule], "problems": [Problem::error(EVIL, EVIL).at(EVIL).on(EVIL)] });
    let all: client::ScalingOverview = serde_json::from_value(all).expect("rules");
    let details = RuleDetails {
        page: 0,
        rule: all.rules[0].clone(),
        decisions: vec![serde_json::from_value(decision).expect("a decision")],
        series: serde_json::from_value(series).expect("series"),
        period: Period::default(),
        now: Timestamp::UNIX_EPOCH,
    };
    [
        (
            "rules",
            super::rules(
                &all,
                0,
                Timestamp::UNIX_EPOCH,
                false,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "rule",
            super::rule(&details, false, Some(&crate::Account::default())).into_string(),
        ),
    ]
}

#[test]
fn text_from_users_is_never_markup() {
    let script = format!(
        "<script src=\"{}\" defer></script>",
        crate::assets::LIVE_SCRIPT.path
    );
    for (name, page) in pages() {
        let own = page.replace(&script, "");
        assert!(
            !own.contains("<script") && !own.contains("<img"),
            "{name}: {own}"
        );
        assert!(
            !page.contains("\"'>"),
            "{name} lets an attribute end: {page}"
        );
    }
}

#[test]
fn every_page_has_language_title_landmarks_and_one_first_heading() {
    for (name, page) in pages() {
        assert!(
            page.starts_with("<!DOCTYPE html><html lang=\"en\">"),
            "{name}"
        );
        for part in [
            "<title>",
            "<header",
            "<main id=\"main\"",
            "<footer",
            "href=\"#main\"",
            "aria-live=\"polite\"",
            "name=\"viewport\"",
        ] {
            assert_eq!(page.matches(part).count(), 1, "{name}: {part}");
        }
        assert_eq!(page.matches("<h1>").count(), 1, "{name}");
    }
}

#[test]
fn every_field_has_its_label_and_ids_are_unique() {
    for (name, page) in pages() {
        let ids: Vec<&str> = page
            .split(" id=\"")
            .skip(1)
            .filter_map(|rest| rest.split('"').next())
            .collect();
        let unique: std::collections::BTreeSet<_> = ids.iter().collect();
        assert_eq!(ids.len(), unique.len(), "{name}: {ids:?}");
        for tag in page.split('<').filter(|t| {
            ["input ", "select ", "textarea "]
                .iter()
                .any(|f| t.starts_with(f))
        }) {
            let hidden = tag.contains("type=\"hidden\"");
            let id = tag
                .split("id=\"")
                .nth(1)
                .and_then(|rest| rest.split('"').next());
            assert!(
                hidden || id.is_some_and(|id| page.contains(&format!("for=\"{id}\""))),
                "{name}: {tag}"
            );
        }
    }
}

#[test]
fn an_unfinished_task_reloads_without_script_and_a_finished_one_does_not() {
    let mut task = status("fine");
    let page = super::task(
        &task,
        &TaskDetails::default(),
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();
    assert!(page.contains("<noscript><meta http-equiv=\"refresh\""));
    task.state = task_model::State::Done;
    assert!(
        !super::task(
            &task,
            &TaskDetails::default(),
            &ObjectChoice::default(),
            Timestamp::UNIX_EPOCH,
            None
        )
        .into_string()
        .contains("http-equiv")
    );
}

#[test]
fn a_task_shows_objects_history_problems_and_a_link_to_revert() {
    let page = super::task(
        &status("image not found"),
        &TaskDetails::default(),
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();
    for part in [
        ">worker</a></strong>",
        "1 of 2 objects healthy",
        "image not found",
        "</time>: apply started",
        "/revert?to=1",
        "APPLYING_IN_CLUSTER",
        "Added by Marea",
    ] {
        assert!(page.contains(part), "{part}");
    }
}

#[test]
fn a_superseded_revision_names_its_successor_and_the_list_has_no_filter_for_its_state() {
    let submitted = || FactBody::Submitted {
        command: CommandKind::Apply,
        files: 1,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let started = FactBody::ApplyStarted { objects: 1 };
    let facts = [
        fact(1, 0, submitted()),
        fact(1, 20, started),
        fact(2, 900, FactBody::RollbackRequested { actor: None }),
    ];
    let task = compute_status(&facts).expect("facts");
    let page = super::task(
        &task,
        &TaskDetails::default(),
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();
    assert!(
        page.contains(
            "<span class=\"badge soft\">SUPERSEDED</span><p class=\"hint\">by revision 2"
        ),
        "{page}"
    );
    let list = task_list(
        &TaskList {
            tasks: vec![task],
            ..TaskList::default()
        },
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();
    assert!(!list.contains("SUPERSEDED"), "{list}");
}

#[test]
fn the_list_distinguishes_tasks_of_one_name_and_shows_an_id_suffix_once() {
    let named = status("");
    let generated = TaskStatus {
        name: task_model::TaskName::generated(named.id),
        ..named.clone()
    };
    let page = |task: TaskStatus| {
        task_list(
            &TaskList {
                tasks: vec![task],
                ..TaskList::default()
            },
            Timestamp::UNIX_EPOCH,
            None,
        )
        .into_string()
    };
    assert!(page(named).contains("…0001"));
    let page = page(generated);
    assert!(
        page.contains("task-000000000001</a>") && !page.contains("…0001"),
        "{page}"
    );
}

#[test]
fn the_list_keeps_its_filter_on_the_next_page() {
    let of = TaskList {
        tasks: vec![status("x")],
        next: Some("a/b".into()),
        state: Some(task_model::State::Failed),
        ..TaskList::default()
    };
    let page = task_list(&of, Timestamp::UNIX_EPOCH, None).into_string();
    assert!(
        page.contains("href=\"/tasks?state=FAILED&amp;cursor=a%2Fb\""),
        "{page}"
    );
    assert!(page.contains("<option value=\"FAILED\" selected"), "{page}");
}

#[test]
fn a_task_with_many_objects_is_summarized_with_unhealthy_objects_first() {
    let one = |i: usize| {
        let health = if i.is_multiple_of(10) {
            Health::Degraded
        } else {
            Health::Healthy
        };
        object(&format!("web-{i}"), health, "image not found")
    };
    let mut task = status("");
    task.objects = (0..500).map(one).collect();
    let page = |chosen: &str| {
        let chosen = ObjectChoice(Some(chosen.to_owned()));
        super::task(
            &task,
            &TaskDetails::default(),
            &chosen,
            Timestamp::UNIX_EPOCH,
            None,
        )
        .into_string()
    };
    let rows = |page: &str| page.matches("live YAML\">web-").count();
    let summary = page("");
    assert!(summary.contains("450 of 500 objects healthy"), "{summary}");
    assert!(
        summary.contains("First 12 of 50 unhealthy objects"),
        "{summary}"
    );
    assert_eq!(rows(&summary), 12);
    assert!(summary.len() < 20_000, "{}", summary.len());
    assert_eq!(
        (
            rows(&page("all")),
            rows(&page("Deployment")),
            rows(&page("Job"))
        ),
        (500, 500, 0)
    );
    assert!(page("all").contains(
        "data-events=\"/tasks/019a0000-0000-7000-8000-000000000001/events?objects=all&amp;after="
    ));
}

fn create_usage() -> task_model::api::UsageReport {
    let row = task_model::api::UsageRow {
        person: Some(EVIL.to_owned()),
        cost: Some(1.5),
        ..Default::default()
    };
    let day = jiff::civil::Date::constant(2026, 1, 31);
    let (by, rows) = (
        vec![task_model::api::UsageColumn::Person],
        vec![row.clone()],
    );
    task_model::api::UsageReport {
        from: day,
        to: day,
        by,
        currency: EVIL.to_owned(),
        rows,
        total: row,
        monthly_budget: Some(5),
    }
}

/// Returns a plan that deletes the objects of a task.
fn plan_deletion(task: &TaskStatus) -> client::DryRunResult {
    let changes = task.objects.iter().map(|status| client::Change {
        object: status.object.clone(),
        change: "delete".to_owned(),
        fields: vec![],
    });
    client::DryRunResult {
        changes: changes.collect(),
        problems: vec![Problem::warning("stranded", EVIL).on(EVIL)],
        summary: None,
    }
}
