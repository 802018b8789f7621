use sha2::{Digest as _, Sha256};

use super::*;

fn digest(text: String) -> u64 {
    let hash: [u8; 32] = Sha256::digest(text).into();
    u64::from_be_bytes(*hash.first_chunk().expect("32 bytes"))
}

/// Returns the rows of a file, of which there are this many different ones.
fn generate_rows(seed: u64, count: usize, different: u64) -> Vec<u64> {
    let choices = (0..count).map(|row| digest(format!("{seed} {row}")) % different);
    choices.map(|choice| digest(choice.to_string())).collect()
}

fn compare(earlier: &[u64], accepted: AcceptedRows, rows: &[u64]) -> Option<Overlap> {
    let casts = [FileCast {
        number: 1,
        id: "0".repeat(CAST_ID_DIGITS),
        accepted,
        rows: RowDigests::new(earlier),
    }];
    assert!(casts[0].is_valid());
    find_overlaps(rows, &casts)
        .pop()
        .map(|(_, overlap)| overlap)
}

#[test]
fn a_file_is_recognized_if_it_is_sorted_or_has_grown_at_either_end() {
    for (count, different) in [(3, 2), (40, 3), (500, u64::MAX)] {
        let earlier = generate_rows(1, count, different);
        let more = generate_rows(2, 7, u64::MAX);
        let mut sorted = earlier.clone();
        sorted.sort_unstable();

        for (rows, range) in [
            (sorted.clone(), 0..count),
            ([&sorted[..], &more].concat(), 0..count),
            ([&more[..], &earlier].concat(), 7..count + 7),
        ] {
            let found = compare(&earlier, AcceptedRows::All, &rows);
            assert_eq!(found, Some(Overlap::Whole(range)));
        }
    }
}

#[test]
fn a_file_is_recognized_after_an_edit_in_the_middle() {
    for seed in 0..50 {
        for (count, different) in [(3, u64::MAX), (500, u64::MAX), (300, 2), (5_000, 5)] {
            let earlier = generate_rows(seed, count, different);
            let mut corrected = earlier.clone();
            corrected[count / 2] = 1;
            let mut shortened = earlier.clone();
            shortened.remove(count / 2);

            for rows in [corrected, shortened] {
                let found = compare(&earlier, AcceptedRows::All, &rows);
                assert_eq!(found, Some(Overlap::Partial), "{seed}: {count} rows");
            }
        }
    }
}

#[test]
fn plain_votes_are_recognized_after_a_typo_is_corrected_in_several_rows() {
    for (count, typos) in [(7, 1), (30, 3), (100, 3), (10_000, 300)] {
        let corrected = generate_rows(1, count, 3);
        let mut earlier = corrected.clone();
        for typo in 0..typos {
            earlier[(digest(typo.to_string()) % count as u64) as usize] = 1;
        }
        let found = compare(&earlier, AcceptedRows::Unknown, &corrected);
        assert_eq!(found, Some(Overlap::Partial), "{count} rows");
    }
}

#[test]
fn other_votes_for_the_same_choices_are_another_file() {
    for seed in 0..50 {
        for (count, different) in [(400, 6), (5_000, 5), (300, 10_000)] {
            let earlier = generate_rows(seed, count, different);
            let rows = generate_rows(seed + 100, count + 9, different);
            let found = compare(&earlier, AcceptedRows::All, &rows);
            assert_eq!(found, None, "{seed}: {count} rows");
        }
    }
}

#[test]
fn a_cast_that_was_refused_shares_no_rows() {
    let rows = generate_rows(1, 10, 100);
    assert_eq!(compare(&rows, AcceptedRows::None, &rows), None);
}
