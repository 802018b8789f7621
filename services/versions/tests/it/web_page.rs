//! The open web page shows changes in the cluster within two seconds.

use reqwest::{Response, header::COOKIE};
use serde_json::json;
use testkit::{Service, http};
use tokio::time::{Instant, timeout_at};

use crate::{
    page::MAX_DELAY,
    world::{Replica, SOON, World},
};

/// Web page of the tenant `shop`, as a browser follows it.
struct WebPage {
    response: Response,
    unread: Vec<u8>,
    _console: Service,
}

impl WebPage {
    async fn open(world: &World, replica: &Replica) -> Self {
        let console = Service::start("console", &[("MAREA_SERVER", &replica.url)]).await;
        let request = http().get(format!("{}/changes/releases/events", console.url()));
        let request = request.header(COOKIE, format!("marea_token={}", world.shop.expose()));
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 200);
        Self {
            response,
            unread: vec![],
            _console: console,
        }
    }

    /// Waits until an event has this text.
    async fn await_text(&mut self, text: &str) {
        let deadline = Instant::now() + SOON;
        let mut shown = String::new();
        while !shown.contains(text) {
            let event = timeout_at(deadline, self.read_event()).await;
            shown = event.unwrap_or_else(|_| panic!("`{text}` is missing: {shown}"));
        }
    }

    async fn await_text_at_once(&mut self, text: &str) {
        let began = Instant::now();
        self.await_text(text).await;
        testkit::compare_speed("a change reaches the web page", began.elapsed(), MAX_DELAY);
    }

    async fn read_event(&mut self) -> String {
        loop {
            if let Some(end) = self.unread.windows(2).position(|pair| pair == b"\n\n") {
                let event: Vec<u8> = self.unread.drain(..end + 2).collect();
                return String::from_utf8(event).unwrap();
            }
            let chunk = self
                .response
                .chunk()
                .await
                .unwrap()
                .expect("the stream goes on");
            self.unread.extend_from_slice(&chunk);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_rollout_a_broken_image_and_a_change_by_hand_are_on_the_web_page_within_two_seconds() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    let replica = world.start().await;
    replica
        .report(&json!({"service": "checkout", "environment": "pro", "version": "1"}))
        .await;
    for environment in 0..3 {
        world.deploy(environment, "1").await;
    }
    let mut page = WebPage::open(&world, &replica).await;
    page.await_text("data-environment=\\\"PRO\\\"").await;
    world.set_image(0, "1.7-rollout", None).await;
    page.await_text_at_once("1.7-rollout").await;
    world
        .set_image(1, "1.8-broken", Some("ImagePullBackOff"))
        .await;
    world.await_broken_pod(1).await;
    page.await_text_at_once("the image cannot be pulled").await;
    world.set_image(2, "2", None).await;
    page.await_text_at_once("2 instead of 1").await;
}
