//! Logs batches: inserts all ballots unordered, compares refused ones with the stored rows, then claims places.

use std::collections::HashMap;

use contests::{BallotVerdict, FieldValue};
use futures::{TryStreamExt, future::BoxFuture};
use mongodb::bson::{
    Bson, Document, RawDocumentBuf, doc,
    raw::{CStr, cstr},
};

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    claims::{BallotPosition, Claim, claim_places},
    invalid_field, to_binary, to_date,
    unique::insert_new,
};
use crate::{Error, IncomingBatch, key, voter_limit::VoterLimit};

/// Ballots to log and their verdicts so far.
pub(super) struct PreparedBatches {
    ballots: Vec<PreparedBallot>,
    verdicts: Vec<Vec<BallotVerdict>>,
}

/// A valid ballot.
struct PreparedBallot {
    position: BallotPosition,
    id: String,
    /// BSON bytes, because a round has thousands of rows and a `Document` takes ten times the memory.
    row: RawDocumentBuf,
    /// Set if the contest limits voters.
    claim: Option<Claim>,
}

pub(super) fn prepare_batches(batches: &[IncomingBatch<'_>]) -> Result<PreparedBatches, Error> {
    let mut prepared = PreparedBatches {
        ballots: Vec::new(),
        verdicts: Vec::new(),
    };
    for (number, incoming) in batches.iter().enumerate() {
        let mut verdicts = vec![BallotVerdict::Counted; incoming.batch.ballots.len()];
        let limit = VoterLimit::for_batch(incoming.definition, incoming.batch.header.time);
        let mut dead = incoming.dead.iter().peekable();
        let header = &incoming.batch.header;
        let names: Result<Vec<&CStr>, _> = header
            .fields
            .iter()
            .map(|field| field.name.as_str().try_into())
            .collect();
        // A batch whose names BSON cannot hold is no error if all of its ballots are dead.
        for (position, ballot) in incoming.batch.ballots.iter().enumerate() {
            if dead.next_if_eq(&&position).is_some() {
                verdicts[position] = BallotVerdict::Dead;
                continue;
            }
            let names = names
                .as_ref()
                .map_err(|e| Error(format!("a ballot cannot be encoded as BSON: {e}")))?;
            let own_id = ballot.id.to_string();
            // Neither contests nor tenants have a slash in their names.
            let id = [&header.contest, "/", ballot.tenant, "/", &own_id].concat();
            let row = ballot_document(incoming, names, position, &id, &own_id);
            let position = BallotPosition {
                batch: number,
                ballot: position,
            };
            let limited = limit.zip(ballot.find_limited_voter());
            let claim =
                limited.map(|(limit, voter)| Claim::new(header, position, limit, voter, &id));
            prepared.ballots.push(PreparedBallot {
                position,
                id,
                row,
                claim,
            });
        }
        prepared.verdicts.push(verdicts);
    }
    Ok(prepared)
}

/// Builds a ballot's document. Field names are whole words, because people read the log with other tools too.
fn ballot_document(
    incoming: &IncomingBatch<'_>,
    names: &[&CStr],
    position: usize,
    id: &str,
    own_id: &str,
) -> RawDocumentBuf {
    let batch = incoming.batch;
    let header = &batch.header;
    let ballot = &batch.ballots[position];
    let mut fields = RawDocumentBuf::new();
    for (name, value) in names.iter().zip(batch.values(ballot)) {
        match value {
            FieldValue::Missing => {}
            FieldValue::Text(text) => fields.append(name, text.as_ref()),
            FieldValue::Integer(number) => fields.append(name, *number),
        }
    }
    let mut row = RawDocumentBuf::new();
    row.append(cstr!("_id"), id);
    row.append(cstr!("contest"), header.contest.as_str());
    row.append(cstr!("caller"), ballot.tenant);
    row.append(cstr!("id"), own_id);
    row.append(cstr!("time"), to_date(header.time));
    row.append(cstr!("batch"), to_binary(header.batch).as_raw_binary());
    row.append(
        cstr!("position"),
        i64::try_from(position).unwrap_or(i64::MAX),
    );
    row.append(cstr!("digest"), key::hash_content(batch, ballot));
    row.append(cstr!("fields"), &*fields);
    if let Some(voter) = ballot.voter {
        row.append(cstr!("voter"), voter);
    }
    row
}

pub(super) fn insert_ballots(
    store: &Store,
    prepared: PreparedBatches,
) -> BoxFuture<'_, Result<Vec<Vec<BallotVerdict>>, Error>> {
    Box::pin(async move {
        let PreparedBatches {
            ballots,
            mut verdicts,
        } = prepared;
        let rows = ballots.iter().map(|ballot| &ballot.row).collect();
        let refused = insert_new(&store.collections().ballots.clone_with_type(), rows).await?;
        let stored = find_stored_ballots(
            store,
            refused.iter().map(|index| &ballots[*index]).collect(),
        )
        .await?;
        // True for each ballot that is the first with its id, even if an earlier attempt stored it: that attempt may
        // have failed before the ballot got one of its voter's places.
        let mut is_first = vec![true; ballots.len()];
        for index in refused {
            let ballot = &ballots[index];
            let missing = || Error("a ballot disappeared during the insert".to_owned());
            let first = stored.get(&ballot.id).ok_or_else(missing)?;
            let row = Document::try_from(&ballot.row).map_err(|_| invalid_field("_id"))?;
            let has_same = |field| first.get(field) == row.get(field);
            if has_same("batch") && has_same("position") {
                continue;
            }
            is_first[index] = false;
            verdicts[ballot.position.batch][ballot.position.ballot] = if has_same("digest") {
                BallotVerdict::Duplicate
            } else {
                BallotVerdict::Conflicting
            };
        }
        let mut pending: Vec<Claim> = Vec::new();
        for (ballot, is_first) in ballots.into_iter().zip(is_first) {
            if is_first {
                pending.extend(ballot.claim);
            }
        }
        for BallotPosition { batch, ballot } in claim_places(store, pending).await? {
            verdicts[batch][ballot] = BallotVerdict::OverLimit;
        }
        Ok(verdicts)
    })
}

/// Finds stored ballots by `_id`.
async fn find_stored_ballots(
    store: &Store,
    ballots: Vec<&PreparedBallot>,
) -> Result<HashMap<String, Document>, Error> {
    let ids: Vec<Bson> = ballots
        .iter()
        .map(|ballot| ballot.id.as_str().into())
        .collect();
    let mut found = HashMap::with_capacity(ids.len());
    for chunk in ids.chunks(MAX_COMMAND_DOCUMENTS) {
        let wanted = doc! { "_id": { "$in": chunk } };
        let shown = doc! { "batch": 1, "position": 1, "digest": 1 };
        let mut rows = store
            .collections()
            .ballots
            .find(wanted)
            .projection(shown)
            .await?;
        while let Some(row) = rows.try_next().await? {
            found.insert(
                row.get_str("_id")
                    .map_err(|_| invalid_field("_id"))?
                    .to_owned(),
                row,
            );
        }
    }
    Ok(found)
}
