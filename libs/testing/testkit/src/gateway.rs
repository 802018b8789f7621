//! A substitute for an Ingress: one address for several replicas, chosen by path.

use std::sync::{
    Arc, PoisonError, RwLock,
    atomic::{AtomicUsize, Ordering},
};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
};
use tokio::{net::TcpListener, task::JoinHandle};

/// A reverse proxy on loopback. Stops when dropped.
#[derive(Debug)]
pub struct Gateway {
    /// URL of the proxy.
    pub url: String,
    forward: Forward,
    server: JoinHandle<()>,
}

type Routes = Arc<[(String, Vec<String>)]>;

#[derive(Debug, Clone)]
struct Forward {
    routes: Arc<RwLock<Routes>>,
    /// Number of forwarded requests, which chooses the next replica.
    forwarded: Arc<AtomicUsize>,
    http: reqwest::Client,
}

impl Gateway {
    /// Serves these routes: a path prefix, and the replicas behind it, which take turns. The first matching prefix
    /// wins.
    ///
    /// # Panics
    /// If no port is free.
    pub async fn start(routes: &[(&str, Vec<String>)]) -> Self {
        let routes = Arc::new(RwLock::new(to_routes(routes)));
        tls::install_tls();
        // Without a time limit, because responses may be streams.
        let http = reqwest::Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .build()
            .expect("a plain client");
        let forward = Forward {
            routes,
            forwarded: Arc::default(),
            http,
        };

        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port of loopback is free");
        let address = listener
            .local_addr()
            .expect("a bound listener has an address");

        let router = Router::new()
            .fallback(forward_request)
            .with_state(forward.clone());
        let server = tokio::spawn(async move {
            axum::serve(listener, router)
                .await
                .expect("serving does not end")
        });

        Self {
            url: format!("http://{address}"),
            forward,
            server,
        }
    }

    /// Replaces the routes. Requests in progress are not affected.
    pub fn set_routes(&self, routes: &[(&str, Vec<String>)]) {
        *self
            .forward
            .routes
            .write()
            .unwrap_or_else(PoisonError::into_inner) = to_routes(routes);
    }
}

fn to_routes(routes: &[(&str, Vec<String>)]) -> Routes {
    routes
        .iter()
        .map(|(prefix, bases)| ((*prefix).to_owned(), bases.clone()))
        .collect()
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.server.abort();
    }
}

impl Forward {
    async fn send(&self, request: Request) -> Result<Response, String> {
        let path = request
            .uri()
            .path_and_query()
            .map_or("/", |p| p.as_str())
            .to_owned();

        let routes = Arc::clone(&self.routes.read().unwrap_or_else(PoisonError::into_inner));
        let route = routes
            .iter()
            .find(|(prefix, _)| path.starts_with(prefix.as_str()));
        let (_, bases) = route
            .filter(|(_, bases)| !bases.is_empty())
            .ok_or("no route")?;
        let base = &bases[self.forwarded.fetch_add(1, Ordering::Relaxed) % bases.len()];

        let (parts, body) = request.into_parts();
        let body = to_bytes(body, usize::MAX)
            .await
            .map_err(|e| e.to_string())?;
        let mut headers = parts.headers;
        headers.remove(header::HOST);
        headers.remove(header::CONTENT_LENGTH);

        let sent = self
            .http
            .request(parts.method, format!("{base}{path}"))
            .headers(headers)
            .body(body);
        let received = sent.send().await.map_err(|e| e.to_string())?;

        let mut response = Response::new(Body::empty());
        *response.status_mut() = received.status();
        *response.headers_mut() = received.headers().clone();
        response.headers_mut().remove(header::TRANSFER_ENCODING);
        *response.body_mut() = Body::from_stream(received.bytes_stream());
        Ok(response)
    }
}

/// Answers 503 if a replica does not respond, as an Ingress does, so that clients retry.
async fn forward_request(State(forward): State<Forward>, request: Request) -> Response {
    match forward.send(request).await {
        Ok(response) => response,
        Err(reason) => (
            StatusCode::SERVICE_UNAVAILABLE,
            [(header::RETRY_AFTER, "1")],
            reason,
        )
            .into_response(),
    }
}
