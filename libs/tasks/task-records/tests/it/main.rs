//! Contract tests, which run on every store.

mod claims_contract;
mod plain_records;
mod readiness;
mod records_contract;
mod scaling_contract;
mod sweep_contract;

testkit_blobs::contract! {
    claims_contract:
        a_name_has_one_holder,
        a_name_can_only_be_taken_over_from_its_last_holder,
        one_of_many_concurrent_claims_gets_the_name,
        an_idempotency_key_identifies_its_request,
        an_expired_idempotency_key_is_free_for_one_of_many_requests,
        a_namespace_has_one_tenant,
        a_claim_without_a_tenants_record_can_be_taken_over,
        one_of_many_concurrent_claims_gets_the_namespace,
        the_only_key_of_a_storage_stays_with_its_first_tenant;
    plain_records:
        plain_secrets_are_encrypted_wherever_the_first_attempt_stops,
        nothing_secret_is_stored_without_a_key;
    records_contract:
        a_command_number_is_used_once,
        creating_the_same_command_again_succeeds,
        the_highest_revision_is_that_of_the_last_command,
        the_first_outcome_wins,
        the_first_rendering_wins,
        notes_are_overwritten,
        the_error_about_a_corrupt_record_quotes_no_value,
        an_invalid_record_does_not_hide_the_others,
        tasks_and_tenants_are_listed_in_pages,
        concurrent_starts_get_the_same_installation_id,
        access_records_can_be_stored_and_deleted,
        a_token_id_cannot_be_a_path;
    scaling_contract:
        a_process_that_lost_the_leadership_cannot_store_a_state,
        only_the_last_states_are_kept,
        recordings_are_listed_from_the_oldest;
    sweep_contract:
        a_task_that_was_never_processed_is_deleted_after_seven_days,
        a_task_that_runs_for_weeks_is_kept,
        commands_whose_messages_are_lost_are_reported,
        a_deletion_that_stopped_is_reported_until_it_ends,
        a_last_command_that_was_never_processed_is_deleted,
        an_invalid_command_does_not_stop_the_sweep,
        a_waiting_deletion_is_kept,
        idempotency_keys_are_deleted_after_a_day,
        a_name_without_a_task_is_released;
}
