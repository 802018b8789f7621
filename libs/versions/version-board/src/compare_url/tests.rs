use super::{create_compare_url, find_repository};
use crate::Release;

fn release(commit: &str) -> Release {
    Release {
        commit: Some(commit.to_owned()),
        ..Release::default()
    }
}

#[test]
fn repository_is_found_in_the_link_to_a_pipeline() {
    let github = find_repository("https://github.com/shop/checkout/actions/runs/1?x=1#y");
    assert_eq!(github.as_deref(), Some("https://github.com/shop/checkout"));
    let gitlab = find_repository("https://git.example/shop/web/checkout/-/jobs/1");
    assert_eq!(
        gitlab.as_deref(),
        Some("https://git.example/shop/web/checkout/-")
    );
    assert_eq!(find_repository("https://ci.example/job/checkout/1"), None);
    assert_eq!(find_repository("https://github.com/shop"), None);
}

#[test]
fn each_host_has_its_own_page() {
    let compare =
        |repository| create_compare_url(repository, &release("9f1c3ab"), &release("0a1b2c3"));
    let github = "https://github.com/shop/checkout/compare/9f1c3ab...0a1b2c3";
    assert_eq!(
        compare("https://github.com/shop/checkout.git").as_deref(),
        Some(github)
    );
    let gitlab = "https://gitlab.example/shop/checkout/-/compare/9f1c3ab...0a1b2c3";
    assert_eq!(
        compare("https://gitlab.example/shop/checkout/").as_deref(),
        Some(gitlab)
    );
    let own_host = "https://git.example/shop/checkout/-/compare/9f1c3ab...0a1b2c3";
    assert_eq!(
        compare("https://git.example/shop/checkout/-/").as_deref(),
        Some(own_host)
    );
    let bitbucket = "https://bitbucket.org/shop/checkout/branches/compare/0a1b2c3%0D9f1c3ab";
    assert_eq!(
        compare("https://bitbucket.org/shop/checkout").as_deref(),
        Some(bitbucket)
    );
}

#[test]
fn the_tag_of_an_image_may_name_a_version_or_a_commit() {
    let compare = |tag: &str| {
        let image = Release::of_image(&format!("checkout:{tag}"));
        let url = create_compare_url(
            "https://github.com/shop/checkout",
            &image,
            &release("0a1b2c3"),
        )?;
        Some(url.rsplit('/').next()?.to_owned())
    };
    assert_eq!(compare("v1.4.2").as_deref(), Some("v1.4.2...0a1b2c3"));
    assert_eq!(
        compare("1.4.2-g9f1c3ab").as_deref(),
        Some("9f1c3ab...0a1b2c3")
    );
    for tag in ["latest", "main", "20261201"] {
        assert_eq!(compare(tag), None, "{tag}");
    }
}
