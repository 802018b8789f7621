//! Reads the events of a watch.

use http_body_util::{BodyDataStream, BodyExt as _};
use kube::client::Body;
use serde_json::Value;

use super::Error;

/// Events of a watch, in order. Each is a JSON object with the fields `type` and `object`.
pub(crate) struct WatchEvents {
    chunks: BodyDataStream<Body>,
    /// Received part of the next line.
    rest: Vec<u8>,
}

impl WatchEvents {
    pub(crate) fn from_body(body: Body) -> Self {
        Self {
            chunks: body.into_data_stream(),
            rest: vec![],
        }
    }

    /// Returns the next event, or `None` at the end of the stream.
    ///
    /// # Errors
    /// If the connection breaks or a line is not JSON.
    pub(crate) async fn next(&mut self) -> Result<Option<Value>, Error> {
        use futures::StreamExt as _;

        let mut searched = 0;
        loop {
            if let Some(end) = self.rest[searched..].iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.rest.drain(..=searched + end).collect();
                return serde_json::from_slice(&line)
                    .map(Some)
                    .map_err(|e| Error::Later(format!("not an event: {e}")));
            }
            searched = self.rest.len();
            match self.chunks.next().await {
                Some(chunk) => self
                    .rest
                    .extend_from_slice(&chunk.map_err(|e| Error::Later(e.to_string()))?),
                None => return Ok(None),
            }
        }
    }
}
