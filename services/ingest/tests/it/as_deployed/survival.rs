//! Kills and pauses everything while ballots are cast.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use rand::{SeedableRng as _, rngs::StdRng};
use testkit::{RedisCluster, TIMED_OUT};
use tokio::time::sleep;

use super::{
    clients::Clients,
    closes::Closes,
    codes, faults, jury, late_tallies,
    platform::{Platform, Timing, create_random, read_setting},
    rankings,
};

/// Default duration of the faults.
const DEFAULT_DURATION: Duration = Duration::from_secs(40);
/// Default number of ballots per second.
const DEFAULT_RATE: u32 = 200;
/// Time for which clients begin new requests while the last fault is being repaired. A busy machine takes minutes to
/// start a broker, and would not catch up with the ballots of that time.
const MAX_OVERTIME: Duration = Duration::from_secs(20);
/// Minimum number of faults in a short run; long runs have at least six per minute.
const MIN_FAULTS: usize = 8;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn every_acknowledged_ballot_counts_once_while_processes_and_servers_are_killed_and_paused() {
    Box::pin(cast_under_faults(RedisCluster::start())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn each_ballot_counts_once_under_faults_while_the_clock_of_redis_is_ten_minutes_ahead() {
    Box::pin(cast_under_faults(RedisCluster::start_with_clock_offset(
        600,
    )))
    .await;
}

async fn cast_under_faults(redis: impl Future<Output = Option<RedisCluster>>) {
    let mut random = create_random();
    let minutes = read_setting("TESTKIT_MINUTES").map(|minutes| Duration::from_secs(60 * minutes));
    // Long runs use the timeouts of production, short ones only as much as their pauses need.
    let timing = minutes.map_or(Timing { gone: 20 }, |_| Timing { gone: 75 });
    let Some(platform) = Platform::start_with_redis(3, timing, redis).await else {
        return;
    };
    let rate = read_setting("TESTKIT_RATE")
        .and_then(|rate| u32::try_from(rate).ok())
        .unwrap_or(DEFAULT_RATE);
    // Larger requests cost less per ballot. At the rates of long runs, this leaves time to catch up after pauses.
    let request_sizes = minutes.map_or(2..9, |_| 30..300);
    let clients = Clients::new(Arc::new(platform), request_sizes);
    let platform = &clients.platform;
    let (casting_is_over, acknowledged) = (AtomicBool::new(false), AtomicBool::new(false));
    let (time_is_over, mut fault_random) = (AtomicBool::new(false), StdRng::from_rng(&mut random));
    let closes = Closes::new(platform);
    let mut close_random = StdRng::from_rng(&mut random);

    let time = async {
        sleep(minutes.unwrap_or(DEFAULT_DURATION)).await;
        time_is_over.store(true, Ordering::Relaxed);
        let deadline = Instant::now() + MAX_OVERTIME;
        while Instant::now() < deadline && !casting_is_over.load(Ordering::Relaxed) {
            sleep(Duration::from_millis(100)).await;
        }
        casting_is_over.store(true, Ordering::Relaxed);
    };
    let faults = async {
        let count = faults::cause_faults(platform, &mut fault_random, &time_is_over).await;
        // Some ballots are cast after the last fault, even if the overtime has ended.
        let burst_is_over = AtomicBool::new(false);
        let end_burst = async {
            sleep(Duration::from_secs(2)).await;
            burst_is_over.store(true, Ordering::Relaxed);
            casting_is_over.store(true, Ordering::Relaxed);
        };
        tokio::join!(
            clients.cast(rate.into(), &burst_is_over, fault_random),
            end_burst
        );
        count
    };
    let casting = async {
        let over = &casting_is_over;
        let (casting, codes) = (
            clients.cast(rate.into(), over, random),
            codes::cast_codes(platform, over),
        );
        let judging = Box::pin(jury::send_scores(
            platform,
            minutes.unwrap_or(DEFAULT_DURATION) / 3,
            over,
        ));
        let adding = Box::pin(late_tallies::add_tallies(
            platform,
            minutes.unwrap_or(DEFAULT_DURATION),
            over,
        ));
        let (codes, scores, ..) = tokio::join!(
            Box::pin(codes),
            judging,
            adding,
            casting,
            clients.publish_invalid_batches(over)
        );
        acknowledged.store(true, Ordering::Relaxed);
        (codes, scores)
    };
    let [first, second] =
        [0, 1].map(|tally| clients.watch_results(&platform.tally_processes[tally], &acknowledged));
    let began = Instant::now();
    let closing = Box::pin(closes.close_contests(&mut close_random, &time_is_over));
    let watching = Box::pin(closes.watch_standings(&acknowledged));
    let ((), fault_count, (codes, scores), first, second, ..) =
        tokio::join!(time, faults, casting, first, second, closing, watching);
    let refusals = clients
        .refusals
        .each_ref()
        .map(|count| count.load(Ordering::Relaxed));
    let (took, sums) = (began.elapsed(), clients.count_acknowledged());
    println!(
        "{fault_count} faults in {took:?} at {rate} ballots/s, {sums:?} acknowledged; unknown outcomes, refusals and \
         broken responses: {refusals:?}; audits and standings seen: {first} and {second}"
    );
    let check_began = Instant::now();
    clients.check_results().await;
    Box::pin(late_tallies::check_tallies(platform)).await;
    Box::pin(rankings::check_rankings(platform)).await;
    Box::pin(codes::check_codes(platform, codes)).await;
    Box::pin(jury::check_scores(platform, &scores)).await;
    Box::pin(closes.check_under_faults(&mut close_random)).await;
    println!("checked after {:?}", check_began.elapsed());
    // Last, because a time-out is repeated: all counts are right, but the time was too short to show much.
    let min_faults = minutes.map_or(MIN_FAULTS, |minutes| {
        usize::try_from(minutes.as_secs() / 10).expect("few")
    });
    let is_enough = fault_count >= min_faults && first > 0 && second > 0;
    assert!(
        is_enough,
        "{TIMED_OUT}{fault_count} faults, {first} and {second} answers"
    );
}
