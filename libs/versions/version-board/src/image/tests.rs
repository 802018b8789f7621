use super::ImageRef;

#[test]
fn a_port_is_no_tag() {
    let image = ImageRef::parse("registry:5000/shop/checkout");
    assert_eq!(
        (image.repository, image.tag, image.name()),
        ("registry:5000/shop/checkout", None, "checkout")
    );
}

#[test]
fn tag_and_digest_may_both_be_there() {
    let image = ImageRef::parse("registry:5000/shop/checkout:1.4.2@sha256:0b31");
    assert_eq!(
        (image.tag, image.digest, image.name()),
        (Some("1.4.2"), Some("sha256:0b31"), "checkout")
    );
    assert_eq!(ImageRef::parse("nginx@sha256:0b31").repository, "nginx");
}

#[test]
fn a_moving_tag_is_no_version() {
    assert_eq!(ImageRef::parse("nginx:latest").fixed_tag(), None);
    assert_eq!(ImageRef::parse("nginx:1").fixed_tag(), Some("1"));
}
