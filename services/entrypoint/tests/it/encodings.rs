//! Tests of files that are not encoded in UTF-8.

use reqwest::multipart::{Form, Part};

use crate::harness::{Harness, send};

const TEXT: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: greeting}\ndata: {text: Buenos días}\n";

#[tokio::test]
async fn utf_16_is_accepted_as_a_body_or_part_and_returned_as_utf_8() {
    let harness = Harness::new().await;
    let bytes = format!("\u{feff}{TEXT}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect::<Vec<_>>();
    let post = || harness.http.post(format!("{}/yaml", harness.url));
    let raw = post()
        .header("content-type", "application/yaml")
        .body(bytes.clone());
    let form = Form::new().part("files", Part::bytes(bytes.clone()).file_name("a.yaml"));
    let multipart = post().multipart(form);
    for request in [raw, multipart] {
        let (status, accepted) = send(request).await;
        assert_eq!(status, 202, "{accepted}");
        let path = format!("/yaml/{}", accepted["id"].as_str().expect("an id"));
        let (_, revision) = send(harness.get(&path)).await;
        assert_eq!(revision["files"][0]["content"], TEXT);
    }
}
