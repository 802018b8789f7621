use std::collections::BTreeSet;

use super::*;

const REQUEST: &str = "0190a1b2-c3d4-7e5f-8a6b-7c8d9e0f1a2b";
const CAST: &str = "00112233445566778899aabbccddeeff";

fn locate(id: &str) -> (String, u128) {
    let (name, member) = BucketName::of(BallotId::Client(id));
    (name.to_string(), member)
}

#[test]
fn stored_buckets_keep_their_names() {
    for (id, name, member) in [
        (
            REQUEST.to_owned(),
            " s0190a1b2c3d47e5f".to_owned(),
            0x8a6b_7c8d_9e0f_1a2b,
        ),
        (
            format!("{REQUEST}.513"),
            " r0190a1b2c3d47e5f8a6b7c8d9e0f1a2b.1".to_owned(),
            1,
        ),
        (format!("{CAST}.1030"), format!(" c{CAST}.2"), 6),
        (
            "3.514.AAAAAAAAAAE".to_owned(),
            " p3.1".to_owned(),
            2 << 64 | 1,
        ),
        ("order-17".to_owned(), "order-17".to_owned(), 0),
    ] {
        assert_eq!(locate(&id), (name, member));
    }
}

#[test]
fn other_spellings_of_a_generated_id_are_other_ids() {
    let mut ids = vec![
        REQUEST.to_owned(),
        REQUEST.to_uppercase(),
        REQUEST.replace('-', ""),
    ];
    for start in [
        REQUEST,
        &REQUEST.to_uppercase(),
        &REQUEST.replace('-', ""),
        CAST,
    ] {
        ids.extend(
            ["", "0", "00", "7", "07", "+7", "7.0", "519"].map(|rest| format!("{start}.{rest}")),
        );
    }
    for start in ["3.7", "03.7", "3.07", "+3.7"] {
        ids.extend(
            [
                "AAAAAAAAAAE",
                "AAAAAAAAAAF",
                "AAAAAAAAAAE=",
                "AAAAAAAAAA",
                "AAAAAAAAAAEA",
            ]
            .map(|hash| format!("{start}.{hash}")),
        );
    }

    let places = BTreeSet::from_iter(ids.iter().map(|id| locate(id)));
    assert_eq!(places.len(), ids.len());
}

#[test]
fn the_stored_form_of_a_bucket_stays_readable() {
    let stored = [
        &[0, 1][..],
        &[9; 16],
        &[2, 5, 1, 2, 0, 0, 2],
        &[7, 0, 0, 0, 8, 0, 0, 0],
    ]
    .concat();
    let bucket = IdBucket::decode(&stored).expect("a bucket");

    let batches = [4, 5, 6].map(|member| bucket.find_batch(member));
    let batch = Some(Uuid::from_bytes([9; 16]));
    assert_eq!(batches, [None, batch, batch]);
    assert_eq!(bucket.encode(), stored);
}
