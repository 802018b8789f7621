use super::*;

#[test]
fn a_path_names_a_contest_and_a_kind() {
    let parse = |path: &str| {
        CastTarget::parse_path(path, "songs", "games").map(|t| (t.contest.into_string(), t.kind))
    };
    let target = |contest: &str, kind| Some((contest.to_owned(), kind));
    assert_eq!(parse("/votes"), target("songs", Some(ContestKind::Votes)));
    assert_eq!(
        parse("/votes/mine"),
        target("mine", Some(ContestKind::Votes))
    );
    assert_eq!(parse("/scores"), target("games", Some(ContestKind::Scores)));
    assert_eq!(
        parse("/scores/mine"),
        target("mine", Some(ContestKind::Scores))
    );
    assert_eq!(
        parse("/scores/mine/north/1"),
        target("mine", Some(ContestKind::Scores))
    );
    assert_eq!(parse("/contests/mine/ballots"), target("mine", None));
    for other in [
        "/",
        "",
        "/votes/",
        "/votesx",
        "/votes//b",
        "/contests/a/b/ballots",
        "/contests/mine",
        "/contests//ballots",
        "/status",
    ] {
        assert_eq!(parse(other), None, "{other}");
    }
}

#[test]
fn short_paths_lead_to_the_same_contests_as_in_earlier_releases() {
    let crate::Config {
        votes_contest,
        scores_contest,
        ..
    } = crate::Config::default();
    assert_eq!(
        (votes_contest.as_str(), scores_contest.as_str()),
        ("bands", "olympics")
    );
}

#[test]
fn a_further_path_is_ignored_unless_its_sender_may_mean_something_by_it() {
    let contest = contests::samples::olympics();
    let is_ignored = |rest: &str| {
        let target =
            CastTarget::parse_path(&format!("/scores/olympics{rest}"), "", "").expect("a target");
        target.check_further_path(&contest).is_ok()
    };
    for rest in [
        "",
        "/agronomia",
        "/grpc-go/ingenieria",
        "/api//v1.2",
        "/winners",
        "/a%20b",
        "/%ff",
    ] {
        assert!(is_ignored(rest), "{rest}");
    }
    for rest in [
        "/..",
        "/./a",
        "/../bands",
        "/%2e%2E/bands",
        "/a%2Fb",
        "/a%5cb",
        "/winner",
        "/a/LOSER",
        "/%77inner",
    ] {
        assert!(!is_ignored(rest), "{rest}");
    }
}
