//! Names the hook Jobs and Pods that have `generateName`. Helm and Argo CD create a new one each time. Marea replaces
//! one instead, which the next revision can find.

use std::collections::BTreeSet;

use super::hook::Hook;
use crate::{
    node::{Data, MapEntry, YamlNode},
    object::Object,
};

/// Leaves room for the end of the name within the 63 characters of a Job.
const MAX_PREFIX_CHARACTERS: usize = 55;

/// Replaces `generateName` by a name.
pub fn name_generated_hooks(objects: &mut [Object]) {
    let is_job = |object: &Object| object.kind.id.can_complete();
    let mut taken: BTreeSet<_> = objects
        .iter()
        .filter(|job| is_job(job))
        .map(|job| job.name().to_owned())
        .collect();

    for job in objects
        .iter_mut()
        .filter(|job| is_job(job) && job.name().is_empty())
    {
        if Hook::of(&job.root()).is_none() {
            continue;
        }
        let Some(metadata) = job.node.entry_mut("metadata").map(|entry| &mut entry.value) else {
            continue;
        };
        let Some(prefix) = metadata
            .entry("generateName")
            .and_then(|entry| entry.value.text())
        else {
            continue;
        };

        let prefix: String = prefix.chars().take(MAX_PREFIX_CHARACTERS).collect();
        let mut name = format!("{prefix}hook");
        for number in 2.. {
            if taken.insert(name.clone()) {
                break;
            }
            name = format!("{prefix}hook{number}");
        }

        let Some(MapEntry { at, .. }) = metadata.remove("generateName") else {
            continue;
        };
        metadata.remove("name");
        metadata.push(MapEntry {
            key: "name".to_owned(),
            at,
            value: YamlNode {
                data: Data::String(name),
                at,
            },
        });
    }
}
