//! Inputs of the form that runs a computation.

use task_model::{Problem, TaskServer};

/// Input for one line of text.
pub struct TextInput {
    /// Name, which is also that of the field of the computation.
    pub name: &'static str,
    /// Label.
    pub label: &'static str,
    /// Text below the label.
    pub hint: &'static str,
    /// True if the browser refuses to send the form without a text.
    pub required: bool,
}

impl TextInput {
    const fn required(name: &'static str, label: &'static str, hint: &'static str) -> Self {
        Self {
            name,
            label,
            hint,
            required: true,
        }
    }

    const fn optional(name: &'static str, label: &'static str, hint: &'static str) -> Self {
        Self {
            name,
            label,
            hint,
            required: false,
        }
    }
}

/// Inputs that are always visible. The arguments are not required, because a part with an image of its own may have
/// none.
pub const PROGRAM_INPUTS: [TextInput; 5] = [
    TextInput::required(
        "name",
        "Name",
        "Lower-case letters, digits and hyphens, starting with a letter.",
    ),
    TextInput::required(
        "image",
        "Container image",
        "Contains the programs of all three parts, for example ghcr.io/acme/pi:1.0.",
    ),
    TextInput::optional(
        "split",
        "Splitter arguments",
        "It runs first, and puts one message per piece of work into the queue “work”.",
    ),
    TextInput::optional(
        "work",
        "Worker arguments",
        "They handle the pieces, and store the result of each.",
    ),
    TextInput::optional(
        "join",
        "Joiner arguments",
        "It waits for the results of all pieces, and stores the file “result” with any extension.",
    ),
];

/// Inputs below "More options".
pub const MORE_INPUTS: [TextInput; 8] = [
    TextInput::optional("cpu", "CPU per pod", "For example 2 or 500m."),
    TextInput::optional(
        "memory",
        "Memory per pod",
        "For example 4Gi. A pod that uses more is stopped.",
    ),
    TextInput::optional(
        "gpu",
        "GPUs per worker",
        "Number of NVIDIA GPUs, for example 1.",
    ),
    TextInput::optional(
        "time_limit",
        "Time limit",
        "For example 2h. The splitter or the joiner fails after this time.",
    ),
    TextInput::optional(
        "retries",
        "Retries",
        "Number of times that a failed splitter or joiner starts again, by default 3.",
    ),
    TextInput::optional(
        "split_image",
        "Splitter image",
        "Only if it is not in the image above.",
    ),
    TextInput::optional(
        "work_image",
        "Worker image",
        "Only if they are not in the image above.",
    ),
    TextInput::optional(
        "join_image",
        "Joiner image",
        "Only if it is not in the image above.",
    ),
];

/// Inputs of a command that are always visible.
pub const COMMAND_INPUTS: [TextInput; 4] = [
    TextInput::required(
        "name",
        "Name",
        "Lower-case letters, digits and hyphens, starting with a letter.",
    ),
    TextInput::required(
        "image",
        "Container image",
        "Has the programs that the command needs, for example python:3.15-slim.",
    ),
    TextInput::required(
        "shell",
        "Command",
        "Runs in a shell for each piece, for example python3 count.py {}. {} is the piece, and {out} a folder for its files.",
    ),
    TextInput::optional(
        "join",
        "Join command",
        "Optional. Reads the output of all pieces, and finds their files in {results}.",
    ),
];

/// Inputs of a command below "More options".
pub const MORE_COMMAND_INPUTS: [TextInput; 6] = [
    TextInput::optional("cpu", "CPU per worker", "For example 2 or 500m."),
    TextInput::optional(
        "memory",
        "Memory per worker",
        "For example 4Gi. A piece that uses more fails.",
    ),
    TextInput::optional(
        "gpu",
        "GPUs per worker",
        "Number of NVIDIA GPUs, for example 1.",
    ),
    TextInput::optional(
        "time_limit",
        "Time limit",
        "For the whole run, for example 2h.",
    ),
    TextInput::optional(
        "piece_time_limit",
        "Time limit per piece",
        "For example 10m.",
    ),
    TextInput::optional(
        "retries",
        "Retries",
        "Number of times that a failed piece runs again, by default 0.",
    ),
];

/// Sources of pieces that are texts.
pub const PIECE_INPUTS: [TextInput; 2] = [
    TextInput::optional(
        "range",
        "Numbers",
        "One piece per number, for example 0..99.",
    ),
    TextInput::optional(
        "split",
        "Command that lists the pieces",
        "One piece per line that it prints.",
    ),
];

/// Files of a command.
pub const PIECE_FILES: [TextInput; 4] = [
    TextInput::optional("each", "Files", "One piece per file."),
    TextInput::optional("lines", "Text file", "One piece per line."),
    TextInput::optional(
        "rows",
        "Table",
        "One piece per row of a CSV file with a header row. {NAME} is the cell in the column NAME.",
    ),
    TextInput::optional(
        "inputs",
        "Scripts and other inputs",
        "Optional. All pieces find them in their working folder.",
    ),
];

/// Fields whose inputs are no lines of text.
const OTHER_FIELDS: [&str; 3] = ["workers", "set", "inputs"];

/// Servers that the form offers, with their names for people.
pub const SERVERS: [(TaskServer, &str); 3] = [
    (TaskServer::Rabbitmq, "RabbitMQ"),
    (TaskServer::Redis, "Redis"),
    (TaskServer::Storage, "Object storage"),
];

/// Returns the name of the checkbox for a server. Its value is `true`.
pub fn name_server_input(server: TaskServer) -> String {
    format!("needs_{server}")
}

/// Returns the field of the form below which a problem is shown: `set` for a problem of `set.SAMPLES`, and `work_image`
/// for one of `work.image`.
pub fn find_field(problem: &Problem) -> Option<&'static str> {
    let first = problem.field.split('.').next().unwrap_or_default();
    [problem.field.replace('.', "_").as_str(), first]
        .into_iter()
        .find_map(|name| list_fields().find(|field| *field == name))
}

fn list_fields() -> impl Iterator<Item = &'static str> {
    let of_commands = COMMAND_INPUTS
        .iter()
        .chain(&MORE_COMMAND_INPUTS)
        .chain(&PIECE_INPUTS);
    PROGRAM_INPUTS
        .iter()
        .chain(&MORE_INPUTS)
        .chain(of_commands)
        .map(|input| input.name)
        .chain(OTHER_FIELDS)
}
