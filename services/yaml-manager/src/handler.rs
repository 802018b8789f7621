//! Handles `task.submitted` messages.

use std::{num::NonZero, sync::Arc};

use async_trait::async_trait;
use bootstrap::{CoreContext, trace};
use manifests::{Occasion, Placement, Rendering};
use messaging::{Delivery, Handler, HandlerError};
use task_model::{Fact, Problem, Rendered, Revision, SourceFile, TaskId, Tenant};
use tokio::sync::Semaphore;
use tracing::{Instrument, Span};

/// Total file size up to which rendering is faster than moving it to another thread.
const MAX_INLINE_BYTES: usize = 8 << 10;

/// Handler of `task.submitted`.
pub struct SubmissionHandler {
    pub(crate) context: CoreContext,
    /// Limits concurrent renderings, because each occupies a core.
    cores: Semaphore,
}

impl SubmissionHandler {
    /// Creates a handler that renders one revision per core at a time.
    pub fn new(context: CoreContext) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        Self {
            context,
            cores: Semaphore::new(cores),
        }
    }

    /// Renders files, and completes the objects with defaults. Large files are rendered on a blocking thread.
    pub(crate) async fn render_files(
        &self,
        sources: Vec<SourceFile>,
        tenant: Arc<Tenant>,
        task: TaskId,
        occasion: Occasion,
        placement: Placement,
    ) -> Rendering {
        let bytes: usize = sources.iter().map(|file| file.content.len()).sum();
        let render =
            move || manifests::render_placed(&sources, &tenant, task, occasion, &placement);
        if bytes <= MAX_INLINE_BYTES {
            render()
        } else {
            self.run_on_core(render).await
        }
    }

    /// Returns an earlier revision if the tenant's current permissions still allow it, else the problems.
    pub(crate) async fn recheck_permissions(
        &self,
        earlier: Rendered,
        tenant: Arc<Tenant>,
        to: Revision,
    ) -> Rendering {
        self.run_on_core(move || {
            let mut problems = manifests::check_rendered(&earlier, &tenant);
            if problems.is_empty() {
                // A tenant that has become the cluster's administrator may have to prune what only that can delete.
                let run_as = manifests::impersonated_user(&tenant);
                let rendered = Rendered { run_as, cluster_wide: tenant.cluster_wide, ..earlier };
                return Rendering { problems, rendered: Some(rendered) };
            }

            let message = format!(
                "the tenant's permissions have changed since revision {to} was rendered: correct the problems listed \
                 here and send the files as a new revision"
            );
            problems.insert(0, Problem::error("revert_not_allowed", message).at("revision"));
            Rendering { problems, rendered: None }
        })
        .await
    }

    async fn run_on_core(&self, compute: impl FnOnce() -> Rendering + Send + 'static) -> Rendering {
        let _core = self
            .cores
            .acquire()
            .await
            .expect("the semaphore is never closed");
        let span = Span::current();
        let rendering = tokio::task::spawn_blocking(move || {
            let _entered = span.enter();
            compute()
        });
        // Passes a panic on to the messaging library, which counts it for this delivery.
        rendering
            .await
            .unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }
}

#[async_trait]
impl Handler for SubmissionHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let message = &delivery.message;
        let received = message.headers.get(trace::HEADER).map(String::as_str);
        let span = trace::create_message_span(&message.kind, &message.id, received);
        let fact: Fact = message.decode_data().map_err(HandlerError::fail)?;
        span.record("task.id", tracing::field::display(fact.task));
        let outgoing = trace::outgoing_traceparent(&span, received);

        if let Some(command) = self.read_attached_command(&delivery, &fact)
            && Box::pin(self.accept_new_task(&fact, command, outgoing.as_deref()))
                .instrument(span.clone())
                .await?
        {
            return Ok(());
        }
        self.process_revision(&fact, outgoing.as_deref())
            .instrument(span)
            .await
    }

    async fn is_healthy(&self) -> bool {
        let records = &self.context.records;
        records.check_ready().await.is_ok() && records.find_write_refusal().await.is_none()
    }
}
