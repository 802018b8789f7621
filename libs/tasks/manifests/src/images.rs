//! Lists the images of a revision, and puts them into the files of another task.

use std::collections::BTreeSet;

use serde_json::Value;
use task_model::{Rendered, SourceFile, api::ContainerImage};

use crate::{emit::to_yaml, parse_objects, rollouts::name_object};

/// Returns the image of each container.
pub fn list_images(rendered: Rendered) -> Vec<ContainerImage> {
    let mut images = vec![];
    for mut object in rendered.objects {
        let name = name_object(&object.manifest);
        images.extend(
            find_containers(&mut object.manifest)
                .into_iter()
                .filter_map(|found| read_image(&name, found)),
        );
    }
    images
}

/// Gives each container the offered image with the same object and name, or else that of its repository. Files
/// that change lose their comments.
///
/// # Errors
/// If no container matches, or several images match one.
pub fn replace_images(
    mut files: Vec<SourceFile>,
    offered: &[ContainerImage],
) -> Result<Vec<SourceFile>, String> {
    let mut has_match = false;
    for file in &mut files {
        let mut objects = parse_objects(file).objects;
        let mut has_changed = false;
        for object in &mut objects {
            let name = name_object(object);
            for container in find_containers(object) {
                let Some(own) = read_image(&name, container) else {
                    continue;
                };
                let Some(image) = choose_image(&own, offered)? else {
                    continue;
                };
                has_match = true;
                has_changed |= image != own.image;
                container["image"] = image.into();
            }
        }

        if has_changed {
            file.content = objects
                .iter()
                .map(to_yaml)
                .collect::<Vec<_>>()
                .join("---\n");
        }
    }

    let advice = "no container matches these images; use the same repositories, or the same names of objects and containers";
    if has_match {
        Ok(files)
    } else {
        Err(advice.to_owned())
    }
}

/// Returns the offered image that a container gets, if any.
///
/// # Errors
/// If several images match.
pub fn choose_image<'a>(
    own: &ContainerImage,
    offered: &'a [ContainerImage],
) -> Result<Option<&'a str>, String> {
    let rank = |other: &ContainerImage| {
        let has_name = other.container == own.container;
        let has_place = has_name && other.object == own.object;
        (has_place || strip_version(&other.image) == strip_version(&own.image))
            .then_some((has_place, has_name))
    };
    let Some(best) = offered.iter().filter_map(rank).max() else {
        return Ok(None);
    };

    let images: BTreeSet<_> = offered
        .iter()
        .filter(|other| rank(other) == Some(best))
        .map(|other| other.image.as_str())
        .collect();
    match Vec::from_iter(images).as_slice() {
        [one, other, ..] => Err(format!(
            "both {one} and {other} match the container `{}` of {}; give it the name that only one of them has",
            own.container, own.object
        )),
        images => Ok(images.first().copied()),
    }
}

/// Returns the repository of an image.
pub fn strip_version(image: &str) -> &str {
    let named = image.split_once('@').map_or(image, |(named, _)| named);
    // A colon before a slash belongs to the port of a registry.
    named
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
        .map_or(named, |(repository, _)| repository)
}

fn read_image(object: &str, container: &Value) -> Option<ContainerImage> {
    let text = |key: &str| container[key].as_str().map(str::to_owned);
    Some(ContainerImage {
        object: object.to_owned(),
        container: text("name")?,
        image: text("image")?,
    })
}

/// Searches at any depth, because extra kinds have their pod templates in unknown places.
fn find_containers(value: &mut Value) -> Vec<&mut Value> {
    match value {
        Value::Array(items) => items.iter_mut().flat_map(find_containers).collect(),
        Value::Object(fields) => fields
            .iter_mut()
            .flat_map(|(key, field)| match (key.as_str(), field) {
                ("containers" | "initContainers", Value::Array(containers)) => {
                    containers.iter_mut().collect()
                }
                (_, other) => find_containers(other),
            })
            .collect(),
        _ => vec![],
    }
}
