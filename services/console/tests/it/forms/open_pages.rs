//! Pages that stay open in a browser while things change, and what they offer to a token that only reads.

use serde_json::json;

use super::config_maps;
use crate::{
    driver::Browser,
    installation::{Installation, SHOP, shop_with_canary},
};

/// Lists the visible forms that change something, and the links that lead to one.
const LIST_CHANGES: &str = r"[...document.querySelectorAll('form[method=post], a[href]')]
    .filter((element) => element.checkVisibility())
    .filter((element) => element.href ? /\/(upload|replace|revert|delete|clear|edit|strike|organize\/(new|file))\b/.test(element.href)
        : !element.action.endsWith('/logout'))
    .map((element) => element.href ?? element.action)";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_token_that_only_reads_gets_no_buttons_that_change_something() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let marea = Installation::start(&[]).await;
    let token = marea.run_ok(&["token", "create", "--tenant", "local", "--scope", "read"]);
    let task = marea.apply("shop", SHOP, &["--wait"]).await;
    marea.apply("shop", &shop_with_canary("shop:2"), &[]).await;
    marea.await_canary("shop", 2).await;

    let history = format!("{task}/history");
    let pages = [
        "/",
        "/tasks",
        &task,
        &history,
        "/standings",
        "/organize/contests/bands",
        "/standings/bands/vote",
    ];
    for path in pages {
        browser.go(&format!("{}{path}", marea.url)).await;
        assert_ne!(browser.value(LIST_CHANGES).await, json!([]), "{path}");
    }

    browser
        .go(&format!("{}/login?next=/costs", marea.url))
        .await;
    browser
        .value("document.querySelector('[name=token]').focus()")
        .await;
    browser.type_text(token.trim()).await;
    browser.press("Enter", 13).await;
    browser.await_true("location.pathname === '/costs'").await;

    for path in pages {
        browser.go(&format!("{}{path}", marea.url)).await;
        assert_eq!(browser.value(LIST_CHANGES).await, json!([]), "{path}");
    }
    for path in [
        "/upload",
        "/upload/command",
        "/tasks/shop/delete",
        "/organize/new",
    ] {
        browser.go(&format!("{}{path}", marea.url)).await;
        assert!(
            browser
                .text()
                .await
                .contains("needs a token with the scope"),
            "{path}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_open_page_lets_ages_advance_and_says_when_its_subject_is_gone() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let marea = Installation::start(&[]).await;
    let task = marea.apply("shop", &config_maps(&["a"]), &["--wait"]).await;

    browser.go(&format!("{}{task}", marea.url)).await;
    browser
        .value("const now = Date.now; Date.now = () => now() + 2 * 3600 * 1000")
        .await;
    browser
        .await_true("document.querySelector('.facts time').innerText === '2\\u00a0h ago'")
        .await;

    marea.run_ok(&["delete", "shop", "--purge"]);
    browser.await_true("document.querySelector('#said:not(.skip)')?.innerText.includes('no longer exists') === true").await;
}
