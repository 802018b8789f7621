//! Runs next to the tasks of a server.

use testkit_base::user::{User, assert_reports, ok};

use super::{PROGRAM, start_server};
use crate::program::CONFIG;

const RUN: &str = "run calc --image registry.example/calc:1 --split split --join join --workers 2";

#[test]
fn a_task_comes_first_and_scripts_that_list_or_delete_tasks_see_no_runs() {
    let mut user = User::new(PROGRAM);
    let _up = start_server(&mut user);
    ok(user.run("run mine --range 1..1 -- echo"));
    assert_eq!(ok(user.run("list -o name")), "");
    assert_eq!(ok(user.run("result mine")), "1\n");
    assert_reports(&user.run("delete mine"), 1, &["there is no task `mine`"]);

    user.write("app.yaml", CONFIG);
    ok(user.run("apply -f app.yaml --name mine --wait"));
    assert!(ok(user.run("status mine")).starts_with("task      mine"));
    assert!(ok(user.run("status mine --local")).starts_with("run       mine"));
}

#[test]
fn a_setting_that_replaces_the_login_of_the_storage_gets_a_warning() {
    let mut user = User::new(PROGRAM);
    let _up = start_server(&mut user);
    let ran = user.run(&format!(
        "{RUN} --work work --set AWS_ACCESS_KEY_ID=id --set AWS_SESSION_TOKEN=hidden"
    ));
    assert_reports(
        &ran,
        0,
        &[
            "warning: --set AWS_ACCESS_KEY_ID",
            "MY_AWS_ACCESS_KEY_ID",
            "MY_AWS_SESSION_TOKEN",
        ],
    );
    assert!(!ran.err.contains("hidden"), "{}", ran.err);
}
