//! `--secret`.

use std::process::Command;

use testkit_base::user::{User, assert_reports};

use crate::PROGRAM;

#[test]
fn a_secret_reaches_the_pieces_but_no_log_or_file_and_does_not_affect_reuse() {
    let mut user = User::new(PROGRAM);
    let text = r#"echo "key $API_KEY" >&2; echo ${#API_KEY}; [ {} = 1 ]"#;
    for (value, reused) in [("first-hunter2", "0 reused"), ("other-hunter2", "1 reused")] {
        user.variables = vec![("API_KEY", value.to_owned())];
        let ran = user.run_shell("run keys --range 1..2 --secret API_KEY", text);
        assert_reports(&ran, 1, &["key *************", reused]);
        assert!(!ran.err.contains("hunter2"), "{}", ran.err);
    }
    assert_eq!(user.run("result keys --local").out, "13\n");
    let found = Command::new("grep")
        .args(["-rl", "hunter2"])
        .arg(user.root.path())
        .output()
        .expect("started");
    assert_eq!(
        (
            found.status.code(),
            String::from_utf8_lossy(&found.stdout).as_ref()
        ),
        (Some(1), "")
    );
}

#[test]
fn mistakes_with_secrets_are_named_without_the_value() {
    let mut user = User::new(PROGRAM);
    user.variables = vec![
        ("API_KEY", "hunter2".to_owned()),
        ("LONG_KEY", "a-long-hunter2".to_owned()),
    ];
    let cases = [
        ("--secret API_KEY=hunter2", 2, "only the name of a variable"),
        ("--secret hunter2", 2, "not its value"),
        (
            "--secret ABSENT_KEY",
            2,
            "ABSENT_KEY is empty, or not in your environment",
        ),
        (
            "--secret LONG_KEY --set URL=a-long-hunter2",
            2,
            "contains the value of LONG_KEY",
        ),
        ("--set API_KEY=hunter2", 0, "use --secret API_KEY"),
    ];
    for (options, code, expected) in cases {
        let ran = user.run(&format!("run keys --range 1..1 {options} -- echo"));
        assert_reports(&ran, code, &[expected]);
        assert!(!ran.err.contains("hunter2"), "{}", ran.err);
    }
}
