use axum::{Router, body::Body, routing::get};
use cli_base::options::{ColorWhen, OutputFormat};
use futures::{StreamExt as _, stream};

use super::*;

async fn get_result() -> ComputationResult {
    get_result_from(Router::new().route("/result/{id}", get(|| async { "new" }))).await
}

async fn get_result_from(router: Router) -> ComputationResult {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move { axum::serve(listener, router).await });
    let client = Client::new(&format!("http://{address}"), None).expect("an address");
    client.get_result("pi").await.expect("answered")
}

fn ui() -> Ui {
    Ui::new("marea".to_owned(), OutputFormat::Table, ColorWhen::Never)
}

#[tokio::test]
async fn only_an_explicit_file_is_replaced() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("pi-result.txt");
    save(get_result().await, &path, false, &mut ui())
        .await
        .expect("a new file");
    fs::write(&path, "old").expect("written");
    save(get_result().await, &path, false, &mut ui())
        .await
        .expect_err("it exists");
    assert_eq!(fs::read_to_string(&path).expect("unchanged"), "old");
    save(get_result().await, &path, true, &mut ui())
        .await
        .expect("replaced");
    assert_eq!(fs::read_to_string(&path).expect("saved"), "new");
}

#[tokio::test]
async fn a_symbolic_link_stays_and_its_target_is_replaced() {
    let dir = tempfile::tempdir().expect("a folder");
    let (target, link) = (dir.path().join("target"), dir.path().join("link"));
    fs::write(&target, "old").expect("written");
    std::os::unix::fs::symlink(&target, &link).expect("linked");
    save(get_result().await, &link, true, &mut ui())
        .await
        .expect("replaced");
    assert!(link.is_symlink());
    assert_eq!(fs::read_to_string(&target).expect("saved"), "new");
}

/// Fails after the server has sent the part before.
async fn break_off() -> io::Result<&'static str> {
    tokio::task::yield_now().await;
    Err(io::Error::other("the end"))
}

#[tokio::test]
async fn an_incomplete_result_is_not_saved() {
    let parts = || stream::iter([Ok("a part")]).chain(stream::once(break_off()));
    let router = Router::new().route(
        "/result/{id}",
        get(async move || Body::from_stream(parts())),
    );
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("pi.png");
    let failure = save(get_result_from(router).await, &path, true, &mut ui())
        .await
        .expect_err("it is incomplete");
    assert!(
        format!("{failure:?}").contains("the connection broke before the end of the result"),
        "{failure:?}"
    );
    assert_eq!(fs::read_dir(dir.path()).expect("listed").count(), 0);
}
