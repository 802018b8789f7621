use std::collections::{BTreeMap, BTreeSet};

use task_model::{TaskId, TaskServer};

use crate::{Limits, TaskServers};

#[tokio::test]
async fn simulated_servers_provide_all_variables_and_answer_nothing() {
    let (services, task) = (TaskServers::simulated(), TaskId::new());
    let limits = Limits {
        max_queues: 100,
        max_queue_bytes: 1 << 30,
        uploads_of: None,
        outputs_of: None,
    };
    let provided = services
        .provide(
            task,
            &BTreeSet::from(TaskServer::ALL),
            1,
            &limits,
            &BTreeMap::new(),
        )
        .await
        .unwrap();
    assert_eq!(
        provided.variables["STORAGE_URL"],
        format!("s3://simulated/tasks/marea-{task}")
    );
    assert_eq!(provided.variables["REDIS_PREFIX"], format!("marea-{task}:"));
    assert_eq!(
        provided.variables["RABBITMQ_MANAGEMENT_URL"],
        "http://rabbitmq.invalid:15672"
    );
    assert_eq!(
        provided.variables["AWS_REQUEST_CHECKSUM_CALCULATION"],
        "when_required"
    );
    assert!(provided.warnings.is_empty(), "{provided:?}");
    assert!(services.open_result(task).await.unwrap().is_none());
    assert!(
        services
            .explain_simulation()
            .unwrap()
            .contains("--kube-context")
    );
    services.repair_redis_users().await.unwrap();
    services.remove(task).await.unwrap();
}
