//! Removes a person from the ballots that are dead letters. The other ballots of a letter can still be requeued.

use anyhow::ensure;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use contest_records::PendingVoter;
use contests::{
    Batch,
    batch::{EVENT_TYPE, SUBJECT_PREFIX},
    forgetting::Forgetting,
    round::parse_log_name,
};
use messaging::{Bus, DeadLetter, MAX_MESSAGE_BYTES, Message, Route, topology::ballot_groups};

/// Number of dead letters that a search keeps in memory.
const MAX_SEARCHED_LETTERS: usize = 10_000;
/// Replaces the reason of a letter, which may quote the person.
const REASON: &str = "a voter of this dead letter was forgotten, and its earlier reason erased";

/// Replaces the contest's dead letters that name the person. Returns the number of the person's ballots in them.
///
/// # Errors
/// If the broker fails, or has more dead letters than a search covers.
pub(super) async fn rewrite_dead_letters(
    bus: &dyn Bus,
    pending: &PendingVoter,
    person: &Forgetting,
) -> anyhow::Result<u64> {
    let letters = bus.list_dead_letters(MAX_SEARCHED_LETTERS).await?;
    ensure!(
        letters.len() < MAX_SEARCHED_LETTERS,
        "cannot search {MAX_SEARCHED_LETTERS} dead letters or more; requeue or drop some"
    );

    let mut ballots = 0;
    for letter in letters.iter().filter(|letter| letter.kind == EVENT_TYPE) {
        let body = BASE64_STANDARD.decode(&letter.body).unwrap_or_default();
        let Ok(batch) = Batch::decode(&body) else {
            continue;
        };
        if parse_log_name(&batch.header.contest).is_none_or(|(name, _)| name != pending.contest) {
            continue;
        }

        let concerned = batch.ballots.iter().filter(|ballot| {
            person.concerns(&batch, ballot.tenant, ballot.voter, batch.values(ballot))
        });
        let concerned = concerned.count() as u64;
        if concerned == 0 {
            continue;
        }

        // The hidden fields that name the person stay if a tally counts them.
        let rewritten = person.rewrite_batch(&batch);
        if rewritten != body {
            replace_letter(bus, letter, rewritten).await?;
        }
        ballots += concerned;
    }
    Ok(ballots)
}

/// Publishes the new letter first. After a crash it may exist twice, but its batch counts once.
async fn replace_letter(bus: &dyn Bus, letter: &DeadLetter, body: Vec<u8>) -> anyhow::Result<()> {
    let batch = Batch::decode(&body)?;
    let parts = if body.len() <= MAX_MESSAGE_BYTES {
        vec![body.clone()]
    } else {
        let all: Vec<usize> = (0..batch.ballots.len()).collect();
        batch.extract_within(&all, MAX_MESSAGE_BYTES)
    };

    let header = &batch.header;
    let group = ballot_groups()
        .find(|group| group.name == letter.queue)
        .or_else(|| ballot_groups().next())
        .expect("the group `votes` always exists");
    let subject = format!("{SUBJECT_PREFIX}{}", header.contest);
    for part in parts {
        let id = format!("{}.dead.{:08x}", header.batch, rand::random::<u32>());
        let message = Message::binary(EVENT_TYPE, id, &subject, header.time, part.into());
        bus.publish(&Route::Dead(group, REASON.to_owned()), message)
            .await?;
    }

    bus.delete_dead_letter(&letter.id).await?;
    Ok(())
}
