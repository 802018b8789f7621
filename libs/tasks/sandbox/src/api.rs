//! The API server: turns a request and a view of the store into a response and at most one write. No I/O, no clock.

mod apply;
mod create;
mod defaults;
mod delete;
mod names;
mod normalize;
mod pods;
mod prepare;
mod services;
#[cfg(test)]
mod tests;
mod update;
mod validate;

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::{
    failure::Failure,
    json::text,
    resource::Resource,
    store::{Key, Store, Write},
};

pub(crate) use delete::{DeleteOptions, FOREGROUND, ORPHAN, Propagation};
pub(crate) use names::{derive_suffix, generate_name, hash_text, template_hash};
pub(crate) use prepare::PROTECTION_FINALIZER;
pub(crate) use update::scale_of;

/// Operation of a call.
#[derive(Debug, Clone)]
pub(crate) enum Verb {
    Create,
    Update,
    MergePatch,
    Apply { force: bool },
    Delete(DeleteOptions),
}

/// An API call that may write.
#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) verb: Verb,
    pub(crate) resource: &'static Resource,
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// `status`, `scale`, `binding`, or empty. Only controllers use `binding`, for fields that clients cannot change.
    /// It stands for the API server's endpoints that bind pods and finalize namespaces.
    pub(crate) subresource: &'static str,
    pub(crate) body: Value,
    /// The field manager.
    pub(crate) manager: String,
    pub(crate) dry_run: bool,
    /// True to refuse unknown fields.
    pub(crate) strict: bool,
}

/// Time of a call, and the seed of the ids that it generates.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallContext {
    pub(crate) now: Timestamp,
    pub(crate) seed: u64,
}

/// Result of a call.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) code: u16,
    pub(crate) body: Arc<Value>,
    pub(crate) write: Option<Write>,
}

impl CallContext {
    /// Returns the current time in Kubernetes' format.
    pub(crate) fn format_now(&self) -> String {
        format_time(self.now)
    }

    /// Returns a uid that is unique among all versions of this store.
    fn new_uid(&self, store: &Store) -> String {
        Uuid::new_v5(
            &Uuid::from_u128(self.seed.into()),
            store.version().to_string().as_bytes(),
        )
        .to_string()
    }
}

/// Formats a time as Kubernetes does: whole seconds, UTC.
pub(crate) fn format_time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Executes a call without committing its write.
pub(crate) fn execute(store: &Store, call: &Call, context: CallContext) -> Result<Reply, Failure> {
    let reply = match &call.verb {
        Verb::Create => create::create_object(store, call, context),
        Verb::Update => update::replace_object(store, call, context),
        Verb::MergePatch => update::patch_object(store, call, context),
        Verb::Apply { force } => apply::apply_object(store, call, *force, context),
        Verb::Delete(options) => delete::delete_object(store, call, options, context),
    }?;
    Ok(if call.dry_run {
        Reply {
            write: None,
            ..reply
        }
    } else {
        reply
    })
}

impl Call {
    /// Creates a call without a body.
    pub(crate) fn new(verb: Verb, key: &Key, manager: &str) -> Self {
        Self {
            verb,
            resource: key.resource(),
            namespace: key.namespace.to_string(),
            name: key.name.to_string(),
            subresource: "",
            body: Value::Null,
            manager: manager.to_owned(),
            dry_run: false,
            strict: false,
        }
    }

    pub(crate) fn key(&self) -> Key {
        Key::new(self.resource, &self.namespace, &self.name)
    }

    pub(crate) fn with_body(self, body: Value) -> Self {
        Self { body, ..self }
    }

    pub(crate) fn with_subresource(self, subresource: &'static str) -> Self {
        Self {
            subresource,
            ..self
        }
    }

    fn find_live<'a>(&self, store: &'a Store) -> Result<&'a Arc<Value>, Failure> {
        store
            .get(&self.key())
            .ok_or_else(|| Failure::not_found(self.resource, &self.name))
    }

    /// Checks that the body names the same object as the path, or none.
    fn check_names(&self) -> Result<(), Failure> {
        let kind = text(&self.body, "kind");
        let version = text(&self.body, "apiVersion");
        let expected = self.resource.api_version();
        if !kind.is_empty() && (kind != self.resource.kind || version != expected) {
            let kind_expected = self.resource.kind;
            let plural = self.resource.plural;
            return Err(Failure::bad_request(format!(
                "the object of {version}, Kind={kind} does not match {plural}, which takes {expected}, Kind={kind_expected}"
            )));
        }

        let namespace = text(&self.body, "metadata.namespace");
        if !namespace.is_empty() && namespace != self.namespace {
            return Err(Failure::bad_request(
                "the namespace of the provided object does not match the namespace sent on the request",
            ));
        }

        let name = text(&self.body, "metadata.name");
        if !name.is_empty() && !self.name.is_empty() && name != self.name {
            return Err(Failure::bad_request(format!(
                "the name of the object ({name}) does not match the name on the URL ({})",
                self.name
            )));
        }

        Ok(())
    }

    /// Checks that the namespace exists and is not being deleted, as new objects require.
    fn check_namespace(&self, store: &Store) -> Result<(), Failure> {
        if !self.resource.namespaced {
            return Ok(());
        }

        let kind = crate::resource::resource_of_kind("Namespace");
        let Some(namespace) = store.get(&Key::new(kind, "", &self.namespace)) else {
            return Err(Failure::not_found(kind, &self.namespace));
        };
        if text(namespace, "metadata.deletionTimestamp").is_empty() {
            return Ok(());
        }

        let name = &self.namespace;
        let why = format!(
            "unable to create new content in namespace {name} because it is being terminated"
        );
        let mut failure = Failure::forbidden(self.resource, &self.name, &why);
        failure.details["causes"] = json!([{
            "reason": "NamespaceTerminating",
            "message": format!("namespace {name} is being terminated"),
            "field": "metadata.namespace",
        }]);
        Err(failure)
    }
}

/// Builds the reply to a write of `object`, with the resource version that the commit will assign.
fn reply_to_write(
    store: &Store,
    resource: &'static Resource,
    code: u16,
    mut object: Value,
) -> Reply {
    crate::json::put(
        &mut object,
        "metadata.resourceVersion",
        (store.version() + 1).to_string(),
    );

    let object = Arc::new(object);
    let write = Write {
        key: Key::of_object(resource, &object),
        object: Some(object.clone()),
    };
    Reply {
        code,
        body: object,
        write: Some(write),
    }
}
