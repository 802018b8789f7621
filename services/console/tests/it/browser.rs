//! Tests in a real browser: Debian's `chromium`, headless.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use crate::api::{ID, start, start_changing};

/// Returns the browser; `None`, with a message, if it is not installed. In CI it is required.
pub fn chromium() -> Option<&'static Path> {
    testkit::assert_level_has_servers();
    let found = [
        "/usr/bin/chromium",
        "/usr/bin/chromium-browser",
        "/usr/bin/google-chrome",
    ];
    let found = found.into_iter().map(Path::new).find(|path| path.exists());
    if found.is_none() {
        testkit::report_skipped(
            "not installed: chromium (run libs/testing/testkit/servers/install.sh)",
        );
    }
    found
}

async fn run(browser: &'static Path, arguments: Vec<String>) -> Output {
    let profile = tempfile::tempdir().expect("a folder");
    let output = tokio::task::spawn_blocking(move || {
        let mut command = Command::new(browser);
        command.args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--no-first-run",
            "--disable-dev-shm-usage",
        ]);
        command.args(["--enable-logging=stderr", "--virtual-time-budget=1000"]);
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        command.args(arguments).output().expect("started")
    });
    output.await.expect("ended")
}

/// Returns errors of scripts and of the content security policy.
fn complaints(output: &Output) -> Vec<String> {
    let stderr = String::from_utf8_lossy(&output.stderr);
    stderr
        .lines()
        .filter(|line| line.contains("CONSOLE"))
        .map(str::to_owned)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_browser_shows_the_task_without_errors() {
    let Some(browser) = chromium() else { return };
    let (page, _) = start().await;
    let task = |page: &str| format!("/tasks/{ID}{page}");
    let pages = [
        task(""),
        task("/manifests"),
        task("/logs"),
        task("/diff?from=1&to=2"),
    ];
    for path in ["/", "/tasks", "/upload", "/upload/computation"]
        .map(str::to_owned)
        .into_iter()
        .chain(pages)
    {
        let output = run(browser, vec!["--dump-dom".into(), format!("{page}{path}")]).await;
        let dom = String::from_utf8_lossy(&output.stdout);
        assert!(dom.contains("<main id=\"main\""), "{path}: {dom}");
        assert!(
            path.starts_with("/upload") || dom.contains("swj-demo"),
            "{path}: {dom}"
        );
        assert!(
            !dom.contains("<title>owned"),
            "{path}: a user's text was run"
        );
        assert_eq!(complaints(&output), Vec::<String>::new(), "{path}");
    }
}

/// Repeated until the page shows the change: the browser dumps the page when its virtual time is over, which does not
/// wait for events. On a busy machine that may be before the first event.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_page_of_a_task_uses_events_and_does_not_poll() {
    let Some(browser) = chromium() else { return };
    let followed = testkit::until(
        "the page shows the change",
        Duration::from_secs(120),
        || async {
            let (page, paths) = start_changing().await;
            let output = run(
                browser,
                vec!["--dump-dom".into(), format!("{page}/tasks/{ID}")],
            )
            .await;
            let dom = String::from_utf8_lossy(&output.stdout).into_owned();
            let shown = ["data-version=\"8\"", "Task swj-demo is DONE, healthy"]
                .iter()
                .all(|text| dom.contains(text));
            if shown { Ok(paths) } else { Err(dom) }
        },
    );
    let paths = followed.await.expect("the page shows the change");
    let paths = paths.lock().expect("alone");
    assert!(
        paths.iter().any(|path| path.ends_with("/events")),
        "{paths:?}"
    );
    assert!(
        !paths.iter().any(|path| path.ends_with("/changes")),
        "{paths:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes screenshots: set MAREA_SCREENSHOTS to a folder, and add --ignored screenshots_"]
async fn screenshots_are_taken_on_request() {
    let folder = PathBuf::from(
        std::env::var_os("MAREA_SCREENSHOTS").expect("MAREA_SCREENSHOTS names a folder"),
    );
    let Some(browser) = chromium() else { return };
    std::fs::create_dir_all(&folder).expect("made");
    let (page, _) = start().await;
    let looks: [(&str, &str, Option<&str>); 3] = [
        ("light", "1200,1500", None),
        (
            "dark",
            "1200,1500",
            Some("--blink-settings=preferredColorScheme=0"),
        ),
        ("narrow", "500,1800", None),
    ];
    let paths = [
        ("overview", "/".to_owned()),
        ("list", "/tasks".to_owned()),
        ("logs", format!("/tasks/{ID}/logs")),
        ("diff", format!("/tasks/{ID}/diff?from=1&to=2")),
        ("task", format!("/tasks/{ID}")),
        ("manifests", format!("/tasks/{ID}/manifests")),
        ("upload", "/upload".to_owned()),
        ("run", "/upload/computation".to_owned()),
        ("replace", format!("/tasks/{ID}/replace")),
        ("revert", format!("/tasks/{ID}/revert?to=1")),
        ("delete", format!("/tasks/{ID}/delete")),
    ];
    for (look, size, setting) in looks {
        for (name, path) in &paths {
            let file = folder.join(format!("{name}-{look}.png"));
            let mut arguments = vec![
                format!("--screenshot={}", file.display()),
                format!("--window-size={size}"),
            ];
            arguments.extend(setting.map(str::to_owned));
            arguments.push(format!("{page}{path}"));
            run(browser, arguments).await;
            assert!(file.exists(), "{}", file.display());
        }
    }
}
