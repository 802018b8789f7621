use std::collections::BTreeSet;

use client::{Error, Refusal};
use contests::{ballot::BallotError, samples};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::{json, value::RawValue};

use super::*;

const GOOD: &str = r#"{"student": "a", "age": 21, "faculty": "agronomy", "discipline": "boxing"}"#;
const INVALID: &str = r#"{"student": "a", "age": 3, "faculty": "law", "discipline": "boxing"}"#;
const BROKEN: &str = r#"{"student": "#;

fn parse_route(target: &str) -> TopicRoute {
    TopicRoute::parse("winners", target, &[]).unwrap()
}

/// Returns a batch with these values at the offsets from 0.
fn fill_batch(values: &[&str], route: &TopicRoute) -> Batch {
    let mut batch = Batch::default();
    for (offset, value) in (0..).zip(values) {
        batch.add_record(
            &KafkaRecord {
                partition: 0,
                offset,
                timestamp: 1,
                value: value.as_bytes(),
            },
            route,
        );
    }
    batch
}

fn refuse(status: u16, code: &str, errors: &serde_json::Value) -> Error {
    let body = json!({"type": format!("urn:marea:problem:{code}"), "status": status, "detail": code, "errors": errors});
    Error::Refused(Box::new(Refusal {
        body: serde_json::from_value(body).unwrap(),
        ..Refusal::default()
    }))
}

/// Model of `ingest` for the sample contest.
#[derive(Default)]
struct Ingest {
    /// Offsets of the accepted ballots, once per acceptance.
    accepted: Vec<i64>,
    /// Number of valid ballots that the next request may have, if there is a limit.
    allowance: Option<usize>,
}

impl Ingest {
    fn answer(&mut self, body: &[u8]) -> Result<CastAnswer, Error> {
        assert!(body.len() < 1 << 20);
        let ballots: Vec<&RawValue> = serde_json::from_slice(body).unwrap();
        assert!(ballots.len() <= MAX_ARRAY_BALLOTS);

        let contest = samples::olympics();
        let mut accepted = 0;
        let mut rejected = vec![];
        for (position, ballot) in (0..).zip(&ballots) {
            match contest.parse_ballot(ballot.get().as_bytes(), None) {
                Ok(_) if self.allowance == Some(accepted) => {
                    rejected.push(Rejected {
                        position,
                        code: RATE_LIMITED.to_owned(),
                        ..Rejected::default()
                    });
                }
                Ok(ballot) => {
                    self.accepted.push(
                        ballot
                            .id
                            .unwrap()
                            .split('.')
                            .nth(1)
                            .unwrap()
                            .parse()
                            .unwrap(),
                    );
                    accepted += 1;
                }
                Err(BallotError::Invalid(faults)) => {
                    rejected.extend(Rejected::from_faults(position, faults))
                }
                Err(BallotError::Json(error)) => panic!("{error}"),
            }
        }

        rejected.truncate(100);
        if accepted == 0 {
            let status = if rejected.iter().all(|fault| fault.code == RATE_LIMITED) {
                429
            } else {
                422
            };
            let Error::Refused(refusal) = refuse(status, "invalid-ballot", &json!([])) else {
                unreachable!()
            };
            return Err(Error::Refused(Box::new(Refusal {
                rejected,
                ..*refusal
            })));
        }
        let answer = json!({"accepted": accepted, "ids": [], "rejections": ballots.len() - accepted, "rejected": rejected});
        Ok(serde_json::from_value(answer).unwrap())
    }

    fn cast_batch(&mut self, batch: &mut Batch, route: &TopicRoute) -> Result<(), WaitCause> {
        while let Some(body) = batch.write_request() {
            batch.read_answer(self.answer(&body), route)?;
        }
        Ok(())
    }
}

#[test]
fn each_record_is_accepted_or_reported_whatever_happens_to_the_requests() {
    let route = parse_route("olympics?outcome=winner");

    for seed in 0..40 {
        let mut random = StdRng::seed_from_u64(seed);
        let bad_share = [0.0, 0.01, 0.3, 1.0][random.random_range(0..4)];
        let values: Vec<_> = (0..random.random_range(1..1_200))
            .map(|_| {
                if random.random_bool(bad_share) {
                    [INVALID, BROKEN][random.random_range(0..2)]
                } else {
                    GOOD
                }
            })
            .collect();
        let mut batch = fill_batch(&values, &route);

        let mut ingest = Ingest::default();
        let mut reported = vec![];
        let mut accepted = 0;
        let mut in_flight = VecDeque::new();
        loop {
            in_flight.extend(std::iter::from_fn(|| batch.write_request()));
            let Some(body) = in_flight.pop_front() else {
                break;
            };

            ingest.allowance = random.random_bool(0.3).then(|| random.random_range(0..200));
            let answer = match random.random_range(0..8) {
                0 => Err(refuse(503, "not-accepted", &json!([]))),
                1 => ingest
                    .answer(&body)
                    .and(Err(refuse(503, "outcome-unknown", &json!([])))),
                _ => ingest.answer(&body),
            };
            let _ = batch.read_answer(answer, &route);

            // Whatever may be committed is accepted or reported.
            let progress = batch.take_progress();
            reported.extend(progress.bad_records.iter().map(|record| record.offset));
            accepted += progress.accepted;
            let settled: BTreeSet<_> = ingest.accepted.iter().chain(&reported).collect();
            assert!(
                (0..*progress.limits.get(&0).unwrap_or(&0)).all(|offset| settled.contains(&offset)),
                "{seed}"
            );
        }
        reported.extend(
            batch
                .take_progress()
                .bad_records
                .iter()
                .map(|record| record.offset),
        );

        let (good, bad): (Vec<_>, Vec<_>) = (0_i64..)
            .zip(&values)
            .partition(|(_, value)| **value == GOOD);
        assert_eq!(
            BTreeSet::from_iter(ingest.accepted),
            good.iter().map(|(offset, _)| *offset).collect(),
            "{seed}"
        );
        assert_eq!(
            reported,
            bad.iter().map(|(offset, _)| *offset).collect::<Vec<_>>(),
            "{seed}"
        );
        assert_eq!(accepted, good.len() as u64, "{seed}");
    }
}

#[test]
fn after_a_close_between_two_requests_only_the_rest_is_unread() {
    let route = parse_route("olympics?outcome=winner");
    let mut batch = fill_batch(&[&[BROKEN][..], &[GOOD; 9_000], &[BROKEN]].concat(), &route);
    let bodies = [(); 2].map(|()| batch.write_request().unwrap());
    let mut ingest = Ingest::default();
    batch
        .read_answer(ingest.answer(&bodies[0]), &route)
        .unwrap();
    batch
        .read_answer(Err(refuse(409, "contest-not-open", &json!([]))), &route)
        .unwrap_err();

    let sent = ingest.accepted.len();
    let BatchProgress {
        accepted,
        bad_records,
        limits,
    } = batch.take_progress();
    assert_eq!((accepted, bad_records.len()), (sent as u64, 1));
    assert_eq!(
        limits,
        BTreeMap::from([(0, i64::try_from(sent).unwrap() + 1)])
    );
    assert_eq!(batch.record_count(), 9_000 - sent + 1);
}

#[test]
fn a_record_with_a_fixed_field_under_its_title_holds_up_nothing() {
    let route = parse_route("olympics?student=team");
    let titled = GOOD.replace(r#""student": "a""#, r#""Name": []"#);
    let mut batch = fill_batch(&[&titled, GOOD], &route);
    let mut ingest = Ingest::default();

    assert_eq!(
        (ingest.cast_batch(&mut batch, &route), ingest.accepted),
        (Ok(()), vec![1])
    );
    assert!(
        batch.take_progress().bad_records[0]
            .reason
            .starts_with("student: expected the field once")
    );
}

#[test]
fn a_few_bad_records_make_no_ballot_travel_twice() {
    let route = parse_route("olympics?outcome=winner");
    let mut batch = fill_batch(&[GOOD, INVALID, BROKEN, GOOD], &route);
    let mut ingest = Ingest::default();

    assert_eq!(ingest.cast_batch(&mut batch, &route), Ok(()));
    assert_eq!(ingest.accepted, [0, 3]);
    let reason = &batch.take_progress().bad_records[0].reason;
    assert!(
        reason.starts_with("age: expected a whole number from 16 to 99 [out_of_range]; faculty: "),
        "{reason}"
    );
}

#[test]
fn a_full_batch_of_small_or_large_records_fits_the_limits_of_requests() {
    let route = parse_route("olympics?outcome=winner");
    let large = GOOD.replace(
        "21",
        &format!("21.{}", "0".repeat(crate::record::MAX_RECORD_BYTES - 100)),
    );

    for (value, count) in [(GOOD, 18_000), (large.as_str(), 13)] {
        let mut batch = fill_batch(&vec![value; count], &route);
        let mut ingest = Ingest::default();
        assert!(batch.is_full());
        assert_eq!(
            (ingest.cast_batch(&mut batch, &route), ingest.accepted.len()),
            (Ok(()), count)
        );
    }
}

#[test]
fn a_wrong_fixed_field_holds_the_topic_instead_of_skipping_all_of_it() {
    for target in ["olympics?outcome=champion", "olympics?result=winner"] {
        let route = parse_route(target);
        let mut batch = fill_batch(&[GOOD, GOOD], &route);

        let wait = Ingest::default()
            .cast_batch(&mut batch, &route)
            .unwrap_err();
        assert!(
            wait.reason == WaitReason::Refused && wait.detail.contains("setting `topics`"),
            "{wait:?}"
        );
        assert_eq!(batch.take_progress().bad_records, []);
    }
}

#[test]
fn a_probe_finds_a_wrong_fixed_field_and_never_counts() {
    let complete = "olympics?student=a&age=21&faculty=agronomy&discipline=boxing&outcome=";

    for (outcome, is_right) in [("winner", true), ("winer", false)] {
        let route = TopicRoute::parse(
            "winners",
            &format!("{complete}{outcome}"),
            &["id".to_owned()],
        )
        .unwrap();
        let mut ingest = Ingest::default();
        assert_eq!(
            ingest
                .cast_batch(&mut Batch::create_probe(&route), &route)
                .is_ok(),
            is_right
        );
        assert_eq!(ingest.accepted, [0; 0]);
    }
}

#[test]
fn records_wait_after_every_refusal_of_a_whole_request() {
    let route = parse_route("olympics");
    let closed = json!([{"severity": "error", "code": CONTEST_CLOSED, "message": "closed"}]);
    let none = json!([]);

    for (error, reason) in [
        (
            Error::Unreachable {
                server: String::new(),
                reason: String::new(),
            },
            WaitReason::Unavailable,
        ),
        (refuse(502, "", &none), WaitReason::Unavailable),
        (refuse(409, "contest-not-open", &none), WaitReason::Upcoming),
        (refuse(409, "contest-not-open", &closed), WaitReason::Closed),
        (refuse(401, "unauthorized", &none), WaitReason::Refused),
        (refuse(404, "not-found", &none), WaitReason::Refused),
        (refuse(422, "", &none), WaitReason::Refused),
    ] {
        let mut batch = fill_batch(&[GOOD, GOOD], &route);
        batch.write_request().unwrap();
        assert_eq!(
            batch.read_answer(Err(error), &route).unwrap_err().reason,
            reason
        );

        // A single ballot finds out whether the cause is gone.
        let mut ingest = Ingest::default();
        let answer = ingest.answer(&batch.write_request().unwrap());
        assert_eq!((batch.write_request(), ingest.accepted.len()), (None, 1));
        batch.read_answer(answer, &route).unwrap();
        assert_eq!(
            (ingest.cast_batch(&mut batch, &route), ingest.accepted),
            (Ok(()), vec![0, 1])
        );
    }
}
