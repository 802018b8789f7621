//! Tenants see only their own services, and nobody sees environment variables.

use reqwest::Method;
use serde_json::json;

use crate::world::{SOON, World, read_json};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn workloads_and_reports_of_other_tenants_are_hidden() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    world.deploy(0, "1").await;
    let replica = world.start().await;
    replica
        .await_json("/versions", "the service", |board| {
            board["services"][0]["name"] == "checkout"
        })
        .await;
    replica
        .report(&json!({"service": "payments", "environment": "pro", "version": "1"}))
        .await;
    let (status, board) =
        read_json(replica.request_as(&world.other, Method::GET, "/versions")).await;
    assert_eq!((status, &board["services"]), (200, &json!([])));
    for path in [
        "/versions/checkout",
        "/versions/payments/history",
        "/versions/payments/badge.svg?environment=pro",
    ] {
        assert_eq!(
            read_json(replica.request_as(&world.other, Method::GET, path))
                .await
                .0,
            404,
            "{path}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn environment_variables_never_appear() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    world.deploy(0, "1").await;
    let replica = world.start().await;
    replica
        .await_json("/versions/checkout/history", "the deployment", |all| {
            all[0]["version"] == "1"
        })
        .await;
    for path in [
        "/versions",
        "/versions?format=csv",
        "/versions/checkout",
        "/versions/checkout/history",
        "/metrics",
    ] {
        let response = replica.request(Method::GET, path).send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        let text = response.text().await.unwrap();
        assert!(
            !text.contains("PASSWORD") && !text.contains("hidden-value"),
            "{path}: {text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_public_badges_need_no_token() {
    let world = World::new().await;
    let replica = world.start().await;
    replica
        .report(&json!({"service": "checkout", "environment": "pro", "version": "1.4.2"}))
        .await;
    let read = async |tenant: &str| {
        let url = format!(
            "{}/versions/checkout/badge.svg?environment=pro&tenant={tenant}",
            replica.url
        );
        let response = testkit::http().get(url).send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    };
    let (status, svg) = read("shop").await;
    assert!(
        status == 200 && svg.contains("checkout pro: 1.4.2"),
        "{svg}"
    );
    assert_eq!(read("other").await.0, 401);
    // Without an environment, it is the last one that has the service.
    replica
        .report(&json!({"service": "checkout", "environment": "dev", "version": "1.4.3"}))
        .await;
    let badge = replica
        .request(Method::GET, "/versions/checkout/badge.svg")
        .send()
        .await
        .unwrap();
    let svg = badge.text().await.unwrap();
    assert!(svg.contains("checkout pro: 1.4.2"), "{svg}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_ends_when_its_token_is_revoked() {
    let world = World::new().await;
    let replica = world.start().await;
    let request = replica
        .request(Method::GET, "/versions")
        .header("accept", "text/event-stream");
    let mut stream = request.send().await.unwrap();
    assert!(
        stream.chunk().await.unwrap().is_some(),
        "the stream begins with the board"
    );
    world.revoke_shop_token().await;
    // After a change, the stream checks its token at once.
    let report = json!({"service": "payments", "environment": "pro", "version": "1"});
    let (status, body) = read_json(
        replica
            .request_as(&world.other, Method::POST, "/versions")
            .json(&report),
    )
    .await;
    assert_eq!(status, 201, "{body}");
    let ended = async { while stream.chunk().await.unwrap().is_some() {} };
    testkit::await_within("the end of the stream", SOON, ended).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_tenant_does_not_see_the_services_of_an_earlier_one() {
    let world = World::new().await;
    let replica = world.start().await;
    replica
        .report(&json!({"service": "checkout", "environment": "pro", "version": "1"}))
        .await;
    // The service must know the tenant before it can notice the deletion.
    replica
        .await_json("/versions", "the report", |board| {
            board["services"][0]["name"] == "checkout"
        })
        .await;
    let token = world.replace_shop().await;
    let (status, board) = read_json(replica.request_as(&token, Method::GET, "/versions")).await;
    assert_eq!((status, &board["services"]), (200, &json!([])));
    assert_eq!(
        read_json(replica.request_as(&token, Method::GET, "/versions/checkout/history"))
            .await
            .0,
        404
    );
}
