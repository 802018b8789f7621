//! Objects move between followed tasks without being deleted, and a conflict that passes fails no commit.

use std::{fs, thread};

use rusqlite::{Connection, OpenFlags, OptionalExtension as _};

use super::{
    Team,
    applications::{FOLLOW, add_plain_application},
    argo_rules::list_objects,
    assert_says, write_settings,
};
use crate::program::{Ran, Up, ok};

/// Starts a team with the folders `a` and `b`. Each has the settings `NAME`, `NAME-1` and `NAME-2`.
fn start_team() -> Team {
    let mut team = Team::start(&[]);
    team.up = Up::start(&team.folder.path().join("data"), &[]);
    for task in ["a", "b"] {
        add_plain_application(&team, task);
        for name in [format!("{task}-1"), format!("{task}-2")] {
            team.write(&format!("{task}/{name}.yaml"), &write_settings(&name, ""));
        }
    }
    team.commit("First");
    team
}

fn find_uid(team: &Team, name: &str) -> Option<String> {
    let file = team.folder.path().join("data/marea.db");
    let query = "SELECT object ->> '$.metadata.uid' FROM sandbox_objects WHERE object ->> '$.metadata.name' = ?";
    Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)
        .expect("a database")
        .query_row(query, [name], |row| row.get(0))
        .optional()
        .expect("read")
}

/// Returns the uids of settings that exist.
fn read_uids<const N: usize>(team: &Team, names: [&str; N]) -> [String; N] {
    names.map(|name| find_uid(team, name).unwrap_or_else(|| panic!("{name} does not exist")))
}

fn move_file(team: &Team, name: &str, from: &str, to: &str) {
    let [from, to] = [from, to].map(|folder| team.locate(&format!("{folder}/{name}.yaml")));
    fs::rename(from, to).expect("moved");
}

fn follow_alone(team: &Team, task: &str) -> Ran {
    team.run(&format!(
        "follow . --path {task} --name {task} --once --wait"
    ))
}

#[test]
fn one_call_moves_and_swaps_objects_between_applications_and_prunes_the_others() {
    let team = start_team();
    ok(team.run(FOLLOW));
    let uids = read_uids(&team, ["a-1", "b-1"]);

    for (from, to) in [("a", "b"), ("b", "a")] {
        move_file(&team, "a-1", from, to);
        team.commit("Move");
        ok(team.run(FOLLOW));
        assert_says(&list_objects(&team, to), &["a-1"]);
        assert!(!list_objects(&team, from).contains("a-1"));
        assert!(!ok(team.run(&format!("history {to}"))).contains("FAILED"));
    }

    move_file(&team, "a-1", "a", "b");
    move_file(&team, "b-1", "b", "a");
    fs::remove_file(team.locate("a/a-2.yaml")).unwrap();
    team.commit("Swap two, and remove one");
    ok(team.run(FOLLOW));
    assert_eq!(list_objects(&team, "a"), "a b-1");

    add_plain_application(&team, "new");
    move_file(&team, "a-1", "b", "new");
    team.commit("Move to a new application");
    ok(team.run(FOLLOW));
    assert_eq!(list_objects(&team, "new"), "a-1 new");
    assert_eq!(read_uids(&team, ["a-1", "b-1"]), uids);
}

#[test]
fn separate_followers_hand_objects_over_and_still_prune() {
    let team = start_team();
    for task in ["a", "b"] {
        ok(follow_alone(&team, task));
    }
    let uids = read_uids(&team, ["a-1", "b-1"]);

    fs::remove_file(team.locate("b/b-2.yaml")).unwrap();
    team.write("a/settings.yaml", &write_settings("a", "second"));
    team.commit("Remove one, and change the other task");
    ok(follow_alone(&team, "b"));
    assert_eq!(list_objects(&team, "b"), "b b-1");

    move_file(&team, "a-1", "a", "b");
    fs::remove_file(team.locate("a/a-2.yaml")).unwrap();
    team.commit("Move one, and remove one");
    assert_says(
        &follow_alone(&team, "a").err,
        &["until the task b has taken"],
    );
    ok(follow_alone(&team, "b"));
    ok(follow_alone(&team, "a"));
    assert_eq!(list_objects(&team, "a"), "a");

    move_file(&team, "b-1", "b", "a");
    team.commit("Move the other way");
    thread::scope(|scope| {
        for task in ["a", "b"] {
            let team = &team;
            scope.spawn(move || ok(follow_alone(team, task)));
        }
    });
    assert_eq!(list_objects(&team, "a"), "a b-1");
    assert_eq!(read_uids(&team, ["a-1", "b-1"]), uids);
}

#[test]
fn an_object_stays_while_the_files_to_which_it_may_have_moved_are_broken() {
    let team = start_team();
    ok(team.run(FOLLOW));
    let uids = read_uids(&team, ["a-1"]);

    fs::remove_file(team.locate("a/a-1.yaml")).unwrap();
    team.write("b/a-1.yaml", &(write_settings("a-1", "") + "["));
    team.commit("Move with a mistake");
    assert_says(&team.run(FOLLOW).err, &["not current: 1 of 2"]);

    team.write("b/a-1.yaml", &write_settings("a-1", ""));
    team.commit("Correct it");
    ok(team.run(FOLLOW));
    assert_eq!(read_uids(&team, ["a-1"]), uids);
}

#[test]
fn a_commit_that_has_met_an_object_of_another_task_runs_once_that_is_gone() {
    let team = start_team();
    ok(team.run("apply -f a/a-1.yaml --name other --wait"));

    for _ in 0..2 {
        let ran = follow_alone(&team, "a");
        assert_eq!(ran.code, 1, "{}", ran.err);
        assert_says(&ran.err, &["belongs to the task `other`"]);
    }
    assert_eq!(team.read_json("status a")["desired_revision"], 1);

    ok(team.run("delete other --wait"));
    ok(follow_alone(&team, "a"));
    assert_eq!(list_objects(&team, "a"), "a a-1 a-2");
}
