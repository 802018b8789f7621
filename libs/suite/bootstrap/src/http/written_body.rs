//! Response bodies that blocking code writes.

use std::io::{self, Write};

use axum::body::{Body, Bytes};
use tokio::sync::mpsc;

/// Number of written buffers that wait for a slow client.
const WAITING_BUFFERS: usize = 4;

/// Returns a body with what a function writes on a thread for blocking work. Writes fail when the client has left. If
/// the function fails, the response is cut off, which clients notice.
pub fn stream_written(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
) -> Body {
    let (sender, mut receiver) = mpsc::channel(WAITING_BUFFERS);
    tokio::task::spawn_blocking(move || {
        let mut writer = BodyWriter(sender);
        if let Err(error) = write(&mut writer)
            && !writer.0.is_closed()
        {
            tracing::warn!(%error, "response cut off");
            let _ = writer.0.blocking_send(Err(error));
        }
    });
    Body::from_stream(futures::stream::poll_fn(move |context| {
        receiver.poll_recv(context)
    }))
}

struct BodyWriter(mpsc::Sender<io::Result<Bytes>>);

impl Write for BodyWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .blocking_send(Ok(Bytes::copy_from_slice(bytes)))
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
