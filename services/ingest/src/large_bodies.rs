//! Checks large bodies on other threads than those that answer requests, so that no vote waits for them.

use std::{num::NonZeroUsize, panic::resume_unwind, sync::Arc, thread::available_parallelism};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::refusal::Refusal;

/// Size in bytes up to which a body is checked at once. That takes about a millisecond.
pub(crate) const MAX_SMALL_BODY_BYTES: usize = 256 << 10;

/// Lets as many large bodies be checked at a time as there are processors.
pub(crate) struct LargeBodies(Arc<Semaphore>);

/// Right to check one large body.
pub(crate) struct LargeBodyTurn(OwnedSemaphorePermit);

impl Default for LargeBodies {
    fn default() -> Self {
        let processors = available_parallelism().map_or(1, NonZeroUsize::get);
        Self(Arc::new(Semaphore::new(processors)))
    }
}

impl LargeBodies {
    pub(crate) async fn wait_for_turn(&self) -> LargeBodyTurn {
        let permit = self.0.clone().acquire_owned().await;
        LargeBodyTurn(permit.expect("nothing closes the semaphore"))
    }
}

impl LargeBodyTurn {
    /// Runs the check on another thread. The turn lasts until its end, even if the client has left.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        check: impl FnOnce() -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let task = tokio::task::spawn_blocking(move || {
            let _permit = self.0;
            check()
        });

        match task.await {
            Ok(result) => result,
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            // The process is stopping, and the check has not begun.
            Err(_) => Err(Refusal::NotAccepted),
        }
    }
}
