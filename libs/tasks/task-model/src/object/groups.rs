//! Summary of unhealthy objects, one entry per kind and reason.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{Health, ObjectStatus};

/// Groups unhealthy objects by kind and reason. Returns the first object and the size of each group: degraded groups
/// first, then the largest.
pub fn group_unhealthy<'o>(
    objects: impl IntoIterator<Item = &'o ObjectStatus>,
) -> Vec<(&'o ObjectStatus, usize)> {
    let mut groups = BTreeMap::<_, (&ObjectStatus, usize)>::new();
    for object in objects
        .into_iter()
        .filter(|object| object.health != Health::Healthy)
    {
        let group = groups
            .entry((object.health, &object.object.kind, &object.reason))
            .or_insert((object, 0));
        group.1 += 1;
    }
    let mut groups = groups.into_values().collect::<Vec<_>>();
    groups.sort_by_key(|(first, n)| (first.health != Health::Degraded, Reverse(*n)));
    groups
}
