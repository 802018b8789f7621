//! Turns the files of a checkout into the manifests of a task.

use cli_base::failure::Failure;
use client::{Client, Upload};
use task_model::Revision;

use super::{
    checkout::Checkout,
    inputs::{InputKind, Inputs},
    subject::Subject,
};
use crate::{
    argo::read_plain_files,
    rendering::{CheckoutContext, ManifestInput, dependencies::build_dependencies},
    sources::Sources,
};

/// Renders the next revision of a task, or the one with the number `revision`. The sources have no files left.
pub(super) async fn render_upload(
    client: &Client,
    subject: &Subject,
    checkout: &Checkout,
    inputs: &Inputs,
    revision: Option<Revision>,
) -> Result<(Upload, Sources), Failure> {
    let Subject { name, options, .. } = subject;
    let mut sources = if let InputKind::PlainFiles { recursive } = inputs.kind {
        let mut sources = Sources::default();
        for file in read_plain_files(&inputs.path, recursive)? {
            sources.files.push(file.map_err(Failure::failed)?);
        }
        if sources.files.is_empty() {
            return Err(Failure::failed(format!("{} has no objects", subject.path)));
        }
        sources
    } else {
        let mut input = prepare_input(checkout, inputs, Some(subject)).await?;
        if let Some(revision) = revision {
            input = input.as_revision(revision);
        }
        Box::pin(input.read_for_task(client, Some(name.as_str()), options)).await?
    };
    if let Some(unreadable) = sources.problems.first() {
        return Err(Failure::failed(sources.locate(unreadable.clone())));
    }

    let mut files = std::mem::take(&mut sources.files);
    if subject.has_application() {
        subject
            .rules
            .apply_to(&mut files, options.namespace.as_deref())?;
    }
    let upload = Upload {
        files,
        name: Some(name.clone()),
        options: options.clone(),
        if_match: None,
    };
    Ok((upload, sources))
}

/// Downloads missing dependencies of charts. The folder with the Applications has no `subject`.
pub(super) async fn prepare_input<'a>(
    checkout: &Checkout,
    inputs: &'a Inputs,
    subject: Option<&Subject>,
) -> Result<ManifestInput<'a>, Failure> {
    for chart in &inputs.charts {
        build_dependencies(chart).await?;
    }

    let context = CheckoutContext {
        root: Some(checkout.locate("".as_ref())),
        source: subject
            .map(|subject| subject.source.clone())
            .unwrap_or_default(),
        access: inputs.access,
        is_overlay: inputs.kind == InputKind::Overlay,
    };
    let recursive = subject.is_some_and(|subject| subject.recursive);
    let input = ManifestInput::new(std::slice::from_ref(&inputs.path), recursive, &inputs.chart)?;
    Ok(input.within(context))
}
