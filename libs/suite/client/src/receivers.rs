//! Requests about the receivers of a tenant's events.

use reqwest::Method;
use task_model::api::{CreatedReceiver, DeliveryAttempt, Receiver, ReceiverRequest};

use crate::{Client, Error};

impl Client {
    /// Returns the receivers, oldest first.
    pub async fn list_receivers(&self) -> Result<Vec<Receiver>, Error> {
        self.get_json(self.build_url(&["receivers"], &[])?).await
    }

    /// Adds a receiver.
    pub async fn add_receiver(&self, request: &ReceiverRequest) -> Result<CreatedReceiver, Error> {
        self.request_json(Method::POST, self.build_url(&["receivers"], &[])?, |r| {
            r.json(request)
        })
        .await
    }

    /// Has the server post a test event to a receiver.
    pub async fn test_receiver(&self, id: &str) -> Result<DeliveryAttempt, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["receivers", id, "test"], &[])?,
            |r| r,
        )
        .await
    }

    /// Removes a receiver.
    pub async fn remove_receiver(&self, id: &str) -> Result<(), Error> {
        self.send(
            &Method::DELETE,
            &self.build_url(&["receivers", id], &[])?,
            |r| r,
        )
        .await
        .map(drop)
    }
}
