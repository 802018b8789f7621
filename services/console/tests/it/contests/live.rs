use futures::StreamExt as _;

use super::world::{LONG, World};

async fn next(
    body: &mut (impl futures::Stream<Item = reqwest::Result<axum::body::Bytes>> + Unpin),
) -> String {
    let next = testkit::await_within("the next event", LONG, body.next()).await;
    String::from_utf8_lossy(&next.expect("an event").expect("read")).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_sends_new_standings_and_the_leader() {
    let world = World::new().await;
    let answer = world.open("/standings/bands/events").await;
    assert_eq!(answer.headers()["content-type"], "text/event-stream");
    let mut body = answer.bytes_stream();
    let first = next(&mut body).await;
    assert!(
        first.contains("event: change") && first.contains("Best band: nothing counted yet"),
        "{first}"
    );
    world.bands("Alux Nahual", 3).await;
    let mut event = next(&mut body).await;
    while !event.contains("Alux Nahual leads Best band") {
        event = next(&mut body).await;
    }
    assert!(
        event.contains("<rect ") && !event.contains("<html"),
        "{event}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_does_not_repeat_the_displayed_standings() {
    let world = World::new().await;
    world.bands("Alux Nahual", 1).await;
    world.totals("bands", &[("counted", 1)]).await;
    // Standings do not change any more once they are settled.
    let settled = testkit::until("settled", LONG, || async {
        let (_, audit) = world.read("/standings/bands/audit").await;
        if audit.contains(">settled<") {
            Ok(())
        } else {
            Err(audit)
        }
    });
    settled.await.expect("settled");
    let (_, page) = world.read("/standings/bands").await;
    let mark = page
        .split("data-version=\"")
        .nth(1)
        .and_then(|rest| rest.split('"').next())
        .expect("a mark");
    let mut body = world
        .open(&format!("/standings/bands/events?after={mark}"))
        .await
        .bytes_stream();
    world.bands("Malacates", 2).await;
    let mut event = next(&mut body).await;
    while !event.contains("Malacates") {
        assert!(!event.contains(&format!("id: {mark}")), "{event}");
        event = next(&mut body).await;
    }
    let (_, changes) = world.read("/standings/bands/changes").await;
    assert!(
        changes.contains("Malacates") && !changes.contains("<html"),
        "{changes}"
    );
}
