//! Memory of `marea up` after requests that read a whole contest.

use super::{counted, post, write};
use crate::program::{Up, ok};

const NAMES: &str = "
name: names
title: Names
kind: votes
fields:
  who: {type: string, max_length: 80}
tallies:
  who: {by: [who]}
";

/// Repetitions after which the allocator's reserves no longer grow.
const WARM_UP: usize = 4;
/// Maximum growth during further repetitions, in KiB. Each one reads several megabytes.
const MAX_GROWTH: u64 = 16 << 10;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn comparisons_and_rebuilds_give_their_memory_back() {
    let dir = tempfile::tempdir().expect("a folder");
    let contests = dir.path().join("contests");
    std::fs::create_dir(&contests).expect("created");
    write(&contests, "names.yaml", NAMES);
    let up = Up::start(
        &dir.path().join("unused"),
        &["--ephemeral", "--contests", &contests.display().to_string()],
    );
    let votes = (0..40_000)
        .map(|n| format!("{{\"who\":\"A person with a long name, number {n}\"}}\n"))
        .collect();
    assert_eq!(
        post(
            &up,
            "/contests/names/ballots",
            "application/x-ndjson",
            votes
        )
        .await
        .0,
        202
    );
    counted(&up, "names", 40_000);
    let repeat = |times| {
        for _ in 0..times {
            ok(up.run(&["contest", "verify", "names"]));
            ok(up.run(&["contest", "rebuild", "names"]));
        }
        up.read_memory()
    };
    let (Some(before), Some(after)) = (repeat(WARM_UP), repeat(8)) else {
        return;
    };
    assert!(
        after < before + MAX_GROWTH,
        "{before} KiB, then {after} KiB"
    );
}
