//! Notices when a revision changes a value only because its chart generates a new one each time. Pure.

use task_model::{Problem, status::GENERATED_VALUE_CHANGED};

use crate::{
    desired::{DesiredObject, ObjectPair},
    problems::shorten,
    trial::ORIGINAL_ANNOTATION,
    view,
};

/// Returns an error for each setting whose take-over would replace a generated value. No revision has the old one, so
/// a revert could not bring it back.
pub(crate) fn find_replaced_values(pairs: &[ObjectPair]) -> Vec<Problem> {
    let mut problems = vec![];
    for pair @ (desired, _) in pairs
        .iter()
        .filter(|(desired, _)| desired.takeable_uid.is_some())
    {
        let Some(keys) = list_changed_keys(pair) else {
            continue;
        };
        let text = format!(
            "exists, and the chart would replace {keys} by newly generated values: {}, or set them with --values",
            suggest_mark(desired)
        );
        problems.push(desired.locate_problem(Problem::error("generated_value_exists", text)));
    }
    problems
}

/// Returns warnings about generated values that change, and about values of the files that do not.
pub(crate) fn describe_changes(pairs: &[ObjectPair]) -> Vec<Problem> {
    let mut warnings = vec![];
    for pair @ (desired, _) in pairs {
        if desired.has_ignored_values {
            let text = "keeps its values, because it is marked as never updated in the cluster; remove the mark there \
                        to apply those of the files";
            warnings.push(desired.locate_problem(Problem::warning("values_kept", text)));
        }

        // A trial's copy of a setting is new anyway.
        if desired.takeable_uid.is_none()
            && view::annotation(&desired.manifest, ORIGINAL_ANNOTATION).is_empty()
            && let Some(keys) = list_changed_keys(pair)
        {
            let text = format!(
                "the chart generates {keys} again in each revision: {}",
                suggest_mark(desired)
            );
            warnings.push(desired.locate_problem(Problem::warning(GENERATED_VALUE_CHANGED, text)));
        }
    }
    warnings
}

fn suggest_mark(setting: &DesiredObject) -> String {
    let object = &setting.object;
    format!(
        "to keep the values, run `kubectl annotate -n {} {} {} marea.dev/update=never`",
        object.namespace,
        object.kind.to_lowercase(),
        object.name
    )
}

/// Returns the generated keys whose values this command changes, or has changed in an earlier attempt.
fn list_changed_keys((desired, live): &ObjectPair) -> Option<String> {
    if desired.generated_keys.is_empty() {
        return None;
    }

    let live = live.as_ref()?;
    let different: Vec<_> = desired.list_other_values(live).collect();
    let is_changed = |key: &&String| {
        let exists = ["data", "binaryData"]
            .iter()
            .any(|map| live[map].get(key).is_some());
        if different.contains(key) {
            exists
        } else {
            desired.stamp > 0
                && desired
                    .changes
                    .by_key
                    .get(*key)
                    .is_some_and(|number| *number >= desired.stamp)
        }
    };

    let keys: Vec<_> = desired
        .generated_keys
        .iter()
        .filter(is_changed)
        .map(|key| format!("`{key}`"))
        .collect();
    (!keys.is_empty()).then(|| shorten(&keys.join(", ")))
}
