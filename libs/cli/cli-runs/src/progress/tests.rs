use cli_base::options::{ColorWhen, OutputFormat};
use task_model::{
    Fact, FactBody, ObjectRef, ObjectStatus,
    fact::{CommandKind, RevertDetails},
    status::compute_status,
};

use super::*;

fn fact(millis: i64, body: FactBody) -> Fact {
    Fact {
        tenant: "local".parse().expect("a label"),
        task: "019a0000-0000-7000-8000-000000000001"
            .parse()
            .expect("an id"),
        name: "swj".parse().expect("a label"),
        revision: 1,
        time: Timestamp::from_millisecond(millis).expect("in range"),
        stamps: Default::default(),
        body,
    }
}

fn submit(command: CommandKind, files: u32, to: Option<RevertDetails>) -> Fact {
    fact(
        0,
        FactBody::Submitted {
            command,
            files,
            to,
            actor: None,
            take_over: false,
            context: Box::default(),
        },
    )
}

fn object(kind: &str, health: Health, message: &str) -> ObjectStatus {
    let object = ObjectRef {
        kind: kind.into(),
        name: "worker".into(),
        ..ObjectRef::default()
    };
    ObjectStatus {
        object,
        health,
        reason: String::new(),
        message: message.into(),
        since: None,
    }
}

fn known(count: usize) -> Option<KnownObjects> {
    Some(KnownObjects {
        count,
        longest_name: 0,
    })
}

fn said(progress: &mut Progress, facts: &[Fact]) -> Vec<String> {
    let lines = progress.take_lines(&compute_status(facts).expect("facts"));
    lines
        .iter()
        .map(|l| format!("{} {}: {}", l.after, l.subject, l.text))
        .collect()
}

fn ui() -> Ui {
    Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Never)
}

#[test]
fn every_step_of_a_task_is_reported_once() {
    let mut progress = Progress::new(1, known(5));
    let mut facts = vec![submit(CommandKind::Apply, 3, None)];
    assert_eq!(
        said(&mut progress, &facts),
        ["0.00 s PENDING: 3 files, 5 objects"]
    );
    facts.push(fact(
        10,
        FactBody::Validated {
            objects: 6,
            warnings: vec![],
            added: vec!["added 1 HPA".into()],
        },
    ));
    facts.push(fact(20, FactBody::ApplyStarted { objects: 6 }));
    assert_eq!(
        said(&mut progress, &facts),
        ["0.02 s APPLYING_IN_CLUSTER: added 1 HPA"]
    );
    let objects = vec![
        object("Service", Health::Healthy, ""),
        object("Deployment", Health::Progressing, "ready 0/3"),
    ];
    facts.push(fact(
        500,
        FactBody::Progress {
            observed_version: 1,
            health: Health::Progressing,
            objects,
            trial_step: None,
            after_failure: false,
        },
    ));
    assert!(said(&mut progress, &facts).is_empty());
    let objects = vec![
        object("Service", Health::Healthy, ""),
        object("Deployment", Health::Healthy, "ready 3/3"),
    ];
    facts.push(fact(
        2_100,
        FactBody::Applied {
            observed_version: 2,
            objects,
            kept: vec![],
            warnings: vec![],
        },
    ));
    assert_eq!(
        said(&mut progress, &facts),
        [
            "2.1 s Deployment/worker: ready 3/3",
            "2.1 s DONE: 2 of 2 objects healthy"
        ]
    );
    assert!(said(&mut progress, &facts).is_empty());
}

#[test]
fn an_added_default_is_followed_by_its_objects() {
    let added = [
        "HPA web: 1 to 5 pods, 70 % CPU",
        "automountServiceAccountToken: false: Deployment/web, Pod/p",
    ];
    let expected = "HPA web: 1 to 5 pods, 70 % CPU; automountServiceAccountToken: false in Deployment/web, Pod/p";
    assert_eq!(describe_added(&added.map(str::to_owned)), expected);
}

#[test]
fn a_revert_names_its_revision_and_new_credentials() {
    for (rotate_credentials, expected) in [
        (false, "0.00 s PENDING: revert to revision 1, 2 objects"),
        (
            true,
            "0.00 s PENDING: revision 1 with new credentials, 2 objects",
        ),
    ] {
        let to = Some(RevertDetails {
            revision: 1,
            rotate_credentials,
            restart: false,
            rerun: false,
        });
        let submitted = submit(CommandKind::Revert, 0, to);
        assert_eq!(
            said(
                &mut Progress::new(2, known(2)),
                &[Fact {
                    revision: 2,
                    ..submitted
                }]
            ),
            [expected]
        );
    }
}

#[test]
fn a_deletion_counts_the_objects_that_the_task_had() {
    let mut facts = vec![
        submit(CommandKind::Apply, 1, None),
        fact(
            10,
            FactBody::Applied {
                observed_version: 1,
                objects: vec![],
                kept: vec![],
                warnings: vec![],
            },
        ),
    ];
    // All objects are gone before the first report. This happens if `marea delete a b` has waited for `a`, and `b` was
    // deleted meanwhile.
    facts.extend(
        [
            FactBody::RollbackRequested { actor: None },
            FactBody::RolledBack {
                kept: vec![],
                warnings: vec![],
            },
        ]
        .map(|body| {
            let millis = if matches!(body, FactBody::RolledBack { .. }) {
                900
            } else {
                100
            };
            Fact {
                revision: 2,
                ..fact(millis, body)
            }
        }),
    );
    let last = "0.8 s ROLLED_BACK: all objects deleted";
    let said_with = |known| said(&mut Progress::new(2, known), &facts);
    assert_eq!(
        said_with(known(20)),
        ["0.00 s ROLLING_BACK: 20 objects in the cluster", last]
    );
    assert_eq!(said_with(None), ["0.00 s ROLLING_BACK: ", last]);
}

#[test]
fn long_names_keep_the_descriptions_in_one_column() {
    let named = |name: &str| {
        let mut object = object("Deployment", Health::Healthy, "ready 3/3");
        object.object.name = name.to_owned();
        object
    };
    let objects = vec![
        named("recommendation-engine"),
        named("web"),
        named(&"very-long".repeat(6)),
    ];
    let mut progress = Progress::new(1, Some(KnownObjects::of_status(&objects)));
    let submitted = submit(CommandKind::Apply, 1, None);
    let applied = fact(
        900,
        FactBody::Applied {
            observed_version: 1,
            objects,
            kept: vec![],
            warnings: vec![],
        },
    );
    let ui = ui();
    let mut shown = vec![];
    for facts in [vec![submitted.clone()], vec![submitted, applied]] {
        let lines = progress.take_lines(&compute_status(&facts).expect("facts"));
        shown.extend(
            lines
                .iter()
                .map(|line| line.show(progress.subject_width(), &ui)),
        );
    }
    let text = shown.join("\n");
    for description in ["1 file", "ready 3/3", "3 of 3"] {
        let columns: Vec<_> = text
            .lines()
            .filter_map(|line| line.find(description))
            .collect();
        assert!(
            !columns.is_empty() && columns.iter().all(|column| *column == 51),
            "{text}"
        );
    }
}

#[test]
fn descriptions_are_aligned_after_chinese_names() {
    let (after, subject) = ("1 s".to_owned(), "Role/東京".to_owned());
    let line = ProgressLine {
        after,
        subject,
        text: "healthy".to_owned(),
        tone: Tone::Plain,
    };
    // A terminal shows the name in nine columns.
    let shown = [20, 9, 8].map(|width| line.show(width, &ui()));
    let gaps = [
        " ".repeat(12),
        " ".to_owned(),
        format!("\n{}", " ".repeat(19)),
    ];
    assert_eq!(
        shown,
        gaps.map(|gap| format!("  1 s     Role/東京{gap}healthy"))
    );
}

#[test]
fn a_wait_is_reported_even_if_the_first_status_already_has_it() {
    let mut waiting = object("Job", Health::Progressing, "waits for Job/schema");
    waiting.reason = WAITING.into();
    let report = FactBody::Progress {
        observed_version: 0,
        health: Health::Progressing,
        objects: vec![waiting],
        trial_step: None,
        after_failure: false,
    };
    let mut facts = [
        submit(CommandKind::Apply, 1, None),
        fact(20, FactBody::ApplyStarted { objects: 1 }),
        fact(500, report),
    ];
    for fact in &mut facts {
        fact.revision = 2;
    }

    let lines = said(&mut Progress::new(2, None), &facts);
    assert_eq!(
        lines.last().map(String::as_str),
        Some("0.5 s Job/worker: Waiting: waits for Job/schema")
    );
}

#[test]
fn a_reason_is_reported_before_the_failure() {
    let mut progress = Progress::new(1, None);
    let mut bad = object("Pod", Health::Degraded, "");
    bad.reason = "ImagePullBackOff".into();
    let problems = vec![task_model::Problem::error("deadline", "not healthy")];
    let facts = [
        submit(CommandKind::Apply, 1, None),
        fact(
            900,
            FactBody::Failed {
                problems,
                objects: vec![bad],
            },
        ),
    ];
    assert_eq!(
        said(&mut progress, &facts),
        [
            "0.00 s PENDING: 1 file",
            "0.9 s Pod/worker: ImagePullBackOff",
            "0.9 s FAILED: 1 problem"
        ]
    );
}

#[test]
fn objects_with_the_same_name_in_two_namespaces_are_reported_once_each() {
    let in_namespace = |namespace: &str, health, message| {
        let mut object = object("Deployment", health, message);
        object.object.namespace = namespace.to_owned();
        object
    };
    let objects = vec![
        in_namespace("a", Health::Degraded, "ready 0/1"),
        in_namespace("b", Health::Healthy, "ready 1/1"),
    ];
    let mut progress = Progress::new(1, None);
    let facts = [
        submit(CommandKind::Apply, 1, None),
        fact(20, FactBody::ApplyStarted { objects: 2 }),
        fact(
            900,
            FactBody::Progress {
                observed_version: 1,
                health: Health::Degraded,
                objects,
                trial_step: None,
                after_failure: false,
            },
        ),
    ];
    let first = said(&mut progress, &facts);
    let expected = [
        "0.9 s Deployment/worker: in a: ready 0/1",
        "0.9 s Deployment/worker: in b: ready 1/1",
    ];
    assert!(first.ends_with(&expected.map(str::to_owned)), "{first:?}");
    assert!(said(&mut progress, &facts).is_empty());
}

#[test]
fn a_summary_is_not_repeated_for_objects_with_the_same_name_in_many_namespaces() {
    let one = |i: usize| {
        let mut object = object(
            "Deployment",
            if i == 0 {
                Health::Degraded
            } else {
                Health::Healthy
            },
            "",
        );
        object.object.namespace = format!("team-{i}");
        object
    };
    let objects = (0..40).map(one).collect::<Vec<_>>();
    let (mut object_summary, now) = (ObjectSummary::default(), Instant::now());
    let mut report = |seconds| {
        object_summary
            .report(
                &objects,
                "1 s",
                State::Done,
                now + Duration::from_secs(seconds),
            )
            .len()
    };
    assert_eq!((report(0), report(5)), (1, 0));
}

#[test]
fn a_fact_that_arrives_before_the_first_one_is_reported_after_it() {
    let mut progress = Progress::new(1, known(2));
    let mut facts = vec![fact(
        10,
        FactBody::Validated {
            objects: 2,
            warnings: vec![],
            added: vec![],
        },
    )];
    assert!(said(&mut progress, &facts).is_empty());
    facts.push(submit(CommandKind::Apply, 1, None));
    assert_eq!(
        said(&mut progress, &facts),
        ["0.00 s PENDING: 1 file, 2 objects"]
    );
}

#[test]
fn a_superseded_revision_names_its_successor() {
    let mut progress = Progress::new(1, known(1));
    let mut facts = vec![submit(CommandKind::Apply, 1, None)];
    facts.push(fact(20, FactBody::ApplyStarted { objects: 1 }));
    assert_eq!(
        said(&mut progress, &facts),
        [
            "0.00 s PENDING: 1 file, 1 object",
            "0.02 s APPLYING_IN_CLUSTER: "
        ]
    );
    facts.push(Fact {
        revision: 2,
        ..fact(300, FactBody::RollbackRequested { actor: None })
    });
    assert_eq!(
        said(&mut progress, &facts),
        ["0.3 s SUPERSEDED: by revision 2"]
    );
    assert!(said(&mut progress, &facts).is_empty());
}

#[test]
fn many_objects_are_reported_by_kind_and_reason_every_few_seconds() {
    let objects = |ready: usize| {
        let one = |i: usize| {
            let (health, reason) = match i {
                _ if i < ready => (Health::Healthy, ""),
                90.. => (Health::Degraded, "ImagePullBackOff"),
                _ => (Health::Progressing, ""),
            };
            let mut object = object("Deployment", health, "");
            object.object.name = format!("web-{i}");
            ObjectStatus {
                reason: reason.to_owned(),
                ..object
            }
        };
        (0..100).map(one).collect::<Vec<_>>()
    };
    let (mut object_summary, now) = (ObjectSummary::default(), Instant::now());
    let mut report = |ready, seconds, state| {
        let now = now + Duration::from_secs(seconds);
        let lines = object_summary.report(&objects(ready), "1 s", state, now);
        let lines = lines
            .iter()
            .map(|l| format!("{} {}", l.subject, l.text))
            .collect::<Vec<_>>();
        (lines, object_summary.until_report(now))
    };
    let first = [
        "40 of 100 objects healthy; waiting for 60 Deployment",
        "Deployment/web-90 ImagePullBackOff (and 9 more)",
    ];
    assert_eq!(
        report(40, 0, State::ApplyingInCluster),
        (first.map(str::to_owned).to_vec(), None)
    );
    assert_eq!(
        report(60, 1, State::ApplyingInCluster),
        (vec![], Some(Duration::from_secs(4)))
    );
    let second = vec!["60 of 100 objects healthy; waiting for 40 Deployment".to_owned()];
    assert_eq!(report(60, 5, State::ApplyingInCluster), (second, None));
    assert_eq!(
        report(90, 6, State::Failed),
        (vec![], None),
        "the final line has the count"
    );
}

#[test]
fn a_deletion_of_many_objects_reports_how_many_are_left() {
    let left = |count: usize| {
        let one = |i: usize| {
            let mut object = object(
                "Deployment",
                Health::Progressing,
                "waits for its Pod/web to end",
            );
            object.object.name = format!("web-{i}");
            ObjectStatus {
                reason: "Terminating".to_owned(),
                ..object
            }
        };
        (0..count).map(one).collect::<Vec<_>>()
    };
    let (mut object_summary, now) = (ObjectSummary::default(), Instant::now());
    let mut report = |count, seconds| {
        let now = now + Duration::from_secs(seconds);
        let lines = object_summary.report(&left(count), "1 s", State::RollingBack, now);
        lines
            .iter()
            .map(|l| format!("{} {}", l.subject, l.text))
            .collect::<Vec<_>>()
    };
    let reason = "Deployment/web-0 Terminating: waits for its Pod/web to end (and 39 more)";
    assert_eq!(report(40, 0), ["40 objects left: 40 Deployment", reason]);
    assert_eq!(report(20, 5), ["20 objects left: 20 Deployment"]);
    assert!(
        report(0, 10).is_empty(),
        "the cluster may have refused to list them"
    );
}
