//! Turns the files of a task's sources into its manifests.

use cli_base::failure::Failure;
use client::{Client, Upload};
use serde_json::Value;
use task_model::{Revision, SourceFile};

use super::{
    inputs::{InputKind, Inputs},
    subject::Subject,
};
use crate::{
    argo::read_plain_files,
    documents::write_documents,
    rendering::{CheckoutContext, ManifestInput, dependencies::build_dependencies},
    sources::Sources,
};

/// Part of the `apiVersion` of Argo CD's kinds.
pub(super) const ARGO_VERSION: &str = "argoproj.io/v1alpha1";

/// The objects of a task's sources.
pub(super) struct Rendering {
    pub upload: Upload,
    /// What else is known about the files, which are in `upload`.
    pub sources: Sources,
    /// Applications, ApplicationSets and AppProjects of an Application. They are followed, and never applied.
    pub argo_objects: Vec<Value>,
}

impl Rendering {
    pub(super) fn has_applications(&self) -> bool {
        self.argo_objects
            .iter()
            .any(|object| object["kind"] != "AppProject")
    }
}

/// Renders the next revision of a task, or the one with the number `revision`.
pub(super) async fn render_upload(
    client: &Client,
    subject: &Subject,
    inputs: &[Inputs],
    revision: Option<Revision>,
) -> Result<Rendering, Failure> {
    let mut sources = Sources::default();
    let mut files = vec![];

    for (index, one) in inputs.iter().enumerate() {
        let rendered = Box::pin(render_source(client, subject, one, revision)).await?;
        if let Some(unreadable) = rendered.problems.first() {
            return Err(Failure::failed(rendered.locate(unreadable.clone())));
        }

        let folder = if inputs.len() > 1 {
            format!("source-{}/", index + 1)
        } else {
            String::new()
        };
        files.extend(rendered.files.into_iter().map(|file| SourceFile {
            name: format!("{folder}{}", file.name),
            ..file
        }));
        sources.warnings.extend(rendered.warnings);
        sources.varies |= rendered.varies;
        sources.counts_revisions |= rendered.counts_revisions;
    }
    if files.is_empty() {
        return Err(Failure::failed(format!("{} has no objects", subject.path)));
    }

    let mut argo_objects = vec![];
    if subject.has_application() {
        argo_objects = take_argo_objects(&mut files);
        add_namespace(subject, &mut files);
        subject
            .rules
            .apply_to(&mut files, subject.options.namespace.as_deref())?;
    }

    let upload = Upload {
        files,
        name: Some(subject.name.clone()),
        options: subject.options.clone(),
        if_match: None,
    };
    Ok(Rendering {
        upload,
        sources,
        argo_objects,
    })
}

async fn render_source(
    client: &Client,
    subject: &Subject,
    inputs: &Inputs,
    revision: Option<Revision>,
) -> Result<Sources, Failure> {
    if let InputKind::PlainFiles { recursive, filter } = &inputs.kind {
        let mut sources = Sources::default();
        for file in read_plain_files(&inputs.path, *recursive, filter)? {
            sources.files.push(file.map_err(Failure::failed)?);
        }
        return Ok(sources);
    }

    let mut input = prepare_input(inputs, Some(subject)).await?;
    if let Some(revision) = revision {
        input = input.as_revision(revision);
    }
    Box::pin(input.read_for_task(client, Some(subject.name.as_str()), &subject.options)).await
}

/// Downloads missing dependencies of charts. The folder with the Applications has no `subject`.
pub(super) async fn prepare_input<'a>(
    inputs: &'a Inputs,
    subject: Option<&Subject>,
) -> Result<ManifestInput<'a>, Failure> {
    for chart in &inputs.charts {
        build_dependencies(chart).await?;
    }

    let context = CheckoutContext {
        root: Some(inputs.root.clone()),
        source: inputs.settings.clone(),
        application: subject.and_then(|subject| subject.application.clone()),
        references: inputs.references.clone(),
        access: inputs.access,
        is_overlay: inputs.kind == InputKind::Overlay,
    };
    let recursive = subject.is_some_and(|subject| subject.recursive);
    Ok(
        ManifestInput::new(std::slice::from_ref(&inputs.path), recursive, &inputs.chart)?
            .within(context),
    )
}

/// Leaves a file alone that cannot be parsed, so that the server refuses it.
fn take_argo_objects(files: &mut Vec<SourceFile>) -> Vec<Value> {
    let mut taken = vec![];

    files.retain_mut(|file| {
        if !file.content.contains(ARGO_VERSION) {
            return true;
        }
        let parsed = manifests::parse_objects(file);
        let (own, others): (Vec<_>, Vec<_>) = parsed.objects.into_iter().partition(is_for_argo);
        if own.is_empty() || !parsed.is_complete {
            return true;
        }

        taken.extend(own);
        file.content = write_documents(&others);
        !others.is_empty()
    });

    taken
}

fn is_for_argo(object: &Value) -> bool {
    object["apiVersion"] == ARGO_VERSION
        && ["Application", "ApplicationSet", "AppProject"]
            .iter()
            .any(|kind| object["kind"] == *kind)
}

/// A Namespace in the files takes precedence over `managedNamespaceMetadata`, as in Argo CD.
fn add_namespace(subject: &Subject, files: &mut Vec<SourceFile>) {
    let Some(namespace) = &subject.managed_namespace else {
        return;
    };

    let mut objects = files
        .iter()
        .flat_map(|file| manifests::parse_objects(file).objects);
    if !objects.any(|object| {
        object["kind"] == "Namespace" && object["metadata"]["name"] == namespace["metadata"]["name"]
    }) {
        let content = write_documents(std::slice::from_ref(namespace));
        files.push(SourceFile {
            name: "managed-namespace.yaml".to_owned(),
            content,
        });
    }
}
