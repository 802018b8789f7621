use super::*;

fn select(known: &[&str]) -> CommandRules {
    CommandRules::select(&known.iter().map(ToString::to_string).collect::<Vec<_>>())
}

#[test]
fn only_listed_commands_that_the_server_knows_are_allowed() {
    let rules = select(&[
        "clusterscan",
        "get",
        "scan",
        "client",
        "client|list",
        "client|id",
        "of-a-later-version",
    ]);
    assert_eq!(rules.as_slice(), ["+get", "+client|id"]);
}

#[test]
fn the_fingerprint_changes_with_the_allowed_commands() {
    assert_eq!(
        select(&["get", "set"]).fingerprint(),
        select(&["set", "scan", "get"]).fingerprint()
    );
    assert_ne!(
        select(&["get", "set"]).fingerprint(),
        select(&["get", "set", "hexpire"]).fingerprint()
    );
}
