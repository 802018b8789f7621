//! Finds the container of the service among the sidecars of a pod.

use std::collections::BTreeMap;

use serde::Deserialize;
use task_model::text::is_disruptive;
use version_board::ImageRef;

/// Annotation of a pod that names the main container.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";
/// Parts of the names of common sidecars and their images.
const SIDECAR_NAMES: [&str; 9] = [
    "sidecar",
    "proxy",
    "envoy",
    "exporter",
    "reloader",
    "agent",
    "fluent",
    "collector",
    "daprd",
];
/// Maximum number of images of a workload, and of characters of each. Kubernetes has no limit except that of an object,
/// which is more than a megabyte.
const MAX_IMAGES: usize = 20;
const MAX_IMAGE_LENGTH: usize = 512;

/// Spec of a pod or a pod template.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct PodSpec {
    containers: Vec<Container>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Container {
    name: String,
    image: Option<String>,
}

/// Reason to take a container for the main one, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MainEvidence {
    Annotation,
    ImageName,
    ContainerName,
    None,
    SidecarName,
}

/// Images of a pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PodImages {
    /// Images, the most likely main one first.
    pub images: Box<[Box<str>]>,
    /// True if the first one is the main one for certain.
    pub is_main_known: bool,
}

impl PodSpec {
    /// Lists the images of a pod with these annotations. `names` are those of its workload and its service.
    pub fn list_images(
        &self,
        annotations: Option<&BTreeMap<String, String>>,
        names: &[&str],
    ) -> PodImages {
        let annotated = annotations.and_then(|annotations| annotations.get(DEFAULT_CONTAINER));
        let ranked = self
            .containers
            .iter()
            .filter_map(|Container { name, image }| {
                let image = image.as_deref()?;
                let image_name = ImageRef::parse(image).name();
                let evidence = if annotated == Some(name) {
                    MainEvidence::Annotation
                } else if names.contains(&image_name) {
                    MainEvidence::ImageName
                } else if names.contains(&name.as_str()) {
                    MainEvidence::ContainerName
                } else if SIDECAR_NAMES
                    .iter()
                    .any(|part| name.contains(*part) || image_name.contains(*part))
                {
                    MainEvidence::SidecarName
                } else {
                    MainEvidence::None
                };
                Some((evidence, image))
            });

        let mut ranked: Vec<_> = ranked.collect();
        ranked.sort_by_key(|(evidence, _)| *evidence);
        PodImages {
            is_main_known: ranked.len() == 1
                || ranked
                    .first()
                    .is_some_and(|(best, _)| *best < MainEvidence::None),
            images: ranked
                .into_iter()
                .take(MAX_IMAGES)
                .map(|(_, image)| clean_image(image))
                .collect(),
        }
    }
}

/// Replaces control characters and the like, which Kubernetes accepts in the name of an image.
fn clean_image(image: &str) -> Box<str> {
    let visible = image
        .chars()
        .take(MAX_IMAGE_LENGTH)
        .map(|c| if is_disruptive(c) { '\u{fffd}' } else { c });
    visible.collect::<String>().into()
}
