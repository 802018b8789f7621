use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use task_model::{
    Fact, FactBody, Health, Problem, Provenance, Revision, TaskId, TaskStatus,
    fact::{CommandContext, CommandKind, RevertDetails},
    status::{NOT_READY_IN_TIME, compute_status},
};

use super::{
    conflicts::may_retry,
    decision::{Candidate, Decision, find_resumable, judge_commit},
    fingerprint::Fingerprint,
    repair::find_due_repair,
};
use crate::repository_address::Address;

/// Facts of a task, to which tests add whole revisions.
#[derive(Default)]
struct Recorded {
    facts: Vec<Fact>,
    latest: Revision,
    now: Timestamp,
}

impl Recorded {
    fn add_fact(&mut self, body: FactBody) {
        let task = self
            .facts
            .first()
            .map_or_else(TaskId::new, |first| first.task);
        self.facts.push(Fact {
            tenant: "local".parse().unwrap(),
            task,
            name: "shop".parse().unwrap(),
            revision: self.latest,
            time: self.now,
            stamps: Default::default(),
            body,
        });
    }

    fn add_revision(&mut self, provenance: Provenance, to: Option<Revision>, succeeds: bool) {
        self.latest += 1;
        let command = if to.is_some() {
            CommandKind::Revert
        } else {
            CommandKind::Apply
        };
        let to = to.map(|revision| RevertDetails {
            revision,
            rotate_credentials: false,
            restart: false,
            rerun: false,
        });
        let context = Box::new(CommandContext {
            provenance,
            delete_at: None,
        });
        self.add_fact(FactBody::Submitted {
            command,
            files: 1,
            to,
            actor: None,
            take_over: false,
            context,
        });
        self.add_fact(if succeeds {
            FactBody::Applied {
                observed_version: 1,
                objects: vec![],
                kept: vec![],
                warnings: vec![],
            }
        } else {
            FactBody::Failed {
                problems: vec![Problem::error(NOT_READY_IN_TIME, "late")],
                objects: vec![],
            }
        });
    }

    fn status(&self) -> Option<TaskStatus> {
        compute_status(&self.facts)
    }
}

/// A follower that sees a head.
struct Sight {
    commits: BTreeSet<String>,
    fingerprint: Fingerprint,
    has_had_turn: bool,
}

impl Sight {
    /// `commits` have the same files, and the last one is the head.
    fn new(commits: &[&str], options: &[&str]) -> Self {
        let fingerprint = Fingerprint {
            values: Some("1".to_owned()),
            definition: String::new(),
            files: String::new(),
            head: (*commits.last().unwrap()).to_owned(),
            options: options.iter().map(|option| (*option).to_owned()).collect(),
        };
        Self {
            commits: commits.iter().map(|commit| (*commit).to_owned()).collect(),
            fingerprint,
            has_had_turn: false,
        }
    }

    fn as_candidate(&self) -> Candidate<'_> {
        Candidate {
            path: ".",
            commits: &self.commits,
            fingerprint: &self.fingerprint,
            has_had_turn: self.has_had_turn,
        }
    }

    fn judge(&self, task: &Recorded) -> Decision {
        task.status().map_or(Decision::Apply(vec![]), |status| {
            judge_commit(&status, &self.as_candidate())
        })
    }

    fn create_provenance(&self) -> Provenance {
        let commit = self.commits.first().unwrap().clone();
        Provenance {
            commit,
            followed_path: ".".into(),
            fingerprint: self.fingerprint.encode(),
            ..Provenance::default()
        }
    }
}

/// Heads, each with the commits that have its files, and with its objects. Those of `bad` fail. `b2` is unrelated, and
/// `b3` only adds a comment.
const HEADS: [(&[&str], &str); 5] = [
    (&["a"], "one"),
    (&["b1"], "two"),
    (&["b1", "b2"], "two"),
    (&["b3"], "two"),
    (&["c"], "bad"),
];

/// Plays every sequence of pushes, reverts and manual applies. Two followers run after each act.
#[test]
fn a_commit_is_applied_once_and_never_after_its_failure_or_a_revert() {
    const ACTS: usize = HEADS.len() + 2;
    const LENGTH: u32 = 5;
    let objects_of = |commit: &str| {
        HEADS
            .iter()
            .find(|(ids, _)| ids[0] == commit)
            .map(|(_, objects)| *objects)
    };

    for sequence in 0..ACTS.pow(LENGTH) {
        let mut task = Recorded::default();
        // The model: the commits that were sent, and those that are unwanted.
        let mut sent: Vec<&str> = vec![];
        let mut unwanted: Vec<&str> = vec![];
        let mut head = HEADS[0].0;
        for step in 0..=LENGTH {
            let act = if step == 0 {
                0
            } else {
                sequence / ACTS.pow(step - 1) % ACTS
            };
            match HEADS.get(act) {
                Some((commits, _)) => head = commits,
                None if act == HEADS.len() => task.add_revision(Provenance::default(), None, true),
                None => {
                    task.add_revision(Provenance::default(), Some(1), true);
                    unwanted.extend(sent.iter().skip(1));
                }
            }

            let sight = Sight::new(head, &[]);
            let is_new = sent
                .last()
                .is_none_or(|last| objects_of(last) != objects_of(head[0]));
            for is_expected in [is_new && !unwanted.contains(&head[0]), false] {
                let applies = match sight.judge(&task) {
                    Decision::Apply(earlier) => earlier.into_iter().all(|revision| {
                        let status = task.status().unwrap();
                        objects_of(&status.find_revision(revision).unwrap().provenance.commit)
                            != objects_of(head[0])
                    }),
                    Decision::Known(_) => false,
                    Decision::Wait => panic!("the status is complete"),
                };
                assert_eq!(
                    applies, is_expected,
                    "sequence {sequence}, step {step}, head {head:?}, sent {sent:?}"
                );

                if applies {
                    let succeeds = objects_of(head[0]) != Some("bad");
                    task.add_revision(sight.create_provenance(), None, succeeds);
                    sent.push(head[0]);
                    unwanted.extend((!succeeds).then_some(head[0]));
                }
            }
        }
    }
}

#[test]
fn a_revision_whose_commit_has_not_arrived_is_awaited() {
    let mut task = Recorded::default();
    task.add_revision(Provenance::default(), None, true);
    task.latest += 1;
    task.add_fact(FactBody::ApplyStarted { objects: 1 });
    assert_eq!(Sight::new(&["a"], &[]).judge(&task), Decision::Wait);
}

#[test]
fn a_lost_command_below_a_later_one_holds_nothing_up() {
    let mut task = Recorded::default();
    task.add_revision(Provenance::default(), None, true);
    task.latest += 1;
    task.add_revision(
        Provenance {
            commit: "a".into(),
            ..Provenance::default()
        },
        None,
        true,
    );
    assert_eq!(
        Sight::new(&["a"], &[]).judge(&task),
        Decision::Apply(vec![3])
    );
}

#[test]
fn other_options_send_failed_files_again_but_undo_no_revert() {
    let mut task = Recorded::default();
    task.add_revision(Sight::new(&["a"], &[]).create_provenance(), None, true);
    task.add_revision(Sight::new(&["b"], &[]).create_provenance(), None, false);
    let confirming = Sight::new(&["b", "empty"], &["confirm_prune=true"]);

    assert_eq!(
        Sight::new(&["b", "empty"], &[]).judge(&task),
        Decision::Known(2)
    );
    assert_eq!(
        Sight::new(&["b"], &["confirm_prune=true"]).judge(&task),
        Decision::Apply(vec![2])
    );
    assert_eq!(confirming.judge(&task), Decision::Apply(vec![2]));
    assert_eq!(
        confirming
            .as_candidate()
            .compare_with(&task.status().unwrap(), 2, false),
        Some(false)
    );

    task.add_revision(confirming.create_provenance(), None, true);
    assert_eq!(confirming.judge(&task), Decision::Known(3));
    task.add_revision(Provenance::default(), Some(1), true);
    assert_eq!(
        Sight::new(&["b", "empty", "later"], &["take_over=true"]).judge(&task),
        Decision::Known(3)
    );
}

#[test]
fn other_values_take_effect_at_once_but_start_no_fight_and_overrule_no_person() {
    let mut task = Recorded::default();
    let mut first = Sight::new(&["a"], &[]);
    task.add_revision(first.create_provenance(), None, true);
    first.has_had_turn = true;

    let mut second = Sight::new(&["a"], &[]);
    second.fingerprint.values = Some("2".to_owned());
    assert_eq!(second.judge(&task), Decision::Apply(vec![1]));
    task.add_revision(second.create_provenance(), None, true);
    assert_eq!(first.judge(&task), Decision::Known(2));

    first.has_had_turn = false;
    assert_eq!(first.judge(&task), Decision::Apply(vec![2]));
    task.add_revision(Provenance::default(), None, true);
    assert_eq!(first.judge(&task), Decision::Known(2));
}

#[test]
fn only_lasting_options_send_healthy_files_again() {
    let mut task = Recorded::default();
    task.add_revision(
        Sight::new(&["a"], &["take_over=true", "hands_over=true"]).create_provenance(),
        None,
        true,
    );

    for (options, expected) in [
        (&[][..], Decision::Known(1)),
        (&["ready_deadline=1m"], Decision::Known(1)),
        (&["delete_after=1h"], Decision::Apply(vec![1])),
        (&["no_prune=true"], Decision::Apply(vec![1])),
        (&["prune_volumes=true"], Decision::Apply(vec![1])),
    ] {
        assert_eq!(
            Sight::new(&["a"], options).judge(&task),
            expected,
            "{options:?}"
        );
    }
}

#[test]
fn a_commit_is_tried_five_times_unless_the_fault_is_its_own_or_a_person_has_acted() {
    let fail = |task: &mut Recorded, code: &str| {
        task.add_revision(Sight::new(&["a"], &[]).create_provenance(), None, false);
        if let FactBody::Failed { problems, .. } = &mut task.facts.last_mut().unwrap().body {
            *problems = vec![Problem::error(code, "")];
        }
        may_retry(&task.status().unwrap(), task.latest)
    };
    assert!(!fail(&mut Recorded::default(), "not_healthy"));

    let mut task = Recorded::default();
    assert_eq!(
        [(); 5].map(|()| fail(&mut task, "owned_by_task")),
        [true, true, true, true, false]
    );

    let mut task = Recorded::default();
    task.add_revision(Provenance::default(), None, true);
    assert!(fail(&mut task, "namespace_missing"));
    task.add_revision(Provenance::default(), Some(1), true);
    assert!(!may_retry(&task.status().unwrap(), 2));
}

#[test]
fn an_upgrade_of_marea_releases_no_chart_with_random_values_again() {
    let mut task = Recorded::default();
    let earlier = Provenance {
        fingerprint: "0123?".into(),
        ..Sight::new(&["readme"], &[]).create_provenance()
    };
    task.add_revision(earlier, None, true);

    assert_eq!(
        Sight::new(&["a", "readme"], &["undo_edits=true"]).judge(&task),
        Decision::Known(1)
    );
    let later = Sight::new(&["a", "readme", "later"], &["undo_edits=true"]);
    assert_eq!(
        later
            .as_candidate()
            .compare_with(&task.status().unwrap(), 1, true),
        Some(true)
    );

    task.add_revision(Provenance::default(), None, true);
    assert_eq!(
        later.judge(&task),
        Decision::Known(1),
        "a person's revision stays"
    );
}

#[test]
fn files_with_random_values_are_recognized_in_a_rewritten_history() {
    let see = |commit: &str, files: &str| {
        let mut sight = Sight::new(&[commit], &[]);
        sight.fingerprint.files = files.to_owned();
        sight
    };
    let mut task = Recorded::default();
    task.add_revision(see("a", "one").create_provenance(), None, true);

    let compare = |sight: Sight| {
        sight
            .as_candidate()
            .compare_with(&task.status().unwrap(), 1, true)
    };
    assert_eq!(
        (compare(see("rebased", "one")), compare(see("b", "two"))),
        (Some(true), None)
    );
}

#[test]
fn a_revision_that_is_healthy_after_its_deadline_is_sent_once_more() {
    let mut task = Recorded::default();
    let add_check = |task: &mut Recorded, after_failure| {
        let observed_version = task.facts.len() as u64;
        let health = Health::Healthy;
        let object = json!({"namespace": "shop", "api_version": "v1", "kind": "Pod", "name": "web", "health": health});
        let objects = vec![serde_json::from_value(object).unwrap()];
        task.add_fact(FactBody::Progress {
            observed_version,
            health,
            objects,
            trial_step: None,
            after_failure,
        });
        find_resumable(&task.status().unwrap(), 1)
    };

    task.add_revision(Sight::new(&["a"], &[]).create_provenance(), None, false);
    assert_eq!(
        add_check(&mut task, false),
        None,
        "a check from before the failure"
    );
    assert_eq!(add_check(&mut task, true), Some(1));

    task.add_revision(
        Provenance {
            resume: true,
            ..Provenance::default()
        },
        Some(1),
        false,
    );
    assert_eq!(add_check(&mut task, true), None);
}

#[test]
fn pauses_between_repairs_grow_to_an_hour() {
    let mut task = Recorded::default();
    task.add_revision(Provenance::default(), None, true);
    assert_eq!(find_due_repair(&task.status().unwrap(), task.now), None);
    let mut pauses = vec![];
    for _ in 0..9 {
        task.add_fact(FactBody::Progress {
            observed_version: 2,
            health: Health::Degraded,
            objects: vec![],
            trial_step: None,
            after_failure: false,
        });
        let status = task.status().unwrap();
        let pause = (0..).find(|seconds| {
            find_due_repair(&status, task.now + SignedDuration::from_secs(*seconds)).is_some()
        });
        pauses.extend(pause);
        task.now += SignedDuration::from_secs(pause.unwrap());
        task.add_revision(
            Provenance {
                repair: true,
                ..Provenance::default()
            },
            Some(task.latest),
            true,
        );
    }
    assert_eq!(pauses, [0, 10, 30, 90, 270, 810, 2_430, 3_600, 3_600]);
}

#[test]
fn the_address_of_a_repository_is_shown_without_its_login() {
    for (address, shown) in [
        (
            "https://user:p@ss@git.example/a@b.git",
            "https://git.example/a@b.git",
        ),
        (
            "https://user:a/b@git.example/a.git",
            "https://git.example/a.git",
        ),
        (
            "ssh://git.example:22/a@b.git",
            "ssh://git.example:22/a@b.git",
        ),
        ("https://git.example/a.git", "https://git.example/a.git"),
        ("git@git.example:a.git", "git@git.example:a.git"),
    ] {
        assert_eq!(Address(address.to_owned()).describe(), shown);
    }
}

#[test]
fn a_repository_is_the_same_over_https_and_ssh() {
    let identify = |address: &str| Address(address.to_owned()).identify();

    for same in [
        "git@git.example:team/shop.git",
        "ssh://git@git.example:2222/team/shop",
        "https://a:b@Git.example/team/Shop/",
    ] {
        assert_eq!(
            identify(same),
            identify("https://git.example/team/shop.git"),
            "{same}"
        );
    }
    for other in [
        "https://git.example/team/shop-charts.git",
        "https://other.example/team/shop.git",
        "/team/shop",
    ] {
        assert_ne!(
            identify(other),
            identify("https://git.example/team/shop.git"),
            "{other}"
        );
    }
}

#[test]
fn the_address_of_a_submodule_may_be_relative() {
    for (parent, own, expected) in [
        (
            "https://git.example/team/shop.git",
            "../theme.git",
            "https://git.example/team/theme.git",
        ),
        (
            "git@git.example:team/shop.git",
            "../../other/theme",
            "git@git.example:other/theme",
        ),
        (
            "https://git.example/team/shop/",
            "./theme",
            "https://git.example/team/shop/theme",
        ),
        (
            "https://git.example/team/shop.git",
            "https://other.example/theme",
            "https://other.example/theme",
        ),
    ] {
        assert_eq!(Address(parent.to_owned()).resolve(own).0, expected);
    }
}
