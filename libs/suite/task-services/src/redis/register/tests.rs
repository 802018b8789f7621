use super::*;
use crate::redis::users::ListedUser;

#[test]
fn entries_are_read_as_written() {
    let time = Timestamp::from_second(1_700_000_000).unwrap();
    for entry in [
        UserEntry::Active("0a1b".to_owned()),
        UserEntry::Deleted(time),
    ] {
        assert_eq!(UserEntry::parse(&entry.encode()), Some(entry));
    }
    assert_eq!(UserEntry::parse("deleted yesterday"), None);
}

#[test]
fn deleted_users_are_remembered_for_a_week() {
    let time = Timestamp::from_second(1_700_000_000).unwrap();
    let is_expired_after = |days: i64| {
        UserEntry::Deleted(time).is_expired(time + SignedDuration::from_hours(24 * days))
    };
    assert!(!is_expired_after(6));
    assert!(is_expired_after(8));
    assert!(!UserEntry::Active("0a1b".to_owned()).is_expired(time));
}

#[test]
fn a_user_is_missing_only_if_most_nodes_say_so() {
    let task = TaskId::new();
    let user = || ListedUser {
        hash: "0a1b".to_owned(),
        fingerprint: String::new(),
    };
    let (with, without) = (
        || Ok(UserList::from([(task, user())])),
        || Ok(UserList::new()),
    );
    let silent = || Err(Error::SharedRedis);
    assert!(is_missing_on_most_nodes(
        task,
        &[with(), without(), without()]
    ));
    assert!(!is_missing_on_most_nodes(
        task,
        &[with(), with(), without()]
    ));
    assert!(!is_missing_on_most_nodes(task, &[with(), without()]));
    assert!(!is_missing_on_most_nodes(
        task,
        &[with(), without(), silent(), silent()]
    ));
}
