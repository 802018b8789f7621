//! Renders a folder for kustomize with `kubectl kustomize`.

use std::path::{Component, Path, PathBuf};

use cli_base::failure::Failure;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{
    ProgramOutput, RenderedFile, add_document,
    helm::{Release, list_cluster_options},
    kustomization::{FILE_NAMES, add_local_inputs, find_main_file},
};
use crate::{
    documents::parse_documents,
    program::{
        create_private_folder, describe_file_error, prepare_without_cluster, run_program,
        write_temporary_file,
    },
};

/// Annotation in which kustomize names the source of an object.
const ORIGIN_ANNOTATION: &str = "config.kubernetes.io/origin";
/// Script that kustomize calls as Helm.
const HELM_SCRIPT: &str = include_str!("helm-for-kustomize.sh");
/// Settings of Git that keep the user's own from changing the files of a remote base.
const GIT_SETTINGS: &str = "'core.autocrlf=false' 'core.eol=lf' 'core.attributesFile=/dev/null'";

/// Files that an overlay may load.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum FileAccess {
    /// Any, also those of parent folders.
    #[default]
    Any,
    /// Only those below the folder of their kustomization.
    OwnFolder,
}

/// Calls of kustomize for one overlay.
struct Kustomize<'a> {
    folder: &'a Path,
    release: &'a Release<'a>,
    access: FileAccess,
    /// Has the script for Helm, and an overlay around the user's that asks for origins.
    wrapper: TempDir,
    /// Options for `helm template`, once the overlay is known to have charts.
    helm_options: Option<String>,
}

/// Returns the objects of an overlay by the file that defines them.
pub(super) async fn render_overlay(
    folder: &Path,
    main_file: &Path,
    release: &Release<'_>,
    access: FileAccess,
) -> Result<ProgramOutput, Failure> {
    let mut kustomize = Kustomize {
        folder,
        release,
        access,
        wrapper: create_wrapper(folder)?,
        helm_options: None,
    };

    // Most overlays have no chart, and need neither Helm nor the cluster. The script stops the others, and says so.
    let built = kustomize.run(kustomize.wrapper.path()).await;
    if !kustomize.wrapper.path().join("has-charts").exists() {
        let files = kustomize.split_output(built, main_file).await?;
        return Ok(ProgramOutput {
            files,
            ..ProgramOutput::default()
        });
    }

    let options = list_cluster_options().await?;
    kustomize.helm_options = Some(if release.cluster.is_some() {
        options.join(" ")
    } else {
        String::new()
    });
    let files = kustomize
        .split_output(kustomize.run(kustomize.wrapper.path()).await, main_file)
        .await?;
    Ok(ProgramOutput {
        files,
        may_vary: true,
        ..ProgramOutput::default()
    })
}

fn create_wrapper(folder: &Path) -> Result<TempDir, Failure> {
    let wrapper = create_private_folder()?;
    let script = wrapper.path().join("helm");
    write_temporary_file(&script, HELM_SCRIPT.as_bytes())?;

    // kustomize accepts only relative paths.
    let mut base: PathBuf = wrapper
        .path()
        .components()
        .skip(1)
        .map(|_| Component::ParentDir)
        .collect();
    base.extend(
        folder
            .canonicalize()
            .map_err(describe_file_error)?
            .components()
            .skip(1),
    );
    let content =
        json!({"resources": [base.to_string_lossy()], "buildMetadata": ["originAnnotations"]});
    write_temporary_file(
        &wrapper.path().join(FILE_NAMES[0]),
        content.to_string().as_bytes(),
    )?;
    Ok(wrapper)
}

impl Kustomize<'_> {
    async fn run(&self, folder: &Path) -> Result<String, Failure> {
        let mut kubectl = prepare_without_cluster("kubectl");
        kubectl
            .args(["kustomize", "--enable-helm", "--helm-command"])
            .arg(self.wrapper.path().join("helm"));
        if self.access == FileAccess::Any {
            kubectl.arg("--load-restrictor=LoadRestrictionsNone");
        }
        let own_settings = std::env::var("GIT_CONFIG_PARAMETERS").unwrap_or_default();
        kubectl.env(
            "GIT_CONFIG_PARAMETERS",
            format!("{own_settings} {GIT_SETTINGS}").trim(),
        );

        kubectl.env_remove("MAREA_HELM_OPTIONS");
        if let Some(options) = &self.helm_options {
            kubectl.env("MAREA_HELM_OPTIONS", options);
            if let Some(cluster) = self.release.cluster {
                cluster.connect(&mut kubectl, true).await?;
            }
        }
        run_program(
            kubectl.arg("--").arg(folder),
            &format!("render the overlay in {}", self.folder.display()),
        )
        .await
    }

    /// Sorts the output of the wrapper by origin.
    async fn split_output(
        &self,
        built: Result<String, Failure>,
        main_file: &Path,
    ) -> Result<Vec<RenderedFile>, Failure> {
        // The errors of a plain build do not name the wrapper.
        let (output, top) = match built {
            Ok(output) => (output, self.wrapper.path()),
            Err(_) => (
                self.run(self.folder)
                    .await
                    .map_err(|error| locate_failure(self.folder, main_file, error))?,
                self.folder,
            ),
        };

        let mut files = Vec::new();
        for document in output
            .split("\n---\n")
            .map(|document| format!("{document}\n"))
        {
            let mut objects = parse_documents(&document);
            let origin = objects.iter_mut().filter_map(take_origin).last();
            let path = origin
                .as_ref()
                .and_then(|origin| locate_origin(top, origin))
                .unwrap_or_else(|| main_file.to_owned());
            let text = match origin {
                Some(_) => objects
                    .iter()
                    .map(manifests::to_yaml)
                    .collect::<Vec<_>>()
                    .join("---\n"),
                None => document,
            };
            add_document(&mut files, &name_source(self.folder, &path), path, &text);
        }
        Ok(files)
    }
}

/// Adds the file and the line to the summary of a failure. Any other word of the output could be a secret.
fn locate_failure(folder: &Path, main_file: &Path, failure: Failure) -> Failure {
    let Some(output) = failure
        .message()
        .strip_prefix(failure.summary())
        .filter(|output| !output.is_empty())
    else {
        return failure;
    };
    let mut inputs = vec![];
    add_local_inputs(folder, &mut inputs);

    let named = output
        .rsplit_once(" in File: ")
        .and_then(|(_, rest)| rest.split(['\'', ':', '"', '\n']).next());
    let file = named.and_then(|name| {
        inputs
            .iter()
            .find(|input| input.ends_with(name.trim_start_matches(['.', '/'])))
    });
    let mut bases = inputs
        .iter()
        .rev()
        .filter(|base| output.contains(&format!("'{}'", base.display())));
    let file = file
        .cloned()
        .or_else(|| bases.find_map(|base| find_main_file(base)))
        .unwrap_or_else(|| main_file.to_owned());

    let line = output
        .rsplit_once("yaml: line ")
        .and_then(|(_, rest)| rest.split(':').next()?.parse::<u32>().ok());
    let line = line.map(|line| format!(":{line}")).unwrap_or_default();
    let summary = format!("{}: see {}{line}", failure.summary(), file.display());
    failure.with_summary(summary)
}

fn take_origin(object: &mut Value) -> Option<Value> {
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    let annotations = metadata.get_mut("annotations")?.as_object_mut()?;
    let origin = annotations.remove(ORIGIN_ANNOTATION)?;
    if annotations.is_empty() {
        metadata.remove("annotations");
    }
    Some(
        parse_documents(origin.as_str().unwrap_or_default())
            .into_iter()
            .next()
            .unwrap_or_default(),
    )
}

/// Returns the path of the file that an origin names, if it is on this computer. It is relative if possible.
fn locate_origin(wrapper: &Path, origin: &Value) -> Option<PathBuf> {
    if !origin["repo"].is_null() {
        return None;
    }

    let relative = origin["path"]
        .as_str()
        .or(origin["configuredIn"].as_str())?;
    let mut path = wrapper.to_owned();
    for part in Path::new(relative).components() {
        match part {
            Component::ParentDir => drop(path.pop()),
            other => path.push(other),
        }
    }
    let here = std::env::current_dir().ok()?;
    Some(path.strip_prefix(here).unwrap_or(&path).to_owned())
}

/// Returns the part of a source's path that it does not share with the overlay.
fn name_source(overlay: &Path, source: &Path) -> String {
    let [overlay, source] =
        [overlay, source].map(|path| path.canonicalize().unwrap_or_else(|_| path.to_owned()));
    let shared = overlay
        .components()
        .zip(source.components())
        .take_while(|(one, other)| one == other)
        .count();
    source
        .components()
        .skip(shared)
        .collect::<PathBuf>()
        .to_string_lossy()
        .into_owned()
}
