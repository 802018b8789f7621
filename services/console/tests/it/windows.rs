//! What readers see on a desktop and on a phone, in a real browser. If `MAREA_SCREENSHOTS` names a folder, the tests
//! save screenshots there.

pub mod shop;

use shop::{SERVICES, Shop};

use crate::{
    api::{ID, start},
    driver::{Browser, WINDOW_HEIGHT},
};

/// Windows with their widths in pixels.
const WINDOWS: [(&str, u32); 2] = [("desktop", 1280), ("phone", 360)];
/// Number of times that a page is opened to measure its first paint.
const LOADS: usize = 7;
/// Longest time until a page is visible, in milliseconds. Tests without optimization run next to others, which take
/// most of that time.
const MAX_FIRST_PAINT: f64 = if cfg!(debug_assertions) {
    3_000.0
} else {
    100.0
};

/// Returns true if no name of a service covers a corner of the frame around the table.
const IS_FRAME_VISIBLE: &str = "(() => {
    const name = document.querySelector('#versions tbody tr:last-child th');
    return getComputedStyle(name).backgroundColor === 'rgba(0, 0, 0, 0)';
})()";
/// Returns true if the example in the search field is not cut off.
const IS_EXAMPLE_VISIBLE: &str = "(() => {
    const [input, pen] = [document.querySelector('#search'), document.createElement('canvas').getContext('2d')];
    const style = getComputedStyle(input);
    pen.font = style.font;
    return pen.measureText(input.placeholder).width + 2 * parseFloat(style.paddingLeft) < input.clientWidth;
})()";

/// Opens a page, and checks that it fits the window and contains these texts.
async fn check_page(
    browser: &mut Browser,
    address: &str,
    (window, width): (&str, u32),
    texts: &[&str],
) {
    browser.go(address).await;
    browser.resize(width).await;
    let page = browser.text().await;
    for text in texts {
        assert!(page.contains(text), "{window}: {text}: {page}");
    }
    browser.assert_fits().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_board_shows_a_rollout_of_sixty_services_and_its_end() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let shop = Shop::start().await;
    for window in WINDOWS {
        shop.finish_rollouts(20);
        let texts = [
            "60 services, 1 problem",
            "2 of 3 ready: the image cannot be pulled",
            "no node has room for a pod",
        ];
        check_page(
            &mut browser,
            &format!("{}/releases", shop.page),
            window,
            &texts,
        )
        .await;
        assert_eq!(
            browser
                .value("document.querySelectorAll('#versions tbody tr').length")
                .await,
            SERVICES
        );
        assert_eq!(
            browser.text().await.matches("rolling out 1 of 3").count(),
            5
        );
        browser
            .picture_on_request(window.1, &format!("versions-{}", window.0))
            .await;
        browser.await_true("window.same = true").await;
        shop.finish_rollouts(SERVICES);
        browser
            .await_true("window.same && !document.body.innerText.includes('rolling out')")
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_board_has_a_whole_frame_and_a_readable_example_of_a_search() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let shop = Shop::start().await;
    for (window, width) in WINDOWS {
        browser.go(&format!("{}/releases", shop.page)).await;
        browser.resize(width).await;
        assert_eq!(browser.value(IS_FRAME_VISIBLE).await, true, "{window}");
        assert_eq!(browser.value(IS_EXAMPLE_VISIBLE).await, true, "{window}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_page_of_a_service_shows_its_workloads_and_its_history() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let shop = Shop::start().await;
    for window in WINDOWS {
        let address = format!("{}/releases/order-notification-gateway-03", shop.page);
        let texts = [
            "2 of 3 ready: the image cannot be pulled",
            "Deployment shop/order",
            "rollback",
            "Ada Lovelace",
        ];
        check_page(&mut browser, &address, window, &texts).await;
        let environments = "[...document.querySelectorAll('.environments dt')].map((name) => name.textContent).join()";
        assert_eq!(
            browser.value(environments).await,
            "DEV,PRE,PRO",
            "in the order of the board"
        );
        browser
            .picture_on_request(window.1, &format!("service-{}", window.0))
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_overview_names_what_needs_attention() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let shop = Shop::start().await;
    for window in WINDOWS {
        let texts = [
            "Task checkout: Revision 2 failed",
            "Bohemia Suburbana",
            "7 → 9 replicas",
            "2 of 3 ready: the image cannot be pulled",
            "Marea's services",
        ];
        check_page(&mut browser, &format!("{}/", shop.page), window, &texts).await;
        browser
            .picture_on_request(window.1, &format!("overview-{}", window.0))
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_page_of_a_task_names_its_broken_image_before_anything_else() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let shop = Shop::start().await;
    for window in WINDOWS {
        let texts = [
            "Revision 2 failed: Deployment/checkout: the image cannot be pulled",
            "1 of 2 pods healthy",
            "checkout-7d4b-2",
        ];
        check_page(
            &mut browser,
            &format!("{}/tasks/{ID}", shop.page),
            window,
            &texts,
        )
        .await;
        let bottom = browser
            .value("document.querySelector('#reason').getBoundingClientRect().bottom")
            .await;
        assert!(
            bottom
                .as_f64()
                .is_some_and(|bottom| bottom < f64::from(WINDOW_HEIGHT)),
            "{}: {bottom}",
            window.0
        );
        browser
            .picture_on_request(window.1, &format!("broken-image-{}", window.0))
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_decisions_of_a_scaling_rule_fit_on_a_phone() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let (page, _) = start().await;
    for window in WINDOWS {
        let address = format!("{page}/autoscaling/shop%2Fgateway");
        check_page(&mut browser, &address, window, &["7 → 9", "Newest first"]).await;
        browser
            .picture_on_request(window.1, &format!("rule-{}", window.0))
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn pages_are_visible_at_once() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let shop = Shop::start().await;
    let paint = "performance.getEntriesByName('first-contentful-paint')[0]?.startTime";
    for path in [
        "/".to_owned(),
        "/releases".to_owned(),
        format!("/tasks/{ID}"),
    ] {
        let mut times = vec![];
        for _ in 0..LOADS {
            browser.go(&format!("{}{path}", shop.page)).await;
            browser.await_true(&format!("{paint} > 0")).await;
            times.push(browser.value(paint).await.as_f64().expect("a time"));
        }
        times.sort_by(f64::total_cmp);
        println!("{path}: first paint after {:.0} ms", times[LOADS / 2]);
        assert!(
            times[LOADS / 2] < MAX_FIRST_PAINT,
            "{}{path}: {times:?}",
            testkit::TIMED_OUT
        );
    }
}
