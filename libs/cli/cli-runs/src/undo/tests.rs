use domain::{Fact, FactBody, status::compute_status};
use jiff::Timestamp;

use super::*;

/// Returns the facts of a revision that was applied, or has failed.
fn end_revision(revision: Revision, command: CommandKind, is_healthy: bool) -> [Fact; 2] {
    let fact = |body| Fact {
        tenant: "local".parse().expect("a label"),
        task: "019a0000-0000-7000-8000-000000000001".parse().expect("an id"),
        name: "shop".parse().expect("a label"),
        revision,
        time: Timestamp::UNIX_EPOCH,
        body,
    };
    let end = match is_healthy {
        true => FactBody::Applied { observed_version: 1, objects: vec![], kept: vec![], warnings: vec![] },
        false => FactBody::Failed { problems: vec![], objects: vec![] },
    };
    [fact(FactBody::Submitted { command, files: 1, to: None, actor: None }), fact(end)]
}

#[test]
fn the_first_healthy_revision_is_undone_by_a_deletion_and_later_ones_by_a_revert() {
    use CommandKind::{Apply, Revert};
    let mut facts = vec![];
    for (revision, command, is_healthy, expected) in [
        (1, Apply, false, ("delete shop", None)),
        (2, Apply, true, ("delete shop", None)),
        (3, Apply, true, ("revert shop", Some(2))),
        (4, Apply, false, ("revert shop", Some(3))),
        // Revision 3 was live until this revert.
        (5, Revert, true, ("revert shop", Some(3))),
        (6, Revert, true, ("revert shop", Some(5))),
    ] {
        facts.extend(end_revision(revision, command, is_healthy));
        let status = compute_status(&facts).expect("facts");
        let found = (suggest_command(&status), find_last_healthy_revision(&status));
        assert_eq!((found.0.as_str(), found.1), expected, "revision {revision}");
    }
}
