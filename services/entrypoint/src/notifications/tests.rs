use reqwest::Url;
use task_model::{
    Fact, FactBody, Health, ObjectRef, ObjectStatus, Provenance, TaskId, TaskStatus,
    api::{EventFormat, FollowReport, FollowStatus, Receiver},
    event::{EventData, EventType},
    fact::{CommandKind, RevertDetails},
    status::compute_status,
};
use task_records::AnnouncedStates;

use super::{
    formats::write_body,
    sender::judge_response,
    task_events::{describe_health_change, describe_stall_change, has_related_revisions},
    *,
};

fn allows(pattern: &str, url: &str) -> bool {
    HostPattern::try_from(pattern.to_owned())
        .unwrap()
        .allows(&Url::parse(url).unwrap())
}

#[test]
fn only_listed_hosts_and_ports_are_allowed() {
    for (pattern, url, expected) in [
        ("hooks.example", "https://HOOKS.example:8443/a", true),
        (
            "hooks.example",
            "https://hooks.example.other.example/",
            false,
        ),
        (
            "hooks.example",
            "https://hooks.example@other.example/",
            false,
        ),
        ("hooks.example", "https://a.hooks.example/", false),
        ("*.hooks.example", "https://a.b.hooks.example/", true),
        ("*.hooks.example", "https://otherhooks.example/", false),
        ("*.hooks.example", "https://hooks.example/", false),
        ("hooks.example:443", "https://hooks.example/", true),
        ("hooks.example:443", "http://hooks.example/", false),
        ("hooks.example:80", "https://hooks.example/", false),
        ("[::1]:9000", "http://[::1]:9000/", true),
        ("127.0.0.1", "http://localhost/", false),
    ] {
        assert_eq!(allows(pattern, url), expected, "{pattern} {url}");
    }
    for wrong in [
        "",
        "*",
        "https://hooks.example",
        "hooks.example/path",
        "*.127.0.0.1",
        "a@hooks.example",
    ] {
        assert!(HostPattern::try_from(wrong.to_owned()).is_err(), "{wrong}");
    }
}

#[test]
fn pauses_grow_and_cover_a_day_with_few_attempts() {
    let pauses: Vec<_> = (0..38)
        .map(|failures| choose_delay(failures).duration())
        .collect();
    assert!(pauses.is_sorted());
    assert!(pauses.iter().sum::<Duration>() >= DELIVERY_TIME.unsigned_abs());
    assert!((0..38).all(|failures| NOTIFICATIONS.delays().contains(&choose_delay(failures))));
}

#[test]
fn an_event_that_was_not_tried_waits_at_most_a_minute() {
    let delays =
        [-1, 20, 200, 86_400].map(|seconds| choose_busy_delay(SignedDuration::from_secs(seconds)));
    assert_eq!(
        delays.map(|delay| delay.duration().as_secs()),
        [1, 5, 15, 60]
    );
    assert!(
        delays
            .iter()
            .all(|delay| NOTIFICATIONS.delays().contains(delay))
    );
}

#[test]
fn a_message_stays_text_in_a_chat_and_mentions_nobody() {
    let message = "<!channel> @here `*a*`\n<https://other.example|b> & c".to_owned();
    let provenance = Provenance {
        message,
        author: "<@U1>".into(),
        ..Provenance::default()
    };
    let data = EventData {
        name: "shop".into(),
        revision: Some(2),
        provenance,
        ..EventData::default()
    };
    let event = Event::new(
        EventType::RevisionDone,
        "local".parse().unwrap(),
        "",
        Timestamp::now(),
        data,
    );
    let receiver = Receiver {
        id: "1".into(),
        origin: String::new(),
        format: EventFormat::Slack,
        events: vec![],
        note: String::new(),
        page_url: "https://marea.example".into(),
        created: Timestamp::now(),
        last_attempt: None,
    };
    let body: serde_json::Value =
        serde_json::from_str(&write_body(&receiver, &event, false).1).unwrap();
    assert_eq!(
        body["text"],
        "<https://marea.example/|shop>: revision 2 is done · by `&lt;@\u{200b}U1&gt;` · `&lt;!channel&gt; @\u{200b}here \
         '*a*' &lt;https://other.example|b&gt; &amp; c`"
    );

    let late = Event {
        time: "2026-12-01T09:02:11.5Z".parse().unwrap(),
        ..event
    };
    assert!(
        write_body(&receiver, &late, true)
            .1
            .contains("revision 2 is done · at 2026-12-01 09:02:11 UTC · by")
    );
}

#[test]
fn a_receiver_may_ask_for_a_pause_of_at_most_a_day_or_say_that_it_is_gone() {
    let judge = |status: u16, pause: &str| {
        let headers = [(reqwest::header::RETRY_AFTER, pause.parse().unwrap())]
            .into_iter()
            .collect();
        let attempt = judge_response(status.try_into().unwrap(), &headers, Timestamp::UNIX_EPOCH);
        (attempt.paused_until.map(Timestamp::as_second), attempt.gone)
    };

    assert_eq!(judge(429, "120"), (Some(120), false));
    assert_eq!(
        judge(503, "Thu, 01 Jan 1970 00:01:00 GMT"),
        (Some(60), false)
    );
    assert_eq!(judge(429, "18446744073709551615"), (Some(86_400), false));
    assert_eq!(judge(200, "120"), (None, false));
    assert_eq!(judge(410, "never"), (None, true));
}

#[test]
fn a_stalled_follower_is_announced_once_and_resumes_only_when_it_reads_its_repository() {
    let status = compute(TaskId::new(), &[(1, FactBody::ApplyStarted { objects: 1 })]);
    let at = |minute: i64| Timestamp::from_second(minute * 60).unwrap();
    let (mut follow, mut announced, mut events) = (None, AnnouncedStates::default(), vec![]);

    // At each minute, the follower reports this commit, or is silent.
    let reports = [
        Some("a"),
        None,
        None,
        None,
        None,
        None,
        Some(""),
        Some("a"),
        Some(""),
        Some(""),
        Some(""),
        Some("a"),
    ];
    for (minute, commit) in (0..).zip(reports) {
        if let Some(commit) = commit {
            let report = FollowReport {
                commit: commit.into(),
                problem: "a".into(),
                every_seconds: 60,
                ..Default::default()
            };
            follow = Some(FollowStatus::after_report(
                follow.as_ref(),
                report,
                at(minute),
            ));
        }
        while let Some((event, next)) =
            describe_stall_change(&status, follow.as_ref().unwrap(), &announced, at(minute))
        {
            events.push(format!("{minute} {}", event.kind.as_str()));
            announced = next;
        }
    }
    assert_eq!(
        events,
        [
            "4 follow.stalled",
            "7 follow.resumed",
            "10 follow.stalled",
            "11 follow.resumed"
        ]
    );
}

fn compute(task: TaskId, bodies: &[(u32, FactBody)]) -> TaskStatus {
    let to_fact = |(revision, body): &(u32, FactBody)| Fact {
        tenant: "local".parse().unwrap(),
        task,
        name: "shop".parse().unwrap(),
        revision: *revision,
        time: Timestamp::UNIX_EPOCH,
        stamps: Default::default(),
        body: body.clone(),
    };
    compute_status(&bodies.iter().map(to_fact).collect::<Vec<_>>()).unwrap()
}

fn report_health(observed_version: u64, health: Health) -> FactBody {
    let object = ObjectStatus {
        object: ObjectRef::default(),
        health,
        reason: String::new(),
        message: observed_version.to_string(),
        since: None,
    };
    FactBody::Progress {
        observed_version,
        health,
        objects: vec![object],
        trial_step: None,
        after_failure: false,
    }
}

fn release() -> Vec<(u32, FactBody)> {
    let submitted = FactBody::Submitted {
        command: CommandKind::Apply,
        files: 1,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    vec![
        (1, submitted),
        (
            1,
            FactBody::Applied {
                observed_version: 0,
                objects: vec![],
                kept: vec![],
                warnings: vec![],
            },
        ),
    ]
}

#[test]
fn every_sequence_of_healths_gives_one_event_per_change() {
    const HEALTHS: [Health; 3] = [Health::Healthy, Health::Progressing, Health::Degraded];
    const LENGTH: u32 = 6;
    for sequence in 0..3_usize.pow(LENGTH) {
        let task = TaskId::new();
        let mut facts = release();
        let mut announced = AnnouncedStates::default();
        let mut last = Health::Healthy;
        let mut ids = std::collections::BTreeSet::new();
        for step in 0..LENGTH {
            let health = HEALTHS[sequence / 3_usize.pow(step) % 3];
            facts.push((1, report_health(u64::from(step) + 1, health)));
            let expected = match health {
                Health::Degraded if last != health => Some(EventType::TaskUnhealthy),
                Health::Healthy if last != health => Some(EventType::TaskRecovered),
                _ => None,
            };
            let change = describe_health_change(&compute(task, &facts), &announced);
            assert_eq!(
                change.as_ref().map(|(event, _)| event.kind),
                expected,
                "{sequence} at {step}"
            );
            if let Some((event, next)) = change {
                assert!(ids.insert(event.id));
                announced = next;
                last = health;
            }
        }
    }
}

#[test]
fn an_automatic_revert_is_no_change_of_health_in_any_order_of_its_facts() {
    let failed = (
        2,
        FactBody::Failed {
            problems: vec![],
            objects: vec![],
        },
    );
    let reverted = (
        2,
        FactBody::Reverted {
            to: 1,
            observed_version: 9,
            kept: vec![],
        },
    );
    for ending in [[failed.clone(), reverted.clone()], [reverted, failed]] {
        let mut facts = release();
        for fact in [(2, report_health(5, Health::Degraded))]
            .into_iter()
            .chain(ending)
        {
            facts.push(fact);
            assert_eq!(
                describe_health_change(
                    &compute(TaskId::new(), &facts),
                    &AnnouncedStates::default()
                ),
                None
            );
        }
    }
}

#[test]
fn an_event_about_a_revert_needs_the_revision_to_which_it_returns() {
    let to = Some(RevertDetails {
        revision: 1,
        rotate_credentials: false,
        restart: false,
        rerun: false,
    });
    let command = CommandKind::Revert;
    let revert = FactBody::Submitted {
        command,
        files: 0,
        to,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let failure = FactBody::Failed {
        problems: vec![],
        objects: vec![],
    };
    let automatic = vec![
        (20, failure),
        (
            20,
            FactBody::Reverted {
                to: 1,
                observed_version: 5,
                kept: vec![],
            },
        ),
    ];

    for recent in [vec![(20, revert)], automatic] {
        assert!(!has_related_revisions(&compute(TaskId::new(), &recent), 20));
        assert!(has_related_revisions(
            &compute(TaskId::new(), &[release(), recent].concat()),
            20
        ));
    }
}
