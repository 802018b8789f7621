//! Tells phones whether their ballots count. All questions that wait share one query, because a command costs MongoDB far
//! more than a row.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{
    MAX_COMMAND_DOCUMENTS, MongoBallots, Store,
    ids::{name_document, read_buckets},
    log::visit_batches,
};
use crate::{Error, LoggedBallot, ids::IdSearch};

/// Pause after each query, in which further questions gather.
const GATHER_TIME: Duration = Duration::from_millis(40);
/// Maximum number of waiting questions. Further ones fail, and their phones ask again.
const MAX_QUESTIONS: usize = 20 * MAX_COMMAND_DOCUMENTS;

/// Log name of a round, and the id of a ballot without a token.
type Question = (String, String);
type Answer = Result<Option<LoggedBallot>, Error>;

/// Questions that wait for the next query.
#[derive(Debug, Default)]
pub(super) struct Questions(Mutex<WaitingQuestions>);

#[derive(Debug, Default)]
struct WaitingQuestions {
    questions: Vec<(Question, oneshot::Sender<Answer>)>,
    /// True while a task answers them.
    has_task: bool,
}

impl Questions {
    /// Returns the ballot if it is logged.
    pub(super) async fn find(&self, log: &MongoBallots, question: Question) -> Answer {
        let (sender, answer) = oneshot::channel();
        {
            let mut waiting = self.0.lock();
            if waiting.questions.len() >= MAX_QUESTIONS {
                return Err(Error("too many phones are waiting".to_owned()));
            }
            waiting.questions.push((question, sender));
            if !std::mem::replace(&mut waiting.has_task, true) {
                tokio::spawn(answer_all(log.clone()));
            }
        }
        let answered = answer.await;
        answered.map_err(|_| Error("the process stops".to_owned()))?
    }

    /// Takes the oldest questions. The task must end if there are none.
    fn take(&self) -> Vec<(Question, oneshot::Sender<Answer>)> {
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
            let row = found.as_ref().map(|rows| rows.get(&id).cloned());
            let _ = sender.send(row.map_err(Error::clone));
        }
        tokio::time::sleep(GATHER_TIME).await;
    }
}

/// A batch is logged with its verdicts. Of a late and another ballot with the same id, returns the other.
async fn find_decided(
    store: &Store,
    questions: BTreeSet<Question>,
) -> Result<HashMap<Question, LoggedBallot>, Error> {
    let mut searches = Vec::new();
    for (contest, id) in &questions {
        let search = IdSearch::new(id);
        for key in search.list_public_keys() {
            searches.push((name_document(contest, &key), search.clone()));
        }
    }

    let names = searches.iter().map(|(name, _)| name.clone()).collect();
    let buckets = read_buckets(store, names).await?;
    let mut batches = BTreeSet::new();
    for (name, search) in &searches {
        if let Some(bucket) = buckets.get(name) {
            batches.extend(search.find_batch(bucket)?);
        }
    }

    let mut found = HashMap::<Question, LoggedBallot>::new();
    if batches.is_empty() {
        return Ok(found);
    }
    visit_batches(store, batches, |logged| {
        let batch = &logged.batch;
        for (ballot, verdict) in batch.ballots.iter().zip(logged.verdicts) {
            let question = (batch.header.contest.clone(), ballot.id.to_string());
            let is_open = found.get(&question).is_none_or(|known| known.is_late);
            if ballot.tenant.is_empty() && is_open && questions.contains(&question) {
                found.insert(question, LoggedBallot::from_batch(batch, ballot, verdict));
            }
        }
    })
    .await?;
    Ok(found)
}
