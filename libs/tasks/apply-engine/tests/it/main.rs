//! Tests of the engine, on the sandbox and on the real API server.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod connect;
mod deletion;
mod dependencies;
mod extra_kinds;
mod faults;
mod harness;
mod hooks;
mod ignored_fields;
mod jobs;
mod logs;
mod ownership;
mod plans;
mod prune;
mod releases;
mod rights;
mod schedules;
mod secrets;
mod services;
mod stuck_pods;
mod tasks;
mod unions;
mod watch;
mod workloads;

/// Cases that the sandbox does not support.
mod real_only {
    macro_rules! cases {
        ($($module:ident: $($case:ident)+;)+) => {
            $(mod $module { $(
                #[tokio::test]
                #[ignore = "servers"]
                async fn $case() {
                    let Some(harness) = crate::harness::Harness::real().await else { return };
                    crate::$module::$case(harness).await;
                }
            )+ })+
        };
    }
    cases! {
        extra_kinds:
            the_health_of_a_custom_resource_follows_its_conditions
            the_cluster_checks_a_custom_resource_before_anything_is_written;
        workloads:
            a_workload_that_keda_scales_keeps_its_replicas
            a_scaled_object_sets_replicas_until_it_is_pruned
            pods_that_admission_or_a_quota_refuses_are_reported
            a_stateful_set_and_a_job_without_pods_report_why;
    }
}

/// Runs each case on both backends, in its own namespace and as its own task.
macro_rules! suite {
    ($($module:ident: $($case:ident)+;)+) => {
        mod sandboxed {
            $(mod $module { $(
                #[tokio::test]
                async fn $case() {
                    crate::$module::$case(crate::harness::Harness::sandbox().await).await;
                }
            )+ })+
        }
        mod real {
            $(mod $module { $(
                #[tokio::test]
                #[ignore = "servers"]
                async fn $case() {
                    let Some(harness) = crate::harness::Harness::real().await else { return };
                    crate::$module::$case(harness).await;
                }
            )+ })+
        }
    };
}

suite! {
    tasks:
        a_first_apply_reads_and_writes_each_object_once
        services_without_pods_are_named_after_one_more_read
        a_first_revision_without_jobs_needs_no_records
        writes_of_the_first_revision_are_detected_in_the_second
        objects_that_only_have_to_be_accepted_are_healthy_immediately
        applying_again_changes_nothing
        an_object_that_a_stale_writer_changed_is_applied_again
        a_missing_object_is_reported_and_applied_again
        a_missing_namespace_is_reported_by_name
        a_missing_namespace_is_created_if_allowed;
    releases:
        changed_settings_replace_only_the_pods_that_read_them
        a_dropped_setting_replaces_its_optional_readers_and_stays_for_the_others
        a_pod_is_planned_together_with_its_new_account
        an_edit_is_named_shown_in_the_plan_and_taken_back
        a_take_over_does_not_run_the_job_of_another_tool_again
        only_permitted_objects_of_other_tools_are_shown_and_taken;
    ownership:
        a_foreign_object_is_refused_before_anything_is_written
        an_object_of_another_task_is_refused_with_the_tasks_name
        a_conflict_names_the_manager_and_the_field
        a_conflict_with_our_own_manager_is_forced
        unknown_fields_are_refused
        immutable_fields_are_refused_by_name;
    workloads:
        a_deployment_becomes_healthy
        a_deployment_without_pods_reports_why
        an_image_that_cannot_be_pulled_is_reported
        many_unhealthy_objects_are_explained_with_one_list_of_pods_and_events
        live_replicas_are_sent_while_only_this_task_owns_them
        an_autoscaler_sets_replicas_until_it_is_deleted
        the_manifest_overrides_replicas_that_a_person_set
        a_workload_with_a_scaling_rule_keeps_its_replicas
        no_pods_are_removed_while_an_autoscaler_is_active
        a_pause_by_hand_keeps_a_revision_waiting_until_it_ends
        a_paused_deployment_is_healthy_with_a_warning_and_delays_prune
        a_missed_deadline_of_an_earlier_rollout_does_not_count;
    unions:
        a_deployment_switches_to_recreate_and_back
        a_stateful_set_switches_to_on_delete_and_back
        a_volume_without_a_source_gets_one
        a_probe_changes_its_handler
        a_variable_changes_its_source
        a_service_changes_its_type
        rules_added_to_a_network_policy_take_effect
        fields_of_other_managers_are_not_cleared;
    stuck_pods:
        a_stateful_set_with_a_bad_template_is_corrected_and_reverted
        a_pod_that_was_replaced_in_the_meantime_stays;
    hooks:
        a_hook_runs_once_for_each_command_with_files
        a_deadline_that_an_unchanged_deployment_missed_earlier_does_not_fail_a_command;
    ignored_fields:
        ignored_edits_are_no_drift_and_no_write_resets_them
        the_fields_of_an_ignored_manager_outlast_a_take_over;
    jobs:
        a_finished_job_is_not_run_again
        a_finished_job_can_still_be_marked_as_kept
        a_finished_job_that_is_gone_is_not_run_again
        a_job_that_was_deleted_while_it_ran_fails
        an_explanation_reports_a_deleted_job_without_a_write
        a_job_that_was_deleted_while_another_revision_was_applied_fails
        a_job_that_its_ttl_deleted_immediately_keeps_its_result
        a_job_with_an_unknown_end_fails_and_is_not_run_again
        a_changed_job_that_finished_is_replaced
        a_changed_job_that_may_never_end_is_refused_unless_it_may_be_replaced
        a_revert_does_not_run_a_finished_job_again
        a_job_that_may_have_run_before_a_crash_is_not_run_again
        a_job_whose_events_show_its_end_is_not_run_again
        a_job_that_was_not_created_because_of_a_crash_is_created
        a_job_that_was_not_created_because_of_an_earlier_tier_is_created
        a_job_that_was_not_created_because_of_a_missing_namespace_is_created
        a_job_that_was_created_before_a_crash_is_not_run_again_after_a_failed_apply
        a_new_job_is_refused_before_any_write_if_there_is_no_room_to_record_it
        a_job_with_a_ttl_costs_one_more_read;
    prune:
        objects_that_a_revision_no_longer_has_are_deleted
        a_job_that_was_deleted_after_its_end_still_counts
        volumes_and_kept_objects_stay
        hooks_that_are_left_out_stay_until_the_task_is_deleted
        stored_revisions_keep_objects_with_the_policies_of_helm_and_argo_cd
        objects_that_old_pods_of_a_stateful_set_read_stay_until_these_are_replaced;
    deletion:
        all_objects_are_deleted_and_the_parent_last
        kept_objects_and_claims_are_listed
        an_object_that_was_annotated_in_the_cluster_outlives_its_task
        claims_that_another_task_uses_are_not_listed
        a_blocking_finalizer_is_reported
        objects_written_after_the_task_was_deleted_are_collected;
    secrets:
        no_message_contains_a_secret_value
        a_key_that_is_no_longer_applied_is_removed
        keys_that_an_older_marea_left_are_removed;
    services:
        pods_get_credentials_in_a_secret_that_is_deleted_with_the_task
        new_credentials_restart_deployments_but_not_jobs
        a_deleted_secret_is_noticed_and_written_again;
    dependencies:
        an_object_waits_until_the_others_are_complete
        objects_whose_dependencies_are_ready_are_written_by_the_same_apply
        the_old_version_of_a_changed_object_stays_while_the_new_one_waits;
    extra_kinds:
        kinds_that_reach_beyond_the_tenant_are_refused
        extra_kinds_need_a_namespace_that_enforces_pod_security;
    plans:
        a_plan_writes_nothing_and_lists_changed_fields;
    watch:
        a_change_of_health_reports_the_task;
}
