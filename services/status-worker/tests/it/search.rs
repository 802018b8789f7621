use task_model::{Fact, TaskId, TaskKey};

use crate::harness::{Harness, fact, send, submitted};

/// Number of all tasks, and of those with `shop` in their name.
const TASKS: usize = 700;
const SHOPS: usize = 35;

fn fact_with_name(name: &str) -> Fact {
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    Fact {
        name: name.parse().expect("a label"),
        ..fact(&key, 1, submitted())
    }
}

#[tokio::test]
async fn a_search_returns_all_matching_tasks_in_pages() {
    let harness = Harness::new().await;
    let name = |i| {
        if usize::is_multiple_of(i, TASKS / SHOPS) {
            format!("eu-shop-{i}")
        } else {
            format!("blog-{i}")
        }
    };
    let facts = (0..TASKS)
        .map(|i| fact_with_name(&name(i)))
        .collect::<Vec<_>>();
    harness.add_facts(&facts).await;
    let (mut found, mut path) = (Vec::new(), "/status?name=Shop&limit=10".to_owned());
    loop {
        let (status, page) = send(harness.get(&path)).await;
        assert_eq!(status, 200, "{page}");
        let names = page["tasks"]
            .as_array()
            .expect("tasks")
            .iter()
            .map(|task| task["name"].as_str().expect("a name"));
        found.extend(names.map(str::to_owned));
        let Some(next) = page["next"].as_str() else {
            break;
        };
        path = format!("/status?name=Shop&limit=10&cursor={next}");
    }
    let newest_first = (0..TASKS)
        .rev()
        .map(name)
        .filter(|name| name.contains("shop"))
        .collect::<Vec<_>>();
    assert_eq!(found, newest_first);
    // The limit equals the number of matches, so this is the last page.
    let (_, page) = send(harness.get(&format!("/status?name=shop&limit={SHOPS}"))).await;
    assert_eq!(
        (
            page["tasks"].as_array().map(Vec::len),
            page["next"].is_null()
        ),
        (Some(SHOPS), true)
    );
    assert_eq!(
        send(harness.get(&format!("/status?name={}", "a".repeat(53))))
            .await
            .0,
        400
    );
}
