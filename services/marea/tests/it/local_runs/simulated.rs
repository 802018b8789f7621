//! The simulated cluster never pretends that it has computed something.

use testkit_base::user::{User, assert_reports, ok};

use super::{PROGRAM, start_server};
use crate::program::CONFIG;

#[test]
fn a_command_with_an_image_is_refused_with_both_ways_out() {
    let mut user = User::new(PROGRAM);
    let _up = start_server(&mut user);
    let ran = user.run("run sim --range 1..2 --image busybox -- touch");
    assert_reports(
        &ran,
        1,
        &[
            "the cluster is simulated",
            "leave out the image (--image)",
            "--kube-context",
        ],
    );
    assert_eq!(ok(user.run("list -o name")), "");
    assert!(user.list(".").is_empty(), "no piece ran on this computer");
}

#[tokio::test]
async fn the_last_line_and_the_page_say_that_no_container_ran() {
    let mut user = User::new(PROGRAM);
    let up = start_server(&mut user);
    user.write("app.yaml", CONFIG);
    for line in [
        "apply -f app.yaml --name shop --wait",
        "status shop --watch",
    ] {
        let printed = ok(user.run(line));
        assert!(
            printed
                .lines()
                .next_back()
                .is_some_and(|last| last.contains("no container ran")),
            "{printed}"
        );
    }
    let answer = testkit::http()
        .get(format!("{}/tasks/shop", up.server))
        .send()
        .await
        .expect("answered");
    let page = answer.text().await.expect("text");
    assert!(
        page.contains("The cluster is simulated: no container ran."),
        "{page}"
    );
}
