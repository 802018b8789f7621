//! Lists, in pages of one consistent version.

use std::{collections::BTreeMap, sync::Arc};

use ::http::Response;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use serde_json::{Value, json};

use super::{ObjectRequest, ResponseBody, json_response};
use crate::{
    cluster::Cluster,
    failure::Failure,
    resource::Resource,
    selector::Selection,
    store::{Key, Store},
};

pub(super) async fn answer_list(
    cluster: &Cluster,
    request: &ObjectRequest,
) -> Result<Response<ResponseBody>, Failure> {
    let (objects, mut document) = select_objects(cluster, request).await?;
    // Items of a list have no kind of their own, except when only metadata is listed.
    let items = objects.iter().map(|object| {
        let mut shown = request.as_requested(object);
        if shown["kind"] != "PartialObjectMetadata"
            && let Some(fields) = shown.as_object_mut()
        {
            fields.remove("kind");
            fields.remove("apiVersion");
        }
        shown
    });
    document["items"] = items.collect();
    Ok(json_response(200, &document))
}

/// Parses the selectors of a request.
pub(super) fn parse_selection(request: &ObjectRequest) -> Result<Selection, Failure> {
    let parameter = |name: &str| request.query.get(name).unwrap_or_default();
    Selection::parse(
        request.target.resource,
        parameter("labelSelector"),
        parameter("fieldSelector"),
    )
}

/// Returns the objects that a request selects, and a list document without items.
pub(super) async fn select_objects(
    cluster: &Cluster,
    request: &ObjectRequest,
) -> Result<(Vec<Arc<Value>>, Value), Failure> {
    let selection = parse_selection(request)?;
    let token = request
        .query
        .get("continue")
        .map(ContinueToken::decode)
        .transpose()?;
    let limit = request
        .query
        .get_number("limit")
        .filter(|l| *l > 0)
        .map_or(usize::MAX, |l| usize::try_from(l).unwrap_or(usize::MAX));

    let selected = cluster.read_durable(|store| {
        let version = token.as_ref().map_or(store.version(), |t| t.version);
        let exact = request.query.get("resourceVersionMatch") == Some("Exact");
        let version = if exact {
            request
                .query
                .get_number("resourceVersion")
                .unwrap_or(version)
        } else {
            version
        };

        let scope = (request.target.resource, request.target.namespace.as_str());
        let mut found = objects_at_version(store, scope, &selection, version)?;
        if let Some(token) = &token {
            found.retain(|(key, _)| {
                (&*key.namespace, &*key.name) > (&*token.namespace, &*token.name)
            });
        }

        let rest = found.len().saturating_sub(limit);
        found.truncate(limit);
        let mut metadata = json!({"resourceVersion": version.to_string()});
        if rest > 0
            && let Some((last, _)) = found.last()
        {
            metadata["continue"] = ContinueToken::new(version, last).encode().into();
            metadata["remainingItemCount"] = rest.into();
        }

        let resource = request.target.resource;
        let (kind, api) = if request.accept.contains("as=PartialObjectMetadata") {
            (
                "PartialObjectMetadataList".to_owned(),
                "meta.k8s.io/v1".to_owned(),
            )
        } else {
            (format!("{}List", resource.kind), resource.api_version())
        };
        let document = json!({"kind": kind, "apiVersion": api, "metadata": metadata, "items": []});
        Ok((
            found.into_iter().map(|(_, object)| object).collect(),
            document,
        ))
    });
    selected.await?
}

/// Returns the objects as of a version, by undoing the later changes of the log.
pub(super) fn objects_at_version(
    store: &Store,
    (resource, namespace): (&Resource, &str),
    selection: &Selection,
    version: u64,
) -> Result<Vec<(Key, Arc<Value>)>, Failure> {
    let clone_entry = |(key, object): (&Key, &Arc<Value>)| (key.clone(), object.clone());
    if version >= store.version() {
        let all = match selection.required_label() {
            Some(label) => store
                .list_by_label(resource, namespace, &label)
                .into_iter()
                .map(clone_entry)
                .collect(),
            None => store
                .list(resource, namespace)
                .map(clone_entry)
                .collect::<Vec<_>>(),
        };
        return Ok(all
            .into_iter()
            .filter(|(_, object)| selection.matches(object))
            .collect());
    }

    if version < store.compacted_version() {
        return Err(Failure::expired(
            "The provided continue parameter is too old to display a consistent list result",
        ));
    }

    let mut objects: BTreeMap<Key, Arc<Value>> =
        store.list(resource, namespace).map(clone_entry).collect();
    let changes = store.changes_after(version).rev().filter(|change| {
        change.key.resource == resource.index()
            && (namespace.is_empty() || &*change.key.namespace == namespace)
    });
    for change in changes {
        match &change.before {
            Some(before) => objects.insert(change.key.clone(), before.clone()),
            None => objects.remove(&change.key),
        };
    }

    Ok(objects
        .into_iter()
        .filter(|(_, object)| selection.matches(object))
        .collect())
}

/// Position at which the next page of a list starts.
struct ContinueToken {
    version: u64,
    namespace: String,
    name: String,
}

impl ContinueToken {
    fn new(version: u64, key: &Key) -> Self {
        Self {
            version,
            namespace: key.namespace.to_string(),
            name: key.name.to_string(),
        }
    }

    fn encode(&self) -> String {
        URL_SAFE_NO_PAD.encode(json!([self.version, self.namespace, self.name]).to_string())
    }

    fn decode(text: &str) -> Result<Self, Failure> {
        Self::parse(text).ok_or_else(|| Failure::bad_request("continue key is not valid"))
    }

    fn parse(text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (version, namespace, name) = serde_json::from_slice(&bytes).ok()?;
        Some(Self {
            version,
            namespace,
            name,
        })
    }
}
