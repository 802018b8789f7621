//! Objects of a command, as far as this computer knows them when it sends the command.

use manifests::{Defaults, render};
use task_model::{ObjectStatus, Rendered, TaskId, Tenant};
use unicode_width::UnicodeWidthStr as _;

/// Number of objects that a command applies or deletes, and the width of their longest name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct KnownObjects {
    /// Number of objects.
    pub count: usize,
    /// Width of the longest `Kind/name` among those that are usually reported, in columns of a terminal.
    pub longest_name: usize,
}

impl KnownObjects {
    /// Returns the objects of a rendered revision.
    pub fn of_revision(rendered: &Rendered) -> Self {
        let manifests = rendered.objects.iter().map(|object| &object.manifest);
        let texts = manifests.map(|manifest| {
            (
                manifest["kind"].as_str(),
                manifest["metadata"]["name"].as_str(),
            )
        });
        Self::of_names(
            texts.map(|(kind, name)| (kind.unwrap_or_default(), name.unwrap_or_default())),
        )
    }

    /// Returns the objects of a status.
    pub fn of_status(objects: &[ObjectStatus]) -> Self {
        Self::of_names(
            objects
                .iter()
                .map(|status| (status.object.kind.as_str(), status.object.name.as_str())),
        )
    }

    fn of_names<'a>(names: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        names.fold(Self::default(), |known, (kind, name)| {
            let is_reported = schema::kinds::Kind::of("", kind).is_active();
            let width = if is_reported {
                kind.width() + 1 + name.width()
            } else {
                0
            };
            Self {
                count: known.count + 1,
                longest_name: known.longest_name.max(width),
            }
        })
    }
}

/// Returns the number of objects in the files and the length of their longest name, or `None` if the files have errors.
pub fn find_known_objects(
    files: &[task_model::SourceFile],
    tenant: &Tenant,
) -> Option<KnownObjects> {
    render(files, tenant, placeholder_id(), Defaults::Add)
        .rendered
        .as_ref()
        .map(KnownObjects::of_revision)
}

/// Returns the id of a task that is never sent. It is constant, so that the output is reproducible.
pub fn placeholder_id() -> TaskId {
    "00000000-0000-7000-8000-000000000000"
        .parse()
        .expect("it is a UUID with hyphens")
}
