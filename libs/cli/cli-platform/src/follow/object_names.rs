//! Lists the objects of an upload by name, to compare them with those of a task.

use client::Upload;
use task_model::ObjectRef;

/// An object as a manifest names it.
pub(super) struct ObjectName {
    kind: String,
    name: String,
    /// `None` if only the server knows it.
    pub namespace: Option<String>,
}

impl ObjectName {
    pub(super) fn matches(&self, object: &ObjectRef) -> bool {
        self.kind == object.kind
            && self.name == object.name
            && self
                .namespace
                .as_ref()
                .is_none_or(|own| *own == object.namespace || object.namespace.is_empty())
    }
}

pub(super) fn list_objects(upload: &Upload) -> Vec<ObjectName> {
    let files = upload.files.iter();
    let objects = files.flat_map(|file| manifests::parse_objects(file).objects);
    let names = objects.filter_map(|object| {
        let metadata = &object["metadata"];
        let namespace = metadata["namespace"].as_str().filter(|own| !own.is_empty());
        Some(ObjectName {
            kind: object["kind"].as_str()?.to_owned(),
            name: metadata["name"].as_str()?.to_owned(),
            namespace: namespace
                .or(upload.options.namespace.as_deref())
                .map(str::to_owned),
        })
    });
    names.collect()
}
