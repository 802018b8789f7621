use ::contests::{
    Standings,
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus},
};
use client::{Contest, ScalingOverview, TaskPage};
use jiff::Timestamp;
use serde_json::{Value, json};
use system_report::api::Flow;
use task_model::{Health, Problem, State, TaskStatus, trial::TrialStep};

use super::{EVIL, object, status};
use crate::page::{
    ObjectChoice, OpenContest, Overview, PartError, ScalingSteps, TaskCoverage, TaskDetails,
    announce_overview, overview, task,
};

fn scaling() -> ScalingSteps {
    let workload = json!({ "kind": "Deployment", "namespace": "shop", "name": "web" });
    let limits = json!({ "min": 1, "max": 9 });
    let decision = json!({
        "at": Timestamp::UNIX_EPOCH, "rule": "shop/web", "workload": workload, "applied": true, "from": 2, "to": 5,
        "limits": limits, "metrics": [], "reason": { "cause": "metric", "text": EVIL },
    });
    let rule = json!({ "name": "shop/web", "workload": workload, "mode": "active", "limits": limits, "problem": EVIL });
    let rules: ScalingOverview =
        serde_json::from_value(json!({ "rules": [rule], "problems": [] })).expect("rules");
    ScalingSteps {
        rules: rules.rules,
        file_errors: 0,
        steps: Some(vec![serde_json::from_value(decision).expect("a decision")]),
    }
}

/// Returns a board on which `pro` has this number of problems and is behind.
fn board(problems: usize) -> Value {
    let behind =
        json!({ "environment": "dev", "releases": 2, "days": 11, "since": Timestamp::UNIX_EPOCH });
    let failed =
        json!({ "state": "failed", "text": EVIL, "version": "2", "letter": "A", "behind": behind });
    let ready = json!({ "state": "ready", "version": "3", "letter": "B" });
    let row = |number: usize| json!({ "name": format!("service-{number}"), "cells": { "dev": ready, "pro": failed } });
    let environments =
        json!([{ "name": "dev", "watched": true }, { "name": "pro", "watched": true }]);
    json!({ "environments": environments, "services": (0..problems).map(row).collect::<Vec<_>>() })
}

fn workload(name: &str, text: &str) -> client::ServiceWorkload {
    client::ServiceWorkload {
        environment: "pro".parse().expect("a name"),
        kind: "Deployment".into(),
        namespace: "marea".into(),
        name: name.into(),
        image: String::new(),
        ready: 1,
        desired: 2,
        text: text.into(),
    }
}

fn example() -> Overview {
    let contest = Contest {
        name: "bands".into(),
        title: EVIL.into(),
        kind: ::contests::ContestKind::Votes,
        state: ContestState::Open,
        more: serde_json::Map::new(),
    };
    Overview {
        flow: Err(PartError::NotPermitted),
        is_simulated: false,
        tasks: Ok(TaskPage {
            tasks: vec![status(EVIL)],
            next: Some("x".into()),
        }),
        contests: Ok(vec![OpenContest {
            contest,
            definition: None,
            standings: Err(PartError::NotResponding),
        }]),
        task_coverage: TaskCoverage::All,
        scaling: Ok(scaling()),
        versions: Ok(serde_json::from_value(board(5)).expect("a board")),
        unresponsive_servers: vec![EVIL.into()],
        own_workloads: vec![workload(EVIL, EVIL)],
        local_runs: vec![],
        now: Timestamp::UNIX_EPOCH,
    }
}

fn healthy() -> Overview {
    Overview {
        tasks: Ok(TaskPage {
            tasks: vec![],
            next: None,
        }),
        contests: Ok(vec![]),
        scaling: Err(PartError::NotInstalled),
        versions: Ok(serde_json::from_value(board(0)).expect("a board")),
        unresponsive_servers: vec![],
        own_workloads: vec![],
        ..example()
    }
}

/// The overview, made of hostile text.
pub fn overview_page() -> (&'static str, String) {
    (
        "overview",
        overview(&example(), Some(&crate::Account::default())).into_string(),
    )
}

#[test]
fn the_overview_shows_each_part_with_a_link_to_its_page() {
    let (_, page) = overview_page();
    for part in [
        "href=\"/tasks?state=APPLYING_IN_CLUSTER\"",
        "href=\"/standings/bands\"",
        "2 → 5",
        "href=\"/autoscaling/shop%2Fweb\"",
        "href=\"/releases?environment=pro\">PRO</a>",
        "5 problems",
        "5 services behind, up to 11 days",
        "2 more</a>",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(
        !page.contains(">DEV</a>"),
        "only environments that are behind or red are listed: {page}"
    );
}

#[test]
fn the_overview_is_green_only_if_no_part_needs_attention() {
    let is_green = |shown: &Overview| {
        overview(shown, None)
            .into_string()
            .contains("id=\"attention\" data-tone=\"good\"")
    };
    let degraded = TaskStatus {
        state: State::Done,
        health: Health::Degraded,
        ..status("")
    };
    let canary = TaskStatus {
        trial_step: Some(TrialStep::Canary),
        health: Health::Healthy,
        ..degraded.clone()
    };
    let mut unwatched = board(0);
    unwatched["environments"][0]["problem"] = json!("the cluster does not answer");

    let cases = [
        Overview {
            tasks: Ok(TaskPage {
                tasks: vec![canary],
                next: None,
            }),
            ..healthy()
        },
        Overview {
            tasks: Ok(TaskPage {
                tasks: vec![degraded],
                next: None,
            }),
            ..healthy()
        },
        Overview {
            tasks: Err(PartError::NotResponding),
            ..healthy()
        },
        Overview {
            task_coverage: TaskCoverage::Failed,
            ..healthy()
        },
        Overview {
            task_coverage: TaskCoverage::Newest,
            ..healthy()
        },
        Overview {
            tasks: Err(PartError::NotPermitted),
            ..healthy()
        },
        Overview {
            flow: Err(PartError::NotResponding),
            ..healthy()
        },
        Overview {
            flow: Ok(flow_with_dead_letters()),
            ..healthy()
        },
        Overview {
            contests: example().contests,
            ..healthy()
        },
        Overview {
            contests: Ok(vec![contest_with_loss(false)]),
            ..healthy()
        },
        Overview {
            scaling: example().scaling,
            ..healthy()
        },
        Overview {
            versions: example().versions,
            ..healthy()
        },
        Overview {
            versions: Ok(serde_json::from_value(unwatched).expect("a board")),
            ..healthy()
        },
        Overview {
            unresponsive_servers: vec!["redis".into()],
            ..healthy()
        },
        Overview {
            own_workloads: example().own_workloads,
            ..healthy()
        },
    ];

    for case in &cases {
        assert!(!is_green(case), "{case:?}");
    }
    assert!(is_green(&healthy()));
    assert!(is_green(&Overview {
        contests: Ok(vec![contest_with_loss(true)]),
        ..healthy()
    }));
}

#[test]
fn errors_come_before_warnings_and_both_before_all_sections() {
    let shown = Overview {
        flow: Ok(flow_with_dead_letters()),
        contests: Ok(vec![contest_with_loss(false)]),
        ..healthy()
    };

    let page = overview(&shown, None).into_string();

    let places = [
        "3 accepted ballots lost",
        "2 dead letters",
        "/runbooks/dead-letters",
        "part-system",
    ]
    .map(|part| page.find(part));
    assert!(
        places.iter().all(Option::is_some) && places.is_sorted(),
        "{places:?}: {page}"
    );
}

fn flow_with_dead_letters() -> Flow {
    let finding = json!({
        "part": "dead-letters", "critical": false, "text": "2 dead letters", "runbook": "docs/runbooks/dead-letters.md",
    });
    let flow = json!({
        "source": "process", "findings": [finding], "services": [], "queues": [], "ballots": {}, "stores": [], "rules": [],
    });

    serde_json::from_value(flow).expect("a flow")
}

fn contest_with_loss(loss_accepted: bool) -> OpenContest {
    let status = StandingsStatus::new(ContestState::Open);
    let empty = Standings::rank(
        &::contests::samples::bands(),
        &Counts::default(),
        status,
        StandingsFilter::default(),
    );
    let contest = example().contests.expect("contests").remove(0);

    OpenContest {
        standings: Ok(Standings {
            lost: 3,
            loss_accepted,
            ..empty
        }),
        ..contest
    }
}

#[test]
fn tasks_that_need_attention_come_first_and_deleted_ones_last() {
    let task = |name: &str, state, health| {
        let mut task = status("");
        (task.name, task.state, task.health) = (name.parse().expect("a label"), state, health);
        task
    };
    let tasks = vec![
        task("gone", State::RolledBack, Health::Healthy),
        task("newest", State::Done, Health::Healthy),
        task("starting", State::Pending, Health::Progressing),
        task("broken", State::Done, Health::Degraded),
        task("refused", State::Rejected, Health::Healthy),
    ];
    let all = Overview {
        tasks: Ok(TaskPage { tasks, next: None }),
        ..healthy()
    };
    let page = overview(&all, None).into_string();
    let places = ["broken", "refused", "starting", "newest", "gone"]
        .map(|name| page.find(&format!(">{name}</a>")));
    assert!(
        places.iter().all(Option::is_some) && places.is_sorted(),
        "{places:?}: {page}"
    );
    assert!(
        page.contains("ROLLED_BACK</span> <span class=\"soft\">deleted</span></td>"),
        "{page}"
    );
    assert_eq!(announce_overview(&all), "2 issues need attention");
}

#[test]
fn a_task_with_a_broken_image_needs_attention_before_it_fails() {
    let mut broken = status("");
    broken.objects = vec![object("web", Health::Progressing, "ready 0/1")];
    let page = |task: &TaskStatus| {
        let tasks = Ok(TaskPage {
            tasks: vec![task.clone()],
            next: None,
        });
        overview(&Overview { tasks, ..healthy() }, None).into_string()
    };
    assert!(
        page(&broken).contains("nothing needs attention"),
        "a slow start is no problem"
    );
    broken.objects[0].reason = "ImagePullBackOff".into();
    let page = page(&broken);
    assert!(page.contains("1 issue needs attention"), "{page}");
    assert!(
        page.contains("Deployment/web is not ready: the image cannot be pulled</td>"),
        "{page}"
    );
}

#[test]
fn a_broken_image_is_explained_in_plain_words_above_the_message_of_the_cluster() {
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
    let mut shown = status("");
    let message = "container `web`: Back-off pulling image";
    shown.objects = vec![
        object("slow", Health::Progressing, ""),
        object("worker", Health::Progressing, message),
    ];
    shown.objects[1].reason = "ImagePullBackOff".into();
    let sentence =
        "Deployment/worker is not ready: the image cannot be pulled; 1 more object is not healthy";
    let shown_message = "container <code>web</code>: Back-off pulling image";
    let reason = format!(
        "<p class=\"reason bad\" id=\"reason\">{sentence} <span class=\"soft\">{shown_message}</span></p>"
    );
    assert!(page(shown.clone()).contains(&reason), "{}", page(shown));
    shown.state = State::Failed;
    shown.revisions[0].state = State::Failed;
    shown.revisions[0].problems =
        vec![Problem::error("not_ready_in_time", message).on("Deployment/worker")];
    assert!(
        page(shown)
            .contains("Revision 2 failed: Deployment/worker: the image cannot be pulled <span")
    );
}

#[test]
fn a_silent_part_is_reported_and_the_others_are_shown() {
    let all = Overview {
        contests: Err(PartError::NotInstalled),
        scaling: Err(PartError::NotResponding),
        versions: Err(PartError::NotPermitted),
        unresponsive_servers: vec![],
        ..example()
    };
    let page = overview(&all, None).into_string();
    assert!(
        page.contains("swj-demo")
            && page.contains("Not responding")
            && page.contains("no permission"),
        "{page}"
    );
    assert!(
        !page.contains("Open contests") && page.contains("not installed"),
        "{page}"
    );
    assert!(page.contains("Scaling</a>: Not responding"), "{page}");
}

#[test]
fn an_unready_workload_of_marea_itself_is_named_and_ready_ones_are_counted() {
    let page = |own_workloads| {
        overview(
            &Overview {
                own_workloads,
                ..example()
            },
            None,
        )
        .into_string()
    };
    let ready = page(vec![workload("ingest", ""), workload("tally", "")]);
    assert!(
        ready.contains(
            "<a href=\"/releases/marea\">2 workloads</a> <span class=\"badge good\">ready"
        ),
        "{ready}"
    );
    let broken = page(vec![
        workload("ingest", ""),
        workload("tally", "1 of 2 ready"),
    ]);
    assert!(
        broken.contains("tally in PRO</a> <span class=\"bad\">1 of 2 ready</span>"),
        "{broken}"
    );
    assert!(!broken.contains("ingest"), "{broken}");
}
