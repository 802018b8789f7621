use super::*;
use crate::{open_checked_records, open_records};

#[tokio::test]
async fn a_start_raises_an_older_format_and_refuses_a_newer_one() {
    let folder = tempfile::tempdir().expect("a folder");
    let platform = Platform {
        blobs: format!("file://{}", folder.path().display()),
        ..Platform::default()
    };
    let blobs = open_checked_records(&platform)
        .await
        .expect("a new store")
        .blobs();
    assert_eq!(
        blobs.read_json(FORMAT_KEY).await.expect("read"),
        Some(STORED_FORMAT)
    );

    blobs
        .put_json(FORMAT_KEY, &(STORED_FORMAT - 1))
        .await
        .expect("stored");
    open_checked_records(&platform)
        .await
        .expect("an older store");
    assert_eq!(
        blobs.read_json(FORMAT_KEY).await.expect("read"),
        Some(STORED_FORMAT)
    );

    blobs.put_json(FORMAT_KEY, &99).await.expect("stored");
    let refusal = open_checked_records(&platform)
        .await
        .err()
        .expect("refused")
        .to_string();
    assert!(
        refusal.contains("have format 99") && refusal.contains("newer version"),
        "{refusal}"
    );
    assert_eq!(blobs.read_json(FORMAT_KEY).await.expect("read"), Some(99));
}

#[tokio::test]
async fn an_unfinished_upgrade_to_format_7_gets_the_mark_of_changed_tokens() {
    let folder = tempfile::tempdir().expect("a folder");
    let platform = Platform {
        blobs: format!("file://{}", folder.path().display()),
        ..Platform::default()
    };
    let blobs = open_records(&platform).expect("opened").blobs();
    blobs
        .put_json("_upgrades/0.7.0", &false)
        .await
        .expect("stored");

    open_checked_records(&platform)
        .await
        .expect("an older store");
    assert!(blobs.get(ACCESS_CHANGES.key).await.expect("read").is_some());
}

#[test]
fn manifests_of_another_format_are_refused() {
    let check = |stored_format| {
        check_manifests(&Platform {
            stored_format,
            ..Platform::default()
        })
    };
    assert!(check(0).is_ok() && check(STORED_FORMAT).is_ok());

    for other in [STORED_FORMAT - 1, STORED_FORMAT + 1] {
        let refusal = check(other).expect_err("refused");
        assert!(
            refusal.is_configuration() && refusal.to_string().contains("marea.dev/format"),
            "{refusal}"
        );
    }
}
