use task_model::{
    TaskId, TaskName,
    fact::{CommandKind, FactStamps},
};
use tokio::time::advance;

use super::*;

fn submit_task(commands: &NewCommands) -> Fact {
    let task = TaskId::new();
    let time = Timestamp::now();
    let body = FactBody::Submitted {
        command: CommandKind::Apply,
        files: 1,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let stamps = FactStamps {
        published: Some(time),
        stored: None,
    };
    let tenant = "shop".parse().expect("a label");

    let fact = Fact {
        tenant,
        task,
        name: TaskName::generated(task),
        revision: 1,
        time,
        stamps,
        body,
    };
    commands.note_fact(&fact);
    fact
}

fn start_task(commands: &NewCommands, submitted: Fact) {
    commands.note_fact(&Fact {
        body: FactBody::ApplyStarted { objects: 1 },
        ..submitted
    });
}

fn list_overdue(commands: &NewCommands) -> Vec<TaskKey> {
    commands
        .take_overdue()
        .into_iter()
        .map(|(key, _)| key)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn only_the_lost_command_of_a_slow_burst_is_reported() {
    let commands = NewCommands::default();
    let lost = submit_task(&commands);
    let burst: Vec<_> = (0..30).map(|_| submit_task(&commands)).collect();

    for submitted in burst {
        advance(CHECK_PAUSE).await;
        assert_eq!(list_overdue(&commands), []);
        start_task(&commands, submitted);
    }

    advance(MAX_WAIT).await;
    assert_eq!(list_overdue(&commands), [lost.key()]);
}

#[tokio::test(start_paused = true)]
async fn a_lost_command_is_found_although_the_services_are_never_idle() {
    let commands = NewCommands::default();
    let lost = submit_task(&commands);

    let mut found = vec![];
    for _ in 0..50 {
        advance(CHECK_PAUSE).await;
        start_task(&commands, submit_task(&commands));
        found.extend(list_overdue(&commands));
    }

    assert_eq!(found, [lost.key()]);
}
