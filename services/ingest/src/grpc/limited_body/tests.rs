use super::*;

fn create_message(bytes: usize) -> Vec<u8> {
    let mut message = vec![0];
    message.extend(u32::try_from(bytes).unwrap().to_be_bytes());
    message.resize(PREFIX_BYTES + bytes, 1);
    message
}

#[test]
fn messages_are_recognized_however_they_are_split() {
    let sizes = [0, 1, 4, 5, 6, 300, 0, 70_000];
    let all: Vec<u8> = sizes
        .iter()
        .flat_map(|bytes| create_message(*bytes))
        .collect();
    let mut ends = Vec::new();
    for bytes in sizes {
        ends.push(ends.last().unwrap_or(&0) + PREFIX_BYTES + bytes);
    }
    for step in [1, 2, 3, 7, 64, 1_000, all.len()] {
        let (mut framing, mut received, mut incomplete) = (Framing::default(), 0, 0);
        for part in all.chunks(step) {
            let FramingProgress {
                has_completed,
                incomplete_bytes,
            } = framing.process_data(part);
            let before = received;
            received += part.len();
            let expected = ends.iter().any(|end| before < *end && *end <= received);
            assert_eq!(has_completed, expected, "{step} {received}");
            incomplete = if has_completed {
                incomplete_bytes
            } else {
                incomplete + incomplete_bytes
            };
            let last_end = ends
                .iter()
                .rev()
                .find(|end| **end <= received)
                .unwrap_or(&0);
            assert_eq!(incomplete, received - last_end, "{step} {received}");
        }
        assert!(framing.is_between_messages());
    }
}

#[test]
fn an_incomplete_message_is_counted_until_it_is_complete() {
    let backpressure = Arc::new(Backpressure::default());
    let mut body = LimitedBody::new((), &backpressure);
    let sent = create_message(10_000);
    body.record_data(&sent[..4_000]).unwrap();
    assert_eq!(backpressure.incomplete_bytes(), 4_000);
    let first_deadline = body.too_slow_at;
    body.record_data(&sent[4_000..4_001]).unwrap();
    assert_eq!(
        body.too_slow_at, first_deadline,
        "a single byte does not extend the deadline"
    );
    body.record_data(&sent[4_001..]).unwrap();
    assert_eq!(backpressure.incomplete_bytes(), 0);
    assert!(body.too_slow_at > first_deadline);
}

#[test]
fn beyond_the_budget_only_incomplete_messages_are_refused() {
    let backpressure = Arc::new(Backpressure::default());
    let part = &create_message(1 << 20)[..1 << 20];
    let mut bodies: Vec<_> = (0..40)
        .map(|_| LimitedBody::new((), &backpressure))
        .collect();
    let refused: Vec<_> = bodies
        .iter_mut()
        .filter_map(|body| body.record_data(part).err())
        .collect();
    assert_eq!(refused.len(), 40 - 16);
    assert_eq!(refused[0].code(), tonic::Code::Unavailable);
    LimitedBody::new((), &backpressure)
        .record_data(&create_message(100_000))
        .unwrap();
    drop(bodies);
    assert_eq!(backpressure.incomplete_bytes(), 0);
}
