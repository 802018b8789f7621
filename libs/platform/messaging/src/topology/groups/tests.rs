use super::*;

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

#[test]
fn queues_of_earlier_releases_keep_their_names() {
    let queues: Vec<&str> = ballot_groups().map(|group| group.name).collect();
    let expected = [
        "marea.ballots.votes",
        "marea.ballots.scores",
        "marea.ballots.winners",
        "marea.ballots.losers",
    ];
    assert_eq!(queues, expected);
}

#[test]
fn a_configured_group_gets_queues_of_its_own() {
    let groups = make_groups(&["juries"]);
    assert_eq!(groups.len(), 3);
    assert_eq!(
        (groups[2].short_name(), groups[2].member_name(1).as_str()),
        ("juries", "marea.ballots.juries.1")
    );
}

#[test]
fn invalid_names_of_groups_are_refused() {
    for invalid in [
        &["a.b"][..],
        &[""],
        &["votes"],
        &["juries", "juries"],
        &["Juries"],
    ] {
        assert!(
            matches!(
                set_ballot_groups(&names(invalid)),
                Err(InvalidGroups::Name(_))
            ),
            "{invalid:?}"
        );
    }
}

#[test]
fn groups_in_use_cannot_change() {
    let _in_use = ballot_groups();
    assert_eq!(set_ballot_groups(&names(&DEFAULT_GROUPS)), Ok(()));
    assert_eq!(
        set_ballot_groups(&names(&["juries"])),
        Err(InvalidGroups::InUse)
    );
}
