use jiff::SignedDuration;
use task_model::{
    Fact, FactBody, Health, Provenance, Revision, TaskId,
    fact::{CommandContext, CommandKind, RevertDetails},
    status::compute_status,
};

use super::{
    decision::{Decision, Fingerprint, judge_commit},
    repair::find_due_repair,
    *,
};

/// Facts of a task, to which tests add whole revisions.
#[derive(Default)]
struct Recorded {
    facts: Vec<Fact>,
    latest: Revision,
    now: Timestamp,
}

impl Recorded {
    fn add_fact(&mut self, body: FactBody) {
        let task = self.facts.first().map_or_else(TaskId::new, |first| first.task);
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
        let command = if to.is_some() { CommandKind::Revert } else { CommandKind::Apply };
        let to = to.map(|revision| RevertDetails { revision, rotate_credentials: false, restart: false, rerun: false });
        let context = Box::new(CommandContext { provenance, delete_at: None });
        self.add_fact(FactBody::Submitted { command, files: 1, to, actor: None, take_over: false, context });
        self.add_fact(match succeeds {
            true => FactBody::Applied { observed_version: 1, objects: vec![], kept: vec![], warnings: vec![] },
            false => FactBody::Failed { problems: vec![], objects: vec![] },
        });
    }

    fn status(&self) -> Option<TaskStatus> {
        compute_status(&self.facts)
    }
}

/// Commits, each with its objects. Those of `bad` fail, and `b2` only changes a README.
const COMMITS: [(&str, &str); 4] = [("a", "one"), ("b1", "two"), ("b2", "two"), ("c", "bad")];

/// Plays every sequence of pushes, reverts and manual applies. Two followers run after each act.
#[test]
fn a_commit_is_applied_once_and_never_after_its_failure_or_a_revert() {
    const ACTS: usize = COMMITS.len() + 2;
    const LENGTH: u32 = 5;
    let objects_of = |commit: &str| COMMITS.iter().find(|(id, _)| *id == commit).map(|(_, objects)| *objects);
    for sequence in 0..ACTS.pow(LENGTH) {
        let mut task = Recorded::default();
        // The model: commits in the order of their revisions, those that are unwanted, and the objects sent last.
        let mut sent: Vec<(Revision, &str)> = vec![];
        let mut unwanted: Vec<&str> = vec![];
        let mut head = COMMITS[0].0;
        for step in 0..=LENGTH {
            let act = if step == 0 { 0 } else { sequence / ACTS.pow(step - 1) % ACTS };
            match COMMITS.get(act) {
                Some((commit, _)) => head = commit,
                None if act == COMMITS.len() => task.add_revision(Provenance::default(), None, true),
                None => {
                    task.add_revision(Provenance::default(), Some(1), true);
                    unwanted.extend(sent.iter().skip(1).map(|(_, commit)| *commit));
                }
            }
            let is_new = sent.last().is_none_or(|(_, last)| objects_of(last) != objects_of(head));
            for is_expected in [is_new && !unwanted.contains(&head), false] {
                let status = task.status();
                let applies =
                    match status.as_ref().map_or(Decision::Apply(vec![]), |status| judge_commit(status, head, ".")) {
                        Decision::Apply(earlier) => earlier.into_iter().all(|revision| {
                            let known = &status.as_ref().unwrap().find_revision(revision).unwrap().provenance.commit;
                            objects_of(known) != objects_of(head)
                        }),
                        Decision::Known(_) => false,
                        Decision::Wait => panic!("the status is complete"),
                    };
                assert_eq!(applies, is_expected, "sequence {sequence}, step {step}, head {head}, sent {sent:?}");
                if applies {
                    let succeeds = objects_of(head) != Some("bad");
                    let provenance =
                        Provenance { commit: head.into(), followed_path: ".".into(), ..Provenance::default() };
                    task.add_revision(provenance, None, succeeds);
                    sent.push((task.latest, head));
                    unwanted.extend((!succeeds).then_some(head));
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
    assert_eq!(judge_commit(&task.status().unwrap(), "a", "."), Decision::Wait);
}

#[test]
fn a_lost_command_below_a_later_one_holds_nothing_up() {
    let mut task = Recorded::default();
    task.add_revision(Provenance::default(), None, true);
    task.latest += 1;
    task.add_revision(Provenance { commit: "a".into(), ..Provenance::default() }, None, true);
    assert_eq!(judge_commit(&task.status().unwrap(), "a", "."), Decision::Apply(vec![3]));
}

#[test]
fn other_options_send_the_same_objects_again_but_undo_no_revert() {
    let sent = Fingerprint { inputs: "1", options: "" };
    let mut task = Recorded::default();
    task.add_revision(Provenance::default(), None, true);
    task.add_revision(Provenance { fingerprint: sent.encode(), ..Provenance::default() }, None, true);
    let compare = |task: &Recorded| {
        let others = [sent, Fingerprint { inputs: "2", ..sent }, Fingerprint { options: "confirm_prune=true", ..sent }];
        others.map(|other| other.compare_with(&task.status().unwrap(), 2))
    };
    assert_eq!(compare(&task), [Some(true), None, Some(false)]);
    task.add_revision(Provenance::default(), Some(1), true);
    assert_eq!(compare(&task), [Some(true), None, Some(true)]);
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
        });
        let status = task.status().unwrap();
        let pause =
            (0..).find(|seconds| find_due_repair(&status, task.now + SignedDuration::from_secs(*seconds)).is_some());
        pauses.extend(pause);
        task.now += SignedDuration::from_secs(pause.unwrap());
        task.add_revision(Provenance { repair: true, ..Provenance::default() }, Some(task.latest), true);
    }
    assert_eq!(pauses, [0, 10, 30, 90, 270, 810, 2_430, 3_600, 3_600]);
}

#[test]
fn the_address_of_a_repository_is_shown_without_its_login() {
    for (address, shown) in [
        ("https://user:p@ss@git.example/a@b.git", "https://git.example/a@b.git"),
        ("https://user:a/b@git.example/a.git", "https://git.example/a.git"),
        ("ssh://git.example:22/a@b.git", "ssh://git.example:22/a@b.git"),
        ("https://git.example/a.git", "https://git.example/a.git"),
        ("git@git.example:a.git", "git@git.example:a.git"),
    ] {
        assert_eq!(Repository::new(address, None).describe(), shown);
    }
}
