use super::*;

const RELEASED: &str = "schema A\nschema A.size\nup\nupgrade\nupgrade --all\n";
const BREAKS: &str = "# A comment\nlist | upgrade | | no upgrade\nlist | schema A | schema B | A is B\nother | up | | x";
const CHANGELOG: &str = "# Changelog\n## 2\nno\n  upgrade; A is B\n## 1\n";

fn check(names: &[&str], changelog: &str) -> Vec<String> {
    let names = names.iter().map(ToString::to_string).collect();
    find_problems(RELEASED, &names, &parse_breaks(BREAKS, "list"), changelog)
}

#[test]
fn only_listed_and_announced_breaks_pass() {
    let names = ["schema B", "schema B.size", "up", "new"];
    assert_eq!(check(&names, CHANGELOG), [""; 0]);

    assert_eq!(
        check(&names[..2], CHANGELOG),
        ["users rely on `up`; keep it, or list it in breaks.txt"]
    );
    assert_eq!(
        check(&["schema B", "up"], CHANGELOG),
        ["users rely on `schema A.size`; keep it, or list it in breaks.txt"]
    );
    assert_eq!(
        check(
            &[&names[..], &["upgrade", "upgrade --all"]].concat(),
            CHANGELOG
        ),
        ["`upgrade` is not gone; remove it from breaks.txt"]
    );
    assert_eq!(
        check(&names, "# Changelog\n## 2\nA is B\n## 1\nno upgrade"),
        ["the newest section of the changelog lacks no upgrade"]
    );
}
