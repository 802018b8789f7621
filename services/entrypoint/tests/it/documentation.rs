//! The OpenAPI document of entrypoint as a separate service.

use std::net::TcpListener;

use serde_json::Value;
use testkit_base::{HANG_TIMEOUT, until};
use tokio_util::sync::CancellationToken;

use crate::harness::Harness;

#[tokio::test]
async fn the_separate_service_documents_all_services_and_begins_with_post_yaml() {
    let harness = Harness::new().await;
    let address = TcpListener::bind("127.0.0.1:0")
        .and_then(|unused| unused.local_addr())
        .expect("a free port");
    let config = entrypoint::Config {
        listen: Some(address),
        ..Default::default()
    };

    let http = reqwest::Client::builder()
        .no_proxy()
        .build()
        .expect("a client");
    let reading = until("the service answers", HANG_TIMEOUT, || async {
        http.get(format!("http://{address}/openapi.json"))
            .send()
            .await
            .map_err(|error| error.to_string())
    });
    let text = tokio::select! {
        ended = entrypoint::run(harness.context.clone(), config, CancellationToken::new()) => panic!("{ended:?}"),
        text = async { reading.await.expect("answered").text().await } => text.expect("text"),
    };
    assert!(text.contains(r#""paths":{"/yaml":{"post":"#), "{text:.500}");

    let document: Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!(document["info"]["version"], env!("CARGO_PKG_VERSION"));
    for path in [
        "/status",
        "/votes",
        "/contests",
        "/scaling",
        "/system/flow",
        "/versions",
    ] {
        assert!(document["paths"][path].is_object(), "{path}");
    }
    for rest in text.split(r##""$ref":"#"##).skip(1) {
        let (pointer, _) = rest.split_once('"').expect("the end of the reference");
        assert!(document.pointer(pointer).is_some(), "{pointer}");
    }
}
