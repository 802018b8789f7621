use std::borrow::Cow;

use proptest::prelude::*;

use super::*;
use crate::{Ballot, samples};

fn header(fields: Vec<FieldHeader>, ballots: u32) -> BatchHeader {
    BatchHeader {
        batch: Uuid::from_u128(0x1234),
        contest: "bands".into(),
        kind: ContestKind::Scores,
        revision: ContestRevision(0xfeed),
        words: vec!["boxing".into(), "winner".into()],
        producer: Uuid::from_u128(0x5678),
        number: 70_000,
        ballots,
        cumulative: u64::MAX,
        confirmed: 69_999,
        last: true,
        time: Timestamp::from_millisecond(1_790_000_000_123).expect("a time"),
        fields,
    }
}

fn value(integer: bool) -> BoxedStrategy<FieldValue<'static>> {
    let some = if integer {
        any::<i64>()
            .prop_map(|n| FieldValue::Integer(n.max(-i64::MAX)))
            .boxed()
    } else {
        "[a-zA-Zé ]{1,30}"
            .prop_map(|t| FieldValue::Text(Cow::Owned(t)))
            .boxed()
    };
    prop_oneof![1 => Just(FieldValue::Missing), 9 => some].boxed()
}

fn ballot(fields: &[FieldHeader]) -> BoxedStrategy<Ballot<'static>> {
    let values = fields.iter().map(|f| value(f.integer)).collect::<Vec<_>>();
    let id = proptest::option::of("[!-~]{1,64}".prop_map(Cow::Owned));
    let voter = proptest::option::of("[a-z]{1,9}".prop_map(Cow::Owned));
    (id, voter, values)
        .prop_map(|(id, voter, values)| Ballot { id, voter, values })
        .boxed()
}

fn fields() -> BoxedStrategy<Vec<FieldHeader>> {
    let head =
        ("[a-z]{1,8}", any::<bool>()).prop_map(|(name, integer)| FieldHeader { name, integer });
    proptest::collection::vec(head, 1..6).boxed()
}

/// Generates fields, the ballots of one request (each with the number of refused ballots before it), and ballots that
/// have a request of their own.
fn requests() -> impl Strategy<
    Value = (
        Vec<FieldHeader>,
        Vec<(u32, Ballot<'static>)>,
        Vec<Ballot<'static>>,
    ),
> {
    fields().prop_flat_map(|fields| {
        let many = proptest::collection::vec((0_u32..5, ballot(&fields)), 0..20);
        let single = proptest::collection::vec(ballot(&fields), 0..9);
        (Just(fields), many, single)
    })
}

proptest! {
    #[test]
    fn decoding_restores_an_encoded_batch((fields, many, single) in requests()) {
        let request = Uuid::from_u128(0x9abc);
        let (mut segments, mut segment, mut expected, mut index) = (Vec::new(), Segment::default(), vec![], 0);
        for (skipped, ballot) in &many {
            index += skipped;
            segment.push(index, ballot);
            expected.push(("caller", BallotId::Indexed(request, index), ballot));
            index += 1;
        }
        segment.finish(&mut segments, "caller", request);
        for ballot in &single {
            append_single_ballot(&mut segments, "", request, ballot);
            expected.push(("", BallotId::Request(request), ballot));
        }
        let header = header(fields, u32::try_from(expected.len()).expect("few"));
        let body = header.encode(&segments);
        let batch = Batch::decode(&body).expect("sound");
        prop_assert_eq!(&batch.header, &header);
        prop_assert_eq!(batch.ballots.len(), expected.len());
        for (cast, (tenant, id, ballot)) in batch.ballots.iter().zip(expected) {
            prop_assert_eq!(cast.tenant, tenant);
            prop_assert_eq!(cast.id, ballot.id.as_deref().map_or(id, BallotId::Client));
            prop_assert_eq!(cast.voter, ballot.voter.as_deref());
            prop_assert_eq!(batch.values(cast), ballot.values.as_slice());
        }
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        drop(Batch::decode(&bytes));
    }

    #[test]
    fn a_damaged_batch_never_panics(at in 0_usize..200, byte: u8, cut in 0_usize..200) {
        let mut body = encoded_batch();
        if let Some(target) = body.get_mut(at) {
            *target = byte;
        }
        drop(Batch::decode(&body));
        drop(Batch::decode(&body[..cut.min(body.len())]));
    }
}

/// Encodes a batch of `bands` with three ballots.
fn encoded_batch() -> Vec<u8> {
    let bands = samples::bands();
    let ballot = bands
        .parse_ballot(br#"{"name":"A","album":"x","year":2000,"rank":5}"#, None)
        .expect("sound");
    let mut segments = Vec::new();
    let mut segment = Segment::default();
    segment.push(0, &ballot);
    segment.push(7, &ballot);
    segment.finish(&mut segments, "", Uuid::from_u128(9));
    append_single_ballot(&mut segments, "t", Uuid::from_u128(8), &ballot);
    header(bands.field_headers(), 3).encode(&segments)
}

#[test]
fn a_false_number_of_ballots_is_refused_before_allocating() {
    let false_count = header(samples::bands().field_headers(), u32::MAX).encode(&[]);
    assert_eq!(Batch::decode(&false_count), Err(DecodeError::Count));
    let mut short = encoded_batch();
    short.pop();
    assert_eq!(Batch::decode(&short), Err(DecodeError::Short));
    assert_eq!(
        Batch::decode(&vec![1; MAX_BYTES + 1]),
        Err(DecodeError::Long)
    );
    assert_eq!(Batch::decode(&[9]), Err(DecodeError::Version(9)));
}

#[test]
fn a_beat_is_a_batch_without_ballots() {
    let beat = header(samples::bands().field_headers(), 0).encode(&[]);
    assert!(Batch::decode(&beat).expect("a beat").ballots.is_empty());
}

#[test]
fn the_largest_header_fits_into_its_limit() {
    let name = "n".repeat(40);
    let fields = vec![
        FieldHeader {
            name: name.clone(),
            integer: true
        };
        crate::definition::MAX_FIELDS
    ];
    let largest = BatchHeader {
        contest: name,
        words: vec!["w".into(); 200],
        number: u64::MAX,
        confirmed: u64::MAX,
        ..header(fields, u32::MAX)
    };
    assert!(largest.encode(&[]).len() <= MAX_HEADER_BYTES);
}

#[test]
fn extracted_ballots_form_a_new_batch_and_keep_their_ids() {
    let body = encoded_batch();
    let batch = Batch::decode(&body).expect("sound");
    let [dead] = batch
        .extract_within(&[1, 2, 99], 9_999)
        .try_into()
        .expect("one");
    let dead = Batch::decode(&dead).expect("sound");
    assert_eq!(
        dead.ballots
            .iter()
            .map(|c| c.id.to_string())
            .collect::<Vec<_>>(),
        [
            batch.ballots[1].id.to_string(),
            batch.ballots[2].id.to_string()
        ]
    );
    assert_eq!(
        batch.extract_within(&[1], 9_999),
        batch.extract_within(&[1], 9_999)
    );
    let parts = batch.extract_within(&[0, 1, 2], 1);
    let parts: Vec<Batch<'_>> = parts
        .iter()
        .map(|part| Batch::decode(part).expect("sound"))
        .collect();
    let ids: Vec<String> = parts
        .iter()
        .flat_map(|part| &part.ballots)
        .map(|cast| cast.id.to_string())
        .collect();
    assert_eq!(
        ids,
        batch.ballots[..3]
            .iter()
            .map(|cast| cast.id.to_string())
            .collect::<Vec<_>>()
    );
    let batches: std::collections::BTreeSet<_> =
        parts.iter().map(|part| part.header.batch).collect();
    assert_eq!(batches.len(), 3);
    assert_eq!(
        (dead.header.number, dead.header.cumulative, dead.header.last),
        (1, 2, true)
    );
    assert_ne!(dead.header.batch, batch.header.batch);
}
