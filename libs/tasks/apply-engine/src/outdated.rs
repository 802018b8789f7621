//! Finds objects that have the spec of the revision, and still have to be written: workloads whose pods have earlier
//! settings, Secrets with other values, and Jobs that run again. They wait for others as a changed spec does. Pure.

use std::collections::BTreeMap;

use task_model::ObjectRef;

use crate::{
    desired::ObjectPair,
    health::{Assessment, Phase, WAITING},
    jobs,
    records::{TaskNamespace, find_job_record},
    settings::{self, SettingNumbers},
};

/// Sets `is_outdated` of each object. `numbers` are those of the settings as they are in the cluster.
pub(crate) fn mark_outdated(
    pairs: &mut [ObjectPair],
    numbers: &SettingNumbers,
    task_namespaces: &BTreeMap<String, TaskNamespace>,
    manager: &str,
) {
    for (desired, live) in &mut *pairs {
        desired.is_outdated = match live {
            Some(live) if desired.is_secret() => {
                settings::has_other_own_values(desired, live, manager)
            }
            _ => {
                desired.is_job()
                    && jobs::runs_again(
                        desired,
                        live.as_ref(),
                        find_job_record(desired, task_namespaces),
                    )
            }
        };
    }

    settings::number_workloads(pairs, numbers);
    settings::mark_waiting_readers(pairs, manager);
}

/// Marks the outdated workloads and Jobs that wait for nothing as not ready, and adds them to `due`.
pub(crate) fn assess_outdated(
    pairs: &[ObjectPair],
    assessments: &mut [Assessment],
    due: &mut Vec<ObjectRef>,
) {
    for ((desired, _), assessment) in pairs.iter().zip(assessments) {
        if !desired.is_outdated || desired.is_setting() || assessment.reason == WAITING {
            continue;
        }
        *assessment = if desired.is_job() {
            Assessment::new(Phase::Unbounded, WAITING, "is about to run again")
        } else {
            Assessment::new(Phase::InProgress, "", "its pods have earlier settings")
        };
        if !due.contains(&desired.object) {
            due.push(desired.object.clone());
        }
    }
}
