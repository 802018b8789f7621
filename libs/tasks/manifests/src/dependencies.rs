//! Checks the order that objects ask for with `marea.dev/depends-on`.

use std::collections::{BTreeSet, HashMap};

use task_model::{ObjectRef, SourceFile, Tenant};

use crate::{
    object::Object,
    policy::annotations::{DEPENDS_ON, locate_dependency, parse_dependencies},
    report::Report,
};

/// Number of objects up to which a misspelled dependency gets a suggestion. Comparing many long names takes seconds.
const MAX_COMPARED_OBJECTS: usize = 50;

/// Indexes of objects by namespace, kind and name; `None` for a hook that is left out.
type ObjectIndexes<'o> = HashMap<(&'o str, &'o str, &'o str), Option<usize>>;

/// Reports dependencies on objects that the task does not contain, and circular dependencies, whose objects would never
/// be applied. An object may name a hook in `left_out`, and then does not wait for it.
pub fn check_dependencies(
    files: &[SourceFile],
    objects: &[Object],
    left_out: &[ObjectRef],
    tenant: &Tenant,
    report: &mut Report,
) {
    let keys = objects
        .iter()
        .map(|object| (object.namespace(tenant), object.kind.kind, object.name()));
    let mut indexes = ObjectIndexes::new();
    for hook in left_out {
        indexes.insert(
            (
                hook.namespace.as_str(),
                hook.kind.as_str(),
                hook.name.as_str(),
            ),
            None,
        );
    }
    for (i, key) in keys.enumerate() {
        indexes.insert(key, Some(i));
    }

    let mut dependencies = Vec::with_capacity(objects.len());
    for object in objects {
        object.enter(files, report);
        dependencies.push(find_dependencies(object, &indexes, tenant, report));
    }

    let mut visited = vec![false; objects.len()];
    for start in 0..objects.len() {
        if let Some(cycle) = find_cycle(start, &dependencies, &mut vec![], &mut visited) {
            let cycle = cycle.into_iter().map(|i| &objects[i]).collect::<Vec<_>>();
            cycle[0].enter(files, report);
            report_cycle(&cycle, report);
        }
    }
}

/// Returns the indexes of the objects that an object depends on. Reports those that are not in its namespace.
fn find_dependencies(
    object: &Object,
    indexes: &ObjectIndexes<'_>,
    tenant: &Tenant,
    report: &mut Report,
) -> BTreeSet<usize> {
    let Some(field) = object.annotation(DEPENDS_ON) else {
        return BTreeSet::new();
    };

    let namespace = object.namespace(tenant);
    let mut found = BTreeSet::new();
    let mut missing = vec![];
    for (kind, name) in field
        .text()
        .and_then(parse_dependencies)
        .unwrap_or_default()
    {
        let mut places = locate_dependency(namespace, kind).into_iter();
        match places.find_map(|(namespace, kind)| indexes.get(&(namespace, kind, name))) {
            Some(index) => found.extend(*index),
            None => missing.push(format!("{kind}/{name}")),
        }
    }

    if let Some(first) = missing.first() {
        let advice = match suggest_object(first, object, namespace, indexes) {
            Some(near) => format!("did you mean {near}?"),
            None => "correct the name, or remove it".to_owned(),
        };
        let names = missing
            .iter()
            .map(|name| report.quote(name))
            .collect::<Vec<_>>()
            .join(", ");
        let message =
            format!("the task has no such object in the namespace {namespace}: {names}; {advice}");
        report.error(&field, "unknown_dependency", message);
    }

    found
}

/// Returns the most similar name among the other objects of the namespace.
fn suggest_object(
    missing: &str,
    object: &Object,
    namespace: &str,
    indexes: &ObjectIndexes<'_>,
) -> Option<String> {
    if indexes.len() > MAX_COMPARED_OBJECTS {
        return None;
    }
    let own = (namespace, object.kind.kind, object.name());
    let others = indexes
        .keys()
        .filter(|key| key.0 == namespace && **key != own);
    let names = others
        .map(|(_, kind, name)| format!("{kind}/{name}"))
        .collect::<Vec<_>>();
    document::find_nearest(missing, names.iter().map(String::as_str)).map(str::to_owned)
}

/// Follows the dependencies of an object, and returns the first cycle. `path` leads to the object. Each object is
/// visited once, so a second cycle through the same objects is reported only after the user has corrected the first.
fn find_cycle(
    object: usize,
    dependencies: &[BTreeSet<usize>],
    path: &mut Vec<usize>,
    visited: &mut [bool],
) -> Option<Vec<usize>> {
    if let Some(start) = path.iter().position(|earlier| *earlier == object) {
        return Some(path[start..].to_vec());
    }
    if std::mem::replace(&mut visited[object], true) {
        return None;
    }
    path.push(object);
    let cycle = dependencies[object]
        .iter()
        .find_map(|next| find_cycle(*next, dependencies, path, visited));
    path.pop();
    cycle
}

/// Reports a cycle at its first object.
fn report_cycle(cycle: &[&Object], report: &mut Report) {
    let Some(field) = cycle[0].annotation(DEPENDS_ON) else {
        return;
    };

    let names = cycle
        .iter()
        .map(|object| object.kind_and_name())
        .collect::<Vec<_>>();
    let message = match names.as_slice() {
        [_] => "an object cannot depend on itself; remove it from the list".to_owned(),
        [first, rest @ ..] => {
            let chain = rest
                .iter()
                .chain([first])
                .map(|name| format!(" waits for {name}"))
                .collect::<Vec<_>>();
            format!(
                "{first}{}, so none of them would start; remove a dependency",
                chain.join(", which")
            )
        }
        [] => return,
    };
    report.error(&field, "circular_dependency", message);
}
