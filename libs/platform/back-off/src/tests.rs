use std::{collections::BTreeSet, time::Duration};

use super::Backoff;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(40), Duration::from_millis(200));

fn list_millis(backoff: &mut Backoff) -> [u128; 5] {
    std::array::from_fn(|_| backoff.next_pause().as_millis())
}

#[test]
fn pauses_grow_up_to_the_limit() {
    assert_eq!(
        list_millis(&mut BACKOFF.with_growth(1.5)),
        [40, 60, 90, 135, 200]
    );
    let mut doubling = BACKOFF;
    assert_eq!(list_millis(&mut doubling), [40, 80, 160, 200, 200]);
    assert_eq!(BACKOFF.pause_after(u32::MAX), Duration::from_millis(200));
}

#[test]
fn a_reset_starts_with_the_first_pause_again() {
    let mut backoff = BACKOFF;
    let first = list_millis(&mut backoff);
    assert!(!backoff.is_at_start());
    backoff.reset();
    assert!(backoff.is_at_start());
    assert_eq!(list_millis(&mut backoff), first);
}

#[test]
fn jitter_spreads_pauses_below_their_full_length() {
    for (backoff, shortest) in [
        (BACKOFF.with_jitter(), 100),
        (BACKOFF.with_full_jitter(), 10),
    ] {
        let pauses: BTreeSet<_> = (0..2_000)
            .map(|_| backoff.pause_after(9).as_millis())
            .collect();
        assert!(
            (shortest..shortest + 10).contains(pauses.first().unwrap()),
            "{pauses:?}"
        );
        assert!((190..=200).contains(pauses.last().unwrap()), "{pauses:?}");
    }
}
