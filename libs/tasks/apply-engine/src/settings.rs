//! Replaces pods when the *settings* that they read change: keys of ConfigMaps and Secrets. Pure.
//!
//! The write that changes keys also gives them a number above those of all workloads, which is the time of its command
//! if that is enough. A pod template has the highest number of the keys that it reads. So a crash between both writes
//! loses nothing, objects of earlier versions need no number, and no hash confirms the guess of a secret value.

use std::collections::{BTreeMap, BTreeSet};

use manifests::annotations::{RESTART, TASK};
use serde_json::Value;
use task_model::ObjectRef;
use task_model::annotations::SETTINGS_CHANGE;

use crate::{
    desired::{ChangeNumbers, DesiredObject, ObjectPair, VALUE_MAPS},
    fields::is_foreign_key,
    setting_references::{SettingReference, list_references},
    view,
};

/// Annotation of a setting with the numbers of its keys, in JSON.
const KEYS_ANNOTATION: &str = "marea.dev/settings-change-by-key";
/// Stands for the keys that this annotation does not list.
const OTHER_KEYS: &str = "*";
/// Annotations are limited to 256 KiB. If more keys of a setting have changed, all of them count as changed.
const MAX_NUMBERED_KEYS: usize = 200;

/// Numbers of the settings that have changed.
pub(crate) type SettingNumbers = BTreeMap<ObjectRef, ChangeNumbers>;

impl ChangeNumbers {
    pub(crate) fn read(desired: &DesiredObject, live: Option<&Value>) -> Self {
        let marked = live.map(|live| {
            if desired.kind.id.has_rollouts() {
                &live["spec"]["template"]
            } else {
                live
            }
        });
        let read = |key| marked.map_or("", |marked| view::annotation(marked, key));
        Self {
            last: read(SETTINGS_CHANGE).parse().unwrap_or_default(),
            by_key: serde_json::from_str(read(KEYS_ANNOTATION)).unwrap_or_default(),
        }
    }

    /// Returns the number of the last change that a pod sees.
    fn find_last(&self, reference: &SettingReference) -> u64 {
        reference
            .keys
            .iter()
            .map(|key| {
                self.by_key
                    .get(key)
                    .or(self.by_key.get(OTHER_KEYS))
                    .copied()
                    .unwrap_or(self.last)
            })
            .max()
            .unwrap_or(self.last)
    }

    fn add_change(&mut self, number: u64, keys: BTreeSet<String>) {
        self.by_key
            .entry(OTHER_KEYS.to_owned())
            .or_insert(self.last);
        self.by_key
            .extend(keys.into_iter().map(|key| (key, number)));
        self.last = number;
        if self.by_key.len() > MAX_NUMBERED_KEYS {
            self.by_key.clear();
        }
    }
}

/// Collects the numbers of those settings whose changes replace pods.
pub(crate) fn collect_numbers<'a>(
    all: impl Iterator<Item = (&'a DesiredObject, ChangeNumbers)>,
) -> SettingNumbers {
    let changed = all.filter(|(desired, numbers)| {
        desired.is_setting() && numbers.last > 0 && allows_restart(desired)
    });
    changed
        .map(|(desired, numbers)| (desired.object.clone(), numbers))
        .collect()
}

/// Returns the numbers that settings have in the cluster.
pub(crate) fn read_numbers<'a>(pairs: impl IntoIterator<Item = &'a ObjectPair>) -> SettingNumbers {
    collect_numbers(
        pairs
            .into_iter()
            .map(|(desired, live)| (desired, ChangeNumbers::read(desired, live.as_ref()))),
    )
}

/// Gives the next number to the keys that an apply will change. All other objects keep their numbers.
pub(crate) fn number_changes(pairs: &mut [ObjectPair], manager: &str) {
    for (desired, live) in &mut *pairs {
        desired.changes = ChangeNumbers::read(desired, live.as_ref());
    }

    let workloads = || {
        pairs
            .iter()
            .filter(|(desired, _)| desired.kind.id.has_rollouts())
    };
    let in_use: Vec<_> = workloads()
        .flat_map(|(_, live)| live)
        .flat_map(list_references)
        .collect();
    let highest = workloads()
        .map(|(desired, _)| desired.changes.last)
        .max()
        .unwrap_or_default();
    let stamp = pairs
        .iter()
        .map(|(desired, _)| desired.stamp)
        .max()
        .unwrap_or_default();

    for (desired, live) in pairs
        .iter_mut()
        .filter(|(desired, _)| desired.is_setting() && allows_restart(desired))
    {
        // Pods may be running without an optional setting that does not exist yet.
        let is_seen = live.is_some()
            || in_use
                .iter()
                .any(|reference| reference.setting == desired.object);
        let keys = list_changed_keys(desired, live.as_ref().unwrap_or(&Value::Null), manager);
        if is_seen && !keys.is_empty() {
            let next = highest
                .max(desired.changes.last)
                .saturating_add(1)
                .max(stamp);
            desired.changes.add_change(next, keys);
        }
    }
}

/// Raises the number of each workload to that of the keys that it reads, and marks it if its pods have a lower one.
pub(crate) fn number_workloads(pairs: &mut [ObjectPair], numbers: &SettingNumbers) {
    for (desired, live) in pairs
        .iter_mut()
        .filter(|(desired, _)| desired.kind.id.has_rollouts())
    {
        let last = if allows_restart(desired) {
            find_last_change(desired, numbers).map_or(0, |(last, _)| last)
        } else {
            0
        };
        let running = ChangeNumbers::read(desired, live.as_ref()).last;
        desired.changes.last = running.max(last);
        desired.is_outdated = live.is_some() && last > running;
    }
}

/// Marks the workloads that will restart for a setting which still waits, so that nothing that waits for them overtakes
/// the restart. Only settings count that wait for no more than the workload, because others may wait for the workload.
pub(crate) fn mark_waiting_readers(pairs: &mut [ObjectPair], manager: &str) {
    let mut waiting = vec![];
    for (setting, live) in pairs.iter() {
        let can_wait =
            setting.is_setting() && setting.stamp > 0 && !setting.dependencies().is_empty();
        if !can_wait || !allows_restart(setting) {
            continue;
        }

        // Pods may be running without an optional setting that does not exist yet.
        let is_held =
            setting.is_outdated || live.as_ref().is_none_or(|live| !setting.has_spec_of(live));
        if is_held {
            waiting.push((
                setting.clone(),
                list_changed_keys(setting, live.as_ref().unwrap_or(&Value::Null), manager),
            ));
        }
    }
    waiting.retain(|(_, keys)| !keys.is_empty());

    for (desired, live) in pairs
        .iter_mut()
        .filter(|(desired, _)| !waiting.is_empty() && desired.kind.id.has_rollouts())
    {
        let own = desired.dependencies();
        let will_restart = allows_restart(desired)
            && list_references(&desired.manifest).into_iter().any(|read| {
                waiting.iter().any(|(setting, keys)| {
                    setting.object == read.setting
                        && (read.keys.is_empty() || read.keys.iter().any(|key| keys.contains(key)))
                        && setting
                            .dependencies()
                            .iter()
                            .all(|awaited| own.contains(awaited))
                })
            });
        desired.is_outdated |= live.is_some() && will_restart;
    }
}

/// Returns the last change among the keys that the pods of an object read: its number, and the setting.
pub(crate) fn find_last_change(
    desired: &DesiredObject,
    numbers: &SettingNumbers,
) -> Option<(u64, ObjectRef)> {
    let references = if numbers.is_empty() {
        vec![]
    } else {
        list_references(&desired.manifest)
    };
    references
        .into_iter()
        .filter_map(|read| Some((numbers.get(&read.setting)?.find_last(&read), read.setting)))
        .max()
}

/// Adds the numbers to a manifest that is about to be written.
pub(crate) fn write_numbers(desired: &DesiredObject, manifest: &mut Value) {
    let ChangeNumbers { last, by_key } = &desired.changes;
    if *last > 0 {
        let marked = if desired.kind.id.has_rollouts() {
            &mut manifest["spec"]["template"]
        } else {
            manifest
        };
        let annotations = &mut marked["metadata"]["annotations"];
        annotations[SETTINGS_CHANGE] = last.to_string().into();
        if !by_key.is_empty() {
            annotations[KEYS_ANNOTATION] = serde_json::json!(by_key).to_string().into();
        }
    }
}

/// Returns true for the path of a number in a diff.
pub(crate) fn is_number_field(field: &str) -> bool {
    field.contains(SETTINGS_CHANGE)
}

fn allows_restart(desired: &DesiredObject) -> bool {
    view::annotation(&desired.manifest, RESTART) != "false"
}

fn list_changed_keys(desired: &DesiredObject, live: &Value, manager: &str) -> BTreeSet<String> {
    let mut changed = BTreeSet::new();
    let is_own = view::label(live, TASK) == view::label(&desired.manifest, TASK);

    for map in VALUE_MAPS {
        let keys = [&desired.manifest, live]
            .into_iter()
            .filter_map(|object| object[map].as_object())
            .flatten();
        for (key, _) in keys {
            let is_changed = match desired.read_value(&desired.manifest, map, key) {
                // If the revision adopts a value that somebody has edited, the pods still have the one before.
                wanted @ Some(_) => {
                    wanted != desired.read_value(live, map, key)
                        || (is_own && is_foreign_key(live, map, key, manager))
                }
                None => {
                    !is_foreign_key(live, map, key, manager)
                        || desired
                            .earlier
                            .iter()
                            .any(|old| old[map].get(key).is_some())
                }
            };
            if is_changed {
                changed.insert(key.clone());
            }
        }
    }

    changed
}

/// Returns true if a Secret has values of another revision, which the hash of its spec does not show.
pub(crate) fn has_other_own_values(desired: &DesiredObject, live: &Value, manager: &str) -> bool {
    // After the command's own write, another value can only come from an admission webhook.
    let is_unwritten =
        allows_restart(desired) && ChangeNumbers::read(desired, Some(live)).last < desired.stamp;
    is_unwritten
        && !desired.lacks_secrets()
        && desired.manifest["data"].as_object().is_some_and(|data| {
            data.keys()
                .any(|key| has_other_own_value(desired, live, key, manager))
        })
}

fn has_other_own_value(desired: &DesiredObject, live: &Value, key: &str, manager: &str) -> bool {
    let current = desired.read_value(live, "data", key);
    current.is_some()
        && current != desired.read_value(&desired.manifest, "data", key)
        && !is_foreign_key(live, "data", key, manager)
}
