//! Checks files before they are parsed: encoding, number, size and names.

use task_model::{Problem, SourceFile, encoding, limits, text};

use crate::{node::Position, report::Report};

/// Start of a file.
const START: Position = Position { line: 1, column: 1 };

/// Creates a source file from submitted bytes. UTF-8 stays unchanged; UTF-16, which `>` writes in Windows PowerShell,
/// is converted to UTF-8 without a byte-order mark.
///
/// # Errors
/// Returns a problem at the first invalid byte if the file has another encoding.
pub fn decode_source(name: &str, bytes: &[u8]) -> Result<SourceFile, Box<Problem>> {
    match encoding::decode_text(bytes) {
        Ok(content) => Ok(SourceFile {
            name: name.to_owned(),
            content: content.into_owned(),
        }),
        Err(error) => {
            let problem = Problem::error("not_utf8", error.to_string());
            Err(Box::new(Problem {
                file: displayed_name(name),
                line: error.line,
                column: error.column,
                ..problem
            }))
        }
    }
}

/// Checks the files and returns those that can be parsed, with their indexes.
pub fn check_files<'f>(
    files: &'f [SourceFile],
    report: &mut Report,
) -> Vec<(usize, &'f SourceFile)> {
    report.enter_file("");
    if files.is_empty() {
        report.push(
            Position::default(),
            Problem::error("empty", "no files were sent"),
        );
    }
    if files.len() > limits::MAX_FILES {
        let message = format!(
            "{} files were sent, the limit is {}; split the task",
            files.len(),
            limits::MAX_FILES
        );
        report.push(
            Position::default(),
            Problem::error("too_many_files", message),
        );
        return vec![];
    }
    if files.iter().map(|f| f.content.len()).sum::<usize>() > limits::MAX_BODY_BYTES {
        let message = format!(
            "the files are larger than {} bytes in total; split the task",
            limits::MAX_BODY_BYTES
        );
        report.push(Position::default(), Problem::error("too_large", message));
        return vec![];
    }

    let mut seen = std::collections::HashSet::new();
    let mut valid = Vec::new();
    for (i, file) in files.iter().enumerate() {
        report.enter_file(&displayed_name(&file.name));
        let duplicate = (!seen.insert(&file.name)).then(|| {
            Problem::error(
                "duplicate_file",
                "another file has the same name; rename one",
            )
        });
        match duplicate
            .or_else(|| find_problem(file))
            .map(|problem| (START, problem))
            .or_else(|| find_zero_byte(&file.content))
        {
            Some((at, problem)) => report.push(at, problem),
            None => valid.push((i, file)),
        }
    }

    valid
}

/// Returns a file name for display. Invalid names may contain any character.
pub fn displayed_name(name: &str) -> String {
    text::escape_invisible(
        &name
            .chars()
            .take(limits::MAX_FILE_NAME_BYTES)
            .collect::<String>(),
    )
}

fn find_problem(file: &SourceFile) -> Option<Problem> {
    if let Some(reason) = find_name_fault(&file.name) {
        return Some(Problem::error("file_name", reason));
    }
    let last = file.name.rsplit('/').next().unwrap_or_default();
    let message = match last {
        "kustomization.yaml" | "kustomization.yml" | "Kustomization" => {
            "this file is for kustomize, not Kubernetes; let `marea apply -f DIR` render its folder"
        }
        "Chart.yaml" | "Chart.yml" => {
            "this file is for Helm, not Kubernetes; let `marea apply -f CHART` render its folder"
        }
        _ => return None,
    };
    Some(Problem::error("not_a_manifest", message))
}

fn find_zero_byte(text: &str) -> Option<(Position, Problem)> {
    let before = &text[..text.find('\0')?];
    let small = |n: usize| u32::try_from(n).unwrap_or(u32::MAX);
    let column = before
        .rsplit('\n')
        .next()
        .unwrap_or_default()
        .chars()
        .count()
        + 1;
    let at = Position {
        line: small(before.matches('\n').count() + 1),
        column: small(column),
    };
    let message = "text cannot contain a zero byte; send YAML or JSON in UTF-8 (if PowerShell's `>>` appended UTF-16 to the \
        file, save it again as UTF-8)";
    Some((at, Problem::error("not_text", message)))
}

fn find_name_fault(name: &str) -> Option<String> {
    if name.is_empty() {
        return Some("the file has no name; give it one".to_owned());
    }
    let bytes = name.len();
    let limit = limits::MAX_FILE_NAME_BYTES;
    if bytes > limit {
        return Some(format!(
            "the file name has {bytes} bytes, the limit is {limit}; shorten it"
        ));
    }

    let shown = displayed_name(name);
    if let Some(unseen) = text::find_disguise(name) {
        let code = u32::from(unseen);
        return Some(format!(
            "the file name `{shown}` contains the invisible character U+{code:04X}; rename the file"
        ));
    }
    if name.contains('\\') {
        return Some(format!(
            "the file name `{shown}` contains a backslash; separate folders with `/`, or rename the file"
        ));
    }
    if name.starts_with('/') {
        return Some(format!(
            "the file name `{shown}` begins with `/`; use a path relative to the submitted folder"
        ));
    }

    let wrong_part = if name.split('/').any(|part| matches!(part, "." | "..")) {
        "`.` or `..`"
    } else if name.split('/').any(str::is_empty) {
        "an empty part"
    } else {
        return None;
    };
    Some(format!(
        "the file name `{shown}` contains {wrong_part}; use a path relative to the submitted folder"
    ))
}
