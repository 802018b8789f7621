use super::Release;

const COMMIT: &str = "9f1c3ab0d2e4f60718293a4b5c6d7e8f90a1b2c3";

fn version(text: &str) -> Release {
    Release {
        version: Some(text.to_owned()),
        ..Release::default()
    }
}

fn commit(text: &str) -> Release {
    Release {
        commit: Some(text.to_owned()),
        ..Release::default()
    }
}

fn image(text: &str) -> Release {
    Release::of_image(text)
}

#[test]
fn version_is_found_in_the_tag_of_an_image() {
    for tag in ["1.4.2", "v1.4.2", "1.4.2-9f1c3ab", "1.4.2-g9f1c3ab"] {
        assert_eq!(
            version("1.4.2").compare(&image(&format!("shop/checkout:{tag}"))),
            Some(true),
            "{tag}"
        );
    }
    for tag in ["1.4.20", "1.4.2-rc1", "11.4.2"] {
        assert_eq!(
            version("1.4.2").compare(&image(&format!("shop/checkout:{tag}"))),
            Some(false),
            "{tag}"
        );
    }
    assert_eq!(
        version("1.4.2+7").compare(&image("checkout:1.4.2_7")),
        Some(true)
    );
}

#[test]
fn commit_is_found_in_the_tag_of_an_image() {
    assert_eq!(
        commit(COMMIT).compare(&image("checkout:main-9f1c3ab")),
        Some(true)
    );
    assert_eq!(
        commit(COMMIT).compare(&image("checkout:main-0a1b2c3")),
        Some(false)
    );
    assert_eq!(commit(COMMIT).compare(&image("checkout:20261201")), None);
    assert_eq!(commit(COMMIT).compare(&commit("9F1C3AB")), Some(true));
}

#[test]
fn a_commit_that_is_reported_as_version_is_found_in_the_tag_of_an_image() {
    assert_eq!(
        version(COMMIT).compare(&image("checkout:sha-9f1c3ab")),
        Some(true)
    );
    assert_eq!(
        version(COMMIT).compare(&image("checkout:sha-0a1b2c3")),
        Some(false)
    );
    assert_eq!(version(COMMIT).compare(&image("checkout:1.4.2")), None);
}

#[test]
fn what_cannot_be_compared_is_not_called_different() {
    assert_eq!(version("1.4.2").compare(&image("checkout:latest")), None);
    assert_eq!(
        version("1.4.2").compare(&image("checkout@sha256:0b31")),
        None
    );
    assert_eq!(
        image("checkout@sha256:0b31").compare(&image("checkout:1.4.2")),
        None
    );
    assert_eq!(version("1.4.2").compare(&commit(COMMIT)), None);
}

#[test]
fn digests_decide_before_tags() {
    let (one, other) = (
        image("a/checkout:1@sha256:0b31"),
        image("b/checkout:2@sha256:0b31"),
    );
    assert_eq!(one.compare(&other), Some(true));
    assert_eq!(
        image("a/checkout:1").compare(&image("b/checkout:1")),
        Some(true)
    );
}

#[test]
fn a_moving_tag_does_not_identify_a_release() {
    let reported = Release {
        version: Some("1.4.2".to_owned()),
        ..image("checkout:latest")
    };
    assert_eq!(reported.compare(&image("checkout:latest")), None);
    assert!(!reported.is_same(&image("checkout:latest")));
    assert!(image("checkout:latest").is_same(&image("checkout:latest")));
    assert_eq!(
        image("checkout:latest").compare(&image("checkout:1.4.2")),
        Some(false)
    );
}

#[test]
fn the_label_is_short() {
    assert_eq!(version("1.4.2").label(), "1.4.2");
    assert_eq!(version(COMMIT).label(), "9f1c3ab0d2e4");
    assert_eq!(commit(COMMIT).label(), "9f1c3ab0d2e4");
    assert_eq!(image("shop/checkout:1.4.2").label(), "1.4.2");
    assert_eq!(image("shop/checkout:latest").label(), "latest");
    assert_eq!(
        image("checkout@sha256:0b31b1c02ff458ad9b7b81cb").label(),
        "0b31b1c02ff4"
    );
    assert_eq!(image("checkout").label(), "checkout");
    let as_long_as_a_commit = "release-".repeat(5);
    assert_eq!(version(&as_long_as_a_commit).label(), as_long_as_a_commit);
}

#[test]
fn unknown_releases_are_not_the_same() {
    assert!(!Release::default().is_same(&Release::default()));
}

#[test]
fn different_spellings_of_a_version_or_commit_have_one_key() {
    assert_eq!(version("v1.4.2").key(), image("shop/checkout:1.4.2").key());
    assert_eq!(commit(COMMIT).key(), commit("9F1C3AB0").key());
}

#[test]
fn words_around_a_version_do_not_make_it_another_release() {
    for tag in [
        "7.0.3-prod",
        "7.0.3-dev",
        "release-7.0.3",
        "web_v7.0.3-eu-west",
        "7.0.3-9f1c3ab-staging",
    ] {
        assert_eq!(
            version("7.0.3").compare(&image(&format!("checkout:{tag}"))),
            Some(true),
            "{tag}"
        );
    }
    for tag in [
        "7.0.3-rc.1",
        "7.0.3-RC",
        "7.0.3-beta-prod",
        "7.0.3-hotfix",
        "7.0.3.1",
        "release-17.0.3",
        "7.0.3-2",
    ] {
        assert_eq!(
            version("7.0.3").compare(&image(&format!("checkout:{tag}"))),
            Some(false),
            "{tag}"
        );
    }
    for tag in ["sha-9f1c3ab", COMMIT] {
        assert_eq!(
            version("9f1c3ab").compare(&image(&format!("checkout:{tag}"))),
            Some(true),
            "{tag}"
        );
    }
}

#[test]
fn a_new_digest_is_another_release_of_the_same_version() {
    let build = |reference: &str| Release {
        version: Some("7.0".to_owned()),
        ..image(reference)
    };
    assert_eq!(
        build("web:7.0@sha256:0b31").compare(&build("web:7.0@sha256:9f1c")),
        Some(false)
    );
    // Environments may have their own builds, and a release may have several images.
    assert_eq!(
        build("web:7.0-dev@sha256:0b31").compare(&build("web:7.0-pro@sha256:9f1c")),
        Some(true)
    );
    assert_eq!(
        build("web:7.0@sha256:0b31").compare(&build("worker:7.0@sha256:9f1c")),
        Some(true)
    );
}
