//! Opens every page of the demo in a browser, in light and dark and on a phone, and follows its links.

mod inspector;

use std::collections::{BTreeSet, VecDeque};

use inspector::Inspector;
use serde_json::json;
use testkit::{http, until};

use crate::{
    installation::{Installation, PATIENCE, SHOP, crashing_shop, shop_with_canary},
    pages::{browserless, expect_accepted, get_once, header},
};

/// A name of the greatest length, without a place to break it.
const LONG_NAME: &str = "checkoutserviceforthenorthernwarehousewithalongname1";
/// Forms of contests that the demo lacks: with codes, with typed answers, with a jury, and one that has not opened.
const CONTESTS: [&str; 4] = [
    "title=Song&choices=Luna%0ASol&voters=code&opens_at_once=true",
    "title=Word&template=open-answer&voters=anyone&opens_at_once=true",
    "title=Jury&template=judges&choices=Luna%0ASol&jury_voters=device&opens_at_once=true",
    "title=Later&choices=Luna%0ASol",
];
/// Pages at which the test begins. The first two come before the overview, whose links depend on the moment, so that
/// the same task and contest stand for the others each time. Only a form, a script or a fault leads to the later ones.
const FIRST_PAGES: [&str; 20] = [
    "/tasks/shop",
    "/standings/bands",
    "/",
    "/tasks/shop/object?object=Deployment%2Fshop",
    "/login",
    "/standings/bands?view=embed",
    "/organize/contests/song/codes?from=1&count=2",
    "/system/runbooks/ballots-lost",
    "/system/runbooks/dead-letters",
    "/system/runbooks/error-budget-burns",
    "/system/runbooks/outages",
    "/system/runbooks/pods-unavailable",
    "/system/runbooks/queue-age",
    "/system/runbooks/replicas-missing",
    "/system/runbooks/scaling-is-blind",
    "/system/runbooks/store-refuses-writes",
    "/tasks/shop/history",
    "/tasks/none",
    "/tasks/shop/history?page=abc",
    "/no/such/page",
];
/// Kinds of pages that links must lead to. Without them, a broken link could make the test pass with a few pages.
const EXPECTED_KINDS: [&str; 12] = [
    "/system",
    "/docs",
    "/tasks/*/object?object&namespace",
    "/tasks/*/diff?from&to",
    "/tasks/*/revert?to",
    "/runs/*/pieces",
    "/autoscaling/*",
    "/releases/*",
    "/standings/*/audit",
    "/organize/contests/*/strike?ballot",
    "/organize/contests/*/texts",
    "/screen/song",
];
const LIST_LINKS: &str = "[...document.querySelectorAll('a[href]')].filter((link) => link.origin === location.origin && !link.hash) \
    .map((link) => link.pathname + link.search)";

/// Returns what the pages that look alike have in common: the route, and the names of the parameters. The main page of
/// each task, contest and run is a kind of its own.
fn name_kind(address: &str) -> String {
    let (path, query) = address.split_once('?').unwrap_or((address, ""));
    let mut segments: Vec<_> = path.split('/').collect();
    match segments.as_mut_slice() {
        ["", "tasks" | "standings" | "runs" | "vote" | "screen", _]
        | ["", "organize", "contests", _]
            if query.is_empty() => {}
        ["", "standings", contest, "tallies", tally] => (*contest, *tally) = ("*", "*"),
        ["", "organize", "contests", name, ..]
        | ["", "system", "runbooks", name]
        | [
            "",
            "tasks" | "standings" | "runs" | "autoscaling" | "releases",
            name,
            ..,
        ] => *name = "*",
        _ => {}
    }

    // These change only the rows of a page.
    let mut names: Vec<_> = query
        .split('&')
        .filter_map(|pair| Some(pair.split_once('=')?.0))
        .collect();
    names.retain(|name| {
        ![
            "since",
            "state",
            "sort",
            "descending",
            "cursor",
            "environment",
            "by",
        ]
        .contains(name)
    });
    if query.starts_with("view=") {
        names = vec![query.split('&').next().unwrap_or_default()];
    }

    format!("{}?{}", segments.join("/"), names.join("&"))
        .trim_end_matches('?')
        .to_owned()
}

/// Adds what the demo lacks: a failing task, a canary, a failed run, and contests of organizers.
async fn add_content(marea: &Installation) {
    for (name, next) in [
        ("shop", crashing_shop()),
        (LONG_NAME, shop_with_canary("shop:2")),
    ] {
        let rename = |text: &str| {
            text.replace("web", &name[..4])
                .replace("login", &name[..4])
                .replace("name: shop", &format!("name: {name}"))
                .replace("shop.example", &format!("{name}.example"))
        };
        marea.apply(name, &rename(SHOP), &["--wait"]).await;
        marea.apply(name, &rename(&next), &[]).await;
    }

    let run = marea.run(&[
        "run",
        "count",
        "--range",
        "1..3",
        "--shell",
        r"printf '\010\001{}'; test {} != 2",
    ]);
    assert_eq!(run.status.code(), Some(1), "{run:?}");

    for form in CONTESTS {
        let request = browserless()
            .post(format!("{}/organize/new", marea.url))
            .body(form);
        let created = request
            .header("content-type", "application/x-www-form-urlencoded")
            .send()
            .await;
        assert_eq!(created.expect("answered").status(), 303, "{form}");
    }
    let cast = http()
        .post(format!("{}/votes/word", marea.url))
        .json(&json!({ "choice": "Sea" }));
    expect_accepted(cast.send().await.expect("answered")).await;

    marea.await_crash("shop").await;
    marea.await_canary(LONG_NAME, 2).await;
}

/// Waits until the demo has rendered its fractal, applied its tasks and cast ballots.
async fn await_demo(marea: &Installation) {
    marea.await_done("swj-demo", 1).await;
    marea
        .await_json("/versions", |board| board.to_string().contains("checkout"))
        .await;
    marea
        .await_json("/contests/bands/ballots", |log| {
            log["ballots"][0].is_object()
        })
        .await;

    let has_fractal = || async {
        let (_, page) = get_once(&marea.url, "/").await;
        if page.contains("48 of 48 pieces") {
            Ok(())
        } else {
            Err(page)
        }
    };
    until("the fractal is rendered", PATIENCE, has_fractal)
        .await
        .expect("rendered");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn every_page_of_the_demo_holds_in_light_in_dark_and_on_a_phone() {
    let Some(mut inspector) = Inspector::start().await else {
        return;
    };
    let marea = Installation::start(&["--demo"]).await;
    add_content(&marea).await;
    await_demo(&marea).await;

    let mut kinds = BTreeSet::from(FIRST_PAGES.map(name_kind));
    let mut waiting = VecDeque::from(FIRST_PAGES.map(str::to_owned));
    while let Some(path) = waiting.pop_front() {
        inspector.open(&format!("{}{path}", marea.url)).await;
        if path == "/docs" {
            inspector
                .browser
                .await_true("!!document.querySelector('.opblock')")
                .await;
        }
        inspector.inspect(&path).await;
        let text = inspector.browser.text().await;
        assert!(
            !text.contains("hunter2") && !text.contains("\\u{"),
            "{path} shows a secret or binary data: {text}"
        );
        if path == "/tasks/shop" {
            // These figures come from the wording of cluster-applier, so only this test notices a change of it.
            assert!(text.contains("2 of 2 replicas ready; 2 old left"), "{text}");
        }

        let links: Vec<String> =
            serde_json::from_value(inspector.browser.value(LIST_LINKS).await).expect("paths");
        for link in links
            .into_iter()
            .filter(|link| kinds.insert(name_kind(link)))
        {
            let response = browserless()
                .get(format!("{}{link}", marea.url))
                .send()
                .await
                .expect("answered");
            let status = response.status();

            if status.is_client_error() || status.is_server_error() {
                let mark = if status.is_server_error() {
                    testkit::TIMED_OUT
                } else {
                    ""
                };
                inspector
                    .faults
                    .push(format!("{mark}{path}: the link to {link} gets {status}"));
            } else if status.is_redirection()
                || header(&response, "content-type").starts_with("text/html")
            {
                waiting.push_back(link);
            }
        }
    }

    assert!(
        inspector.faults.is_empty(),
        "{}",
        inspector.faults.join("\n")
    );
    for kind in EXPECTED_KINDS {
        assert!(kinds.contains(kind), "no link leads to {kind}: {kinds:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_inspector_finds_each_kind_of_fault() {
    let Some(mut inspector) = Inspector::start().await else {
        return;
    };
    let page = "<!doctype html><html lang=en><meta name=viewport content='width=device-width'><title>Faults</title>\
        <p class=high style='width: 900px'>wide</p><button></button><script>missing()</script>";
    inspector.open(&format!("data:text/html,{page}")).await;
    inspector.inspect("faults").await;

    let faults = inspector.faults.join("\n");
    for fault in [
        "class high has no style",
        "(phone): the page is",
        "button-name",
        "missing is not defined",
    ] {
        assert!(faults.contains(fault), "{fault}: {faults}");
    }
}
