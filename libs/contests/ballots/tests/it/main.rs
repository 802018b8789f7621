//! Contract tests for every store, and outages that only a real server can have.

mod batches;
mod contract;
mod expiry;
mod failover;
mod id_model;
mod ledger_contract;
mod log_contract;
mod migration;
mod outage;
mod searches;
mod sharding;
mod spelling;
mod store;
mod stored_names;

/// Runs each function on every kind of store, with the function's name as the name of the store.
macro_rules! contract {
    ($($module:ident: $($name:ident),+ $(,)?;)+) => {
        contract!(@on embedded Embedded false $($module: $($name),+;)+);
        contract!(@on mongo Mongo true $($module: $($name),+;)+);
    };
    (@on $kind:ident $variant:ident $has_server:tt $($module:ident: $($name:ident),+;)+) => {
        mod $kind {
            $($(
                #[tokio::test(flavor = "multi_thread")]
                #[cfg_attr($has_server, ignore = "servers")]
                async fn $name() {
                    if let Some(store) = crate::store::Store::open(crate::store::Kind::$variant, stringify!($name)).await {
                        crate::$module::$name(store.log.clone()).await;
                    }
                }
            )+)+
        }
    };
}

contract! {
    contract:
        the_first_ballot_with_an_id_counts,
        the_same_id_twice_in_a_batch_counts_once,
        duplicates_in_a_large_batch_do_not_count,
        an_id_with_different_content_conflicts,
        an_id_belongs_to_its_tenant_and_contest,
        a_generated_id_equals_the_same_id_sent_as_text,
        a_redelivered_batch_keeps_its_verdicts,
        a_batch_inserted_concurrently_counts_once,
        invalid_ballots_are_not_logged,
        as_many_ballots_per_voter_count_as_the_contest_allows,
        concurrent_ballots_do_not_exceed_a_voters_limit,
        concurrent_inserts_in_different_orders_agree_on_the_verdicts,
        a_voters_limit_restarts_in_the_next_period,
        keys_of_a_tally_are_registered_once_in_order,
        keys_registered_concurrently_get_one_number_each,
        many_batches_are_inserted_in_one_call,
        phones_that_ask_together_each_get_their_own_verdict;
    id_model:
        every_kind_of_id_counts_once_through_repeats_late_batches_and_expiry,
        a_late_ballot_is_found_and_uses_up_neither_its_id_nor_a_place,
        more_similar_ids_than_a_bucket_holds_count_once_among_concurrent_batches;
    ledger_contract:
        the_first_entry_of_a_batch_is_final,
        entries_are_sorted_by_batch,
        a_deletion_that_runs_out_of_time_is_continued,
        many_entries_are_read_completely,
        the_numbers_of_entries_are_listed_with_their_gaps,
        a_generation_advances_once,
        a_seal_replaces_only_the_expected_one_and_is_deleted_with_its_round,
        ledger_sums_match_the_entries,
        ledger_sums_show_gaps,
        ledger_sums_include_later_entries;
    log_contract:
        a_ballot_is_found_by_its_id_for_every_tenant,
        pages_of_the_log_are_sorted_newest_first,
        a_cursor_does_not_reveal_tenants,
        a_damaged_cursor_is_refused,
        the_log_is_filtered_by_fields_voter_id_and_time,
        ballots_above_the_limit_can_be_filtered;
    expiry:
        ids_of_expired_ballots_can_be_used_again;
    spelling:
        all_spellings_of_a_voter_share_one_limit,
        concurrent_ballots_in_two_spellings_do_not_exceed_the_limit,
        a_search_finds_every_spelling;
}
