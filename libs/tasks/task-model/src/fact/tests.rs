use std::collections::BTreeSet;

use super::*;

fn object_statuses() -> Vec<ObjectStatus> {
    let name = |name: &str| ObjectRef {
        namespace: "demo".into(),
        api_version: "apps/v1".into(),
        kind: "Deployment".into(),
        name: name.into(),
    };
    let time = Some("2026-11-22T06:00:00Z".parse().unwrap());
    vec![
        ObjectStatus {
            object: name("worker"),
            health: Health::Progressing,
            reason: "Unschedulable".into(),
            message: "ready 2/3".into(),
            since: time,
        },
        ObjectStatus {
            object: name("plain"),
            health: Health::Healthy,
            reason: String::new(),
            message: String::new(),
            since: None,
        },
    ]
}

fn revert_to(revision: Revision, rotate_credentials: bool) -> RevertDetails {
    RevertDetails {
        revision,
        rotate_credentials,
        restart: false,
        rerun: false,
    }
}

fn every_body() -> Vec<FactBody> {
    let problems = || vec![Problem::error("already_exists", "another task's").at("metadata.name")];
    let kept = || vec![object_statuses()[0].object.clone()];
    vec![
        FactBody::Submitted {
            command: CommandKind::Apply,
            files: 3,
            to: None,
            actor: None,
            take_over: false,
            context: Box::default(),
        },
        FactBody::Submitted {
            command: CommandKind::Revert,
            files: 0,
            to: Some(revert_to(2, false)),
            actor: None,
            take_over: false,
            context: Box::default(),
        },
        FactBody::Submitted {
            command: CommandKind::Revert,
            files: 0,
            to: Some(revert_to(2, true)),
            actor: None,
            take_over: false,
            context: Box::default(),
        },
        FactBody::Validated {
            objects: 6,
            warnings: problems(),
            added: vec!["1 HPA".into()],
        },
        FactBody::Rejected {
            problems: problems(),
        },
        FactBody::ApplyStarted { objects: 6 },
        FactBody::Progress {
            observed_version: u64::MAX,
            health: Health::Degraded,
            objects: object_statuses(),
            trial_step: None,
            after_failure: false,
        },
        FactBody::Applied {
            observed_version: 9,
            objects: object_statuses(),
            kept: kept(),
            warnings: problems(),
        },
        FactBody::Failed {
            problems: problems(),
            objects: object_statuses(),
        },
        FactBody::Reverted {
            to: 1,
            observed_version: 7,
            kept: vec![],
        },
        FactBody::RollbackRequested { actor: None },
        FactBody::RollbackBlocked {
            problems: problems(),
            objects: object_statuses(),
            since: None,
        },
        FactBody::RollbackBlocked {
            problems: vec![],
            objects: vec![],
            since: Some(Timestamp::UNIX_EPOCH),
        },
        FactBody::RolledBack {
            kept: kept(),
            warnings: vec![],
        },
    ]
}

fn fact(body: FactBody) -> Fact {
    Fact {
        tenant: "local".parse().unwrap(),
        task: "01890a5d-ac96-774b-bcce-b302099a8057".parse().unwrap(),
        name: "swj".parse().unwrap(),
        revision: 1,
        time: "2026-11-22T06:00:00Z".parse().unwrap(),
        stamps: Default::default(),
        body,
    }
}

/// Fields that every stored fact begins with.
const HEAD: &str = r#""tenant":"local","task":"01890a5d-ac96-774b-bcce-b302099a8057","name":"swj","revision":1,"time":"2026-11-22T06:00:00Z""#;

fn parse_fact(rest: &str) -> Result<Fact, String> {
    serde_json::from_str(&format!("{{{HEAD},{rest}}}"))
        .map_err(|e: serde_json::Error| e.to_string())
}

#[test]
fn every_type_survives_serialization() {
    for body in every_body() {
        let fact = fact(body);
        let text = serde_json::to_string(&fact).unwrap();
        assert!(
            text.starts_with(&format!("{{{HEAD},\"type\":\"{}\"", fact.body.type_name())),
            "{text}"
        );
        assert_eq!(serde_json::from_str::<Fact>(&text).unwrap(), fact, "{text}");
        let value = serde_json::to_value(&fact).unwrap();
        assert_eq!(
            serde_json::from_value::<Fact>(value).unwrap(),
            fact,
            "fields in alphabetical order"
        );
    }
}

#[test]
fn the_list_of_type_names_is_complete() {
    let names: BTreeSet<_> = every_body().iter().map(FactBody::type_name).collect();
    assert_eq!(names, FactBody::TYPE_NAMES.into());
}

#[test]
fn facts_of_earlier_versions_are_accepted() {
    let applied = parse_fact(r#""type":"task.applied","observed":4,"objects":[]"#).unwrap();
    let expected = FactBody::Applied {
        observed_version: 4,
        objects: vec![],
        kept: vec![],
        warnings: vec![],
    };
    assert_eq!(applied, fact(expected));
    let reverted = parse_fact(r#""type":"task.reverted","to":2"#).unwrap();
    assert_eq!(
        reverted,
        fact(FactBody::Reverted {
            to: 2,
            observed_version: 0,
            kept: vec![]
        })
    );
    let revert = r#""type":"task.submitted","command":"revert","files":0,"to":2"#;
    let expected = fact(FactBody::Submitted {
        command: CommandKind::Revert,
        files: 0,
        to: Some(revert_to(2, false)),
        actor: None,
        take_over: false,
        context: Box::default(),
    });
    assert_eq!(parse_fact(revert).unwrap(), expected);
    assert_eq!(
        serde_json::to_string(&expected).unwrap(),
        format!("{{{HEAD},{revert}}}"),
        "earlier versions read it"
    );
}

#[test]
fn fields_of_later_versions_are_ignored() {
    let started =
        parse_fact(r#""type":"task.apply_started","objects":4,"colour":{"of":["the","sea"]}"#)
            .unwrap();
    assert_eq!(started, fact(FactBody::ApplyStarted { objects: 4 }));
}

#[test]
fn a_fact_that_lacks_a_field_is_rejected_with_the_fields_name() {
    let refused = parse_fact(r#""type":"task.progress","observed":4,"objects":[]"#).unwrap_err();
    assert!(refused.contains("missing field `health`"), "{refused}");
    let refused = parse_fact(r#""type":"task.applied","observed":4,"objects":4"#).unwrap_err();
    assert!(refused.contains("missing field `objects`"), "{refused}");
    let refused = parse_fact(r#""type":"task.painted""#).unwrap_err();
    assert!(
        refused.contains("unknown variant `task.painted`"),
        "{refused}"
    );
}

#[test]
fn a_fact_from_a_message_replaces_one_from_the_records() {
    let computed = fact(FactBody::ApplyStarted { objects: 1 });
    let received = Fact {
        stamps: FactStamps {
            published: None,
            stored: Some(computed.time),
        },
        ..computed.clone()
    };
    assert!(received.precedence() > computed.precedence());
}
