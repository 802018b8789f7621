use super::*;

#[test]
fn users_of_tasks_are_found_in_the_list_of_all_users() {
    let task = TaskId::new();
    let line = format!(
        "user marea-{task} on sanitize-payload #0a1b ~marea-{task}:* resetchannels -@all +get"
    );
    let user = |fingerprint: &str| ListedUser {
        hash: "0a1b".to_owned(),
        fingerprint: fingerprint.to_owned(),
    };
    assert_eq!(parse_user(&line), Some((task, user(""))));
    let line = line.replace(
        "resetchannels",
        &format!("~marea-{task}:marea-rules-2c3d resetchannels"),
    );
    assert_eq!(parse_user(&line), Some((task, user("2c3d"))));
    assert_eq!(parse_user("user default on nopass ~* &* +@all"), None);
}
