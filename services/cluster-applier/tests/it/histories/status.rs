//! Compares the status of a task with the cluster.

use std::collections::BTreeSet;

use serde_json::Value;
use task_model::{TaskStatus, annotations};

use super::{
    objects::{Objects, is_terminating},
    rules::{Rule, Violation},
};

/// Returns true for an object that the task has created or taken over, and that is not on its way out.
pub fn is_own(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["labels"][annotations::TASK].is_string()
        && metadata["labels"]["marea.dev/parent"].is_null()
        && metadata["ownerReferences"][0]["controller"] != true
        && !is_terminating(object)
}

/// Checks that the status names each object of the task once, and no other one unless it says that it does not exist.
pub fn check_listed_objects(status: &TaskStatus, objects: &Objects) -> Result<(), Violation> {
    let mut listed = BTreeSet::new();
    let of_revision = status
        .objects
        .iter()
        .map(|known| (&known.object, known.reason.as_str()));
    for (object, reason) in of_revision.chain(status.kept.iter().map(|object| (object, ""))) {
        let name = object.to_string();
        // A Job is listed with its result, and the claims of a StatefulSet lack the task's label.
        let may_be_absent = ["Missing", "Waiting"].contains(&reason) || object.kind == "Job";
        let exists = objects
            .get(&name)
            .is_some_and(|live| is_own(live) || name.contains("/data-db-"));
        if !exists && !may_be_absent {
            return Err(
                Rule::StatusListsObjects.broken(format!("{name} is listed, but is not the task's"))
            );
        }
        if !listed.insert(name) {
            return Err(Rule::StatusListsObjects.broken(format!("{object} is listed twice")));
        }
    }

    match objects
        .iter()
        .find(|(name, live)| is_own(live) && !listed.contains(*name))
    {
        Some((name, _)) => {
            Err(Rule::StatusListsObjects
                .broken(format!("{name} is not listed in {:?}", status.state)))
        }
        None => Ok(()),
    }
}
