//! The cluster of a history: the simulated one with its own clock, or a namespace of a real API server.

use std::{cell::RefCell, collections::HashMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use http::{Method, Request};
use jiff::Timestamp;
use kube::Client;
use parking_lot::Mutex;
use sandbox::{Clock, Journal, ObjectChange, Sandbox};
use schema::kinds::ALLOWED_KINDS;
use serde_json::Value;

use super::{
    objects::{extract_content, index_objects, name_object, text},
    rules::Model,
};

thread_local! {
    /// Objects as the simulated cluster creates them, by manifest.
    static CREATED: RefCell<HashMap<String, Value>> = RefCell::default();
}

pub struct Backend {
    pub client: Client,
    pub namespace: String,
    pub model: Arc<Mutex<Model>>,
    pub sandbox: Option<Sandbox>,
}

/// Shows the model each single change of the simulated cluster.
struct ModelJournal {
    model: Arc<Mutex<Model>>,
    names: Mutex<HashMap<String, String>>,
}

#[async_trait]
impl Journal for ModelJournal {
    async fn append(&self, changes: &[ObjectChange]) -> Result<(), sandbox::Error> {
        let mut names = self.names.lock();
        for ObjectChange { key, object, .. } in changes {
            if let Some(object) = object
                .as_ref()
                .filter(|object| !["Event", "Namespace"].contains(&text(&object["kind"])))
            {
                names.insert(key.clone(), name_object(object));
            }
            if let Some(name) = names.get(key) {
                self.model.lock().see_change(name, object.clone());
            }
        }
        Ok(())
    }
}

impl Backend {
    pub fn simulated() -> Self {
        let model = Arc::<Mutex<Model>>::default();
        let journal = Arc::new(ModelJournal {
            model: model.clone(),
            names: Mutex::default(),
        });
        let clock = Clock::Manual("2030-01-01T00:00:00Z".parse().unwrap());
        let sandbox = Sandbox::new(sandbox::Options {
            clock,
            journal: Some(journal),
            ..sandbox::Options::default()
        });
        Self {
            client: sandbox.client(),
            namespace: "default".to_owned(),
            model,
            sandbox: Some(sandbox),
        }
    }

    pub fn real(client: Client, namespace: String) -> Self {
        Self {
            client,
            namespace,
            model: Arc::default(),
            sandbox: None,
        }
    }

    pub fn clock(&self) -> impl Fn() -> Timestamp + Send + Sync + use<> {
        let sandbox = self.sandbox.clone();
        move || sandbox.as_ref().map_or_else(Timestamp::now, Sandbox::now)
    }

    pub async fn pass_time(&self, time: Duration) {
        if let Some(sandbox) = &self.sandbox {
            return sandbox.advance(time).await;
        }
        // Often enough to see what a pod starts with, and the end of a Job before its TTL deletes it.
        let end = tokio::time::Instant::now() + time;
        loop {
            self.list_objects().await;
            if tokio::time::Instant::now() >= end {
                return;
            }
            tokio::time::sleep_until(end.min(tokio::time::Instant::now() + Duration::from_secs(2)))
                .await;
        }
    }

    async fn list_objects(&self) {
        let mut found = vec![];
        for kind in ALLOWED_KINDS
            .iter()
            .filter(|kind| !kind.id.gives_permissions())
        {
            let mut list = self
                .send(Method::GET, &self.locate(kind.kind, ""), &Value::Null)
                .await;
            for mut object in list["items"]
                .as_array_mut()
                .map(std::mem::take)
                .unwrap_or_default()
            {
                object["kind"] = kind.kind.into();
                found.push(object);
            }
        }
        self.model.lock().see_list(index_objects(found));
    }

    /// Returns the path of an object, or of all of a kind if the name is empty.
    pub fn locate(&self, kind: &str, name: &str) -> String {
        let kind = ALLOWED_KINDS
            .iter()
            .find(|known| known.kind == kind)
            .unwrap();
        let root = if kind.group.is_empty() { "api" } else { "apis" };
        let path = format!(
            "/{root}/{}/namespaces/{}/{}/{name}",
            kind.api_version(),
            self.namespace,
            kind.plural
        );
        path.trim_end_matches('/').to_owned()
    }

    pub async fn send(&self, method: Method, path: &str, body: &Value) -> Value {
        let kind = if method == Method::PATCH {
            "application/merge-patch+json"
        } else {
            "application/json"
        };
        let body = if body.is_null() {
            vec![]
        } else {
            body.to_string().into_bytes()
        };
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", kind)
            .body(body)
            .unwrap();
        self.client
            .request(request)
            .await
            .unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    pub async fn create(&self, manifest: &Value, manager: &str) {
        let path = format!(
            "{}?fieldManager={manager}",
            self.locate(text(&manifest["kind"]), "")
        );
        self.send(Method::POST, &path, manifest).await;
    }

    pub async fn patch(&self, kind: &str, name: &str, manager: &str, patch: &Value) {
        self.send(
            Method::PATCH,
            &format!("{}?fieldManager={manager}", self.locate(kind, name)),
            patch,
        )
        .await;
    }

    /// Returns the content that a first installation gives an object, by a dry run under another name.
    pub async fn install_afresh(&self, manifest: &Value) -> Value {
        let key = manifest.to_string();
        if let Some(known) = CREATED.with_borrow(|created| created.get(&key).cloned()) {
            return known;
        }
        let mut renamed = manifest.clone();
        renamed["metadata"]["name"] = "fresh".into();
        let path = format!("{}?dryRun=All", self.locate(text(&manifest["kind"]), ""));
        let content = extract_content(&self.send(Method::POST, &path, &renamed).await);
        if self.sandbox.is_some() {
            CREATED.with_borrow_mut(|created| created.insert(key, content.clone()));
        }
        content
    }
}
