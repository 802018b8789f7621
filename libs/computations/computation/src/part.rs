//! Parts of a computation, and the containers that they run in.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error, MapAccess, Visitor, value::MapAccessDeserializer},
};
use task_model::Problem;

use crate::{Computation, check};

/// Program of a part: arguments for the image of the computation, or a container of its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(untagged)]
pub enum Part {
    /// Arguments for the image's program, separated and quoted like in a shell.
    Arguments(String),
    /// Image, command and arguments.
    Container(PartContainer),
}

/// Container of a part.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct PartContainer {
    /// Container image; empty for the image of the computation.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub image: String,
    /// Program with its first arguments; empty for the image's own program.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// Arguments; if they and the command are empty, those of the image.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub args: Vec<String>,
}

/// Containers of all parts. Each names its image.
pub(crate) struct PartContainers {
    pub split: PartContainer,
    pub work: PartContainer,
    pub join: PartContainer,
}

/// Splits arguments like a shell does, but `#` begins no comment. A JSON list, as in a Dockerfile, is the list of arguments.
///
/// # Errors
/// Returns a message if a quotation mark is not closed.
pub fn split_arguments(text: &str) -> Result<Vec<String>, String> {
    // No argument can contain a zero byte, so that can stand in for the sign.
    serde_json::from_str(text)
        .ok()
        .or_else(|| {
            Some(
                shlex::split(&text.replace('#', "\0"))?
                    .into_iter()
                    .map(|word| {
                        if text.contains('\0') {
                            word
                        } else {
                            word.replace('\0', "#")
                        }
                    })
                    .collect(),
            )
        })
        .ok_or_else(|| {
            format!("`{text}` has a quotation mark that is not closed, or ends with a backslash")
        })
}

/// Returns the text that [`split_arguments`] splits into these arguments; `None` if one contains a zero byte.
pub fn join_arguments(arguments: &[String]) -> Option<String> {
    shlex::try_join(arguments.iter().map(String::as_str)).ok()
}

/// Returns the containers of a computation. Adds their problems, each with the name of the field.
pub(crate) fn read_parts(
    computation: &Computation,
    problems: &mut Vec<Problem>,
) -> Option<PartContainers> {
    let parts = [
        ("split", &computation.split),
        ("work", &computation.work),
        ("join", &computation.join),
    ];

    if parts
        .iter()
        .any(|(_, part)| !matches!(part, Part::Container(own) if !own.image.is_empty()))
    {
        problems.extend(
            check::find_image_problem(&computation.image).map(|problem| problem.at("image")),
        );
    }

    // All parts are read, so that the problems of each are reported.
    let [split, work, join] =
        parts.map(
            |(field, part)| match part.read_container(&computation.image) {
                Ok(container) => Some(container),
                Err(problem) => {
                    let place = if problem.field.is_empty() {
                        field.to_owned()
                    } else {
                        format!("{field}.{}", problem.field)
                    };
                    problems.push(problem.at(place));
                    None
                }
            },
        );

    Some(PartContainers {
        split: split?,
        work: work?,
        join: join?,
    })
}

impl Part {
    /// Returns the container of the part. The place of a problem is relative to the part.
    fn read_container(&self, default_image: &str) -> Result<PartContainer, Box<Problem>> {
        let container = match self {
            Self::Arguments(text) => {
                let args = split_arguments(text)
                    .map_err(|message| Box::new(Problem::error("quotes", message)))?;
                PartContainer {
                    args,
                    ..PartContainer::default()
                }
            }
            Self::Container(container) => container.clone(),
        };

        let words = || container.command.iter().chain(&container.args);
        if words().any(|word| word.contains('\0')) {
            return Err(Box::new(Problem::error(
                "not_text",
                "arguments cannot contain a zero byte",
            )));
        }

        if !container.image.is_empty() {
            return match check::find_image_problem(&container.image) {
                Some(problem) => Err(Box::new(problem.at("image"))),
                None => Ok(container),
            };
        }

        if words().all(String::is_empty) {
            let message = "the command is empty; expected arguments for the image's program, or an image of its own";
            return Err(Box::new(Problem::error("missing_field", message)));
        }

        Ok(PartContainer {
            image: default_image.to_owned(),
            ..container
        })
    }
}

impl<'de> Deserialize<'de> for Part {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PartVisitor)
    }
}

struct PartVisitor;

impl<'de> Visitor<'de> for PartVisitor {
    type Value = Part;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("arguments as text, or an object with `image`, `command` and `args`")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Part, E> {
        Ok(Part::Arguments(text.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Part, A::Error> {
        PartContainer::deserialize(MapAccessDeserializer::new(map)).map(Part::Container)
    }
}
