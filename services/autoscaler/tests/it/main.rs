//! Tests of the autoscaler: on the sandbox and on a real control plane, with a metric that the test sets.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod claims;
mod conflicts;
mod documentation;
mod gate;
mod leaders;
mod manual;
mod many_rules;
mod metric_server;
mod outages;
mod ownership;
mod planned_load;
mod pods;
mod queue_workers;
mod reports;
mod sources;
mod steps;
mod tenants;
mod world;

/// Runs each case on the sandbox and on the real control plane, each in its own namespace.
macro_rules! suite {
    ($($module:ident: $($case:ident)+;)+) => {
        mod sandboxed {
            $(mod $module { $(
                #[tokio::test(flavor = "multi_thread")]
                async fn $case() {
                    crate::$module::$case(crate::world::World::sandbox().await).await;
                }
            )+ })+
        }
        mod real {
            $(mod $module { $(
                #[tokio::test(flavor = "multi_thread")]
                #[ignore = "servers"]
                async fn $case() {
                    let Some(world) = crate::world::World::real().await else { return };
                    crate::$module::$case(world).await;
                }
            )+ })+
        }
    };
}

suite! {
    steps:
        a_rise_in_load_adds_replicas_and_is_explained
        a_decision_that_stays_the_same_is_explained
        a_stateful_set_is_scaled_like_a_deployment
        an_observing_rule_decides_but_never_writes
        a_rule_that_changes_to_observing_during_a_round_writes_nothing
        a_schedule_without_metrics_stops_and_starts_a_workload
        equal_queries_are_asked_once;
    outages:
        a_metrics_outage_at_full_load_changes_nothing
        scaling_continues_without_blob_storage;
    manual:
        zero_set_by_hand_stays_until_a_person_scales_up
        a_workload_that_starts_again_from_zero_follows_its_rule_at_once
        another_number_set_by_hand_stays_for_a_time
        a_number_set_by_hand_stays_for_a_time_after_the_rule_scaled_to_zero
        a_manifest_that_resets_the_replicas_is_corrected
        a_paused_rule_keeps_its_replicas_until_it_is_resumed
        a_number_set_right_before_the_rule_is_resumed_is_not_kept;
    conflicts:
        a_rule_next_to_a_horizontal_pod_autoscaler_is_refused_with_its_name
        a_rule_next_to_keda_is_refused_even_while_keda_is_paused
        a_scaled_object_is_named_instead_of_its_horizontal_pod_autoscaler
        only_a_cluster_with_keda_needs_the_right_to_list_scaled_objects
        a_rule_waits_until_other_autoscalers_are_known
        a_rule_is_refused_while_other_autoscalers_cannot_be_listed
        an_observing_rule_works_next_to_a_horizontal_pod_autoscaler;
    leaders:
        another_replica_takes_over_within_seconds
        a_pause_survives_a_change_of_leader
        a_waiting_time_survives_a_change_of_leader
        a_replica_that_does_not_scale_forwards_requests
        a_leader_that_wakes_up_never_sets_an_outdated_number
        a_write_of_a_killed_leader_arrives_too_late
        a_write_without_a_response_has_no_effect_after_the_next_decision;
    claims:
        a_workload_names_its_rule_until_that_only_observes
        a_workload_is_free_if_its_rule_was_deleted_while_no_autoscaler_ran
        a_deleted_rule_frees_its_workload_without_the_right_to_list_config_maps;
    pods:
        a_pod_known_to_be_busy_is_not_removed
        a_step_down_waits_while_all_pods_are_busy;
    queue_workers:
        workers_follow_their_queue_from_zero_and_back;
    tenants:
        a_tenant_scales_only_its_own_namespace
        a_forbidden_namespace_does_not_stop_the_rules_of_other_tenants
        a_rule_and_its_claim_stay_while_its_namespace_is_forbidden
        a_new_leader_knows_the_rules_of_a_forbidden_namespace
        a_tenants_source_cannot_reach_loopback
        a_broken_file_keeps_its_last_valid_rules_after_a_change_of_leader;
}
