use std::time::Duration;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use task_records::TENANT_CHANGES as MARK;
use tokio::time::advance;

use super::*;

async fn open_watch() -> ChangeWatch {
    let blobs = EmbeddedBlobs::open(Database::open_temporary().expect("opens"))
        .await
        .expect("tables");
    ChangeWatch::new(Arc::new(blobs), MARK)
}

#[tokio::test(start_paused = true)]
async fn idle_reads_become_rare() {
    let watch = open_watch().await;
    let mut reads = vec![];

    for minute in 0..70 {
        if watch.may_have_changed().await {
            reads.push(minute);
        }
        advance(Duration::from_mins(1)).await;
    }
    assert_eq!(reads, [0, 1, 61]);
}

#[tokio::test(start_paused = true)]
async fn a_reader_misses_no_change_through_slow_writers_and_failed_reads() {
    let watch = open_watch().await;
    let mut random = StdRng::seed_from_u64(1);
    // Times at which announced changes reach the store. Their writers do nothing afterwards.
    let mut changes = vec![];
    let mut known = 0;
    let mut skipped_reads = 0;

    for step in 0..3_000 {
        advance(Duration::from_secs(random.random_range(0..20))).await;
        let stored = changes
            .iter()
            .filter(|time| **time <= Instant::now())
            .count();

        match random.random_range(0..20) {
            0 => {
                watch
                    .blobs
                    .put(MARK.key, step.to_string().into())
                    .await
                    .expect("stored");
                changes.push(
                    Instant::now() + ChangeMark::CHANGE_TIME.mul_f64(random.random_range(0.0..1.0)),
                );
            }
            1..8 => drop(
                watch
                    .read_if_changed::<()>(async { Err(Error::Unavailable(String::new())) })
                    .await,
            ),
            _ => {
                match watch
                    .read_if_changed(async { Ok(stored) })
                    .await
                    .expect("answered")
                {
                    Some(read) => known = read,
                    None => skipped_reads += 1,
                }
                assert_eq!(known, stored, "step {step}");
            }
        }
    }
    assert!(skipped_reads > 1_000, "{skipped_reads}");
}
