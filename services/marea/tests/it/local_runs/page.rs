//! The page of `marea up` shows local runs, to this computer only.

use std::future::ready;

use testkit::until;
use testkit_base::{
    held_run::{Started, start_held},
    user::{TIMEOUT, User, ok},
};

use super::{PROGRAM, start_server};
use crate::program::Up;

/// Returns the status and the body of a GET request.
async fn fetch(up: &Up, path: &str, header: Option<(&str, &str)>) -> (u16, String) {
    let mut request = testkit::http().get(format!("{}{path}", up.server));
    if let Some((name, value)) = header {
        request = request.header(name, value);
    }
    let answer = request.send().await.expect("answered");
    (
        answer.status().as_u16(),
        answer.text().await.expect("a body"),
    )
}

/// Returns the path of the first run on the overview.
async fn find_run(up: &Up) -> Result<String, String> {
    let (_, overview) = fetch(up, "/", None).await;
    let key = overview
        .split_once("href=\"/runs/")
        .and_then(|(_, rest)| rest.split_once('"'));
    key.map(|(key, _)| format!("/runs/{key}"))
        .ok_or_else(|| format!("no run in {overview}"))
}

#[tokio::test]
async fn the_page_shows_failures_and_the_result_and_cannot_start_the_run() {
    let mut user = User::new(PROGRAM);
    let up = start_server(&mut user);
    let text = "echo '<b>'{}; echo file{} > {out}/{}.txt; echo note{} >&2; test {} != 2";
    assert_eq!(user.run_shell("run mine --range 1..3", text).code, 1);
    let run = find_run(&up).await.expect("listed");
    let (_, page) = fetch(&up, &run, None).await;
    for part in [
        "<h1>mine</h1>",
        "<dd>2 of 3</dd>",
        "exit code 1",
        "<pre>note2</pre>",
        "&lt;b&gt;1\n&lt;b&gt;3\n",
    ] {
        assert!(page.contains(part), "`{part}` is missing in {page}");
    }
    assert_eq!(
        fetch(&up, &format!("{run}/output"), None).await,
        (200, "<b>1\n<b>3\n".to_owned())
    );
    assert_eq!(
        fetch(&up, &format!("{run}/files?path=3.txt"), None).await,
        (200, "file3\n".to_owned())
    );
    for path in ["2.txt", "../run.json"] {
        assert_eq!(
            fetch(&up, &format!("{run}/files?path={path}"), None)
                .await
                .0,
            404,
            "{path}"
        );
    }
    let posted = testkit::http()
        .post(format!("{}{run}", up.server))
        .send()
        .await
        .expect("answered");
    assert_eq!(posted.status(), 405);
    assert!(!page.contains("method=\"post\""), "{page}");
}

#[tokio::test]
async fn a_run_is_hidden_from_proxies_and_from_other_sites() {
    let mut user = User::new(PROGRAM);
    let up = start_server(&mut user);
    ok(user.run_shell("run mine --range 1..1", "echo private{} | tee {out}/file"));
    let run = find_run(&up).await.expect("listed");
    let strangers = [
        ("x-forwarded-for", "192.0.2.1", 404),
        ("forwarded", "for=192.0.2.1", 404),
        ("host", "other.example", 403),
        ("origin", "http://other.example", 403),
    ];
    for end in [
        "",
        "/changes",
        "/output",
        "/files",
        "/files?path=file",
        "/log?piece=1",
        "/table",
        "/pieces",
    ] {
        let path = format!("{run}{end}");
        let (status, body) = fetch(&up, &path, None).await;
        assert!(
            status == 200 && body.contains("private1"),
            "{path}: {status} {body}"
        );
        for (name, value, refusal) in strangers {
            assert_eq!(
                fetch(&up, &path, Some((name, value))).await.0,
                refusal,
                "{path} with {name}"
            );
        }
    }
    let (status, overview) = fetch(&up, "/", Some(("x-forwarded-for", "192.0.2.1"))).await;
    assert!(status == 200 && !overview.contains("/runs/"), "{overview}");
}

#[tokio::test]
async fn the_demo_renders_the_fractal_and_the_page_shows_its_picture() {
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start(&folder.path().join("up"), &["--ephemeral", "--demo"]);
    let read_address = || {
        let output = up.read_output();
        let key = output
            .split_once("/runs/")
            .and_then(|(_, rest)| rest.split_once('\n'));
        std::future::ready(
            key.map(|(key, _)| format!("/runs/{key}"))
                .ok_or("not printed"),
        )
    };
    let run = until("the demo prints its page", TIMEOUT, read_address)
        .await
        .expect("in time");
    let read_page = || async {
        let (_, page) = fetch(&up, &run, None).await;
        if page.contains("alt=\"fractal.png\"") {
            Ok(page)
        } else {
            Err(page)
        }
    };
    let page = until("the page shows the picture", 3 * TIMEOUT, read_page)
        .await
        .expect("in time");
    assert!(page.contains("<dd>48 of 48</dd>"), "{page}");
    let address = format!("{}{run}/files?path=fractal.png", up.server);
    let picture = testkit::http().get(address).send().await.expect("answered");
    assert_eq!(picture.headers()["content-type"], "image/png");
    assert!(
        picture
            .bytes()
            .await
            .expect("a body")
            .starts_with(b"\x89PNG")
    );
}

#[tokio::test]
async fn a_running_piece_is_shown_and_can_be_followed_to_its_end() {
    let mut user = User::new(PROGRAM);
    let up = start_server(&mut user);
    let mut run = start_held(&user, "").await;
    let read_status = || {
        let status = user.run("status held --local").out;
        ready(
            if status.contains("running   #1 2, ") && status.contains(" s: waiting") {
                Ok(())
            } else {
                Err(status)
            },
        )
    };
    until("the status shows the piece", TIMEOUT, read_status)
        .await
        .expect("in time");
    let (_, shown) = fetch(&up, &find_run(&up).await.expect("listed"), None).await;
    assert!(shown.contains("<code>waiting</code>"), "{shown}");

    let mut follower = Started::new(user.prepare("logs held --local --piece 2 -f", &[]));
    assert_eq!(
        [follower.read_line(), follower.read_line()],
        ["waiting\n", "begun2\n"]
    );
    std::fs::remove_file(user.locate("hold")).expect("removed");
    assert_eq!(follower.finish(), ("ended2\n".to_owned(), Some(0)));
    assert_eq!(run.finish().1, Some(0));
}

#[tokio::test]
async fn the_page_sorts_the_table_by_any_column() {
    let mut user = User::new(PROGRAM);
    let up = start_server(&mut user);
    ok(user.run_shell(
        "run fit_1.2 --grid x=9,10,-1",
        "printf '{\"<loss>\": %s}' {x}",
    ));
    let run = find_run(&up).await.expect("listed");
    let (_, page) = fetch(&up, &run, None).await;
    let link = format!("{run}/pieces?sort=%3Closs%3E");
    assert!(
        page.contains(&format!(
            "&lt;loss&gt;<a class=\"ascending\" href=\"{link}\""
        )),
        "{page}"
    );
    for (end, expected) in [("", "201"), ("&descending=true", "102")] {
        let (_, page) = fetch(&up, &format!("{link}{end}"), None).await;
        assert_eq!(
            page.split("log?piece=%23")
                .skip(1)
                .map(|rest| &rest[..1])
                .collect::<String>(),
            expected
        );
    }
    assert!(
        fetch(&up, &format!("{run}/table"), None)
            .await
            .1
            .starts_with("index,x,state")
    );
    assert_eq!(
        fetch(&up, &format!("{run}/pieces?sort=other"), None)
            .await
            .0,
        404
    );
}
