use super::*;

fn number_batch(batch_numbers: &BatchNumbers, ballots: u32) -> (u64, u64, u64) {
    let HeaderNumbers {
        number,
        cumulative,
        confirmed,
    } = batch_numbers.number_next_batch(ballots);
    (number, cumulative, confirmed)
}

#[test]
fn numbers_have_no_gap_and_confirmed_covers_all_earlier_batches() {
    let batch_numbers = BatchNumbers::default();
    assert!(!batch_numbers.has_batches());
    assert_eq!(number_batch(&batch_numbers, 10), (1, 10, 0));
    assert_eq!(number_batch(&batch_numbers, 5), (2, 15, 0));
    batch_numbers.record_confirm(2, 5);
    assert_eq!(number_batch(&batch_numbers, 1), (3, 16, 0));
    batch_numbers.record_confirm(1, 10);
    assert_eq!(number_batch(&batch_numbers, 1), (4, 17, 2));
    assert_eq!(batch_numbers.count_unconfirmed(), 2);
}

#[test]
fn one_beat_follows_the_confirm_of_the_last_ballots() {
    let batch_numbers = BatchNumbers::default();
    assert!(!batch_numbers.needs_beat(Duration::ZERO));
    batch_numbers.number_next_batch(10);
    assert!(!batch_numbers.needs_beat(Duration::ZERO));
    batch_numbers.record_confirm(1, 10);
    assert!(batch_numbers.needs_beat(Duration::ZERO));
    assert!(!batch_numbers.needs_beat(Duration::from_secs(60)));
    batch_numbers.number_next_batch(0);
    assert!(!batch_numbers.needs_beat(Duration::ZERO));
    batch_numbers.record_confirm(2, 0);
    assert!(!batch_numbers.needs_beat(Duration::ZERO));
}

#[test]
fn a_count_is_offered_until_it_is_stored_and_again_after_further_ballots() {
    let batch_numbers = BatchNumbers::default();
    let take = || {
        let count = batch_numbers.take_unstored_count(Uuid::nil())?;
        Some((
            count.ballots,
            count.confirmed,
            count.ballots_up_to_confirmed,
        ))
    };
    for ballots in [10, 5, 0] {
        batch_numbers.number_next_batch(ballots);
    }
    assert_eq!(take(), None, "nothing is accepted without a confirm");
    batch_numbers.record_confirm(2, 5);
    assert_eq!([take(), take()], [Some((5, 0, 0)); 2]);
    batch_numbers.record_confirm(1, 10);
    batch_numbers.note_count_stored();
    assert_eq!(take(), Some((15, 2, 15)), "confirmed during the write");
    batch_numbers.note_count_stored();
    batch_numbers.record_confirm(3, 0);
    assert_eq!(
        (take(), batch_numbers.measure_count_lag()),
        (None, Duration::ZERO),
        "a beat needs no write"
    );
}

#[tokio::test]
async fn the_ids_of_single_ballots_share_their_first_half_until_the_next_batch() {
    let numbers = BatchNumbers::default();
    let [one, other] = [(); 2].map(|()| numbers.generate_ballot_id());
    assert_eq!(one.as_u64_pair().0, other.as_u64_pair().0);
    assert_ne!(one, other);
    assert_eq!(
        (one.get_version_num(), one.get_variant()),
        (7, uuid::Variant::RFC4122)
    );

    tokio::time::sleep(Duration::from_millis(2)).await;
    numbers.number_next_batch(2);
    assert_ne!(
        numbers.generate_ballot_id().as_u64_pair().0,
        one.as_u64_pair().0
    );
}
