//! Clients that pause some requests to the API server, or answer them themselves.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::SeqCst},
};

use http::{Method, Request, Response};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::sync::{Semaphore, mpsc, watch};
use tower::BoxError;

/// Control of a process that is paused just before it sends a new number of replicas.
pub struct Gate {
    is_paused: watch::Sender<bool>,
    /// Status of each response to a delayed request.
    answers: mpsc::UnboundedReceiver<u16>,
}

impl Gate {
    /// Waits until the process is paused.
    pub async fn await_pause(&self) {
        self.is_paused
            .subscribe()
            .wait_for(|is_paused| *is_paused)
            .await
            .unwrap();
    }

    /// Resumes the process. Returns the status that its delayed request gets.
    pub async fn resume(&mut self) -> u16 {
        self.is_paused.send_replace(false);
        self.answers.recv().await.unwrap()
    }
}

/// Returns a client that pauses everything at the first new number of replicas. The delayed request is sent afterwards,
/// even if the service has given it up in the meantime.
pub fn pausing_client(client: &Client) -> (Client, Gate) {
    let (is_paused, (answered, answers)) = (watch::Sender::new(false), mpsc::unbounded_channel());
    let (client, first, pausing) = (
        client.clone(),
        Arc::new(Semaphore::new(1)),
        is_paused.clone(),
    );
    let service = tower::service_fn(move |request: Request<Body>| {
        let (client, answered) = (client.clone(), answered.clone());
        let is_first =
            is_new_number(&request) && first.try_acquire().map(|permit| permit.forget()).is_ok();
        if is_first {
            pausing.send_replace(true);
        }
        let mut paused = pausing.subscribe();
        let sending = tokio::spawn(async move {
            paused.wait_for(|is_paused| !*is_paused).await?;
            let response = client.send(request).await;
            if let (true, Ok(response)) = (is_first, &response) {
                let _ = answered.send(response.status().as_u16());
            }
            response.map_err(BoxError::from)
        });
        async move {
            sending
                .await
                .unwrap_or_else(|error| Err(BoxError::from(error)))
        }
    });
    (Client::new(service, "default"), Gate { is_paused, answers })
}

fn is_new_number(request: &Request<Body>) -> bool {
    request.method() == Method::PUT && request.uri().path().ends_with("/scale")
}

/// Returns a client that reports an outage at the first new number of replicas, and sends it when the gate is opened.
pub fn delaying_client(client: &Client) -> (Client, Gate) {
    let (is_paused, (answered, answers)) = (watch::Sender::new(false), mpsc::unbounded_channel());
    let (client, is_delayed, pausing) = (client.clone(), AtomicBool::new(false), is_paused.clone());
    let service = tower::service_fn(move |request: Request<Body>| {
        let (client, answered, mut paused) =
            (client.clone(), answered.clone(), pausing.subscribe());
        let is_first = is_new_number(&request) && !is_delayed.swap(true, SeqCst);
        if is_first {
            pausing.send_replace(true);
        }
        async move {
            if !is_first {
                return client.send(request).await.map_err(BoxError::from);
            }
            tokio::spawn(async move {
                paused.wait_for(|is_paused| !*is_paused).await.unwrap();
                let _ = answered.send(client.send(request).await.unwrap().status().as_u16());
            });
            Err(BoxError::from("an outage"))
        }
    });
    (Client::new(service, "default"), Gate { is_paused, answers })
}

/// Returns a client that may not send requests to paths with this end.
pub fn forbidding_client(client: &Client, path_end: &str) -> Client {
    let status = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": "forbidden", "reason": "Forbidden", "code": 403});
    answering_client(client, path_end, 403, &status)
}

/// Returns a client that may no longer send requests to paths with this end once the flag is set.
pub fn revocable_client(client: &Client, path_end: &str) -> (Client, Arc<AtomicBool>) {
    let (allowed, forbidden) = (client.clone(), forbidding_client(client, path_end));
    let is_revoked = Arc::<AtomicBool>::default();
    let flag = is_revoked.clone();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = if flag.load(SeqCst) {
            forbidden.clone()
        } else {
            allowed.clone()
        };
        async move { client.send(request).await.map_err(BoxError::from) }
    });
    (Client::new(service, "default"), is_revoked)
}

/// Returns a client that gets this response from paths with this end.
pub fn answering_client(client: &Client, path_end: &str, status: u16, body: &Value) -> Client {
    let (client, path_end, body) = (client.clone(), path_end.to_owned(), body.to_string());
    let service = tower::service_fn(move |request: Request<Body>| {
        let answer = request
            .uri()
            .path()
            .ends_with(&path_end)
            .then(|| body.clone().into_bytes());
        let client = client.clone();
        async move {
            match answer {
                Some(answer) => Ok(Response::builder()
                    .status(status)
                    .body(Body::from(answer))?),
                None => client.send(request).await.map_err(BoxError::from),
            }
        }
    });
    Client::new(service, "default")
}

/// Returns a client whose first request to a path with this end gets no response.
pub fn interrupted_client(client: &Client, path_end: &'static str) -> Client {
    let (client, is_interrupted) = (client.clone(), AtomicBool::new(false));
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        let is_lost =
            request.uri().path().ends_with(path_end) && !is_interrupted.swap(true, SeqCst);
        async move {
            if is_lost {
                return Err(BoxError::from("an outage"));
            }
            client.send(request).await.map_err(BoxError::from)
        }
    });
    Client::new(service, "default")
}
