use client::{ObjectPods, PodStatus};
use jiff::Timestamp;
use serde_json::json;
use task_model::{
    Health, Problem, Rendered, State, TaskId, TaskStatus, fact::CommandKind,
    record::RenderedObject, status::RevisionStatus,
};

use super::{EVIL, object, rendered, status};
use crate::page::{
    LogPart, ObjectChoice, PreviewContent, ResultPreview, RevisionPair, RunForm, TaskDetails, logs,
    render_run_form, revision_diff, task, task_history, task_live,
};

fn pod(name: &str, owner: &str, reason: &str) -> PodStatus {
    PodStatus {
        created: None,
        restarts: 0,
        name: name.into(),
        owner: owner.into(),
        ready: reason.is_empty(),
        phase: "Running".into(),
        node: String::new(),
        reason: reason.into(),
        message: reason.into(),
    }
}

fn pods(pods: Vec<PodStatus>) -> TaskDetails {
    let of = ObjectPods {
        status: object("worker", Health::Healthy, ""),
        pods,
        events: vec![],
    };
    TaskDetails {
        pods: vec![of],
        ..TaskDetails::default()
    }
}

fn preview(name: &str, content: PreviewContent) -> ResultPreview {
    ResultPreview {
        name: name.into(),
        bytes: Some(34_567),
        content,
    }
}

fn pair(old: Rendered, new: Rendered) -> RevisionPair {
    RevisionPair {
        from: 1,
        to: 2,
        old: Some(old),
        new: Some(new),
    }
}

/// Returns a form with hostile text and a problem in each field.
fn run_form() -> RunForm {
    let fields = [
        "name",
        "image",
        "split",
        "work",
        "join",
        "set",
        "cpu",
        "memory",
        "gpu",
        "time_limit",
        "retries",
    ];
    let inputs = [
        "min_workers",
        "max_workers",
        "split_image",
        "work_image",
        "join_image",
    ];
    let places = ["workers", "inputs", EVIL];
    RunForm {
        texts: fields
            .into_iter()
            .chain(inputs)
            .map(|name| (name.to_owned(), format!("</textarea>{EVIL}")))
            .collect(),
        input_names: vec![EVIL.into()],
        problems: fields
            .into_iter()
            .chain(places)
            .map(|field| Problem::error(EVIL, EVIL).at(field))
            .collect(),
        taken_by: Some(TaskId::new()),
        ..RunForm::default()
    }
}

/// Further pages of a task, made of hostile text.
pub fn task_pages() -> [(&'static str, String); 6] {
    let (shown, now) = (status(EVIL), Timestamp::UNIX_EPOCH);
    let result = Some(Ok(preview(
        EVIL,
        PreviewContent::Text(format!("</code></pre>{EVIL}")),
    )));
    let of = TaskDetails {
        result,
        ..pods(vec![pod(EVIL, EVIL, EVIL)])
    };
    let without_result = TaskDetails {
        result: Some(Err(EVIL.into())),
        ..TaskDetails::default()
    };
    let part = |lines| LogPart {
        object: EVIL.into(),
        lines,
    };
    [
        (
            "pods",
            task(
                &shown,
                &of,
                &ObjectChoice::default(),
                now,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "no result",
            task(
                &shown,
                &without_result,
                &ObjectChoice::default(),
                now,
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "run",
            render_run_form(&run_form(), Some(&crate::Account::default())).into_string(),
        ),
        (
            "logs",
            logs(
                &shown,
                &part(Ok(vec![EVIL.into()])),
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "no logs",
            logs(
                &shown,
                &part(Err(EVIL.into())),
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
        (
            "diff",
            revision_diff(
                &shown,
                &pair(Rendered::default(), rendered()),
                Some(&crate::Account::default()),
            )
            .into_string(),
        ),
    ]
}

#[test]
fn the_failing_pod_has_the_cause_and_a_link_to_its_logs() {
    let of = pods(vec![
        pod("worker-b-1", "ReplicaSet/worker-b", ""),
        pod("worker-b-2", "ReplicaSet/worker-b", "ImagePullBackOff"),
    ]);

    let page = task(
        &status(""),
        &of,
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();

    let parts = [
        ">worker<",
        ">worker-b<",
        "1 of 2 pods healthy",
        ">worker-b-2<",
        "/logs?object=Pod%2Fworker%2Db%2D2\"",
        "The image cannot be pulled.",
        ">worker-b-1<",
    ];
    let places = parts.map(|part| page.find(part));
    assert!(
        places.iter().all(Option::is_some) && places.is_sorted(),
        "{places:?}: {page}"
    );
}

#[test]
fn one_sentence_explains_what_is_not_healthy() {
    let page = |shown| {
        task(
            &shown,
            &TaskDetails::default(),
            &ObjectChoice::default(),
            Timestamp::UNIX_EPOCH,
            None,
        )
        .into_string()
    };
    let mut shown = status("image not found");
    assert!(page(shown.clone()).contains("Deployment/other is not healthy: image not found</p>"));
    shown.state = State::Rejected;
    shown.revisions[0].state = State::Rejected;
    shown.revisions[0].problems =
        vec![Problem::error("x", "the port is missing").on("Service/web")];
    assert!(
        page(shown.clone())
            .contains("Revision 2 was rejected: Service/web: the port is missing</p>")
    );
    shown.state = State::RolledBack;
    assert!(!page(shown).contains("id=\"reason\""));
}

#[test]
fn a_missed_deadline_does_not_hide_why_the_pods_cannot_run() {
    let mut shown = status("");
    shown.objects = vec![object("worker", Health::Degraded, "no progress")];
    shown.objects[0].reason = "ProgressDeadlineExceeded".into();
    let page = |details: &TaskDetails| {
        task(
            &shown,
            details,
            &ObjectChoice::default(),
            Timestamp::UNIX_EPOCH,
            None,
        )
        .into_string()
    };
    let known = page(&pods(vec![pod(
        "worker-b-1",
        "ReplicaSet/worker-b",
        "ImagePullBackOff",
    )]));
    assert!(
        known.contains("Deployment/worker is not healthy: the image cannot be pulled"),
        "{known}"
    );
    let unknown = page(&TaskDetails::default());
    assert!(
        unknown.contains("is not healthy: no progress (ProgressDeadlineExceeded)</p>"),
        "{unknown}"
    );
}

#[test]
fn the_difference_of_two_revisions_shows_changed_lines_with_their_surroundings() {
    let config = |name: &str, size: u32| {
        let data = json!({ "colour": "blue", "size": size.to_string() });
        let manifest = json!({ "kind": "ConfigMap", "metadata": { "name": name }, "data": data });
        RenderedObject {
            manifest,
            file: String::new(),
            document: 0,
            line: 1,
        }
    };
    let of = |objects| Rendered {
        objects,
        ..Rendered::default()
    };
    let (old, new) = (
        of(vec![config("a", 1), config("b", 1)]),
        of(vec![config("a", 2), config("b", 1), config("c", 1)]),
    );
    let page = revision_diff(&status(""), &pair(old.clone(), new), None).into_string();
    assert!(
        page.contains("2 objects changed") && page.contains("  colour: blue\n"),
        "{page}"
    );
    assert_eq!(
        (page.matches("<del>").count(), page.contains("ConfigMap/b")),
        (1, false),
        "{page}"
    );
    let page = revision_diff(&status(""), &pair(old.clone(), old.clone()), None).into_string();
    assert!(page.contains("No differences"), "{page}");
    let rejected = RevisionPair {
        new: None,
        ..pair(old.clone(), old)
    };
    let page = revision_diff(&status(""), &rejected, None).into_string();
    assert!(page.contains("Revision 2 was never applied"), "{page}");
}

#[test]
fn a_deleted_task_explains_the_volume_claims_that_it_keeps() {
    let page = |shown| {
        task(
            &shown,
            &TaskDetails::default(),
            &ObjectChoice::default(),
            Timestamp::UNIX_EPOCH,
            None,
        )
        .into_string()
    };
    let mut kept = object("data-db-0", Health::Healthy, "").object;
    let mut shown = TaskStatus {
        state: State::RolledBack,
        kept: vec![kept.clone()],
        ..status("")
    };
    assert!(!page(shown.clone()).contains("prune_volumes"));
    kept.kind = "PersistentVolumeClaim".into();
    shown.kept.push(kept);
    assert!(page(shown).contains("/delete?prune_volumes=true"));
}

#[test]
fn a_long_history_has_pages_of_its_own() {
    let mut shown = status("");
    let newest = shown.revisions[0].clone();
    shown.revisions = (1..=250)
        .rev()
        .map(|revision| RevisionStatus {
            revision,
            ..newest.clone()
        })
        .collect();
    let page = task(
        &shown,
        &TaskDetails::default(),
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();
    assert_eq!(page.matches("rowheader\">#").count(), 20, "{page}");
    assert!(page.contains("/history\">All revisions</a>"), "{page}");
    let history = task_history(&shown, &[], 1, Timestamp::UNIX_EPOCH, None).into_string();
    assert!(
        history.contains(">#150<") && !history.contains(">#151<"),
        "{history}"
    );
    assert!(
        history.contains("rel=\"prev\"") && history.contains("rel=\"next\""),
        "{history}"
    );
}

#[test]
fn the_history_tells_new_credentials_from_a_revert() {
    let mut shown = status("");
    shown.revisions[0].command = CommandKind::Revert;
    let mut heading = |to, rotate_credentials| {
        (shown.revisions[0].to, shown.revisions[0].rotate_credentials) = (to, rotate_credentials);
        let page = task_history(&shown, &[], 1, Timestamp::UNIX_EPOCH, None).into_string();
        let (_, heading) = page
            .split_once("<td class=\"message\" role=\"cell\"><p>")
            .expect("the newest revision");
        heading.split('<').next().expect("a text").to_owned()
    };
    assert_eq!(heading(Some(1), false), "revert to revision 1");
    assert_eq!(heading(Some(1), true), "revision 1 with new credentials");
    assert_eq!(
        heading(None, false),
        "revert to an earlier revision",
        "a stored fact without the revision"
    );
}

#[test]
fn the_form_says_that_a_simulated_cluster_runs_no_program() {
    let page = |is_simulated| {
        render_run_form(
            &RunForm {
                is_simulated,
                ..RunForm::default()
            },
            None,
        )
        .into_string()
    };
    assert!(
        page(true).contains("marea up --kube-context NAME") && !page(false).contains("simulated")
    );
}

#[test]
fn a_picture_is_shown_below_a_link_with_its_name_and_size() {
    let picture = Some(Ok(preview("result.png", PreviewContent::Picture)));
    let details = TaskDetails {
        result: picture,
        ..TaskDetails::default()
    };
    let page = task(
        &status(""),
        &details,
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
        None,
    )
    .into_string();
    let path = "/tasks/019a0000-0000-7000-8000-000000000001/result?revision=2";
    assert!(
        page.contains(&format!(
            "<a href=\"{path}\">result.png</a> <span class=\"soft\">34 KiB</span>"
        )),
        "{page}"
    );
    assert!(
        page.contains(&format!(
            "<img class=\"result\" src=\"{path}\" alt=\"Result of swj-demo\">"
        )),
        "{page}"
    );
}

#[test]
fn an_open_page_gets_the_links_to_the_logs_of_a_computation_and_to_run_it_again() {
    let live = |shown: &TaskStatus| {
        task_live(
            shown,
            &TaskDetails::default(),
            &ObjectChoice::default(),
            Timestamp::UNIX_EPOCH,
        )
        .into_string()
    };
    let part = |kind: &str, name: &str| {
        let mut part = object(name, Health::Healthy, "");
        part.object.kind = kind.into();
        part
    };
    let mut shown = status("");
    assert!(
        !live(&shown).contains("Run again"),
        "another task is no computation"
    );
    shown.objects.clear();
    assert!(!live(&shown).contains(">Logs</a>"), "there are no pods yet");
    shown.objects = vec![
        part("Job", "swj-demo-splitter"),
        part("Deployment", "swj-demo-worker"),
        part("Job", "swj-demo-joiner"),
    ];
    let page = live(&shown);
    let link = "href=\"/upload/computation?task=019a0000-0000-7000-8000-000000000001\" data-needs=\"tasks\" data-key=\"run\">Run again</a>";
    assert!(page.contains(link) && page.contains(">Logs</a>"), "{page}");
}

#[test]
fn every_problem_of_a_computation_is_below_its_field() {
    let problem = |field: &str, message: &str| Problem::error("x", message).at(field);
    let problems = vec![
        problem("set.1A", "not a name"),
        problem("", "the tenant has too many tasks"),
    ];
    let page = render_run_form(
        &RunForm {
            problems,
            ..RunForm::default()
        },
        None,
    )
    .into_string();
    assert!(
        page.contains("<div id=\"set-problems\"><p class=\"bad\">not a name</p></div>"),
        "{page}"
    );
    assert!(
        page.contains("aria-describedby=\"set-hint set-problems\""),
        "{page}"
    );
    let (alert, fields) = page.split_once("<form class=\"stack\"").expect("a form");
    assert!(
        alert.contains("2 problems") && alert.contains("the tenant has too many tasks"),
        "{alert}"
    );
    assert_eq!(fields.matches("aria-invalid").count(), 1, "{fields}");
    assert!(
        fields.contains("<details><summary>More options</summary>"),
        "{fields}"
    );
}
