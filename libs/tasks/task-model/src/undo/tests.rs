use jiff::Timestamp;

use super::*;
use crate::{Fact, FactBody, fact::RevertDetails, status::compute_status};

/// Returns the facts of a revision that was applied, or has failed.
fn end_revision(revision: Revision, command: CommandKind, is_healthy: bool) -> [Fact; 2] {
    let fact = |body| Fact {
        tenant: "local".parse().expect("a label"),
        task: "019a0000-0000-7000-8000-000000000001"
            .parse()
            .expect("an id"),
        name: "shop".parse().expect("a label"),
        revision,
        time: Timestamp::UNIX_EPOCH,
        stamps: Default::default(),
        body,
    };
    let end = if is_healthy {
        FactBody::Applied {
            observed_version: 1,
            objects: vec![],
            kept: vec![],
            warnings: vec![],
        }
    } else {
        FactBody::Failed {
            problems: vec![],
            objects: vec![],
        }
    };
    [
        fact(FactBody::Submitted {
            command,
            files: 1,
            to: None,
            actor: None,
            take_over: false,
            context: Box::default(),
        }),
        fact(end),
    ]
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
        let found = (
            suggest_command(&status),
            find_last_healthy_revision(&status),
        );
        assert_eq!(
            (found.0.expect("a command").as_str(), found.1),
            expected,
            "revision {revision}"
        );
    }
}

#[test]
fn a_restart_is_skipped_and_an_aborted_revision_cannot_be_undone() {
    let compute_after = |is_second_healthy, revert: RevertDetails| {
        let mut third = end_revision(3, CommandKind::Revert, true);
        third[0].body = FactBody::Submitted {
            command: CommandKind::Revert,
            files: 0,
            to: Some(revert),
            actor: None,
            take_over: false,
            context: Box::default(),
        };
        let earlier = [
            end_revision(1, CommandKind::Apply, true),
            end_revision(2, CommandKind::Apply, is_second_healthy),
        ];
        compute_status(&[earlier.concat(), third.to_vec()].concat()).expect("facts")
    };
    let restarted = compute_after(
        true,
        RevertDetails {
            revision: 2,
            rotate_credentials: false,
            restart: true,
            rerun: false,
        },
    );
    assert_eq!(find_last_healthy_revision(&restarted), Some(1));
    let aborted = compute_after(
        false,
        RevertDetails {
            revision: 1,
            rotate_credentials: false,
            restart: false,
            rerun: false,
        },
    );
    assert_eq!(suggest_command(&aborted), None);
}
