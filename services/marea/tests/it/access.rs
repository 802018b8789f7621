//! Who may do what on `marea up`. Errors about tokens and limits say what to do.

use std::os::unix::process::CommandExt as _;

use reqwest::Method;

use crate::program::{ADMIN, CONFIG, Ran, Up, command, folder, ok};

#[test]
fn another_token_is_suggested_only_if_this_one_lacks_a_scope() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--admin-token", ADMIN],
    );
    let run = |token: &str, arguments: &[&str]| -> Ran {
        command(&up.server)
            .env("MAREA_TOKEN", token)
            .args(arguments)
            .output()
            .expect("started")
            .into()
    };
    let advice = " token create --tenant NAME --scope SCOPE`";
    // The administrator's token may not read tasks.
    let (list, doctor) = (run(ADMIN, &["list"]), run(ADMIN, &["doctor"]));
    assert!(list.code == 1 && list.err.contains(advice), "{}", list.err);
    assert!(
        doctor.code == 0 && doctor.out.contains(advice),
        "{}",
        doctor.out
    );
    assert!(
        doctor.out.contains("--    access   not checked"),
        "{}",
        doctor.out
    );
    let unknown = run(&ADMIN.replace("mrt_0", "mrt_1"), &["doctor"]);
    assert!(
        unknown.code == 1 && unknown.out.contains("FAIL  access"),
        "{}",
        unknown.out
    );
    assert!(
        !doctor.out.contains("ask an administrator"),
        "the advice is enough: {}",
        doctor.out
    );
    ok(run(
        ADMIN,
        &[
            "tenant",
            "set",
            "shop",
            "--namespace",
            "shop",
            "--max-tasks",
            "1",
        ],
    ));
    let token = ok(run(
        ADMIN,
        &[
            "token", "create", "--tenant", "shop", "--scope", "read", "--scope", "write",
        ],
    ));
    let (_files, path) = folder("shop", CONFIG);
    ok(run(token.trim(), &["apply", "-f", &path]));
    let second = run(token.trim(), &["apply", "-f", &path, "--name", "second"]);
    assert!(
        second.code == 1 && second.err.contains("limit of 1 tasks"),
        "{}",
        second.err
    );
    assert!(!second.err.contains("token create"), "{}", second.err);
}

#[tokio::test]
async fn other_computers_need_the_scope_admin_for_metrics_and_every_format_prints_a_new_token() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--admin-token", ADMIN],
    );
    let run = |arguments: &[&str]| {
        ok(command(&up.server)
            .env("MAREA_TOKEN", ADMIN)
            .args(arguments)
            .output()
            .expect("started")
            .into())
    };
    run(&["tenant", "set", "shop", "--namespace", "shop"]);
    let create = |format: &str| {
        run(&[
            "token", "create", "--tenant", "shop", "--scope", "read", "-o", format,
        ])
    };
    for format in ["table", "wide", "json", "yaml"] {
        assert!(create(format).contains("mrt_"), "{format}");
    }
    let reader = create("name");

    let metrics = || testkit::http().get(format!("{}/metrics", up.server));
    assert_eq!(metrics().send().await.expect("answered").status(), 200);
    // As a proxy on this computer forwards the request of another one.
    let forwarded = || metrics().header("x-forwarded-for", "192.0.2.7");
    assert_eq!(forwarded().send().await.expect("answered").status(), 401);
    for (token, status) in [(reader.trim(), 403_u16), (ADMIN, 200)] {
        assert_eq!(
            forwarded()
                .bearer_auth(token)
                .send()
                .await
                .expect("answered")
                .status(),
            status
        );
    }
}

#[tokio::test]
async fn a_listed_origin_reads_contests_but_neither_manages_them_nor_reads_anything_else() {
    let (dir, page) = (
        tempfile::tempdir().expect("a folder"),
        "https://vote.example",
    );
    let up = Up::start(
        &dir.path().join("marea"),
        &["--ephemeral", "--cors-origin", page],
    );
    let send = |method: Method, path: &str| {
        testkit::http()
            .request(method, format!("{}{path}", up.server))
            .header("origin", page)
            .send()
    };
    let listed = send(Method::GET, "/contests").await.expect("answered");
    assert_eq!(listed.status(), 200);
    assert_eq!(listed.headers()["access-control-allow-origin"], page);
    for (method, path) in [
        (Method::GET, "/status"),
        (Method::GET, "/yaml/shop"),
        (Method::GET, "/tasks"),
        (Method::GET, "/metrics"),
        (Method::GET, "/contests/songs/codes"),
        (Method::GET, "/organize/contests/songs/codes.csv"),
        (Method::PUT, "/contests/songs"),
        (Method::DELETE, "/contests/songs"),
        (Method::PUT, "/contests/songs/gate"),
        (Method::POST, "/organize/contests/songs/gate"),
    ] {
        let refused = send(method, path).await.expect("answered");
        // The page may read this path, and therefore also why it may not write to it.
        let is_readable = refused
            .headers()
            .contains_key("access-control-allow-origin");
        assert!(!is_readable || path == "/contests/songs", "{path}");
        assert!(
            refused
                .text()
                .await
                .expect("text")
                .contains("foreign-origin"),
            "{path}"
        );
    }
}

#[test]
fn advice_in_a_container_names_marea_instead_of_the_file() {
    for (arguments, expected) in [("list", "`marea up`"), ("--unknown", "Usage: marea ")] {
        let ran: Ran = command("http://127.0.0.1:1")
            .arg0("/bin/program")
            .arg(arguments)
            .output()
            .expect("ran")
            .into();
        assert!(
            ran.err.contains(expected) && !ran.err.contains("/bin/program"),
            "{}",
            ran.err
        );
    }
}
