//! Runs a hook in each of its phases. A revision writes an object only once, so each further phase gets a copy.

use super::hook::{ARGO_HOOK, HELM_HOOK, Hook, Occasion};
use crate::{
    node::{Data, YamlNode},
    object::Object,
};

/// Longest name of a Job.
const MAX_NAME_CHARACTERS: usize = 63;

/// Adds a copy of each hook Job or Pod for each event after its first, such as `migrate-post-upgrade`.
pub fn repeat_in_later_phases(objects: &mut Vec<Object>, occasion: Occasion) {
    let mut copies = vec![];
    for object in objects
        .iter()
        .filter(|object| object.kind.id.can_complete())
    {
        let Some(hook) = Hook::of(&object.root()) else {
            continue;
        };
        let key = if hook.is_helm { HELM_HOOK } else { ARGO_HOOK };

        for event in hook.list_later_events(occasion) {
            let room = MAX_NAME_CHARACTERS - event.len() - 1;
            let start: String = object.name().chars().take(room).collect();
            let name = format!("{}-{}", start.trim_end_matches('.'), event.to_lowercase());

            let mut node = object.node.clone();
            replace_text(&mut node, &["metadata", "name"], &name);
            replace_text(&mut node, &["metadata", "annotations", key], event);
            copies.push(Object { node, ..*object });
        }
    }
    objects.extend(copies);
}

fn replace_text(root: &mut YamlNode, path: &[&str], text: &str) {
    let found = path
        .iter()
        .try_fold(root, |node, key| Some(&mut node.entry_mut(key)?.value));
    if let Some(node) = found {
        node.data = Data::String(text.to_owned());
    }
}
