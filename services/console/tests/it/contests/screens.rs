//! The big screen with few and many long names, on a projector and on a phone.

use serde_json::json;

use super::{
    hall::{PHONE, PROJECTOR, save_pictures},
    world::{LONG, World},
};
use crate::driver::Browser;

/// Lists the rows that are not wholly in the window, or whose name is not wholly in its row.
const CUT_ROWS: &str = "[...document.querySelectorAll('li')].filter((row) => { \
    const [box, name] = [row, row.querySelector('bdi')].map((one) => one.getBoundingClientRect()); \
    const bottom = innerWidth < 700 ? Infinity : innerHeight; \
    return box.bottom > bottom || box.right > innerWidth || name.top < box.top - 1 || name.bottom > box.bottom + 1; \
    }).map((row) => row.textContent)";
/// Size of the smallest visible text, in pixels.
const SMALLEST_TEXT: &str = "Math.min(...[...document.querySelectorAll('h1, li *, footer *')] \
    .map((one) => parseFloat(getComputedStyle(one).fontSize)))";

/// The first two names have 90 characters and differ only at their ends.
fn name_choices(count: usize) -> Vec<String> {
    let long =
        "The Remarkably Patient Marimba Orchestra of the Western Highlands and Their Guests, Part";
    let others = [
        "Luna",
        "Los Tiburones del Pacífico",
        "Coro de la Facultad de Agronomía y Ciencias Ambientales",
    ];
    (0..count)
        .map(|at| {
            if at < 2 {
                format!("{long} {}", at + 1)
            } else {
                format!("{} {at}", others[at % 3])
            }
        })
        .collect()
}

async fn check_page(browser: &mut Browser, address: &str, name: &str) {
    for (width, device, min_pixels) in [(PROJECTOR, "projector", 10.0), (PHONE, "phone", 14.0)] {
        browser.resize(width).await;
        browser.go(address).await;
        save_pictures(browser, width, &format!("{name}-{device}")).await;
        browser.assert_fits().await;
        assert_eq!(
            browser.value(CUT_ROWS).await,
            json!([]),
            "{name} on a {device}"
        );
        let smallest = browser
            .value(SMALLEST_TEXT)
            .await
            .as_f64()
            .expect("a number");
        assert!(
            smallest >= min_pixels,
            "{name} on a {device} has text of {smallest} px"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn long_names_stay_whole_and_on_the_screen_also_in_a_tie() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    let put = async |path: String, body: serde_json::Value| {
        let status = world
            .http
            .put(format!("{}/contests/{path}", world.api))
            .json(&body)
            .send()
            .await
            .unwrap()
            .status();
        if status == 200 { Ok(()) } else { Err(status) }
    };
    let create = async |count: usize| {
        let choices = name_choices(count);
        let answers = json!({"template": "one-choice", "title": "Which band was best?", "choices": choices, "voters": "anyone"});
        put(format!("of-{count}"), answers).await.unwrap();
        let votes = choices.iter().enumerate().flat_map(|(at, choice)| {
            vec![json!({"choice": choice}); if at < 2 { 12 } else { at % 11 }]
        });
        let votes: Vec<_> = votes.collect();
        world.cast(&format!("of-{count}"), &json!(votes)).await;
        world
            .totals(&format!("of-{count}"), &[("counted", votes.len() as u64)])
            .await;
    };
    let counts = [2, 14, 32];
    futures::future::join_all(counts.map(create)).await;
    for count in counts {
        check_page(
            &mut browser,
            &format!("{}/screen/of-{count}", world.api),
            &format!("screen-{count}-open"),
        )
        .await;
    }
    futures::future::try_join_all(
        counts.map(|count| put(format!("of-{count}/gate"), json!({"open": false}))),
    )
    .await
    .unwrap();
    for count in counts {
        testkit::until("it is final", LONG, || {
            put(format!("of-{count}/reveal"), json!({"place": 1}))
        })
        .await
        .unwrap();
        check_page(
            &mut browser,
            &format!("{}/screen/of-{count}", world.api),
            &format!("screen-{count}-tie"),
        )
        .await;
        assert_eq!(
            browser
                .value("document.querySelectorAll('.first').length")
                .await,
            2
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_text_follows_the_ranking_when_a_choice_overtakes_another() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    let answers = json!({"template": "one-choice", "title": "T", "choices": ["A", "B", "C"], "voters": "anyone"});
    world
        .http
        .put(format!("{}/contests/t", world.api))
        .json(&answers)
        .send()
        .await
        .unwrap()
        .error_for_status()
        .unwrap();
    browser.go(&format!("{}/screen/t", world.api)).await;
    for (choice, votes, order) in [("C", 1, "CAB"), ("B", 2, "BCA"), ("A", 3, "ABC")] {
        world
            .cast("t", &vec![json!({"choice": choice}); votes].into())
            .await;
        let names =
            "[...document.querySelectorAll('li bdi')].map((name) => name.textContent).join('')";
        browser.await_true(&format!("{names} === '{order}'")).await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}
