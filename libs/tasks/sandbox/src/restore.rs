//! Restores saved objects, and queues those that a controller must handle.

use std::sync::Arc;

use serde_json::value::RawValue;

use crate::{
    archive::{Archive, TO_RECONCILE, expect_read, is_archived, parse_object},
    controllers::Controllers,
    json::text,
    resource::{self, Resource},
    store::{Key, Store},
};

#[cfg(test)]
mod tests;

/// Adds saved objects to the store, and queues all of them.
pub(crate) fn restore_objects(
    store: &mut Store,
    controllers: &mut Controllers,
    objects: &[Box<RawValue>],
) {
    let mut objects: Vec<_> = objects
        .iter()
        .filter_map(|json| parse_object(json.get()))
        .collect();
    objects.sort_by_key(|object| !schema::other_kinds::is_definition(object));

    for object in objects {
        if schema::other_kinds::is_definition(&object) {
            resource::define_resources(&object);
        }
        let kind = text(&object, "kind");
        let version = text(&object, "apiVersion");
        // Skips objects of kinds that are not served any more.
        if let Some(resource) = resource::find_any(|r| r.kind == kind && r.api_version() == version)
        {
            let key = Key::of_object(resource, &object);
            store.restore(&key, &Arc::new(object));
            controllers.enqueue(&key);
        }
    }
}

/// Reads the objects that must be in memory from the archive, and queues what a controller must handle. Most objects
/// stay unread, because a start with a million objects would otherwise take minutes.
pub(crate) fn restore_archived(
    store: &mut Store,
    controllers: &mut Controllers,
    archive: &dyn Archive,
) {
    for resource in resource::list_builtin()
        .into_iter()
        .filter(|resource| !is_archived(resource))
    {
        restore_resource(store, controllers, archive, resource);
    }
    for resource in store
        .list_stored_resources()
        .into_iter()
        .filter(|resource| resource.is_custom)
    {
        restore_resource(store, controllers, archive, resource);
    }

    let archived = expect_read(archive.find_keys(TO_RECONCILE..=TO_RECONCILE));
    archived
        .iter()
        .filter_map(|key| Key::from_text(key))
        .for_each(|key| controllers.enqueue(&key));
}

fn restore_resource(
    store: &mut Store,
    controllers: &mut Controllers,
    archive: &dyn Archive,
    resource: &Resource,
) {
    for (key, json) in expect_read(archive.list_objects(&resource.key_prefix())) {
        if let (Some(key), Some(object)) = (Key::from_text(&key), parse_object(&json)) {
            store.restore(&key, &Arc::new(object));
            controllers.enqueue(&key);
        }
    }
}
