//! Pages for the public obey `audience.standings`, whoever reads them.

use futures::StreamExt as _;
use reqwest::Response;

use super::{
    organizer::{MANAGE, Organizer},
    world::LONG,
};
use crate::pages::header;

/// Reads a stream until it has sent a text, and returns everything up to there.
async fn read_until(
    answer: &mut (impl futures::Stream<Item = String> + Unpin),
    part: &str,
) -> String {
    let mut text = String::new();
    while !text.contains(part) {
        text += &testkit::await_within("the next event", LONG, answer.next())
            .await
            .expect("an event");
    }
    text
}

fn stream_text(answer: Response) -> impl futures::Stream<Item = String> + Unpin {
    answer
        .bytes_stream()
        .map(|bytes| String::from_utf8_lossy(&bytes.expect("read")).into_owned())
        .boxed()
}

#[tokio::test(flavor = "multi_thread")]
async fn frames_and_screens_show_no_standings_before_the_close() {
    let organizer = Organizer::new().await;
    organizer
        .create(&[("voters", "anyone"), ("standings", "after_close")])
        .await;
    organizer.vote("choice=Luna").await;
    organizer
        .wait_for("/standings/best-song?view=private", "Luna")
        .await;
    for path in ["?view=embed", "/changes?view=embed", "/changes?view=screen"] {
        let path = format!("/standings/best-song{path}");
        for answer in [
            organizer.open(&path).await,
            organizer.world.open(&path).await,
        ] {
            let whole = format!("{:?}", answer.headers()) + &answer.text().await.expect("text");
            assert!(!whole.contains("Luna"), "{path}: {whole}");
        }
    }
    assert_eq!(
        header(
            &organizer.open("/standings/best-song?view=screen").await,
            "location"
        ),
        "/screen/best-song"
    );
    assert_eq!(
        header(
            &organizer.open("/standings/best-song/vote").await,
            "location"
        ),
        "/vote/best-song"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frame_shows_the_standings_after_the_reveal_and_hides_them_when_voting_goes_on() {
    let organizer = Organizer::new().await;
    organizer
        .create(&[("voters", "anyone"), ("standings", "after_close")])
        .await;
    let mut events = stream_text(
        organizer
            .world
            .open("/standings/best-song/events?view=embed")
            .await,
    );
    organizer.vote("choice=Luna").await;
    let before = read_until(&mut events, ">1</strong>").await;
    assert!(!before.contains("Luna"), "{before}");
    organizer
        .send(&format!("{MANAGE}/gate"), &[("open", "false")])
        .await;
    let closed = read_until(&mut events, ">final<").await;
    assert!(!closed.contains("Luna"), "{closed}");
    organizer
        .send(&format!("{MANAGE}/reveal"), &[("place", "1")])
        .await;
    read_until(&mut events, "Luna leads").await;
    organizer
        .send(&format!("{MANAGE}/gate"), &[("open", "true")])
        .await;
    read_until(&mut events, "the standings are hidden").await;
}
