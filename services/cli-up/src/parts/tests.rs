use std::collections::BTreeMap;

use messaging::{Message, Route, topology::YAML_MANAGER};
use testkit::RabbitMq;

use super::*;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn messages_in_the_data_folder_move_to_a_broker_at_the_start() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    let data = Database::open_temporary().expect("a database");
    let embedded = open_bus(&Platform::default(), &data).await.expect("tables");
    let (id, kind) = ("waiting".to_owned(), "dev.marea.test.v1".to_owned());
    let message = Message {
        id,
        kind,
        body: "{}".into(),
        headers: BTreeMap::new(),
    };
    embedded
        .publish(&Route::Queue(&YAML_MANAGER), message)
        .await
        .expect("stored");
    drop(embedded);
    let amqp = broker.create_vhost("marea-moved-messages").await.into();
    let bus = open_bus(
        &Platform {
            amqp,
            ..Platform::default()
        },
        &data,
    )
    .await
    .expect("a broker");
    assert_eq!(
        bus.queue_depth(YAML_MANAGER.name)
            .await
            .expect("an answer")
            .ready,
        1
    );
}
