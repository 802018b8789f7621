//! `marea stop`.

use std::{future::ready, process::Stdio};

use testkit_base::user::{TIMEOUT, User, assert_reports, ok};

use crate::PROGRAM;

#[tokio::test]
async fn a_stopped_run_continues_with_the_missing_pieces() {
    let user = User::new(PROGRAM);
    let (line, text) = (
        "run slow --range 1..3 --workers 1",
        r#"[ {} != 2 ] || [ -e ../began ] || { touch ../began; sleep 600; }; echo {}"#,
    );
    let running = user
        .prepare(line, &["--shell", text])
        .stderr(Stdio::piped())
        .spawn()
        .expect("started");
    let has_begun = || {
        ready(
            user.locate("../began")
                .exists()
                .then_some(())
                .ok_or("not yet"),
        )
    };
    testkit_base::until("the second piece runs", TIMEOUT, has_begun)
        .await
        .expect("in time");
    assert!(ok(user.run("stop slow")).starts_with("stopped slow: 1 of 3 pieces done"));
    assert_reports(
        &running.wait_with_output().expect("ended").into(),
        130,
        &["the run was stopped"],
    );
    assert!(ok(user.run("stop slow --local")).contains("had ended already"));
    assert_reports(
        &user.run_shell(line, text),
        0,
        &["3 of 3 pieces done, 1 reused"],
    );
}
