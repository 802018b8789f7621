use jiff::Timestamp;
use task_model::{Fact, FactBody, TaskId, status};

use super::*;

fn task() -> (TaskKey, Arc<TaskStatus>) {
    let fact = Fact {
        tenant: "local".parse().expect("a label"),
        task: TaskId::new(),
        name: "demo".parse().expect("a label"),
        revision: 1,
        time: Timestamp::UNIX_EPOCH,
        stamps: Default::default(),
        body: FactBody::ApplyStarted { objects: 1 },
    };
    (
        fact.key(),
        Arc::new(status::compute_status([&fact]).expect("a fact")),
    )
}

#[test]
fn a_value_read_before_a_change_is_not_cached() {
    let (cache, (key, status)) = (StatusCache::new(1 << 20), task());
    let ticket = cache.start_read(&key);
    cache.remove(&key);
    cache.insert_if_unchanged(&key, &status, ticket);
    assert!(cache.get(&key).is_none());
    cache.insert_if_unchanged(&key, &status, cache.start_read(&key));
    assert!(cache.get(&key).is_some());
}

#[test]
fn the_cache_stays_within_its_limit_and_keeps_values_in_use() {
    let cache = StatusCache::new(SHARD_COUNT * 20_000);
    let (hot, status) = task();
    cache.insert_if_unchanged(&hot, &status, cache.start_read(&hot));
    for _ in 0..5_000 {
        let (key, status) = task();
        cache.insert_if_unchanged(&key, &status, cache.start_read(&key));
        assert!(cache.get(&hot).is_some());
    }
    let count = |shard: &Shard<Arc<TaskStatus>>| shard.young.len() + shard.old.len();
    let kept: usize = cache.shards.iter().map(|shard| count(&shard.lock())).sum();
    assert!((100..=SHARD_COUNT * 20_000 / 300).contains(&kept), "{kept}");
}

#[test]
fn the_size_of_statuses_in_json_is_that_of_their_text() {
    let bound = SHARD_COUNT * 40_000;
    let cache = StatusCache::new(bound);
    for _ in 0..20_000 {
        let (key, status) = task();
        cache.insert_if_unchanged(&key, &StatusJson::encode(&status), cache.start_read(&key));
    }
    let text = |shard: &Shard<StatusJson>| -> usize {
        shard
            .young
            .values()
            .chain(shard.old.values())
            .map(|entry| entry.value.json.len())
            .sum()
    };
    let kept: usize = cache.shards.iter().map(|shard| text(&shard.lock())).sum();
    assert!((bound / 8..bound).contains(&kept), "{kept} of {bound}");
}
