//! A command line that is too new or too old for its server says so.

use axum::{Json, Router, http::StatusCode};
use serde_json::{Value, json};

use crate::program::{CONFIG, Ran, Up, command, ok};

#[tokio::test]
async fn a_server_refuses_a_command_line_that_is_too_new_or_too_old_before_any_effect() {
    let folder = tempfile::tempdir().expect("a folder");
    let up = Up::start(&folder.path().join("data"), &[]);
    let submit = async |agent: &str, name: &str| {
        let request = testkit::http()
            .post(format!("{}/yaml?name={name}", up.server))
            .body(CONFIG);
        let request = request
            .header("user-agent", agent)
            .header("content-type", "application/yaml");
        let response = request.send().await.expect("it runs");
        (
            response.status().as_u16(),
            response.json::<Value>().await.expect("JSON"),
        )
    };

    for (version, age) in [
        ("0.1.0", "old"),
        ("0.6.9", "old"),
        ("0.100.0", "new"),
        ("12.0.0-rc.1", "new"),
    ] {
        let (status, body) = submit(&format!("marea/{version}"), "refused").await;
        assert_eq!(
            (status, &body["type"]),
            (400, &json!(format!("urn:marea:problem:client-too-{age}")))
        );
        let expected = format!(
            "marea {version} is too {age} for this server, which runs {}",
            env!("CARGO_PKG_VERSION")
        );
        assert!(
            body["detail"]
                .as_str()
                .is_some_and(|detail| detail.starts_with(&expected)),
            "{body}"
        );
    }
    assert_eq!(ok(up.run(&["list", "-o", "name"])), "");

    let patched = concat!(
        "marea/",
        env!("CARGO_PKG_VERSION_MAJOR"),
        ".",
        env!("CARGO_PKG_VERSION_MINOR"),
        ".99"
    );
    for (number, agent) in [
        "marea/0.7.0",
        patched,
        "marea/own-script",
        "marea-client/12.0.0",
    ]
    .iter()
    .enumerate()
    {
        assert_eq!(
            submit(agent, &format!("task-{number}")).await.0,
            202,
            "{agent}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_says_that_it_is_too_new_for_a_server_that_names_no_version() {
    let respond = async || {
        (
            [("x-content-type-options", "nosniff")],
            Json(json!({"service": "marea", "tasks": []})),
        )
    };
    let server = serve(Router::new().fallback(respond)).await;

    for words in [
        &["list"][..],
        &["contest", "standings", "bands"],
        &["doctor"],
    ] {
        let ran: Ran = command(&server)
            .args(words)
            .output()
            .expect("started")
            .into();
        let printed = ran.out + &ran.err;
        assert!(
            ran.code == 1 && printed.contains("is too new for"),
            "{words:?}: {printed}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_of_a_gateway_is_not_taken_for_an_older_server() {
    let headers = [("x-content-type-options", "nosniff")];
    let respond = move || async move {
        (
            StatusCode::FORBIDDEN,
            headers,
            Json(json!({"detail": "blocked here"})),
        )
    };
    let server = serve(Router::new().fallback(respond)).await;

    let ran: Ran = command(&server)
        .arg("list")
        .output()
        .expect("started")
        .into();
    assert!(ran.err.contains("blocked here"), "{}", ran.err);
}

async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port");
    let server = format!("http://{}", listener.local_addr().expect("an address"));
    tokio::spawn(axum::serve(listener, router).into_future());
    server
}
