//! Plans, which are dry runs.

use task_model::{Options, api::ChangeKind};

use crate::harness::{Harness, config_map, deployment, service};

pub async fn a_plan_writes_nothing_and_lists_changed_fields(harness: Harness) {
    let before = harness.rendered([
        config_map("a", "1"),
        config_map("same", "1"),
        service("gone"),
        deployment("web", Some(1)),
    ]);
    harness.session().apply(&before).await.unwrap();
    let parent = format!("configmaps/{}", harness.task.manager());
    let remembered = harness.get("/api/v1", &parent).await;
    let after = harness.rendered([
        config_map("a", "2"),
        config_map("same", "1"),
        config_map("new", "1"),
        deployment("web", Some(1)),
    ]);
    let plan = harness
        .session()
        .plan(&after, &[before], &Options::default())
        .await
        .unwrap();
    let kinds: Vec<_> = plan
        .changes
        .iter()
        .map(|c| (c.object.name.as_str(), c.change))
        .collect();
    let wanted = [
        ("a", ChangeKind::Update),
        ("same", ChangeKind::Unchanged),
        ("new", ChangeKind::Create),
        ("web", ChangeKind::Unchanged),
        ("gone", ChangeKind::Delete),
    ];
    assert_eq!(kinds, wanted, "{plan:#?}");
    let change = &plan.changes[0].fields[0];
    assert_eq!(
        (
            change.field.as_str(),
            change.from.clone(),
            change.to.clone()
        ),
        ("data.key", Some("1".into()), Some("2".into()))
    );
    assert_eq!(
        harness.get("/api/v1", "configmaps/a").await.unwrap()["data"]["key"],
        "1"
    );
    assert!(harness.get("/api/v1", "configmaps/new").await.is_none());
    assert!(harness.get("/api/v1", "services/gone").await.is_some());
    assert_eq!(harness.get("/api/v1", &parent).await, remembered);
}
