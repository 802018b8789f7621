//! The dashboard and the times on phones, in a real browser.

use serde_json::json;

use super::{
    organizer::Organizer,
    world::{LONG, World},
};
use crate::driver::Browser;

const TIP: &str = "(document.querySelector('#chart-tip:not([hidden])')?.innerText ?? '')";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_first_screen_has_all_charts_and_they_show_their_values() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    browser.resize_to(1440, 900).await;
    browser.go(&format!("{}/standings/bands", world.page)).await;
    for number in 1..=12 {
        world.bands(&format!("Band {number}"), number).await;
    }
    // The chart over time needs two samples.
    let drawn = testkit::until("the course is drawn", LONG, || async {
        world.bands("Band 12", 1).await;
        world
            .read("/standings/bands")
            .await
            .1
            .contains("data-name=\"Band 10\"")
            .then_some(())
            .ok_or("not yet")
    });
    drawn.await.expect("drawn");
    browser
        .await_true("!!document.querySelector('#course [data-name=\"Band 10\"]')")
        .await;
    let bottoms = "[...document.querySelectorAll('[id^=tally-], #course')].map((one) => one.getBoundingClientRect().bottom)";
    assert_eq!(
        browser
            .value(&format!(
                "{bottoms}.filter((bottom) => bottom <= innerHeight).length"
            ))
            .await,
        5
    );

    browser
        .value("document.querySelector('#tally-bands [data-chart]').focus()")
        .await;
    browser.press("Home", 36).await;
    browser.press("ArrowDown", 40).await;
    browser
        .await_true(&format!("{TIP} === 'Band 11: 11 (place 2)'"))
        .await;
    world.bands("Band 11", 1).await;
    browser
        .await_true(&format!("{TIP}.includes('Band 11: 12')"))
        .await;
    browser.press("Escape", 27).await;
    browser.await_true(&format!("{TIP} === ''")).await;

    let locate = |selector: &str| {
        format!(
            "(({{ x, y, width, height }}) => ({{ x: x + width / 2, y: y + height / 2 }}))(document.querySelector('{selector}').getBoundingClientRect())"
        )
    };
    let at = browser.value(&locate("#course .plot")).await;
    browser
        .call(
            "Input.dispatchMouseEvent",
            json!({ "type": "mouseMoved", "x": at["x"], "y": at["y"] }),
        )
        .await;
    browser
        .await_true(&format!(
            "{TIP}.includes('Band 12') && {TIP}.includes('Band 10')"
        ))
        .await;
    let at = browser
        .value(&locate("#tally-rank_counts [data-tip^=\"5\"]"))
        .await;
    browser
        .call(
            "Input.dispatchTouchEvent",
            json!({ "type": "touchStart", "touchPoints": [at] }),
        )
        .await;
    browser
        .call(
            "Input.dispatchTouchEvent",
            json!({ "type": "touchEnd", "touchPoints": [] }),
        )
        .await;
    browser
        .await_true(&format!("{TIP}.startsWith('5') && {TIP}.includes('100')"))
        .await;

    browser.click("5m").await;
    browser
        .await_true("document.querySelector('.periods [aria-current]')?.innerText === '5m'")
        .await;
    browser.resize(320).await;
    browser.assert_fits().await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_phone_says_in_its_own_zone_when_the_vote_closes() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let organizer = Organizer {
        world: World::new().await,
        token: String::new(),
    };
    let year = jiff::ZonedDateTime::now().year() + 1;
    browser
        .call(
            "Emulation.setTimezoneOverride",
            json!({ "timezoneId": "Asia/Kolkata" }),
        )
        .await;
    for (name, audience, site) in [
        ("a", "audience: {}", &organizer.world.api),
        ("b", "", &organizer.world.page),
    ] {
        let rules = "title: T\nkind: votes\nfields: {x: {type: string}}\ntallies: {x: {by: [x]}}";
        organizer
            .paste_file(&format!(
                "name: {name}\n{rules}\nopen: {{to: {year}-03-01T06:00:00Z}}\n{audience}"
            ))
            .await;
        let path = if audience.is_empty() {
            format!("/standings/{name}/vote")
        } else {
            format!("/vote/{name}")
        };
        browser.go(&format!("{site}{path}")).await;
        browser
            .await_true("document.querySelector('time')?.innerText.includes('11:30')")
            .await;
    }
}
