//! Results belong to the digest of an image, whatever happens to its tag.

use testkit::Registry;

use super::{User, assert_says, await_some};
use crate::program::ok;

pub async fn a_push_changes_no_running_start_and_repeats_the_next(user: &User<'_>) {
    let node = &user.installation.node;
    let registry = Registry::start().await;
    let (name, password) = Registry::LOGIN;
    user.kubectl(&format!(
        "create secret docker-registry pushes --docker-server {} --docker-username {name} --docker-password {password}",
        registry.host
    ));
    let image = format!("{}/lab/fit:1", registry.host);
    let push = |variable: &str| {
        node.load_busybox_with(&image, variable);
        registry.take_image(node, &image);
    };
    let words = format!("run pushed --image {image} --pull-secret pushes --range 1..2 --workers 1");
    let shell = [
        "--shell",
        "[ {} = 1 ] || [ -e /tmp/restarted ] || [ $BUILD = new ] || { touch /tmp/restarted; sleep $((900 + 95)); }; echo $BUILD",
    ];

    push("BUILD=old");
    let run = user.start(&words, &shell);
    await_some("the second piece runs", || {
        node.find_processes("sleep 995").pop()
    })
    .await;
    push("BUILD=new");
    for worker in node.find_processes("runner work") {
        node.kill_process(worker.pid);
    }
    assert_eq!(ok(run.finish().await), "old\nold\n");

    // The node has the old image under the tag, as after a push from elsewhere.
    node.load_busybox_with(&image, "BUILD=old");
    let again = user.run(&words, &shell).await;
    assert_says(
        &again.err,
        "everything runs again, because the digest of the image has changed",
    );
    assert_eq!(ok(again), "new\nnew\n");

    let preview = user.run(&format!("{words} --dry-run"), &shell).await;
    assert_says(&preview.err, "would run 0 of 2 pieces");
    let (_, rest) = preview.err.split_once("is still ").expect("a digest");
    let (digest, _) = rest.split_once(';').expect("its end");
    let by_digest = words.replace("fit:1", &format!("fit@{digest}"));
    // The second start needs no pod.
    for _ in 0..2 {
        assert_says(&user.run(&by_digest, &shell).await.err, "2 reused");
    }
    user.delete("pushed").await;
}
