//! Checks the values of a computation. Each problem names the field.

use std::collections::{BTreeMap, HashSet};

use document::amounts::format_bytes;
use schema::image::find_image_fault;
use schema::quantity::Quantity;
use task_model::Problem;

use crate::{
    Computation, InputFile,
    pod::{RUN_VARIABLE, START_VARIABLE},
};

/// Maximum size of all input files together. They are in a ConfigMap, which holds 1 MiB, and etcd stores at most 1.5
/// MiB of base64.
pub const MAX_INPUT_BYTES: usize = 900 << 10;

/// Maximum size of all settings together. They are part of the computation's JSON, for which `bootstrap::http::Json`
/// allows 64 KiB.
const MAX_SETTINGS_BYTES: usize = 32 << 10;

/// Minimum amount of memory. No container starts with less, and an amount without a unit, such as `4`, is in bytes.
const MIN_MEMORY_BYTES: f64 = 1_048_576.0;

/// Returns the problems of everything except the parts.
pub(crate) fn find_problems(computation: &Computation) -> Vec<Problem> {
    let Computation {
        set,
        cpu,
        memory,
        time_limit,
        inputs,
        ..
    } = computation;
    let mut problems = find_setting_problems(set, cpu.as_deref(), memory.as_deref());
    problems.extend(find_duration_problem("time_limit", time_limit.as_deref()));
    problems.extend(find_input_problems(inputs));
    problems
}

/// Returns the problems of the fields `set`, `cpu` and `memory`.
pub(crate) fn find_setting_problems(
    set: &BTreeMap<String, String>,
    cpu: Option<&str>,
    memory: Option<&str>,
) -> Vec<Problem> {
    let variables = set
        .iter()
        .filter_map(|(name, value)| find_variable_problem(name, value));
    let cpu = cpu.and_then(|text| find_amount_problem("cpu", text, "2 or 500m"));
    let memory = memory.and_then(|text| find_amount_problem("memory", text, "512Mi or 4Gi"));
    variables
        .chain(find_size_problem(set))
        .chain(cpu)
        .chain(memory)
        .collect()
}

pub(crate) fn find_duration_problem(field: &str, text: Option<&str>) -> Option<Problem> {
    let text = text.filter(|text| document::duration::parse_positive(text).is_none())?;
    let message = format!("`{text}` is not a duration; expected for example 30m or 2h");
    Some(Problem::error("duration", message).at(field))
}

fn find_size_problem(settings: &BTreeMap<String, String>) -> Option<Problem> {
    let bytes: usize = settings
        .iter()
        .map(|(name, value)| name.len() + value.len())
        .sum();
    let message = format!(
        "the settings have more than {} in total; pass long values in an input file",
        format_bytes(MAX_SETTINGS_BYTES)
    );
    (bytes > MAX_SETTINGS_BYTES).then(|| Problem::error("too_large", message).at("set"))
}

fn find_amount_problem(field: &str, text: &str, example: &str) -> Option<Problem> {
    let amount = Quantity::parse(text).filter(|amount| !amount.is_negative() && !amount.is_zero());
    let is_valid =
        amount.is_some_and(|amount| field != "memory" || amount.to_f64() >= MIN_MEMORY_BYTES);
    let message = format!("`{text}` is not an amount of {field}; expected for example {example}");
    (!is_valid).then(|| Problem::error("quantity", message).at(field))
}

/// Returns the problem of an image name.
pub(crate) fn find_image_problem(image: &str) -> Option<Problem> {
    let expected = "expected for example ghcr.io/acme/pi:1.0";
    if image.is_empty() {
        return Some(Problem::error(
            "missing_field",
            format!("the name of a container image is missing; {expected}"),
        ));
    }
    let fault = find_image_fault(image)?;
    Some(Problem::error(
        "image",
        format!("`{image}` {fault}; {expected}"),
    ))
}

/// Returns the problem of an environment variable.
pub fn find_variable_problem(name: &str, value: &str) -> Option<Problem> {
    let message = if name.is_empty()
        || name.starts_with(|c: char| c.is_ascii_digit())
        || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    {
        format!(
            "`{name}` is not the name of a variable; expected letters, digits and `_`, not beginning with a digit"
        )
    } else if [RUN_VARIABLE, START_VARIABLE].contains(&name) {
        format!("Marea sets the variable {name}; choose another name")
    } else if value.contains('\0') {
        "a variable cannot contain a zero byte".to_owned()
    } else {
        return None;
    };
    Some(Problem::error("variable", message).at(format!("set.{name}")))
}

fn find_input_problems(inputs: &[InputFile]) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut names = HashSet::new();
    for InputFile { name, .. } in inputs {
        if !is_file_name(name) {
            let expected = "expected up to 253 letters, digits, `-`, `_` and `.`; rename the file";
            problems.push(Problem::error(
                "file_name",
                format!("`{name}` cannot be the name of an input file: {expected}"),
            ));
        } else if !names.insert(name) {
            problems.push(Problem::error(
                "duplicate_file",
                format!("two input files are named `{name}`; rename one"),
            ));
        }
    }

    let bytes: usize = inputs.iter().map(|input| input.content.len()).sum();
    if bytes > MAX_INPUT_BYTES {
        let message = format!(
            "the input files have more than {} in total; put large files on a web server that the pods can reach and \
             pass their https addresses in variables, or run a plain command, whose files may have any size",
            format_bytes(MAX_INPUT_BYTES)
        );
        problems.push(Problem::error("too_large", message));
    }

    problems
        .into_iter()
        .map(|problem| problem.at("inputs"))
        .collect()
}

/// Returns true if a file in a ConfigMap can have this name.
fn is_file_name(name: &str) -> bool {
    (1..=253).contains(&name.len())
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
        && name != "."
        && !name.starts_with("..")
}
