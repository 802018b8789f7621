//! The gRPC health protocol, with the same result as `/readyz`.

use std::{pin::Pin, time::Duration};

use futures::{Stream, stream};
use tonic::{Request, Response, Status};
use tonic_health::pb::{
    HealthCheckRequest, HealthCheckResponse,
    health_check_response::ServingStatus,
    health_server::{Health, HealthServer},
};

use crate::service::Ingest;

/// Name of the service; an empty name means the whole server.
const SERVICE: &str = "marea.ingest.v1.Ingest";
/// Interval between checks for watching clients.
const INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn create_server(ingest: &Ingest) -> HealthServer<impl Health> {
    HealthServer::new(IngestHealth(ingest.clone()))
}

#[derive(Clone)]
struct IngestHealth(Ingest);

impl IngestHealth {
    async fn read_status(&self, service: &str) -> ServingStatus {
        if !service.is_empty() && service != SERVICE {
            return ServingStatus::ServiceUnknown;
        }
        let context = &self.0.0.context;
        let serving = !context.stopping.is_cancelled()
            && context.readiness.required_outages().await.is_empty();
        if serving {
            ServingStatus::Serving
        } else {
            ServingStatus::NotServing
        }
    }
}

fn create_response(status: ServingStatus) -> HealthCheckResponse {
    HealthCheckResponse {
        status: status.into(),
    }
}

#[tonic::async_trait]
impl Health for IngestHealth {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match self.read_status(&request.into_inner().service).await {
            ServingStatus::ServiceUnknown => Err(Status::not_found(format!(
                "unknown service; expected {SERVICE} or an empty name"
            ))),
            status => Ok(Response::new(create_response(status))),
        }
    }

    type WatchStream = Pin<Box<dyn Stream<Item = Result<HealthCheckResponse, Status>> + Send>>;

    /// Sends the current status and every change. Reports an unknown service as a status, as the protocol requires.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let service = request.into_inner().service;
        let changes = stream::unfold(
            (self.clone(), service, None),
            |(health, service, sent)| async move {
                let stopping = health.0.0.context.stopping.clone();
                loop {
                    // Ends the stream after the last status, because shutdown waits for open streams.
                    let last = stopping.is_cancelled();
                    let status = health.read_status(&service).await;
                    if sent != Some(status) {
                        return Some((
                            Ok(create_response(status)),
                            (health, service, Some(status)),
                        ));
                    }
                    if last {
                        return None;
                    }

                    tokio::select! {
                        () = stopping.cancelled() => {}
                        () = tokio::time::sleep(INTERVAL) => {}
                    }
                }
            },
        );

        Ok(Response::new(Box::pin(changes)))
    }
}
