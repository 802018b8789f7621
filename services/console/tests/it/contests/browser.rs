//! Contests in a real browser.

use std::path::PathBuf;

use serde_json::{Value, json};

use super::world::World;
use crate::driver::{Browser, WINDOW_HEIGHT};

const COUNTED: &str = "document.querySelector('#counted').textContent";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_chart_updates_in_place_when_somebody_else_votes() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    world.bands("Alux Nahual", 2).await;
    world.bands("Malacates", 1).await;
    world.totals("bands", &[("counted", 3)]).await;
    browser.go(&format!("{}/standings/bands", world.page)).await;
    browser.await_true(&format!("{COUNTED} === '3'")).await;
    let keep = "window.same = document.querySelector('[data-key=Malacates]'); \
                document.querySelector('#tally-bands a').focus(); true";
    browser.await_true(keep).await;
    world.bands("Malacates", 3).await;
    browser.await_true(&format!("{COUNTED} === '6'")).await;
    // The page was not reloaded, and the element was not replaced: it moved up, and the focus stayed.
    let first = "document.querySelector('ol.bars li')";
    let same = format!(
        "{first} === window.same && {first}.querySelector('rect').getAttribute('width') === '100%' \
         && {first}.querySelector('.value').textContent === '4'"
    );
    browser.await_true(&same).await;
    assert_eq!(
        browser.value("document.activeElement.textContent").await,
        "Table · 2 rows"
    );
    assert_eq!(
        browser
            .value("document.querySelector('#said').textContent")
            .await,
        "Malacates leads Best band"
    );
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn without_event_streams_the_page_polls() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    browser
        .call(
            "Page.addScriptToEvaluateOnNewDocument",
            json!({ "source": "delete window.EventSource" }),
        )
        .await;
    browser.go(&format!("{}/standings/bands", world.page)).await;
    browser
        .await_true("(window.same = true) && !window.EventSource")
        .await;
    world.bands("Alux Nahual", 2).await;
    browser
        .await_true(&format!("{COUNTED} === '2' && window.same"))
        .await;
    browser.go(&format!("{}/standings", world.page)).await;
    browser.await_true("window.same = true").await;
    world.bands("Alux Nahual", 5).await;
    browser.await_true("document.querySelector('[data-key=bands] td.number').textContent === '7' && window.same").await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

/// Fills in the form by keyboard alone, starting at the first field, and sends it.
async fn vote(browser: &mut Browser) {
    browser
        .value("document.querySelector('#f-name').focus()")
        .await;
    for text in ["Bohemia Suburbana", "Mil palabras", "1994"] {
        browser.type_text(text).await;
        browser.press("Tab", 9).await;
    }
    // From the first star, the left arrow leads to the last one.
    browser.press("ArrowLeft", 37).await;
    browser.press("Enter", 13).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn voting_works_by_keyboard_with_and_without_script() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    for (round, disabled) in [(1, false), (2, true)] {
        browser
            .call(
                "Emulation.setScriptExecutionDisabled",
                json!({ "value": disabled }),
            )
            .await;
        browser
            .go(&format!("{}/standings/bands/vote", world.page))
            .await;
        browser.press("Tab", 9).await;
        assert_eq!(
            browser.value("document.activeElement.textContent").await,
            "Skip to content"
        );
        if round == 2 {
            // The browser has voted, so the page shows a button for another ballot.
            browser
                .value("document.querySelector('main button').focus()")
                .await;
            browser.press("Enter", 13).await;
            browser
                .await_true("!!document.querySelector('#f-name')")
                .await;
        }
        vote(&mut browser).await;
        // The page updates itself: by the script, or by reloading.
        browser
            .await_true("document.querySelector('.note strong')?.textContent === 'Counted.'")
            .await;
        world.totals("bands", &[("counted", round)]).await;
        browser.go(&format!("{}/standings/bands", world.page)).await;
        let reads = format!(
            "{COUNTED} === '{round}' && document.querySelector('.bars .name').textContent === 'Bohemia Suburbana'"
        );
        browser.await_true(&reads).await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn going_back_in_the_browser_and_voting_again_counts_once() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    browser
        .go(&format!("{}/standings/bands/vote", world.page))
        .await;
    vote(&mut browser).await;
    browser
        .await_true("document.querySelector('.note strong')?.textContent === 'Counted.'")
        .await;
    browser.value("history.back()").await;
    // The browser may have kept the form, or load the page again.
    browser
        .await_true("!location.search && document.readyState === 'complete'")
        .await;
    if browser.value("!!document.querySelector('#f-name')").await == true {
        browser
            .value("document.querySelector('#f-name').value = 'Malacates'")
            .await;
        browser
            .value("document.querySelector('#f-name').focus()")
            .await;
        browser.press("Enter", 13).await;
        browser
            .await_true(
                "document.querySelector('.note strong')?.textContent === 'Repeat, not counted.'",
            )
            .await;
    } else {
        browser
            .await_true("document.querySelector('.note strong')?.textContent === 'Counted.'")
            .await;
    }
    world.totals("bands", &[("counted", 1)]).await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_search_shows_the_matching_ballots() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    world.bands("Alux Nahual", 2).await;
    world.bands("Malacates", 1).await;
    world.totals("bands", &[("counted", 3)]).await;
    browser
        .go(&format!("{}/standings/bands/ballots", world.page))
        .await;
    browser
        .value("document.querySelector('#q-name').focus()")
        .await;
    browser.type_text("Malacates").await;
    browser.press("Enter", 13).await;
    browser
        .await_true(
            "location.search.includes('name=Malacates') && document.querySelectorAll('#ballots tbody tr').length === 1",
        )
        .await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

/// Returns a medal for a faculty.
fn medal(faculty: &str) -> Value {
    json!({ "student": "s", "age": 20, "faculty": faculty, "discipline": "boxing", "outcome": "winner" })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_big_screen_is_readable_from_afar_and_follows_the_contest() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    world
        .cast(
            "olympics",
            &json!([
                medal("engineering"),
                medal("engineering"),
                medal("agronomy")
            ]),
        )
        .await;
    world.totals("olympics", &[("counted", 3)]).await;
    browser
        .go(&format!("{}/standings/olympics?view=screen", world.page))
        .await;
    browser.resize(1920).await;
    let leader = "document.querySelector('li .name')";
    browser
        .await_true(&format!(
            "{COUNTED} === '3' && {leader}.textContent === 'engineering'"
        ))
        .await;
    browser.assert_fits().await;
    assert_eq!(
        browser.value("document.querySelector('nav, form')").await,
        Value::Null
    );
    let size = browser
        .value(&format!("parseFloat(getComputedStyle({leader}).fontSize)"))
        .await;
    assert!(size.as_f64().is_some_and(|pixels| pixels >= 30.0), "{size}");
    let bottom = browser
        .value("document.querySelector('ol').getBoundingClientRect().bottom")
        .await;
    assert!(
        bottom
            .as_f64()
            .is_some_and(|bottom| bottom < f64::from(WINDOW_HEIGHT)),
        "{bottom}"
    );
    // Nobody can scroll in a hall.
    let height = browser.value("document.documentElement.scrollHeight").await;
    assert_eq!(height, WINDOW_HEIGHT, "{}", browser.text().await);
    browser.picture_on_request(1920, "big-screen").await;
    world
        .cast("olympics", &json!([medal("agronomy"), medal("agronomy")]))
        .await;
    browser
        .await_true(&format!(
            "{COUNTED} === '5' && {leader}.textContent === 'agronomy'"
        ))
        .await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_log_the_audit_and_the_medals_fit_on_a_phone() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    world.bands("Malacates Trébol Shop y su orquesta", 2).await;
    world.totals("bands", &[("counted", 2)]).await;
    world
        .cast(
            "olympics",
            &json!([medal("engineering"), medal("agronomy")]),
        )
        .await;
    world.totals("olympics", &[("counted", 2)]).await;
    for (name, path, table) in [
        ("log", "/standings/bands/ballots", "#ballots"),
        ("audit", "/standings/bands/audit", "#producer-table"),
        ("medals", "/standings/olympics/tallies/medals", "#medals"),
    ] {
        browser.go(&format!("{}{path}", world.page)).await;
        browser.resize(360).await;
        // Each value has its label, because the heads of the columns are hidden.
        let cell = format!("document.querySelector('{table} td[data-label]')");
        browser
            .await_true(&format!(
                "!!{cell} && getComputedStyle({cell}, '::before').content !== 'none'"
            ))
            .await;
        browser.assert_fits().await;
        browser
            .picture_on_request(360, &format!("{name}-phone"))
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_ranking_by_two_texts_fits_on_a_phone() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let world = World::new().await;
    let vote = json!({
        "name": "Malacates Trébol Shop y su orquesta", "album": "Paquetecuetes y otras canciones", "year": 1998, "rank": 5,
    });
    world.cast("bands", &vec![vote; 1_234].into()).await;
    world.totals("bands", &[("counted", 1_234)]).await;
    browser.go(&format!("{}/standings/bands", world.page)).await;
    browser.resize(360).await;
    browser.assert_fits().await;
    browser
        .go(&format!("{}/standings/bands/tallies/albums", world.page))
        .await;
    // The fields are below each other, between the rank and the number of ballots.
    let place = |cell: u32| {
        format!("document.querySelector('.ranking tbody tr').cells[{cell}].getBoundingClientRect()")
    };
    let band = place(1);
    let album = place(2);
    browser
        .await_true(&format!(
            "{album}.top >= {band}.bottom && {album}.left === {band}.left"
        ))
        .await;
    browser.assert_fits().await;
    browser.picture_on_request(360, "tally-phone").await;
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes screenshots: set MAREA_SCREENSHOTS to a folder, and add --ignored screenshots_"]
async fn screenshots_of_contests_are_taken_on_request() {
    let folder = PathBuf::from(
        std::env::var_os("MAREA_SCREENSHOTS").expect("MAREA_SCREENSHOTS names a folder"),
    );
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    std::fs::create_dir_all(&folder).expect("made");
    let world = World::new().await;
    for (band, votes) in [
        ("Bohemia Suburbana", 412),
        ("Alux Nahual", 377),
        ("Malacates Trébol Shop y su orquesta", 208),
        ("Viernes Verde", 208),
        ("Tijuana Love", 3),
    ] {
        world.bands(band, votes).await;
    }
    let (faculties, disciplines) = (
        ["engineering", "agronomy"],
        ["swimming", "athletics", "boxing"],
    );
    let score = |n: usize| {
        let (faculty, discipline) = (faculties[n % 3 % 2], disciplines[n % 3]);
        json!({ "student": "s", "age": 20, "faculty": faculty, "discipline": discipline })
    };
    let scores = (0..60).map(score);
    world
        .cast("olympics", &scores.collect::<Vec<_>>().into())
        .await;
    let vote = |n: u32| json!({ "club": format!("club {}", n % 9), "day": "friday", "voter": format!("v{}", n % 7) });
    world
        .cast("clubs", &(0..25).map(vote).collect::<Vec<_>>().into())
        .await;
    world.totals("bands", &[("counted", 1_208)]).await;
    world.totals("clubs", &[("counted", 14)]).await;
    let paths = [
        ("contests", "/standings"),
        ("standings", "/standings/bands"),
        ("olympics", "/standings/olympics"),
        ("screen", "/standings/olympics?view=screen"),
        ("embedded", "/standings/bands?view=embed"),
        ("log", "/standings/clubs/ballots"),
        ("audit", "/standings/clubs/audit"),
        ("vote", "/standings/olympics/vote"),
    ];
    for (name, path) in paths {
        browser.go(&format!("{}{path}", world.page)).await;
        for (look, width, dark) in [
            ("light", 1200, false),
            ("dark", 1200, true),
            ("narrow", 400, false),
        ] {
            browser
                .picture(width, dark, &folder.join(format!("{name}-{look}.png")))
                .await;
        }
    }
    browser
        .go(&format!("{}/standings/bands/vote", world.page))
        .await;
    browser
        .value("document.querySelector('form.stack').noValidate = true; document.querySelector('#f-year').focus()")
        .await;
    browser.type_text("9").await;
    browser.press("Enter", 13).await;
    browser
        .await_true("!!document.querySelector('#refused')")
        .await;
    browser
        .picture(1200, false, &folder.join("refused-light.png"))
        .await;
}
