//! Outages of a store, denied access, a missing bucket, and invalid options.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use blobs::{
    Blobs, Error, MeasuredBlobs,
    object::{ObjectBlobs, Options},
};
use bytes::Bytes;
use testkit::S3;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_paused_store_fails_within_the_deadline_and_recovers() {
    let Some(server) = S3::start().await else {
        return;
    };
    let deadline = Duration::from_secs(2);
    let options = Options {
        deadline,
        ..testkit_blobs::options(&server)
    };
    let blobs = ObjectBlobs::open(&server.create_bucket("paused"), &options)
        .expect("the options are valid");
    let put = testkit::until("the store answers", testkit::HANG_TIMEOUT, || {
        blobs.put("a/b", Bytes::from_static(b"1"))
    });
    put.await.expect("the object is stored");

    server.pause();
    // The signal stops the server's threads one after the other, so wait until none responds.
    while blobs.get("a/b").await.is_ok() {}
    let began = Instant::now();
    let (get, create, list) = tokio::join!(
        blobs.get("a/b"),
        blobs.create("a/c", Bytes::from_static(b"2")),
        blobs.list("a/", None, 10),
    );
    assert!(matches!(get, Err(Error::Unavailable(_))), "{get:?}");
    assert!(matches!(create, Err(Error::Unavailable(_))), "{create:?}");
    assert!(matches!(list, Err(Error::Unavailable(_))), "{list:?}");
    testkit::assert_in_time("the failures", began.elapsed(), deadline * 2);

    server.resume();
    let read = testkit::until("the store answers again", Duration::from_secs(30), || {
        blobs.get("a/b")
    })
    .await;
    assert_eq!(
        read.expect("the store recovers"),
        Some(Bytes::from_static(b"1"))
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_killed_store_fails_immediately_and_recovers() {
    let Some(server) = S3::start().await else {
        return;
    };
    let blobs = ObjectBlobs::open(
        &server.create_bucket("killed"),
        &testkit_blobs::options(&server),
    )
    .expect("the options are valid");
    blobs
        .put("a/b", Bytes::from_static(b"1"))
        .await
        .expect("the store answers");
    server.kill();
    let refused = blobs.put("a/b", Bytes::from_static(b"2")).await;
    assert!(matches!(refused, Err(Error::Unavailable(_))), "{refused:?}");
    server.restart().await;
    assert!(
        blobs
            .create("a/c", Bytes::new())
            .await
            .expect("the store answers again")
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_wrong_key_fails_the_check_and_counts_as_an_outage_later() {
    let Some(server) = S3::shared().await else {
        return;
    };
    let mut options = testkit_blobs::options(server);
    options
        .settings
        .insert("aws_secret_access_key".to_owned(), "wrong".to_owned());
    let blobs = ObjectBlobs::open(&server.create_bucket("denied"), &options)
        .expect("the options are valid");
    let checked = blobs.check().await;
    assert!(
        matches!(&checked, Err(Error::Denied(reason)) if reason.contains("403")),
        "{checked:?}"
    );
    let (put, create) = (
        blobs.put("a/b", Bytes::new()).await,
        blobs.create("a/b", Bytes::new()).await,
    );
    for failed in [put, create.map(drop), blobs.get("a/b").await.map(drop)] {
        assert!(matches!(failed, Err(Error::Unavailable(_))), "{failed:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_refusal_of_writes_is_reported_until_writes_work_again() {
    let Some(server) = S3::shared().await else {
        return;
    };
    let bucket = format!("late-{}", std::process::id());
    let store = ObjectBlobs::open(&format!("s3://{bucket}"), &testkit_blobs::options(server))
        .expect("valid options");
    let blobs = MeasuredBlobs::new(Arc::new(store));
    assert_eq!(blobs.find_write_refusal().await, None);
    blobs
        .put("a/b", Bytes::new())
        .await
        .expect_err("there is no bucket");
    assert!(
        blobs
            .find_write_refusal()
            .await
            .is_some_and(|reason| reason.contains("does not exist"))
    );
    server.create_bucket(&bucket);
    assert_eq!(blobs.find_write_refusal().await, None);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_missing_bucket_is_reported() {
    let Some(server) = S3::shared().await else {
        return;
    };
    let blobs = ObjectBlobs::open("s3://never-created", &testkit_blobs::options(server))
        .expect("the options are valid");
    for refused in [
        blobs.put("a/b", Bytes::new()).await,
        blobs.create("a/b", Bytes::new()).await.map(drop),
    ] {
        let reason = refused.expect_err("there is no bucket").to_string();
        assert!(
            reason.contains("the bucket or folder does not exist; create it"),
            "{reason}"
        );
    }
}

#[test]
fn an_unsupported_type_of_google_credentials_is_refused_with_the_supported_ones() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("credentials.json");
    std::fs::write(&file, r#"{"type": "external_account"}"#).expect("our own folder is writable");
    let settings = [(
        "google_application_credentials".to_owned(),
        file.display().to_string(),
    )]
    .into();
    let opened = ObjectBlobs::open(
        "gs://bucket",
        &Options {
            settings,
            ..Options::default()
        },
    );
    let text = opened.err().expect("an error").to_string();
    assert!(
        text.contains("external_account")
            && text.contains("the metadata server provides credentials"),
        "{text}"
    );
}

#[test]
fn unsupported_urls_and_unknown_settings_are_refused_with_a_reason() {
    let message = |url: &str, options: &Options| {
        ObjectBlobs::open(url, options)
            .err()
            .expect("an error")
            .to_string()
    };
    for url in ["http://x/y", "s3:///prefix", "gs://"] {
        assert!(
            message(url, &Options::default()).contains("expected s3://"),
            "{url}"
        );
    }
    assert!(message("s3://bucket/a//b", &Options::default()).contains("empty path segment"));
    let options = Options {
        settings: [("aws_colour".into(), "s3cret".into())].into(),
        ..Options::default()
    };
    let text = message("s3://bucket", &options);
    assert!(
        text.contains("`aws_colour` is not a setting") && !text.contains("s3cret"),
        "{text}"
    );
    assert!(!format!("{options:?}").contains("s3cret"));
}
