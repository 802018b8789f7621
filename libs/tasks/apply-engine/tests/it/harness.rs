//! Harness of a test case: a namespace and a task, on the sandbox or on the real API server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use apply_engine::{
    ApplyResult, Engine, Limits, Observation, SendDeadline, Session, StepError, Task, Verdict,
};
use http::{Method, Request};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use task_model::{Problem, Rendered, TaskId, TaskKey, annotations, record::RenderedObject};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Namespace, task and client of a test case.
pub struct Harness {
    pub client: Client,
    pub namespace: String,
    pub task: Task,
    counts: Counts,
    _running: Option<DropGuard>,
}

/// Counts requests: reads and writes.
#[derive(Clone, Default)]
pub struct Counts(Arc<[AtomicUsize; 2]>);

impl Counts {
    pub fn get(&self) -> (usize, usize) {
        (
            self.0[0].load(Ordering::SeqCst),
            self.0[1].load(Ordering::SeqCst),
        )
    }

    fn count(&self, method: &Method) {
        self.0[usize::from(method != Method::GET)].fetch_add(1, Ordering::SeqCst);
    }
}

/// Longest time that a controller may take on a busy machine.
pub const SOON: Duration = Duration::from_secs(60);

impl Harness {
    pub async fn sandbox() -> Self {
        let sandbox = sandbox::Sandbox::new(sandbox::Options::default());
        let stop = CancellationToken::new();
        let (driven, token) = (sandbox.clone(), stop.clone());
        tokio::spawn(async move { driven.run(token).await });
        let harness = Self::new(sandbox.client(), Some(stop.drop_guard()));
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": harness.namespace}});
        harness
            .send(Method::POST, "/api/v1/namespaces", &namespace)
            .await;
        harness
    }

    pub async fn real() -> Option<Self> {
        let cluster = testkit::Kubernetes::shared().await?;
        let harness = Self::new(cluster.client().await, None);
        cluster.create_namespace(&harness.namespace).await;
        Some(harness)
    }

    fn new(client: Client, running: Option<DropGuard>) -> Self {
        let task = task("shop");
        let namespace = format!("case-{}", task.key.id.suffix());
        Self {
            client,
            namespace,
            task,
            counts: Counts::default(),
            _running: running,
        }
    }

    /// Returns the number of reads and writes that sessions have sent.
    pub fn counts(&self) -> (usize, usize) {
        self.counts.get()
    }

    pub fn engine(&self) -> Engine {
        let (client, counts) = (self.client.clone(), self.counts.clone());
        let service = tower::service_fn(move |request: Request<Body>| {
            counts.count(request.method());
            let client = client.clone();
            async move { client.send(request).await }
        });
        Engine::new(Client::new(service, "default"), Limits::default())
    }

    pub fn session(&self) -> Session {
        self.session_of(&self.task)
    }

    pub fn session_of(&self, task: &Task) -> Session {
        self.engine().session(
            task.clone(),
            None,
            SendDeadline::unlimited(),
            Duration::from_secs(20),
        )
    }

    /// Returns a session whose API server has lost its history and all events.
    pub fn session_without_history(&self) -> Session {
        let client = self.client.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let client = client.clone();
            async move {
                let forgotten = request
                    .uri()
                    .query()
                    .is_some_and(|q| q.contains("watch=true"))
                    || request.uri().path().ends_with("/events");
                if !forgotten {
                    return client.send(request).await.map_err(tower::BoxError::from);
                }
                let status = json!({"kind": "Status", "code": 410, "reason": "Expired", "message": "too old resource version"});
                let body = Body::from(status.to_string().into_bytes());
                Ok(http::Response::builder()
                    .status(410)
                    .body(body)
                    .expect("the response is valid"))
            }
        });
        let engine = Engine::new(Client::new(service, "default"), Limits::default());
        engine.session(
            self.task.clone(),
            None,
            SendDeadline::unlimited(),
            Duration::from_secs(20),
        )
    }

    /// Returns a session of a process that crashes when it writes a Job: after the write, or before.
    pub fn session_that_crashes(&self, after_write: bool) -> Session {
        let (client, dead) = (self.client.clone(), Arc::new(AtomicBool::new(false)));
        let service = tower::service_fn(move |request: Request<Body>| {
            let (client, dead) = (client.clone(), dead.clone());
            async move {
                let last =
                    request.method() == Method::PATCH && request.uri().path().contains("/jobs/");
                if dead.fetch_or(last, Ordering::SeqCst) {
                    return Err("the process has crashed".into());
                }
                if last {
                    if after_write {
                        client.send(request).await?;
                    }
                    return Err("the process has crashed".into());
                }
                client.send(request).await.map_err(tower::BoxError::from)
            }
        });
        let engine = Engine::new(Client::new(service, "default"), Limits::default());
        engine.session(
            self.task.clone(),
            None,
            SendDeadline::unlimited(),
            Duration::from_millis(200),
        )
    }

    /// Returns a revision of the task.
    pub fn rendered(&self, objects: impl IntoIterator<Item = Value>) -> Rendered {
        self.rendered_of(&self.task, objects)
    }

    pub fn rendered_of(&self, task: &Task, objects: impl IntoIterator<Item = Value>) -> Rendered {
        let object = |mut manifest: Value| {
            manifest["metadata"]["namespace"] = json!(self.namespace);
            label(&mut manifest, task);
            if manifest["kind"] != "Pod" && manifest["spec"]["template"].is_object() {
                label(&mut manifest["spec"]["template"], task);
            }
            RenderedObject {
                manifest,
                file: "a.yaml".to_owned(),
                document: 0,
                line: 1,
            }
        };
        Rendered {
            objects: objects.into_iter().map(object).collect(),
            ..Rendered::default()
        }
    }

    pub async fn apply(&self, objects: impl IntoIterator<Item = Value>) -> ApplyResult {
        self.session()
            .apply(&self.rendered(objects))
            .await
            .unwrap_or_else(|stop| panic!("{stop:?}"))
    }

    /// Applies objects, expects a failure and returns its problems.
    pub async fn expect_refusal(&self, objects: impl IntoIterator<Item = Value>) -> Vec<Problem> {
        match self.session().apply(&self.rendered(objects)).await {
            Err(StepError::Failed(problems)) => problems,
            other => panic!("expected a refusal, not {other:?}"),
        }
    }

    /// Checks a revision until the result is as wanted.
    pub async fn await_verdict(
        &self,
        rendered: &Rendered,
        wanted: impl Fn(&Observation) -> bool,
    ) -> Observation {
        let probe = || async {
            let seen = self
                .session()
                .check(rendered)
                .await
                .map_err(|stop| format!("{stop:?}"))?;
            if wanted(&seen) {
                Ok(seen)
            } else {
                Err(format!("{seen:#?}"))
            }
        };
        testkit::until("the verdict", SOON, probe).await.unwrap()
    }

    pub async fn await_healthy(&self, rendered: &Rendered) -> Observation {
        self.await_verdict(rendered, |seen| seen.verdict == Verdict::Healthy)
            .await
    }

    /// Returns the path of an object in the namespace, for example of `/api/v1` and `configmaps/a`.
    pub fn path(&self, root: &str, rest: &str) -> String {
        format!("{root}/namespaces/{}/{rest}", self.namespace)
    }

    pub async fn get(&self, root: &str, rest: &str) -> Option<Value> {
        let request = Request::get(self.path(root, rest)).body(vec![]).unwrap();
        match self.client.request(request).await {
            Ok(object) => Some(object),
            // 429 means that the API server still prepares a new kind.
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 429) => None,
            Err(error) => panic!("{error}"),
        }
    }

    pub async fn await_gone(&self, root: &str, rest: &str) {
        let probe = || async {
            self.get(root, rest)
                .await
                .map_or(Ok(()), |o| Err(o.to_string()))
        };
        testkit::until("the object to be deleted", SOON, probe)
            .await
            .unwrap();
    }

    pub async fn send(&self, method: Method, path: &str, body: &Value) -> Value {
        let content = match method {
            Method::PATCH if path.contains("force=true") => "application/apply-patch+yaml",
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", content);
        let body = if body.is_null() {
            vec![]
        } else {
            body.to_string().into_bytes()
        };
        self.client
            .request(request.body(body).unwrap())
            .await
            .unwrap_or_else(|e| panic!("{path}: {e}"))
    }

    /// Applies as another field manager.
    pub async fn apply_as(&self, manager: &str, path: &str, object: &Value) -> Value {
        self.send(
            Method::PATCH,
            &format!("{path}?fieldManager={manager}&force=true"),
            object,
        )
        .await
    }

    /// Creates an object as another field manager.
    pub async fn create(&self, root: &str, plural: &str, mut object: Value) -> Value {
        object["metadata"]["namespace"] = json!(self.namespace);
        self.send(
            Method::POST,
            &format!("{}?fieldManager=somebody", self.path(root, plural)),
            &object,
        )
        .await
    }
}

pub fn task(name: &str) -> Task {
    let key = TaskKey {
        tenant: "local".parse().unwrap(),
        id: TaskId::new(),
    };
    Task {
        key,
        name: name.parse().unwrap(),
    }
}

fn label(object: &mut Value, task: &Task) {
    object["metadata"]["labels"][annotations::TASK] = json!(task.key.id);
    object["metadata"]["labels"][annotations::TENANT] = json!(task.key.tenant);
}

pub fn config_map(name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"key": value}})
}

pub fn service(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
        "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}})
}

pub fn pod_template(app: &str) -> Value {
    json!({"metadata": {"labels": {"app": app}},
        "spec": {"containers": [{"name": "main", "image": "example/main:1"}]}})
}

pub fn deployment(name: &str, replicas: Option<u32>) -> Value {
    let mut spec =
        json!({"selector": {"matchLabels": {"app": name}}, "template": pod_template(name)});
    if let Some(replicas) = replicas {
        spec["replicas"] = json!(replicas);
    }
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
}

pub fn autoscaler(name: &str) -> Value {
    json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": name},
        "spec": {"minReplicas": 1, "maxReplicas": 9,
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": name},
            "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}}}]}})
}

pub fn job(name: &str, image: &str) -> Value {
    let mut template = pod_template(name);
    template["spec"]["restartPolicy"] = json!("Never");
    template["spec"]["containers"][0]["image"] = json!(image);
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template}})
}

/// Returns a Job that never ends, because it is suspended.
pub fn waiting_job(name: &str, image: &str) -> Value {
    let mut job = job(name, image);
    job["spec"]["suspend"] = json!(true);
    job
}

pub fn secret(name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {"password": value}})
}

pub fn claim(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
}
