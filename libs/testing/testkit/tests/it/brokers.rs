use std::time::Duration;

use testkit::RabbitMq;

#[tokio::test]
#[ignore = "servers"]
async fn a_new_vhost_is_empty_and_has_a_url() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("empty").await;
    assert!(url.ends_with("/empty"), "{url}");
    assert_eq!(broker.depths(0, "empty").await.unwrap(), []);
}

#[tokio::test]
#[ignore = "long"]
async fn a_cluster_recovers_after_two_of_three_nodes_were_killed() {
    let Some(broker) = RabbitMq::start(3).await else {
        return;
    };
    broker.kill(1);
    broker.kill(2);
    broker.restart(1);
    broker.restart(2);
    broker.recover().await;
    broker.create_vhost("after").await;
    testkit::until(
        "the vhost at the third node",
        Duration::from_secs(60),
        || broker.depths(2, "after"),
    )
    .await
    .unwrap();
}
