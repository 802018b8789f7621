use super::*;

fn password(secret: &str, generation: Revision, server: TaskServer) -> String {
    let task = "01900000-0000-7000-8000-000000000001".parse().unwrap();
    Account::derive(secret, task, generation, server).password
}

#[test]
fn a_password_depends_on_the_secret_the_generation_and_the_server() {
    let first = password("secret", 1, TaskServer::Redis);
    assert_eq!(first, password("secret", 1, TaskServer::Redis));
    assert_eq!(first.len(), 64);
    let others = [
        password("other", 1, TaskServer::Redis),
        password("secret", 2, TaskServer::Redis),
        password("secret", 1, TaskServer::Rabbitmq),
    ];
    assert!(
        others.iter().all(|other| *other != first),
        "{first} {others:?}"
    );
}

#[test]
fn the_task_is_found_by_the_name_of_its_user() {
    let task = TaskId::new();
    assert_eq!(parse_account_name(&account_name(task)), Some(task));
    assert_eq!(parse_account_name("default"), None);
    assert_eq!(parse_account_name("marea-admin"), None);
}
