use super::*;

#[test]
fn segments_larger_than_estimated_start_the_next_batch() {
    let mut buffer = BatchBuffer::default();
    let large = MAX_SEGMENTS_BYTES / 4;
    let added: Vec<_> = (0..10)
        .map(|_| {
            buffer
                .add_ballots(10, 1, |out| out.resize(out.len() + large, 0))
                .unwrap()
        })
        .collect();
    assert!(added.iter().all(|ballots| ballots.bytes == large));
    let waking: Vec<_> = (0..added.len())
        .filter(|at| added[*at].wakes_driver)
        .collect();
    assert_eq!(
        waking,
        [0, 4],
        "the first ballot, and the one that makes the first batch full"
    );
    let mut sizes = Vec::new();
    while let Some(batch) = buffer.take_next() {
        assert!(
            batch.segments.len() <= MAX_SEGMENTS_BYTES,
            "{}",
            batch.segments.len()
        );
        assert_eq!(batch.segments.len(), large * batch.ballots as usize);
        let waiting = added
            .iter()
            .filter(|ballots| Arc::ptr_eq(&ballots.ticket, &batch.ticket))
            .count();
        sizes.push((batch.ballots as usize, waiting));
    }
    assert_eq!(sizes, [(4, 4), (4, 4), (2, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_batch_grows_while_ballots_arrive_until_it_is_large_or_old() {
    let mut buffer = BatchBuffer::default();
    let before = Instant::now();
    tokio::time::advance(Duration::from_millis(1)).await;
    let now = Instant::now();

    buffer.add_ballots(1, MAX_GATHERED_BALLOTS - 1, |out| out.push(0));
    assert!(buffer.is_next_growing(before, now));
    assert!(!buffer.is_next_growing(now, now));
    assert!(!buffer.is_next_growing(before, now + MAX_GATHER_TIME));

    buffer.add_ballots(1, 1, |out| out.push(0));
    assert!(!buffer.is_next_growing(before, now));
}
