//! The page `/system` in a real browser, against `marea up` with a real MongoDB.

use std::{path::Path, process::Command, time::Duration};

use serde_json::{Value, json};
use testkit::{Folder, Mongo, Process, binary, free_port, http};

use crate::{driver::Browser, pages::expect_accepted};

/// Name that each vote is for.
const CHOICE: &str = "Luna Llena";

/// Casts ballots in requests of 100.
async fn cast(server: &str, requests: usize) {
    let ballots = vec![json!({"name": CHOICE, "album": "Mar", "year": 1990, "rank": 3}); 100];
    for _ in 0..requests {
        let response = http()
            .post(format!("{server}/votes/bands"))
            .json(&ballots)
            .send()
            .await
            .expect("an answer");
        expect_accepted(response).await;
    }
}

async fn await_text(browser: &mut Browser, selector: &str, text: &str) {
    browser
        .await_true(&format!(
            "document.querySelector('{selector}').innerText.includes('{text}')"
        ))
        .await;
}

async fn check_windows(browser: &mut Browser, name: &str) {
    for (window, width) in [("phone", 360), ("desktop", 1280)] {
        browser.resize(width).await;
        browser.assert_fits().await;
        browser
            .picture_on_request(width, &format!("{name}-{window}"))
            .await;
        if let Some(folder) = std::env::var_os("MAREA_SCREENSHOTS") {
            browser
                .picture(
                    width,
                    true,
                    &Path::new(&folder).join(format!("{name}-{window}-dark.png")),
                )
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_figures_agree_with_the_ballots_that_were_sent_also_during_an_outage() {
    let (Some(mut browser), Some(mongo)) = (Browser::start().await, Mongo::start().await) else {
        return;
    };
    let (folder, address) = (Folder::new("system"), format!("127.0.0.1:{}", free_port()));
    let mut up = Command::new(binary("marea"));
    up.args([
        "up",
        "--ephemeral",
        "--listen",
        &address,
        "--mongo",
        &mongo.url("marea"),
    ]);
    up.env("XDG_STATE_HOME", folder.path())
        .env_remove("MAREA_SCREENSHOTS");
    let up = Process::start("marea", up, &folder.path().join("log"));
    let server = format!("http://{address}");
    let probe = || async {
        http()
            .get(format!("{server}/contests/bands/audit"))
            .send()
            .await?
            .error_for_status()
    };
    up.await_ready(Duration::from_mins(1), probe).await;

    browser.go(&format!("{server}/system")).await;
    await_text(&mut browser, "#store-mongodb", "online").await;
    await_text(&mut browser, "#findings", "No problems found").await;
    check_windows(&mut browser, "system-idle").await;
    browser.await_true("window.same = true").await;
    cast(&server, 7).await;
    await_text(&mut browser, "#ballots", "700 accepted, 700 counted").await;
    await_text(&mut browser, "#ballots", "waiting 0").await;

    mongo.pause();
    cast(&server, 12).await;
    await_text(&mut browser, "#findings", "MongoDB does not answer").await;
    await_text(
        &mut browser,
        "#findings",
        "tally is 1,200 ballots behind, and has stalled",
    )
    .await;
    await_text(&mut browser, "#ballots", "1,900 accepted, 700 counted").await;
    assert_eq!(
        browser.value("window.same").await,
        true,
        "the page was not loaded again"
    );
    check_windows(&mut browser, "system-outage").await;
    let flow = http()
        .get(format!("{server}/system/flow"))
        .send()
        .await
        .expect("an answer")
        .text()
        .await
        .expect("text");
    assert!(!flow.contains(CHOICE) && !browser.text().await.contains(CHOICE));
    assert_eq!(
        serde_json::from_str::<Value>(&flow).expect("JSON")["ballots"]["waiting"],
        1_200
    );

    browser.click("Runbook").await;
    await_text(&mut browser, "main", "what works while a server is down").await;
    check_windows(&mut browser, "system-runbook").await;
    browser.go(&format!("{server}/standings/bands")).await;
    await_text(&mut browser, "dl.facts", "up to about 1,200").await;
    browser.go(&format!("{server}/")).await;
    await_text(&mut browser, "[data-key=system]", "1,200 waiting").await;
    check_windows(&mut browser, "system-overview").await;

    mongo.resume();
    browser.go(&format!("{server}/system")).await;
    await_text(&mut browser, "#ballots", "1,900 accepted, 1,900 counted").await;
    await_text(&mut browser, "#store-mongodb", "online").await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}
