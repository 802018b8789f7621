//! Refuses objects that exist and do not belong to the task.

use domain::Problem;

use crate::{
    StepError,
    api::{Accept, Call, collection_path},
    desired::{DesiredObject, ObjectPair},
    ownership::{Owner, find_owner},
    parent,
    task::NAME_ANNOTATION,
    task_api::TaskApi,
    view,
};

/// Fails if any object does not belong to this task.
pub(crate) async fn refuse_foreign(cluster: &TaskApi, pairs: &[ObjectPair]) -> Result<(), StepError> {
    let mut foreign = vec![];
    let mut terminating = vec![];
    for (desired, live) in pairs {
        match find_owner(live.as_ref(), &cluster.task) {
            Owner::Absent | Owner::ThisTask { .. } => {}
            Owner::Terminating => {
                terminating.push(desired.locate_problem(Problem::error("terminating", "is still being deleted")))
            }
            other => foreign.push(foreign_problem(cluster, desired, other).await),
        }
    }
    match (foreign.is_empty(), terminating.is_empty()) {
        (false, _) => Err(StepError::Failed(foreign)),
        (true, false) => Err(StepError::Later(terminating)),
        (true, true) => Ok(()),
    }
}

pub(crate) async fn foreign_problem(cluster: &TaskApi, desired: &DesiredObject, owner: Owner) -> Problem {
    let problem = match owner {
        Owner::OtherTask(id) => {
            let name = describe_task(cluster, &id, &desired.object.namespace).await;
            Problem::error(
                "owned_by_task",
                format!("belongs to the task {name}: change it in that task, or give this object another name"),
            )
        }
        _ => Problem::error(
            "already_exists",
            "already exists and was not created by this task: delete it, or give this object another name",
        ),
    };
    desired.locate_problem(problem)
}

/// Returns the name of another task from the task's parent, or the id if the parent is gone.
async fn describe_task(cluster: &TaskApi, id: &str, namespace: &str) -> String {
    let path = format!("{}/marea-{id}", collection_path(parent::kind(), namespace));
    let parent = cluster.api.send(&Call::get(&path, &[], Accept::Metadata)).await;
    match parent.map(|a| view::annotation(&a.body, NAME_ANNOTATION).to_owned()) {
        Ok(name) if !name.is_empty() => format!("`{name}`"),
        _ => format!("{id}, which was deleted and kept the object"),
    }
}
