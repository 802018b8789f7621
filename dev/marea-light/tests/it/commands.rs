//! `status`, `list`, `logs`, `result` and `delete`, with `--local` and without.

use std::{fs, os::unix::fs::PermissionsExt as _};

use testkit_base::user::{Ran, User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn a_run_is_listed_shown_and_deleted_and_its_saved_files_stay() {
    let user = User::new(PROGRAM);
    ok(user.run_shell("run mine --range 1..2 --save saved", "echo {} > {out}/{}"));
    let state = fs::metadata(user.locate("../state/marea/runs")).expect("created");
    assert_eq!(state.permissions().mode() & 0o777, 0o700);
    assert_eq!(ok(user.run("list --local -o name")), "mine\n");
    let status = ok(user.run("status mine --local"));
    assert!(
        status.contains("state     done") && status.contains("2 of 2 pieces done"),
        "{status}"
    );

    assert_eq!(
        ok(user.run("delete mine --local")),
        "deleted the run mine\n"
    );
    assert_reports(
        &user.run("status mine --local"),
        1,
        &["there is no run `mine` in this folder"],
    );
    assert!(user.list("../state/marea/runs").is_empty());
    assert_eq!(user.list("saved"), ["1", "2"]);
}

#[test]
fn each_working_folder_has_its_own_run_of_a_name() {
    let user = User::new(PROGRAM);
    user.write("other/file", "");
    let run_elsewhere = |line: &str| {
        Ran::from(
            user.prepare(line, &[])
                .current_dir(user.locate("other"))
                .output()
                .expect("started"),
        )
    };
    ok(user.run("run same --range 1..1 -- echo here"));
    assert_reports(
        &run_elsewhere("result same --local"),
        1,
        &["there is no run `same` in this folder"],
    );
    ok(run_elsewhere("run same --range 1..1 -- echo there"));
    assert_eq!(ok(user.run("result same --local")), "here 1\n");
    assert_eq!(ok(run_elsewhere("result same --local")), "there 1\n");
}

#[test]
fn without_a_server_only_the_commands_that_read_one_run_fall_back() {
    let user = User::new(PROGRAM);
    ok(user.run_shell("run mine --range 1..1", "echo out{}; echo note{} >&2"));
    assert_eq!(ok(user.run("result mine")), "out1\n");
    assert!(ok(user.run("status mine")).contains("mine on this computer"));
    assert!(ok(user.run("logs mine")).contains("note1"));
    for line in ["list", "delete mine", "status unknown"] {
        assert_reports(&user.run(line), 4, &["cannot reach"]);
    }
    assert_eq!(ok(user.run("list --local -o name")), "mine\n");
}
