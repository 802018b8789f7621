//! A contract for all stores, and tests that need a Redis Cluster: fail-overs and moving slots.

mod contract;
mod facts;
mod failover;
mod leases;
mod moving_slots;
mod proxy;
mod random;
mod restarts;
mod single_server;
mod store;

/// Makes a test of each function for each kind of store.
macro_rules! contract {
    ($($module:ident: $($name:ident),+ $(,)?;)+) => {
        contract!(@on embedded Embedded false $($module: $($name),+;)+);
        contract!(@on redis Redis true $($module: $($name),+;)+);
    };
    (@on $kind:ident $variant:ident $has_server:tt $($module:ident: $($name:ident),+;)+) => {
        mod $kind {
            $($(
                #[tokio::test(flavor = "multi_thread")]
                #[cfg_attr($has_server, ignore = "servers")]
                async fn $name() {
                    if let Some(store) = crate::store::Store::open(crate::store::Kind::$variant).await {
                        crate::$module::$name(store.states.clone()).await;
                    }
                }
            )+)+
        }
    };
}

contract! {
    contract:
        a_missing_task_has_no_status,
        facts_fold_to_a_status,
        another_tenant_does_not_see_a_task,
        adding_facts_again_changes_nothing,
        the_version_grows_with_every_change,
        the_latest_observation_of_progress_is_kept,
        a_repeated_fact_is_not_reported_as_new,
        facts_of_many_tasks_are_added_at_once,
        many_facts_of_one_task_are_added_at_once,
        a_change_ends_a_wait,
        a_wait_without_a_change_returns_the_status_in_the_end,
        a_change_ends_all_waits,
        the_newest_task_with_a_name_is_found,
        tasks_are_found_by_the_end_of_their_id,
        tasks_are_listed_newest_first_in_pages,
        a_task_is_listed_whichever_fact_arrives_first,
        tasks_are_listed_by_state,
        a_list_by_state_examines_a_limited_number_of_tasks,
        late_facts_do_not_revive_a_purged_task,
        removed_revisions_leave_the_status,
        a_removed_task_can_be_added_again;
    random:
        facts_in_any_order_from_concurrent_writers_give_the_same_status,
        a_recent_status_agrees_with_the_whole_one;
    leases:
        a_lease_has_one_holder,
        a_lease_expires_and_the_next_has_a_higher_epoch,
        a_renewed_lease_lasts,
        a_lost_lease_is_neither_renewed_nor_released,
        only_one_of_several_concurrent_callers_gets_a_lease;
}
