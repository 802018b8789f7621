//! Tells phones whether their ballots count. All questions that wait share one query, because a command costs MongoDB far
//! more than a row.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use futures::TryStreamExt as _;
use mongodb::bson::{Bson, doc};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, MongoBallots, Store, fields, invalid_field, log::read_row, to_binary,
};
use crate::{Error, LoggedBallot};

/// Pause after each query, in which further questions gather.
const GATHER_TIME: Duration = Duration::from_millis(40);
/// Maximum number of waiting questions. Further ones fail, and their phones ask again.
const MAX_QUESTIONS: usize = 20 * MAX_COMMAND_DOCUMENTS;

type Answer = Result<Option<LoggedBallot>, Error>;

/// Questions that wait for the next query.
#[derive(Debug, Default)]
pub(super) struct Questions(Mutex<WaitingQuestions>);

#[derive(Debug, Default)]
struct WaitingQuestions {
    /// Each with the `_id` of its ballot.
    questions: Vec<(String, oneshot::Sender<Answer>)>,
    /// True while a task answers them.
    has_task: bool,
}

impl Questions {
    /// Returns the ballot with this `_id` if it is decided.
    pub(super) async fn find(&self, log: &MongoBallots, row_id: String) -> Answer {
        let (sender, answer) = oneshot::channel();
        {
            let mut waiting = self.0.lock();
            if waiting.questions.len() >= MAX_QUESTIONS {
                return Err(Error(
                    "too many phones are waiting for their receipts".to_owned(),
                ));
            }
            waiting.questions.push((row_id, sender));
            if !std::mem::replace(&mut waiting.has_task, true) {
                tokio::spawn(answer_all(log.clone()));
            }
        }
        answer
            .await
            .map_err(|_| Error("the process stops".to_owned()))?
    }

    /// Takes the oldest questions. The task must end if there are none.
    fn take(&self) -> Vec<(String, oneshot::Sender<Answer>)> {
        let mut waiting = self.0.lock();
        waiting.questions.retain(|(_, sender)| !sender.is_closed());
        let count = waiting.questions.len().min(MAX_COMMAND_DOCUMENTS);
        waiting.has_task = count > 0;
        waiting.questions.drain(..count).collect()
    }
}

async fn answer_all(log: MongoBallots) {
    loop {
        let questions = log.0.receipts.take();
        if questions.is_empty() {
            return;
        }
        let ids = questions.iter().map(|(id, _)| id.clone()).collect();
        let found = log.run_operation("query", find_decided(&log.0, ids)).await;
        for (id, sender) in questions {
            // The phone may have gone.
            let _ = sender.send(
                found
                    .as_ref()
                    .map(|rows| rows.get(&id).cloned())
                    .map_err(Error::clone),
            );
        }
        tokio::time::sleep(GATHER_TIME).await;
    }
}

/// A row is logged before it is marked as over the limit. So a row without the mark counts only if it still has none
/// after its batch has reached the ledger.
async fn find_decided(
    store: &Store,
    ids: Vec<String>,
) -> Result<HashMap<String, LoggedBallot>, Error> {
    let mut rows = find_rows(store, ids).await?;
    let over_limit = count_over_limit(store, rows.values().map(|row| row.batch).collect()).await?;
    rows.retain(|_, row| !row.counted || over_limit.contains_key(&row.batch));
    let in_doubt = rows
        .extract_if(|_, row| row.counted && over_limit[&row.batch] > 0)
        .map(|(id, _)| id)
        .collect();
    rows.extend(find_rows(store, in_doubt).await?);
    Ok(rows)
}

async fn find_rows(
    store: &Store,
    ids: Vec<String>,
) -> Result<HashMap<String, LoggedBallot>, Error> {
    let mut found = HashMap::new();
    if !ids.is_empty() {
        let mut rows = store
            .collections()
            .ballots
            .find(doc! { "_id": { "$in": ids } })
            .await?;
        while let Some(row) = rows.try_next().await? {
            found.insert(
                row.get_str("_id")
                    .map_err(|_| invalid_field("_id"))?
                    .to_owned(),
                read_row(&row)?,
            );
        }
    }
    Ok(found)
}

/// Returns the number of ballots over their voters' limits, for each batch that is in the ledger.
async fn count_over_limit(
    store: &Store,
    batches: BTreeSet<Uuid>,
) -> Result<HashMap<Uuid, u64>, Error> {
    let mut found = HashMap::new();
    if !batches.is_empty() {
        let ids: Vec<Bson> = batches.into_iter().map(|id| to_binary(id).into()).collect();
        let mut entries = store
            .collections()
            .ledger
            .find(doc! { "_id": { "$in": ids } })
            .projection(doc! { "over_limit": 1 })
            .await?;
        while let Some(entry) = entries.try_next().await? {
            found.insert(
                fields::read_uuid(&entry, "_id")?,
                fields::read_number(&entry, "over_limit")?,
            );
        }
    }
    Ok(found)
}
