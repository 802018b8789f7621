//! Behaviour of hosted servers that the local ones lack: keys that work late, and a limit of virtual hosts.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, Method, StatusCode},
};
use task_model::{TaskId, TaskServer};
use task_services::{Error, RabbitMqSettings, Settings, StorageSettings, TaskServers};
use tokio::{net::TcpListener, sync::Mutex};

use crate::world::{LIMITS, connect, provide};

/// IAM and S3 in one server.
#[derive(Default)]
struct SlowCloud {
    created_keys: usize,
    /// Whether each further request with a task's key succeeds, last one first. When the list is empty, all do.
    answers: Vec<bool>,
    stored: Option<String>,
}

type SharedCloud = Arc<Mutex<SlowCloud>>;

async fn respond(
    State(cloud): State<SharedCloud>,
    method: Method,
    headers: HeaderMap,
    body: String,
) -> (StatusCode, String) {
    let mut cloud = cloud.lock().await;
    if headers["authorization"]
        .to_str()
        .unwrap()
        .contains("Credential=TASK")
    {
        if cloud.answers.pop() == Some(false) {
            return (
                StatusCode::FORBIDDEN,
                "<Error><Code>InvalidAccessKeyId</Code></Error>".to_owned(),
            );
        }
        return (StatusCode::OK, "<ListBucketResult/>".to_owned());
    }

    let mut answer = String::new();
    match method {
        Method::PUT => cloud.stored = Some(body),
        Method::DELETE => cloud.stored = None,
        Method::GET => answer = cloud.stored.clone().unwrap_or_default(),
        _ if body.starts_with("Action=CreateAccessKey") => {
            cloud.created_keys += 1;
            answer = format!(
                "<R><CreateAccessKeyResult><AccessKey><AccessKeyId>TASK{}</AccessKeyId>\
                 <SecretAccessKey>hunter2</SecretAccessKey></AccessKey></CreateAccessKeyResult></R>",
                cloud.created_keys
            );
        }
        _ if body.starts_with("Action=ListAccessKeys") => {
            let members = match cloud.created_keys {
                0 => String::new(),
                last => format!("<member><AccessKeyId>TASK{last}</AccessKeyId></member>"),
            };
            answer = format!(
                "<R><ListAccessKeysResult><AccessKeyMetadata>{members}</AccessKeyMetadata></ListAccessKeysResult></R>"
            );
        }
        _ => {}
    }
    (StatusCode::OK, answer)
}

async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

fn connect_storage(url: &str) -> TaskServers {
    let options = [
        ("aws_endpoint", url),
        ("aws_access_key_id", "MAREA"),
        ("aws_secret_access_key", "x"),
    ];
    let storage = StorageSettings {
        url: "s3://tasks".to_owned(),
        options: options
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into(),
        iam: Some(url.to_owned()),
        ..StorageSettings::default()
    };
    connect(Settings {
        storage: Some(storage),
        ..Settings::default()
    })
}

#[tokio::test]
async fn a_task_gets_its_new_key_only_when_it_works_even_if_that_takes_several_attempts() {
    let cloud = SharedCloud::default();
    cloud.lock().await.answers = vec![false; 1_000];
    let url = serve(Router::new().fallback(respond).with_state(cloud.clone())).await;
    let (task, needs, known) = (
        TaskId::new(),
        BTreeSet::from([TaskServer::Storage]),
        BTreeMap::new(),
    );

    let first_replica = connect_storage(&url);
    let error = first_replica
        .provide(task, &needs, 1, &LIMITS, &known)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("does not work yet"), "{error}");
    assert!(
        !cloud
            .lock()
            .await
            .stored
            .as_ref()
            .unwrap()
            .contains("hunter2")
    );

    // One server of the cloud knows the key before the others.
    cloud.lock().await.answers = vec![false, true, false];
    let access = provide(&connect_storage(&url), task, TaskServer::Storage, 1, &known).await;
    assert_eq!(access.variables["AWS_ACCESS_KEY_ID"], "TASK1");
    assert_eq!(access.variables["AWS_SECRET_ACCESS_KEY"], "hunter2");
    let cloud = cloud.lock().await;
    assert_eq!(
        (cloud.created_keys, cloud.answers.len(), &cloud.stored),
        (1, 0, &None)
    );
}

#[tokio::test]
async fn a_broker_at_its_limit_of_virtual_hosts_is_reported_with_the_remedy() {
    let refusal = r#"{"error":"bad_request","reason":"cannot create vhost 'a': vhost limit of 10 is reached"}"#;
    let management =
        serve(Router::new().fallback(async move || (StatusCode::BAD_REQUEST, refusal))).await;
    let rabbitmq = RabbitMqSettings {
        address: "amqp://rabbitmq.invalid".to_owned(),
        management,
    };
    let servers = connect(Settings {
        rabbitmq: Some(rabbitmq),
        ..Settings::default()
    });

    let needs = BTreeSet::from([TaskServer::Rabbitmq]);
    let error = servers
        .provide(TaskId::new(), &needs, 1, &LIMITS, &BTreeMap::new())
        .await
        .unwrap_err();
    assert!(matches!(error, Error::TooManyVhosts(_)), "{error}");
    assert!(
        ["limit of 10", "delete tasks", "vhost_max"]
            .iter()
            .all(|part| error.to_string().contains(part))
    );
}
