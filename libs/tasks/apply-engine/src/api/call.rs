//! Requests as data: method, path, query and body. Pure.

use http::{Method, Request, header};
use kube::client::Body;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use schema::kinds::AllowedKind;
use serde_json::{Value, json};

/// Requested part of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Accept {
    Object,
    /// Metadata of an object (`PartialObjectMetadata`).
    Metadata,
    /// Metadata of a list's items.
    MetadataList,
    /// All API groups with their resources.
    Discovery,
}

impl Accept {
    fn header(self) -> &'static str {
        match self {
            Self::Object => "application/json",
            Self::Metadata => "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1",
            Self::MetadataList => {
                "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
            }
            Self::Discovery => {
                "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
                 application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList"
            }
        }
    }
}

/// Effect of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteMode {
    /// The API server stores the result.
    Persist,
    /// The API server checks the write and returns the result, but does not store it.
    DryRun,
}

/// Treatment of fields that other managers own, when an apply sets them to other values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Conflicts {
    /// The API server refuses the apply.
    Refuse,
    /// The manager that applies takes the fields over.
    Force,
}

/// Description of a request, from which each attempt builds a new HTTP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Call {
    method: Method,
    uri: String,
    accept: Accept,
    content_type: &'static str,
    body: Vec<u8>,
    at_most_once: bool,
}

const QUERY_ENCODING: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// Returns the path of a kind's objects in a namespace.
pub(crate) fn collection_path(kind: &AllowedKind, namespace: &str) -> String {
    if kind.is_namespaced {
        format!("{}/namespaces/{namespace}/{}", api_root(kind), kind.plural)
    } else {
        all_namespaces_path(kind)
    }
}

/// Returns the path of an object.
pub(crate) fn object_path(kind: &AllowedKind, namespace: &str, name: &str) -> String {
    format!("{}/{name}", collection_path(kind, namespace))
}

/// Returns the path of a kind's objects in all namespaces.
pub(crate) fn all_namespaces_path(kind: &AllowedKind) -> String {
    format!("{}/{}", api_root(kind), kind.plural)
}

fn api_root(kind: &AllowedKind) -> String {
    match kind.group {
        "" => format!("/api/{}", kind.version),
        group => format!("/apis/{group}/{}", kind.version),
    }
}

fn with_query(path: &str, query: &[(&str, &str)]) -> String {
    let encoded = query
        .iter()
        .map(|(key, value)| format!("{key}={}", utf8_percent_encode(value, QUERY_ENCODING)));
    match encoded.collect::<Vec<_>>().join("&") {
        query if query.is_empty() => path.to_owned(),
        query => format!("{path}?{query}"),
    }
}

impl Call {
    /// Reads an object or a list.
    pub(crate) fn get(path: &str, query: &[(&str, &str)], accept: Accept) -> Self {
        Self {
            method: Method::GET,
            uri: with_query(path, query),
            accept,
            content_type: "",
            body: vec![],
            at_most_once: false,
        }
    }

    /// Server-side apply.
    pub(crate) fn apply(
        path: &str,
        manager: &str,
        conflicts: Conflicts,
        mode: WriteMode,
        object: &Value,
    ) -> Self {
        // Server-side apply refuses unknown fields even with `Ignore`. `Strict` would only parse the manifest a second
        // time, to find duplicate keys, and a `Value` has none.
        let mut query = vec![("fieldManager", manager), ("fieldValidation", "Ignore")];
        query.extend((conflicts == Conflicts::Force).then_some(("force", "true")));
        query.extend((mode == WriteMode::DryRun).then_some(("dryRun", "All")));

        Self {
            method: Method::PATCH,
            uri: with_query(path, &query),
            accept: Accept::Object,
            content_type: "application/apply-patch+yaml",
            body: object.to_string().into_bytes(),
            at_most_once: false,
        }
    }

    /// JSON merge patch. `manager` becomes the owner of the fields that the patch sets.
    pub(crate) fn merge_patch(path: &str, manager: &str, mode: WriteMode, patch: &Value) -> Self {
        let mut query = vec![("fieldManager", manager)];
        query.extend((mode == WriteMode::DryRun).then_some(("dryRun", "All")));
        Self {
            method: Method::PATCH,
            uri: with_query(path, &query),
            accept: Accept::Object,
            content_type: "application/merge-patch+json",
            body: patch.to_string().into_bytes(),
            at_most_once: false,
        }
    }

    /// Creates an object.
    pub(crate) fn create(path: &str, manager: &str, object: &Value) -> Self {
        Self {
            method: Method::POST,
            uri: with_query(path, &[("fieldManager", manager)]),
            accept: Accept::Object,
            content_type: "application/json",
            body: object.to_string().into_bytes(),
            at_most_once: false,
        }
    }

    /// Deletes the object only if the uid is unchanged.
    pub(crate) fn delete(path: &str, uid: &str, propagation: &str) -> Self {
        let options = json!({
            "apiVersion": "v1", "kind": "DeleteOptions",
            "preconditions": {"uid": uid}, "propagationPolicy": propagation,
        });
        Self {
            method: Method::DELETE,
            uri: path.to_owned(),
            accept: Accept::Object,
            content_type: "application/json",
            body: options.to_string().into_bytes(),
            at_most_once: false,
        }
    }

    /// Requests only the metadata of the written object.
    #[must_use]
    pub(crate) fn returning_metadata(self) -> Self {
        Self {
            accept: Accept::Metadata,
            ..self
        }
    }

    /// Forbids a retry once the request may have had an effect.
    #[must_use]
    pub(crate) fn at_most_once(self, at_most_once: bool) -> Self {
        Self {
            at_most_once,
            ..self
        }
    }

    pub(crate) fn is_at_most_once(&self) -> bool {
        self.at_most_once
    }

    /// Builds the HTTP request. The client adds the host.
    pub(crate) fn to_request(&self) -> Request<Body> {
        let mut request = Request::builder()
            .method(&self.method)
            .uri(&self.uri)
            .header(header::ACCEPT, self.accept.header());
        if !self.content_type.is_empty() {
            request = request.header(header::CONTENT_TYPE, self.content_type);
        }
        request
            .body(Body::from(self.body.clone()))
            .expect("paths hold DNS names, queries are percent-encoded")
    }

    /// Returns the verb for metrics.
    pub(crate) fn verb(&self) -> &'static str {
        match self.method {
            Method::GET => "get",
            Method::PATCH => "apply",
            Method::POST => "create",
            _ => "delete",
        }
    }
}

/// Extracts the text of a `Warning` header: `299 - "text"`.
pub(super) fn warning_text(header: &str) -> String {
    let quoted = header
        .split_once('"')
        .and_then(|(_, rest)| rest.rsplit_once('"'));
    quoted
        .map_or(header, |(text, _)| text)
        .replace("\\\"", "\"")
}
