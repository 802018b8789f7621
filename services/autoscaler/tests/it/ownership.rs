//! Rules of the administrator that scale the workload of a tenant.

use reqwest::Method;
use task_model::{Tenant, access::Scope};

use crate::{tenants::create_rules, world::World};

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_pauses_its_own_rules_and_only_sees_those_of_the_administrator() {
    let world = World::sandbox().await;
    world.deploy(2).await;
    world.write_rules(&world.rule(""));
    let own = world
        .rule("mode: observe")
        .replace("- name: gateway", "- name: trial");
    create_rules(&world, "own", format!("rules: {own}\n")).await;
    let namespaces = vec![world.namespace.clone()];
    let tenant = Tenant {
        name: "shop".parse().unwrap(),
        namespaces,
        every_namespace: false,
        ..Tenant::local()
    };
    let (token, secret) = bootstrap::issue_token(
        tenant.name.clone(),
        [Scope::Read, Scope::Write],
        None,
        String::new(),
    );
    world
        .context
        .records
        .access()
        .put_tenant(&tenant)
        .await
        .unwrap();
    world
        .context
        .records
        .access()
        .put_token(&token)
        .await
        .unwrap();
    let replica = world.start().await;
    replica
        .await_json("/scaling", "both rules", |all| all["rules"][1].is_object())
        .await;
    assert_eq!(
        replica.send(Method::POST, "/scaling/gateway/pause").await.0,
        200
    );
    for (method, path, expected) in [
        (Method::GET, "gateway", 200),
        (Method::POST, "gateway/pause?down_only=true", 403),
        (Method::POST, "gateway/resume", 403),
        (Method::POST, "trial/pause", 200),
        (Method::POST, "trial/resume", 200),
    ] {
        let request = testkit::http().request(method, format!("{}/scaling/{path}", replica.url));
        assert_eq!(
            request
                .bearer_auth(secret.expose())
                .send()
                .await
                .unwrap()
                .status()
                .as_u16(),
            expected,
            "{path}"
        );
    }
    let (_, rule) = replica.send(Method::GET, "/scaling/gateway").await;
    assert_eq!(rule["pause"]["down_only"], false, "{rule}");
}
