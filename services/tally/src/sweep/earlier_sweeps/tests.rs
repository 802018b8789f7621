use jiff::SignedDuration;

use super::*;

fn batches(of: &[(u16, u64)]) -> BTreeMap<u16, u64> {
    of.iter().copied().collect()
}

#[test]
fn slots_are_compared_at_first_and_after_one_lost_batches() {
    let mut sweeps = ContestSweeps::default();
    assert!(
        sweeps.must_compare(batches(&[(0, 5), (1, 7)])),
        "nothing is known yet"
    );
    sweeps.last_compared = Some(Instant::now());
    assert!(!sweeps.must_compare(batches(&[(0, 6), (1, 7)])));
    assert!(
        sweeps.must_compare(batches(&[(0, 6), (1, 7), (2, 1)])),
        "one is new"
    );
    sweeps.last_compared = Some(Instant::now());
    for again in [
        batches(&[(0, 6), (1, 2), (2, 1)]),
        batches(&[(0, 6), (1, 3), (2, 1)]),
    ] {
        assert!(
            sweeps.must_compare(again),
            "one decreased, and there was no comparison since"
        );
    }
    sweeps.last_compared = Some(Instant::now());
    assert!(
        sweeps.must_compare(batches(&[(0, 6), (1, 3)])),
        "one is missing"
    );
}

#[tokio::test(start_paused = true)]
async fn the_newest_sweep_that_is_old_enough_determines_which_entries_are_durable() {
    let (mut sweeps, age, began) = (
        ContestSweeps::default(),
        Duration::from_secs(120),
        Timestamp::now(),
    );
    let at = |seconds| began + SignedDuration::from_secs(seconds);
    for seconds in [0, 10, 20] {
        let sweep = CompleteSweep {
            ended: Instant::now(),
            durable_before: at(seconds),
        };
        sweeps.complete_sweeps.push_back(sweep);
        tokio::time::advance(Duration::from_secs(10)).await;
    }
    assert_eq!(sweeps.durable_before(age), None);
    tokio::time::advance(Duration::from_secs(100)).await;
    assert_eq!(sweeps.durable_before(age), Some(at(10)));
    assert_eq!(sweeps.durable_before(age), Some(at(10)));
    tokio::time::advance(Duration::from_secs(10)).await;
    assert_eq!(
        (sweeps.durable_before(age), sweeps.complete_sweeps.len()),
        (Some(at(20)), 1)
    );
}
