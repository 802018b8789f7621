//! Mistakes that users of other tools made with a computation's own programs.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
};

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

const RUN: &str = "run calc --image registry.example/calc:1 --split split --join join --workers 2";

#[test]
fn shell_syntax_in_the_arguments_of_a_worker_gets_a_warning() {
    let user = User::new(PROGRAM);
    let work = "python prepare.py && python work.py --size $SIZE > /tmp/log";
    let ran = user.run_with(
        &format!("{RUN} --set SIZE=5 --export plain --work"),
        &[work],
    );
    assert_reports(
        &ran,
        0,
        &[
            "`&&` is passed to the program as text",
            "sh -c '...'",
            "write $(SIZE)",
        ],
    );
    let ran = user.run_with(
        &format!("{RUN} --set SIZE=5 --export shell --work"),
        &[&format!("sh -c '{work}'")],
    );
    assert_eq!((ran.code, ran.err.as_str()), (0, ""));
}

#[test]
fn a_json_list_is_read_as_the_arguments() {
    let user = User::new(PROGRAM);
    ok(user.run_with(
        &format!("{RUN} --export out --work"),
        &[r#"["python", "work.py"]"#],
    ));
    let worker = user.read("out/worker.yaml");
    let arguments: Vec<&str> = worker
        .lines()
        .map(str::trim)
        .skip_while(|line| *line != "args:")
        .take(3)
        .collect();
    assert_eq!(arguments, ["args:", "- python", "- work.py"]);
}

#[test]
fn an_executable_input_is_executable_in_the_pod() {
    let user = User::new(PROGRAM);
    user.write("work.sh", "#!/bin/sh\ntrue\n");
    fs::set_permissions(user.locate("work.sh"), Permissions::from_mode(0o755)).expect("changed");
    ok(user.run(&format!(
        "{RUN} --work /input/work.sh --input work.sh --export out"
    )));
    let worker = user.read("out/worker.yaml");
    assert!(
        worker.contains(&format!("defaultMode: {}\n", 0o755)),
        "{worker}"
    );
}

#[test]
fn a_number_sign_begins_no_comment_and_a_lost_backslash_gets_a_warning() {
    let user = User::new(PROGRAM);
    let ran = user.run_with(
        &format!("{RUN} --export out --work"),
        &[r"render --color #ff0000 --match \d+ --size 20"],
    );
    assert_reports(&ran, 0, &[r"the backslash of `\d` is removed"]);
    let worker = user.read("out/worker.yaml");
    assert!(
        worker.contains("#ff0000") && worker.contains("--size"),
        "{worker}"
    );
}
