use super::*;

#[test]
fn chunks_share_out_every_sample() {
    let plan = SplitSettings {
        samples: 1_003,
        chunks: 10,
    };
    let shares: Vec<_> = (0..10).map(|c| plan.count_samples(c)).collect();
    assert_eq!(shares.iter().sum::<u64>(), 1_003);
    assert_eq!((shares[0], shares[9]), (101, 100));
}

#[test]
fn a_chunk_computed_twice_gives_the_same_result_and_the_sum_is_near_pi() {
    let plan = SplitSettings {
        samples: 200_000,
        chunks: 8,
    };
    let results: Vec<_> = (0..8).map(|chunk| plan.compute(chunk)).collect();
    let again = plan.compute(3);
    assert!(again.count == results[3].count && again.tile == results[3].tile);
    let (pi, picture) = plan.join(&results).expect("joined");
    assert!(
        (pi - std::f64::consts::PI).abs() < 0.02 && picture.len() > 10_000,
        "{pi}"
    );
}

#[test]
fn a_result_of_an_older_version_has_no_tile() {
    let result: ChunkResult =
        serde_json::from_str(r#"{"samples":4,"inside":3}"#).expect("readable");
    let plan = SplitSettings {
        samples: 4,
        chunks: 1,
    };
    assert_eq!(plan.join(&[result]).expect("joined").0, 3.0);
}
