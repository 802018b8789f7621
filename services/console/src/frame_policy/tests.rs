use super::*;

#[test]
fn only_configured_origins_may_embed_standings() {
    let policy = |origins: &[&str]| {
        let origins: Vec<_> = origins.iter().map(|origin| (*origin).to_owned()).collect();
        build_frame_policy(&origins).map(|policy| policy.to_str().expect("ascii").to_owned())
    };
    assert!(
        policy(&[])
            .expect("a policy")
            .ends_with("frame-ancestors 'none'")
    );
    let two = policy(&["https://a.example", "http://localhost:8000"]).expect("a policy");
    assert!(
        two.ends_with("frame-ancestors https://a.example http://localhost:8000"),
        "{two}"
    );
    for invalid in [
        "a.example",
        "https://",
        "https://*",
        "https://a.example/",
        "https://a; script-src *",
        "data://a b",
        "",
    ] {
        assert_eq!(
            policy(&["https://a.example", invalid]),
            Err(InvalidOrigin(invalid.to_owned()))
        );
    }
}
