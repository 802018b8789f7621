//! Annotation that names the rule of a workload, so that `marea apply` leaves the number of replicas alone.

use testkit::until;

use crate::{
    gate::forbidding_client,
    world::{SOON, World},
};

/// Waits until the annotation names this rule, or is absent.
pub async fn await_claim(world: &World, expected: Option<&str>) {
    let reached = until("the annotation", SOON, || async {
        let annotations = world
            .deployments()
            .get("gateway")
            .await
            .unwrap()
            .metadata
            .annotations
            .unwrap_or_default();
        let rule = annotations.get("marea.dev/scaled-by").map(String::as_str);
        if rule == expected {
            Ok(())
        } else {
            Err(format!("{rule:?} instead of {expected:?}"))
        }
    });
    reached.await.unwrap();
}

pub async fn a_workload_names_its_rule_until_that_only_observes(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let _replica = world.start().await;
    await_claim(&world, Some("gateway")).await;
    world.scale_by_hand(0).await;
    world.await_rounds().await;
    await_claim(&world, Some("gateway")).await;
    world.write_rules(
        &world
            .rule("")
            .replace("name: gateway\n    workload", "name: other\n    workload"),
    );
    await_claim(&world, Some("other")).await;
    world.write_rules(&world.rule("mode: observe"));
    await_claim(&world, None).await;
}

pub async fn a_workload_is_free_if_its_rule_was_deleted_while_no_autoscaler_ran(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let first = world.start().await;
    await_claim(&world, Some("gateway")).await;
    first.finish().await;
    world.write_rules("[]");
    let _second = world.start().await;
    await_claim(&world, None).await;
}

pub async fn a_deleted_rule_frees_its_workload_without_the_right_to_list_config_maps(
    mut world: World,
) {
    world.scaling_namespaces.clear();
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let _replica = world
        .start_with(forbidding_client(&world.client, "/configmaps"))
        .await;
    await_claim(&world, Some("gateway")).await;
    world.write_rules("[]");
    await_claim(&world, None).await;
}
