//! Shows Helm the cluster of a task: a read-only endpoint on loopback answers like an API server, and asks Marea.
//!
//! Helm sends no token over plain HTTP, so the key is the beginning of each path. It is only in a kubeconfig that other
//! users cannot read.

mod answers;
mod paths;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
};

use axum::{
    Json, Router,
    extract::State,
    http::{Method, StatusCode, Uri},
};
use cli_base::failure::Failure;
use client::{Client, RevisionOptions};
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};
use subtle::ConstantTimeEq as _;
use task_model::api::{ApiResource, Capabilities, LookupAnswer, LookupRequest};
use tempfile::TempDir;
use tokio::{net::TcpListener, process::Command, sync::OnceCell, task::JoinSet};

pub(super) use self::answers::Disguise;
use self::{
    answers::{remove_regenerated, write_answer},
    paths::{Route, describe_status, find_route},
};
use super::lookups::Lookups;
use crate::{
    options::RegenerateTarget,
    program::{create_private_folder, write_temporary_file},
};

/// Cluster of a task. Opens no port until a program is connected.
pub(super) struct ClusterView {
    shared: Arc<Shared>,
    endpoint: OnceCell<Endpoint>,
}

/// Stops serving when it is dropped.
struct Endpoint {
    /// Has the kubeconfig, and Helm's cache of the discovery.
    folder: TempDir,
    _server: JoinSet<std::io::Result<()>>,
}

struct Shared {
    client: Client,
    task: String,
    target: Option<String>,
    takes_over: bool,
    regenerate: Vec<RegenerateTarget>,
    namespace: String,
    key: String,
    /// Beginning of each stand-in. Its length is a multiple of three, so that the end does not change its base64.
    stand_in: String,
    capabilities: OnceCell<Capabilities>,
    /// Resources that definitions are about to add, each with its `apiVersion`.
    expected: Mutex<Vec<(String, ApiResource)>>,
    requests: Mutex<Requests>,
}

/// What Helm has asked.
#[derive(Default)]
struct Requests {
    /// Answers of the server, so that all renderings of a command see the same objects.
    answers: BTreeMap<LookupRequest, LookupAnswer>,
    /// Requests that come from `lookup`. Before an installation, Helm also asks for each rendered object.
    looked_up: BTreeSet<LookupRequest>,
    /// API versions whose resources Helm has read since its discovery began.
    discovered: BTreeSet<String>,
    /// True if the last request has read these again, as each `lookup` does first.
    announces_lookup: bool,
    /// True while a chart without `lookup` is rendered. Helm then asks only whether the rendered objects exist.
    hides_objects: bool,
    disguise: Disguise,
    /// First error of the server.
    failure: Option<Failure>,
}

impl ClusterView {
    pub(super) fn new(
        client: Client,
        task: &str,
        options: &RevisionOptions,
        namespace: &str,
        regenerate: &[RegenerateTarget],
    ) -> Self {
        let shared = Shared {
            client,
            task: task.to_owned(),
            target: options.target.clone(),
            takes_over: options.take_over,
            regenerate: regenerate.to_vec(),
            namespace: namespace.to_owned(),
            key: hex::encode(rand::random::<[u8; 32]>()),
            stand_in: hex::encode(rand::random::<[u8; 15]>()),
            capabilities: OnceCell::new(),
            expected: Mutex::default(),
            requests: Mutex::default(),
        };

        Self {
            shared: Arc::new(shared),
            endpoint: OnceCell::new(),
        }
    }

    /// Gives a program the kubeconfig of the endpoint. Without `may_look_up`, the cluster seems to have no objects.
    pub(super) async fn connect(
        &self,
        program: &mut Command,
        may_look_up: bool,
    ) -> Result<(), Failure> {
        self.shared.requests.lock().hides_objects = !may_look_up;

        let folder = self
            .endpoint
            .get_or_try_init(|| self.start_endpoint())
            .await?
            .folder
            .path();
        program
            .env("KUBECONFIG", folder.join("kubeconfig"))
            .env("KUBECACHEDIR", folder.join("cache"));
        Ok(())
    }

    async fn start_endpoint(&self) -> Result<Endpoint, Failure> {
        let no_port = |error| {
            Failure::failed(format!(
                "cannot open a port on loopback for Helm's `lookup`: {error}"
            ))
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .map_err(no_port)?;
        let address = format!(
            "http://{}/{}",
            listener.local_addr().map_err(no_port)?,
            self.shared.key
        );

        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "marea",
            "contexts": [{"name": "marea", "context": {"cluster": "marea", "namespace": self.shared.namespace}}],
            "clusters": [{"name": "marea", "cluster": {"server": address}}],
        });
        let folder = create_private_folder()?;
        let file = folder.path().join("kubeconfig");
        write_temporary_file(&file, kubeconfig.to_string().as_bytes())?;

        let mut server = JoinSet::new();
        server.spawn(
            axum::serve(
                listener,
                Router::new()
                    .fallback(answer)
                    .with_state(self.shared.clone()),
            )
            .into_future(),
        );
        Ok(Endpoint {
            folder,
            _server: server,
        })
    }

    /// Changes the answers for the next renderings.
    pub(super) fn set_disguise(&self, disguise: Disguise) {
        self.shared.requests.lock().disguise = disguise;
    }

    pub(super) async fn read_capabilities(&self) -> Result<&Capabilities, Failure> {
        self.shared.read_capabilities().await
    }

    /// Lets later renderings see these resources. Returns true if one of them is new.
    pub(super) async fn expect_resources(
        &self,
        resources: Vec<(String, ApiResource)>,
    ) -> Result<bool, Failure> {
        let served = &self.read_capabilities().await?.resources;
        let mut expected = self.shared.expected.lock();
        let count = expected.len();

        for (api_version, resource) in resources {
            let added = expected
                .iter()
                .filter(|(own, _)| *own == api_version)
                .map(|(_, known)| known);
            if !served
                .get(&api_version)
                .into_iter()
                .flatten()
                .chain(added)
                .any(|known| known.kind == resource.kind)
            {
                expected.push((api_version, resource));
            }
        }
        Ok(expected.len() > count)
    }

    /// Returns the live version of a rendered object, as far as the token may see it.
    pub(super) async fn read_live(&self, object: &Value) -> Result<LookupAnswer, Failure> {
        let read = |pointer| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let mut request = LookupRequest {
            api_version: read("/apiVersion"),
            kind: read("/kind"),
            namespace: read("/metadata/namespace"),
            name: read("/metadata/name"),
            ..LookupRequest::default()
        };
        if request.name.is_empty() {
            return Ok(LookupAnswer::default());
        }

        if request.namespace.is_empty() {
            request.namespace.clone_from(&self.shared.namespace);
        }
        self.shared.look_up(&request).await
    }

    /// Returns the calls of `lookup` since the last call of this function.
    ///
    /// # Errors
    /// If the server has not answered a request. Helm may have gone on without it.
    pub(super) fn take_lookups(&self) -> Result<Lookups, Failure> {
        let Shared {
            namespace,
            key,
            stand_in,
            requests,
            regenerate,
            ..
        } = &*self.shared;
        let mut requests = requests.lock();
        if let Some(failure) = requests.failure.take() {
            return Err(failure);
        }

        let looked_up = std::mem::take(&mut requests.looked_up);
        let mut answers = requests.answers.clone();
        answers.retain(|request, _| looked_up.contains(request));
        for (request, answer) in &mut answers {
            remove_regenerated(request, answer, regenerate);
        }
        Ok(Lookups {
            answers,
            namespace: namespace.clone(),
            stand_in: stand_in.clone(),
            key: key.clone(),
            now: Timestamp::now(),
        })
    }
}

async fn answer(
    State(shared): State<Arc<Shared>>,
    method: Method,
    uri: Uri,
) -> (StatusCode, Json<Value>) {
    let (key, path) = uri
        .path()
        .trim_start_matches('/')
        .split_once('/')
        .unwrap_or_default();
    let found = if !bool::from(key.as_bytes().ct_eq(shared.key.as_bytes())) {
        Err(StatusCode::FORBIDDEN)
    } else if method != Method::GET {
        Err(StatusCode::METHOD_NOT_ALLOWED)
    } else {
        match shared.read_document(path).await {
            Ok(document) => document.ok_or(StatusCode::NOT_FOUND),
            Err(failure) => {
                shared.requests.lock().failure.get_or_insert(failure);
                Err(StatusCode::BAD_GATEWAY)
            }
        }
    };

    match found {
        Ok(document) => (StatusCode::OK, Json(document)),
        Err(status) => (status, Json(describe_status(status))),
    }
}

impl Shared {
    async fn read_capabilities(&self) -> Result<&Capabilities, Failure> {
        self.capabilities
            .get_or_try_init(|| async {
                let target = self.target.as_deref();
                Ok(self.client.get_capabilities(&self.task, target).await?)
            })
            .await
    }

    async fn read_document(&self, path: &str) -> Result<Option<Value>, Failure> {
        let mut capabilities = std::borrow::Cow::Borrowed(self.read_capabilities().await?);
        for (api_version, resource) in self.expected.lock().iter().cloned() {
            capabilities
                .to_mut()
                .resources
                .entry(api_version)
                .or_default()
                .push(resource);
        }

        match find_route(path, &capabilities) {
            None => Ok(None),
            Some(Route::Discovery(document)) => {
                let mut requests = self.requests.lock();
                requests.discovered.clear();
                requests.announces_lookup = false;
                Ok(Some(document))
            }
            Some(Route::Resources(api_version, document)) => {
                let mut requests = self.requests.lock();
                requests.announces_lookup = !requests.discovered.insert(api_version);
                Ok(Some(document))
            }
            Some(Route::Objects(_)) if self.requests.lock().hides_objects => Ok(None),
            Some(Route::Objects(request)) => {
                let is_lookup = std::mem::take(&mut self.requests.lock().announces_lookup);
                let mut answer = self.look_up(&request).await?;
                remove_regenerated(&request, &mut answer, &self.regenerate);

                let mut requests = self.requests.lock();
                let mut disguise = &Disguise::None;
                if is_lookup {
                    requests.looked_up.insert(request.clone());
                    disguise = &requests.disguise;
                }
                Ok(write_answer(
                    &request,
                    answer,
                    disguise,
                    &self.stand_in,
                    &self.namespace,
                ))
            }
        }
    }

    async fn look_up(&self, request: &LookupRequest) -> Result<LookupAnswer, Failure> {
        if let Some(known) = self.requests.lock().answers.get(request) {
            return Ok(known.clone());
        }

        let sent = LookupRequest {
            take_over: self.takes_over,
            ..request.clone()
        };
        let answer = self
            .client
            .look_up(&self.task, self.target.as_deref(), &sent)
            .await?;
        self.requests
            .lock()
            .answers
            .insert(request.clone(), answer.clone());
        Ok(answer)
    }
}
