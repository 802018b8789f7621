//! Uses the credentials of a pod on the services of a task.

use std::collections::BTreeMap;

use lapin::{Connection, ConnectionProperties, options::BasicGetOptions};
use object_store::{ObjectStoreExt as _, aws::AmazonS3Builder, path::Path};
use redis::{Client, RedisResult, Value, cmd};

/// Variables of a pod by name.
type Variables = BTreeMap<String, String>;

/// Returns what the pod can read among the queues, keys and files of the task with these variables.
pub async fn find_readable(pod: &Variables, task: &Variables) -> Vec<&'static str> {
    let attempts = [
        ("queue", can_read_queue(pod, task).await),
        ("key", can_read_key(pod, task).await),
        ("file", can_read_file(pod, task).await),
    ];
    attempts
        .into_iter()
        .filter(|(_, can_read)| *can_read)
        .map(|(what, _)| what)
        .collect()
}

async fn can_read_queue(pod: &Variables, task: &Variables) -> bool {
    let (server, _vhost) = pod["AMQP_URL"]
        .rsplit_once('/')
        .expect("a URL with a virtual host");
    let url = format!("{server}/{}", task["RABBITMQ_VHOST"]);
    let Ok(connection) = Connection::connect(&url, ConnectionProperties::default()).await else {
        return false;
    };
    let channel = connection
        .create_channel()
        .await
        .expect("the broker answers");
    channel
        .basic_get("work".into(), BasicGetOptions::default())
        .await
        .is_ok()
}

async fn can_read_key(pod: &Variables, task: &Variables) -> bool {
    let client = Client::open(pod["REDIS_URL"].as_str()).expect("a URL");
    let mut connection = client
        .get_multiplexed_async_connection()
        .await
        .expect("the login is valid");
    let key = format!("{}note", task["REDIS_PREFIX"]);
    let answer: RedisResult<Value> = cmd("GET").arg(key).query_async(&mut connection).await;
    // Redis checks the permission before it redirects the client to the node that has the key.
    !answer.is_err_and(|error| error.to_string().contains("permission"))
}

async fn can_read_file(pod: &Variables, task: &Variables) -> bool {
    let store = AmazonS3Builder::new()
        .with_endpoint(&pod["AWS_ENDPOINT_URL"])
        .with_region(&pod["AWS_REGION"])
        .with_access_key_id(&pod["AWS_ACCESS_KEY_ID"])
        .with_secret_access_key(&pod["AWS_SECRET_ACCESS_KEY"])
        .with_bucket_name(&task["STORAGE_BUCKET"])
        .with_allow_http(true);
    let file = Path::from(format!("{}result.png", task["STORAGE_PREFIX"]));
    store
        .build()
        .expect("valid settings")
        .get(&file)
        .await
        .is_ok()
}
