//! The tower service: translates HTTP requests of a [`kube::Client`] into calls, and replies into responses.

mod discovery;
mod list;
mod logs;
mod query;
mod route;
mod watch;

use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use ::http::{Method, Request, Response, StatusCode, header};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, combinators::UnsyncBoxBody};
use kube::client::Body;
use serde_json::{Value, json};

use crate::{
    api::{Call, DeleteOptions, Verb, scale_of},
    cluster::Cluster,
    failure::Failure,
    json::text,
    names,
    store::Store,
};
use query::Query;
use route::{Route, Target};

/// Body of a response.
pub type ResponseBody = UnsyncBoxBody<Bytes, Infallible>;

/// A simulated API server as a tower service.
#[derive(Clone)]
pub struct Service(Arc<Cluster>);

impl Service {
    pub(crate) fn new(cluster: Arc<Cluster>) -> Self {
        Self(cluster)
    }
}

impl tower::Service<Request<Body>> for Service {
    type Response = Response<ResponseBody>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let cluster = self.0.clone();
        Box::pin(async move {
            let response = handle_request(&cluster, request).await;
            Ok(
                response
                    .unwrap_or_else(|failure| json_response(failure.code, &failure.to_status())),
            )
        })
    }
}

/// Builds a response with the headers that all have.
fn build_response(
    code: u16,
    content_type: &'static str,
    body: ResponseBody,
) -> Response<ResponseBody> {
    Response::builder()
        .status(StatusCode::from_u16(code).expect("codes are written here"))
        .header(header::CONTENT_TYPE, content_type)
        .header(names::HEADER, "true")
        .body(body)
        .expect("the headers are constants")
}

fn json_response(code: u16, body: &Value) -> Response<ResponseBody> {
    let bytes = serde_json::to_vec(body).expect("a value is JSON");
    build_response(
        code,
        "application/json",
        Full::new(Bytes::from(bytes)).boxed_unsync(),
    )
}

async fn handle_request(
    cluster: &Arc<Cluster>,
    request: Request<Body>,
) -> Result<Response<ResponseBody>, Failure> {
    let (head, body) = request.into_parts();
    let query = Query::parse(head.uri.query().unwrap_or_default());

    let accept = head
        .headers
        .get(header::ACCEPT)
        .and_then(|v| v.to_str().ok())
        .unwrap_or_default()
        .to_owned();
    let content_type = head
        .headers
        .get(header::CONTENT_TYPE)
        .and_then(|v| v.to_str().ok())
        .unwrap_or_default()
        .to_owned();
    let agent = head
        .headers
        .get(header::USER_AGENT)
        .and_then(|v| v.to_str().ok())
        .unwrap_or("unknown");
    let manager = query
        .get("fieldManager")
        .map_or_else(|| agent_name(agent), str::to_owned);

    let bytes = body
        .collect_bytes()
        .await
        .map_err(|e| Failure::bad_request(e.to_string()))?;

    match route::parse_path(head.uri.path(), &accept, &|| {
        cluster.read_store(Store::list_custom_resources)
    })? {
        Route::Fixed(document) => {
            require_method(&head.method, &Method::GET).map(|()| json_response(200, &document))
        }
        Route::Health => {
            let body = Full::new(Bytes::from_static(b"ok")).boxed_unsync();
            require_method(&head.method, &Method::GET)
                .map(|()| build_response(200, "text/plain", body))
        }
        Route::Review(review) => require_method(&head.method, &Method::POST)
            .and_then(|()| review_response(&review, &bytes)),
        Route::Object(target) => {
            let request = ObjectRequest {
                target,
                query,
                accept,
                content_type,
                manager,
                bytes,
            };
            request.handle(cluster, &head.method).await
        }
    }
}

fn require_method(method: &Method, allowed: &Method) -> Result<(), Failure> {
    if method == allowed {
        Ok(())
    } else {
        Err(Failure::method_not_allowed())
    }
}

/// Returns the field manager of a client that names none: its program, with which the user agent begins.
fn agent_name(agent: &str) -> String {
    agent.split('/').next().unwrap_or_default().to_owned()
}

/// Answers a review of permissions. The sandbox has none, so everything is allowed.
fn review_response(kind: &str, bytes: &Bytes) -> Result<Response<ResponseBody>, Failure> {
    let mut review = parse_body(bytes)?;
    review["status"] = match kind {
        "selfsubjectaccessreviews" => {
            json!({"allowed": true, "reason": "simulated: everybody may do everything"})
        }
        _ => json!({"userInfo": {"username": "simulated", "groups": ["system:authenticated"]}}),
    };
    Ok(json_response(201, &review))
}

fn parse_body(bytes: &Bytes) -> Result<Value, Failure> {
    let parsed = serde_json::from_slice::<Value>(bytes);
    let body = parsed.map_err(|e| Failure::bad_request(format!("error decoding the body: {e}")))?;
    if body.is_object() {
        Ok(body)
    } else {
        Err(Failure::bad_request("the body must be a JSON object"))
    }
}

/// A request for objects.
struct ObjectRequest {
    target: Target,
    query: Query,
    accept: String,
    content_type: String,
    manager: String,
    bytes: Bytes,
}

impl ObjectRequest {
    async fn handle(
        self,
        cluster: &Arc<Cluster>,
        method: &Method,
    ) -> Result<Response<ResponseBody>, Failure> {
        let Target {
            resource,
            namespace,
            name,
            ..
        } = &self.target;
        let named = !name.is_empty();
        // A list may span all namespaces, a write may not. Namespaces are deleted one at a time.
        let is_read_only = !named
            && if resource.namespaced {
                namespace.is_empty()
            } else {
                method == Method::DELETE
            };

        match (method, self.target.subresource.as_str()) {
            (&Method::GET, "log") => logs::answer_log(cluster, &self.target, &self.query),
            (&Method::GET, _) if named => self.get_object(cluster).await,
            (&Method::GET, _) if self.query.is_true("watch") => watch::answer_watch(cluster, &self),
            (&Method::GET, _) => list::answer_list(cluster, &self).await,
            _ if is_read_only => Err(Failure::method_not_allowed()),
            (&Method::POST, "") if !named => {
                self.write_object(cluster, Verb::Create, parse_body(&self.bytes)?)
                    .await
            }
            (&Method::PUT, "" | "status" | "scale") if named => {
                self.write_object(cluster, Verb::Update, parse_body(&self.bytes)?)
                    .await
            }
            (&Method::PATCH, "" | "status" | "scale") if named => self.patch_object(cluster).await,
            (&Method::DELETE, "") => self.delete_objects(cluster).await,
            (_, "") => Err(Failure::method_not_allowed()),
            (method, sub) => Err(Failure::not_simulated(&format!(
                "{method} of {}/{sub}",
                self.target.resource.plural
            ))),
        }
    }

    /// Returns the object, or only its metadata if the client asked for that.
    fn as_requested(&self, object: &Value) -> Value {
        if self.accept.contains("as=PartialObjectMetadata") && object["kind"] != "Status" {
            return metadata_only(object);
        }
        object.clone()
    }

    async fn get_object(&self, cluster: &Cluster) -> Result<Response<ResponseBody>, Failure> {
        let object = cluster.get_object(&self.target.key()).await?;
        let object =
            object.ok_or_else(|| Failure::not_found(self.target.resource, &self.target.name))?;
        match self.target.subresource.as_str() {
            "scale" => Ok(json_response(200, &scale_of(&object))),
            "" | "status" => Ok(json_response(200, &self.as_requested(&object))),
            sub => Err(Failure::not_simulated(&format!(
                "GET of {}/{sub}",
                self.target.resource.plural
            ))),
        }
    }

    fn build_call(&self, verb: Verb, body: Value) -> Result<Call, Failure> {
        let strict = match self.query.get("fieldValidation").unwrap_or("Warn") {
            "Strict" => true,
            "Warn" | "Ignore" => false,
            other => {
                return Err(Failure::bad_request(format!(
                    "invalid fieldValidation {other:?}"
                )));
            }
        };
        let dry_run = match self.query.get("dryRun").unwrap_or_default() {
            "" => false,
            "All" => true,
            other => {
                return Err(Failure::bad_request(format!(
                    "invalid dryRun {other:?}: only \"All\" is known"
                )));
            }
        };

        let subresource = match self.target.subresource.as_str() {
            "status" => "status",
            "scale" => "scale",
            _ => "",
        };
        // Only an apply must name its manager.
        let manager = match verb {
            Verb::Apply { .. } => self.query.get("fieldManager").unwrap_or_default(),
            _ => self.manager.as_str(),
        };

        let call = Call::new(verb, &self.target.key(), manager)
            .with_body(body)
            .with_subresource(subresource);
        Ok(Call {
            strict,
            dry_run,
            ..call
        })
    }

    async fn write_object(
        &self,
        cluster: &Cluster,
        verb: Verb,
        body: Value,
    ) -> Result<Response<ResponseBody>, Failure> {
        let reply = cluster.execute_call(&self.build_call(verb, body)?).await?;
        Ok(json_response(reply.code, &self.as_requested(&reply.body)))
    }

    async fn patch_object(&self, cluster: &Cluster) -> Result<Response<ResponseBody>, Failure> {
        let verb = match self.content_type.split(';').next().unwrap_or_default() {
            "application/apply-patch+yaml" => {
                if self.target.subresource == "scale" {
                    return Err(Failure::not_simulated("a server-side apply of a scale"));
                }
                Verb::Apply {
                    force: self.query.is_true("force"),
                }
            }
            "application/merge-patch+json" => Verb::MergePatch,
            "application/json-patch+json" | "application/strategic-merge-patch+json" => {
                return Err(Failure::not_simulated(&format!(
                    "a patch of type {}",
                    self.content_type
                )));
            }
            other => {
                return Err(Failure::unsupported_media(format!(
                    "the patch type {other:?} is not supported"
                )));
            }
        };

        let body = parse_body(&self.bytes)?;
        self.write_object(cluster, verb, body).await
    }

    /// Returns the options of a deletion: the body, or the query if there is no body.
    fn read_delete_options(&self) -> Result<Value, Failure> {
        if !self.bytes.is_empty() {
            return parse_body(&self.bytes);
        }
        let grace = self.query.get_number("gracePeriodSeconds");
        Ok(
            json!({"propagationPolicy": self.query.get("propagationPolicy"), "gracePeriodSeconds": grace}),
        )
    }

    async fn delete_objects(&self, cluster: &Cluster) -> Result<Response<ResponseBody>, Failure> {
        let options = self.read_delete_options()?;
        let call = self.build_call(Verb::Delete(DeleteOptions::parse(&options)?), Value::Null)?;
        let call = Call {
            dry_run: call.dry_run || options["dryRun"][0] == "All",
            ..call
        };

        if !self.target.name.is_empty() {
            let reply = cluster.execute_call(&call).await?;
            return Ok(json_response(reply.code, &self.as_requested(&reply.body)));
        }

        let (objects, mut document) = list::select_objects(cluster, self).await?;
        for object in &objects {
            let call = Call {
                name: text(object, "metadata.name").to_owned(),
                ..call.clone()
            };
            match cluster.execute_call(&call).await {
                Err(failure) if failure.code != 404 => return Err(failure),
                _ => {}
            }
        }

        document["items"] = objects.iter().map(|o| self.as_requested(o)).collect();
        Ok(json_response(200, &document))
    }
}

/// Returns an object's metadata alone.
fn metadata_only(object: &Value) -> Value {
    json!({"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": object["metadata"]})
}
