//! Shutdown in two steps: the first signal finishes current work, the second aborts it.

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// Requests to stop, set by the signals SIGTERM and SIGINT.
#[derive(Debug, Clone, Default)]
pub struct Signals {
    /// Set by the first signal: accept no more work, and finish the current work.
    pub drain: CancellationToken,
    /// Set by the second signal: stop at once.
    pub abort: CancellationToken,
}

impl Signals {
    /// Listens for signals until the runtime ends.
    pub fn listen() -> std::io::Result<Self> {
        let signals = Self::default();
        let interrupt = signal(SignalKind::interrupt())?;
        let terminate = signal(SignalKind::terminate())?;
        tokio::spawn(signals.clone().watch(interrupt, terminate));
        Ok(signals)
    }

    async fn watch(self, mut interrupt: Signal, mut terminate: Signal) {
        for token in [self.drain, self.abort] {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
            token.cancel();
        }
    }
}
