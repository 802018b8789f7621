//! Creates outcomes of commands.

use std::collections::BTreeMap;

use blobs::Error;
use jiff::Timestamp;
use task_model::{Outcome, Problem, Revision, TaskKey, record::Ending};
use task_records::Records;

use crate::history::History;

/// Creates an outcome with the current time. Contains no problems, objects or live revision.
pub fn create_outcome(ending: Ending) -> Outcome {
    create_outcome_at(ending, Timestamp::now())
}

/// Does the same with a given time.
pub fn create_outcome_at(ending: Ending, time: Timestamp) -> Outcome {
    Outcome {
        ending,
        time,
        problems: vec![],
        objects: vec![],
        observed_version: 0,
        kept: vec![],
        live: None,
        finished_jobs: BTreeMap::new(),
        unpruned: None,
    }
}

/// Returns the problem of a task whose tenant does not exist any more.
pub fn missing_tenant_problem() -> Problem {
    Problem::error(
        "tenant_gone",
        "the tenant was deleted; ask an administrator",
    )
}

/// Returns the problem of a command that needs the Secrets of a revision, which cannot be decrypted.
pub fn missing_key_problem(revision: Revision) -> Problem {
    let message = format!(
        "the Secrets of revision {revision} cannot be decrypted, because the setting `secrets_key` has changed or is \
         missing: ask an administrator to restore it, or to set a new one and then apply the files again"
    );
    Problem::error("secrets_unavailable", message)
}

/// Creates the outcome of a rejected revision. The live revision and its objects stay unchanged.
pub async fn create_rejection(
    records: &Records,
    key: &TaskKey,
    revision: Revision,
    problems: Vec<Problem>,
) -> Result<Outcome, Error> {
    let earlier = match revision {
        1 => None,
        _ => {
            History::read_recent(records, key, revision)
                .await?
                .last_outcome_below(revision)
                .await?
        }
    };

    let (live, kept, finished_jobs) =
        earlier.map_or_else(Default::default, |o| (o.live, o.kept, o.finished_jobs));
    Ok(Outcome {
        problems,
        kept,
        live,
        finished_jobs,
        ..create_outcome(Ending::Rejected)
    })
}
