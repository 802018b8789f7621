//! Limits that protect the autoscaler, its credentials and its neighbors. All servers belong to the tests.

use std::convert::Infallible;

use axum::{
    Router,
    body::{Body, Bytes},
    http::StatusCode,
    response::Redirect,
};
use futures::stream;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::{Api, PostParams};
use metric_sources::{Connections, SourceOwner};
use scaling::Measurement;
use serde_json::json;
use testkit::Folder;
use tokio::net::{TcpListener, TcpSocket};

use super::{
    find_error, measure,
    mock::{Mock, serve},
    open, open_as, open_with, query,
};

const PASSWORD: &str = "pa55word-of-the-reader";

fn rule_file(url: &str, settings: &str) -> String {
    format!("sources: {{source: {{type: http, url: '{url}'{settings}}}}}")
}

#[tokio::test]
async fn credentials_are_sent_but_never_appear_in_errors() {
    let folder = Folder::new("credentials");
    let file = folder.write("password", &format!("{PASSWORD}\n"));
    // A careless server that repeats what it received.
    let server = Mock::start(|_| {
        (
            StatusCode::UNAUTHORIZED,
            json!({"error": format!("`{PASSWORD}` is wrong")}),
        )
    })
    .await;
    let settings = format!(
        ", username: reader, password: {{file: '{}'}}",
        file.display()
    );
    let error = find_error(
        &open(&rule_file(&server.url, &settings)),
        query(&[("json_path", "$")]),
    )
    .await;
    assert!(
        error.ends_with("401 Unauthorized: `***` is wrong"),
        "{error}"
    );
    // `reader:pa55word-of-the-reader` in base64.
    assert_eq!(
        server.received()[0].header("authorization"),
        "Basic cmVhZGVyOnBhNTV3b3JkLW9mLXRoZS1yZWFkZXI="
    );
}

#[tokio::test]
async fn a_replaced_token_header_carries_the_token() {
    let folder = Folder::new("token");
    let file = folder.write("token", PASSWORD);
    let server = Mock::constant(json!(1)).await;
    for (settings, header, expected) in [
        ("", "authorization", format!("Bearer {PASSWORD}")),
        (
            ", token_header: X-Api-Key",
            "x-api-key",
            PASSWORD.to_owned(),
        ),
    ] {
        let settings = format!(", token: {{file: '{}'}}{settings}", file.display());
        let answer = measure(
            &open(&rule_file(&server.url, &settings)),
            query(&[("json_path", "$")]),
        )
        .await;
        assert_eq!(answer, Measurement::Value(1.0));
        assert_eq!(server.received().last().unwrap().header(header), expected);
    }
}

#[tokio::test]
async fn a_source_of_a_tenant_cannot_reach_loopback() {
    let server = Mock::constant(json!(1)).await;
    let port = server.url.rsplit(':').next().unwrap();
    let tenant = SourceOwner::Tenant {
        namespace: "shop".to_owned(),
    };
    for host in ["127.0.0.1", "localhost"] {
        let file = rule_file(&format!("http://{host}:{port}"), "");
        let error = find_error(&open_as(&file, &tenant, None), query(&[("json_path", "$")])).await;
        assert!(
            error.contains("is a loopback, link-local or metadata address"),
            "{error}"
        );
        assert_eq!(
            measure(&open(&file), query(&[("json_path", "$")])).await,
            Measurement::Value(1.0)
        );
    }
    assert_eq!(
        server.received().len(),
        2,
        "only the administrator's requests"
    );
}

#[tokio::test]
async fn a_source_of_a_tenant_reaches_the_rabbitmq_for_tasks_on_loopback_and_nothing_else_there() {
    let queues = json!([{"name": "work", "messages_ready": 3, "messages_unacknowledged": 0}]);
    let (broker, other) = (
        Mock::constant(queues.clone()).await,
        Mock::constant(queues).await,
    );
    let [own_port, other_port] =
        [&broker, &other].map(|server| server.url.rsplit(':').next().unwrap());
    let management =
        format!("http://admin:{PASSWORD}@localhost:{own_port}/?cacertfile=ca.crt").into();
    let connections = Connections::new(None, "marea").allow_task_rabbitmq(&management);
    let tenant = SourceOwner::Tenant {
        namespace: "shop".to_owned(),
    };
    let open = |address: &str| {
        let file = format!("sources: {{source: {{type: rabbitmq, url: 'http://{address}'}}}}");
        open_with(&file, &tenant, &connections)
    };
    let work = || query(&[("queue", "work")]);
    assert_eq!(
        measure(&open(&format!("localhost:{own_port}")), work()).await,
        Measurement::Value(3.0)
    );
    assert_eq!(
        broker.received()[0].header("authorization"),
        "",
        "tenants do not get the administrator's login"
    );
    for address in [
        format!("localhost:{other_port}"),
        format!("localhost:{own_port}/other"),
        format!("127.0.0.1:{own_port}"),
        format!("[::1]:{own_port}"),
    ] {
        let error = find_error(&open(&address), work()).await;
        assert!(
            error.contains("is a loopback, link-local or metadata address"),
            "{address}: {error}"
        );
    }
    let as_guest = format!(
        "sources: {{source: {{type: rabbitmq, url: 'http://localhost:{own_port}', username: guest}}}}"
    );
    let error = find_error(&open_with(&as_guest, &tenant, &connections), work()).await;
    assert!(error.contains("use the task's own user"), "{error}");
    assert_eq!((broker.received().len(), other.received().len()), (1, 0));
}

/// Returns the client of a simulated cluster with the Secret `shop/services`.
async fn create_secret(key: &str, value: &str) -> kube::Client {
    let client = sandbox::Sandbox::new(sandbox::Options::default()).client();
    let namespace = serde_json::from_value(json!({"metadata": {"name": "shop"}})).unwrap();
    Api::<Namespace>::all(client.clone())
        .create(&PostParams::default(), &namespace)
        .await
        .unwrap();
    let secret = json!({"metadata": {"name": "services"}, "stringData": {key: value}});
    let secrets: Api<Secret> = Api::namespaced(client.clone(), "shop");
    secrets
        .create(
            &PostParams::default(),
            &serde_json::from_value(secret).unwrap(),
        )
        .await
        .unwrap();
    client
}

#[tokio::test]
async fn a_url_from_a_secret_is_checked_like_any_other_and_never_shown() {
    // Repeats its address in the answer.
    let server = Mock::start(|request| {
        (
            StatusCode::NOT_FOUND,
            json!({"error": request.header("host")}),
        )
    })
    .await;
    let client = create_secret("URL", &server.url).await;
    let file = "sources: {source: {type: http, url: {secret: {namespace: shop, name: services, key: URL}}}}";
    let tenant = SourceOwner::Tenant {
        namespace: "shop".to_owned(),
    };
    let error = find_error(
        &open_as(file, &tenant, Some(client.clone())),
        query(&[("json_path", "$")]),
    )
    .await;
    let expected =
        "`***` is a loopback, link-local or metadata address, which sources of tenants may not use";
    assert_eq!((error.as_str(), server.received().len()), (expected, 0));
    let administrator = open_as(file, &SourceOwner::Administrator, Some(client));
    assert_eq!(
        find_error(&administrator, query(&[("json_path", "$")])).await,
        "*** answered: 404 Not Found: ***"
    );
}

#[tokio::test]
async fn a_source_of_a_tenant_cannot_name_another_host() {
    let server = Mock::constant(json!(1)).await;
    let folder = Folder::new("host");
    let token = folder.write("token", "internal.example");
    let tenant = SourceOwner::Tenant {
        namespace: "shop".to_owned(),
    };
    let by_token = format!(
        ", token: {{file: '{}'}}, token_header: host",
        token.display()
    );
    for settings in [", headers: {Host: internal.example}", by_token.as_str()] {
        let file = rule_file(&server.url, settings);
        let error = find_error(&open_as(&file, &tenant, None), query(&[("json_path", "$")])).await;
        assert_eq!(error, "`headers`: sources of tenants cannot set `Host`");
        assert_eq!(
            measure(&open(&file), query(&[("json_path", "$")])).await,
            Measurement::Value(1.0)
        );
    }
}

#[tokio::test]
async fn redirects_are_reported_and_not_followed() {
    let destination = Mock::constant(json!(1)).await;
    let target = destination.url.clone();
    let url =
        serve(Router::new().fallback(move || async move { Redirect::temporary(&target) })).await;
    let error = find_error(&open(&rule_file(&url, "")), query(&[("json_path", "$")])).await;
    assert!(error.contains("redirects are not followed"), "{error}");
    assert!(destination.received().is_empty());
}

#[tokio::test]
async fn an_answer_without_end_is_refused() {
    let spaces = Ok::<_, Infallible>(Bytes::from(vec![b' '; 64 * 1024]));
    let url =
        serve(Router::new().fallback(async move || Body::from_stream(stream::repeat(spaces))))
            .await;
    let error = find_error(&open(&rule_file(&url, "")), query(&[("json_path", "$")])).await;
    assert_eq!(
        error,
        "the answer is larger than 4 MiB; choose a query with fewer values"
    );
}

#[tokio::test]
async fn an_unreachable_and_a_silent_source_are_named() {
    // Bound, but not listening.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = socket.local_addr().unwrap();
    let error = find_error(
        &open(&rule_file(&format!("http://{address}"), "")),
        query(&[("json_path", "$")]),
    )
    .await;
    assert!(
        error.starts_with(&format!("{address} cannot be reached: ")),
        "{error}"
    );
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let file = rule_file(
        &format!("http://{}", silent.local_addr().unwrap()),
        ", timeout: 1s",
    );
    assert_eq!(
        find_error(&open(&file), query(&[("json_path", "$")])).await,
        "no answer within 1 s"
    );
}

#[tokio::test]
async fn a_source_that_does_not_exist_is_an_error() {
    assert_eq!(
        find_error(&open("sources: {}"), query(&[])).await,
        "the source `source` does not exist"
    );
}
