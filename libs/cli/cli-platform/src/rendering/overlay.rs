//! Renders a folder for kustomize with `kubectl kustomize`.

use std::{
    fs,
    path::{Component, Path, PathBuf},
};

use cli_base::failure::Failure;
use serde_json::{Value, json};

use super::{RenderedFile, add_document, parse_documents, read_main_file};
use crate::program::{prepare_program, run_program};

/// Names of the file that makes a folder an overlay.
pub(super) const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/// Annotation in which kustomize names the source of an object.
const ORIGIN_ANNOTATION: &str = "config.kubernetes.io/origin";

pub(super) fn find_main_file(folder: &Path) -> Option<PathBuf> {
    FILE_NAMES.iter().map(|name| folder.join(name)).find(|path| path.is_file())
}

/// Adds the folders that an overlay builds on.
pub(super) fn add_bases(folder: &Path, found: &mut Vec<PathBuf>) {
    let Some(main_file) = find_main_file(folder) else { return };
    let overlay = read_main_file(&main_file);
    let lists = ["resources", "components", "bases"].into_iter().filter_map(|key| overlay[key].as_array());
    for base in lists.flatten().filter_map(|entry| folder.join(entry.as_str()?).canonicalize().ok()) {
        if base.is_dir() && !found.contains(&base) {
            found.push(base.clone());
            add_bases(&base, found);
        }
    }
}

/// Returns the objects of an overlay by the file that defines them.
pub(super) async fn render_overlay(folder: &Path, main_file: &Path) -> Result<Vec<RenderedFile>, Failure> {
    // The errors of a plain build do not name the temporary folder.
    let (output, wrapper) = match build_with_origins(folder).await {
        Some(built) => built,
        None => (run_kustomize(folder).await?, folder.to_owned()),
    };
    let mut files = Vec::new();
    for document in output.split("\n---\n").map(|document| format!("{document}\n")) {
        let mut objects = parse_documents(&document);
        let origin = objects.iter_mut().filter_map(take_origin).last();
        let path =
            origin.as_ref().and_then(|origin| locate_origin(&wrapper, origin)).unwrap_or_else(|| main_file.to_owned());
        let text = match origin {
            Some(_) => objects.iter().map(manifests::to_yaml).collect::<Vec<_>>().join("---\n"),
            None => document,
        };
        add_document(&mut files, &name_source(folder, &path), path, &text);
    }
    Ok(files)
}

async fn run_kustomize(folder: &Path) -> Result<String, Failure> {
    let mut kubectl = prepare_program("kubectl");
    run_program(kubectl.args(["kustomize", "--"]).arg(folder), &format!("render the overlay in {}", folder.display()))
        .await
}

/// Builds the overlay as the base of a temporary one, which asks for origins. Also returns the folder of that one.
async fn build_with_origins(folder: &Path) -> Option<(String, PathBuf)> {
    let temporary = tempfile::tempdir().ok()?;
    let wrapper = temporary.path().canonicalize().ok()?;
    // kustomize accepts only relative paths.
    let to_root: PathBuf = wrapper.components().skip(1).map(|_| Component::ParentDir).collect();
    let base = to_root.join(folder.canonicalize().ok()?.strip_prefix("/").ok()?);
    let content = json!({"resources": [base.to_str()?], "buildMetadata": ["originAnnotations"]});
    fs::write(wrapper.join(FILE_NAMES[0]), content.to_string()).ok()?;
    Some((run_kustomize(&wrapper).await.ok()?, wrapper))
}

fn take_origin(object: &mut Value) -> Option<Value> {
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    let annotations = metadata.get_mut("annotations")?.as_object_mut()?;
    let origin = annotations.remove(ORIGIN_ANNOTATION)?;
    if annotations.is_empty() {
        metadata.remove("annotations");
    }
    Some(parse_documents(origin.as_str().unwrap_or_default()).into_iter().next().unwrap_or_default())
}

/// Returns the path of the file that an origin names, if it is on this computer. It is relative if possible.
fn locate_origin(wrapper: &Path, origin: &Value) -> Option<PathBuf> {
    let relative = origin["path"].as_str().or(origin["configuredIn"].as_str()).filter(|_| origin["repo"].is_null())?;
    // The wrapper is gone, so the path is resolved without the file system.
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
    let [overlay, source] = [overlay, source].map(|path| path.canonicalize().unwrap_or_else(|_| path.to_owned()));
    let shared = overlay.components().zip(source.components()).take_while(|(one, other)| one == other).count();
    source.components().skip(shared).collect::<PathBuf>().to_string_lossy().into_owned()
}
