//! Finds parts of a command that probably do something else than their author expects.

use super::{
    Template,
    placeholder::Placeholder,
    word::{Atom, SimpleCommand, Word, list_commands},
};
use crate::{PieceKind, RawText};

/// Words that a shell would take as operators.
const OPERATORS: [&str; 7] = ["|", "&&", "||", ">", ">>", "<", "2>&1"];
/// Placeholders that are also common names of variables.
const NAMES: [&str; 4] = ["name", "stem", "index", "out"];
/// Names that people guess for a placeholder, each with its advice.
const GUESSES: [(&[&str], &str); 2] = [
    (
        &["{output}", "{outdir}", "{out_dir}", "{OUT}"],
        "the folder for the files of a piece is {out}",
    ),
    (
        &["{input}", "{in}", "{file}", "{filename}", "{path}"],
        "the value of the piece is {}, and its file name {name}",
    ),
];

impl Template {
    /// Returns the warnings about the command of the pieces.
    pub fn find_warnings(&self) -> Vec<String> {
        let words: Vec<&Word> = list_commands(&self.parsed.statements)
            .flat_map(|command| &command.words)
            .collect();
        let operator = words.iter().find(|word| !self.is_shell && word.is_one_of(&OPERATORS)).map(|word| {
            let operator = RawText(word.text());
            format!(
                "`{operator}` is passed to the program as an argument, because no shell runs; for pipes, use --shell"
            )
        });

        let is_only_value = if let [word] = &words[..]
            && let [Atom::Slot(number)] = &word.atoms[..]
        {
            self.parsed.slots[*number].placeholder == Placeholder::Value
        } else {
            false
        };
        let listed = (is_only_value && self.kind == PieceKind::Lines).then(|| {
            "each line is taken as the name of one program; if each line is a whole command, use --commands instead of \
             a command"
                .to_owned()
        });

        let foreign = words
            .iter()
            .find_map(|word| self.find_foreign_placeholder(word));
        let guessed = words.iter().find_map(|word| find_guessed_placeholder(word));
        let variable = words.iter().find_map(|word| find_replaced_variable(word));

        let is_swallowed = !self.names_inner_shell()
            && self
                .list_swallowed_values()
                .any(|(_, text)| reads_arguments(&text));
        let swallowed = is_swallowed.then(|| {
            "`sh -c TEXT` takes the value of the piece for $0, and not for $1; write `_ {}` after the text".to_owned()
        });

        let is_unread = self.names_inner_shell()
            && self
                .list_swallowed_values()
                .any(|(_, text)| reads_only_first(&text));
        let unread = is_unread.then(|| {
            "the text of `sh -c` reads only $1, which is the first piece of a batch; all are in \"$@\"".to_owned()
        });

        [
            operator, listed, foreign, guessed, variable, swallowed, unread,
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Returns the warning about a loop over the pieces of a batch that continues after a failure.
    pub fn find_careless_loop(&self) -> Option<String> {
        let has_loop = self.is_shell
            && list_commands(&self.parsed.statements).any(|command| {
                command.begins_with(&["for"])
                    && command.words.iter().any(|word| !word.slots.is_empty())
            });
        (has_loop && !list_commands(&self.parsed.statements).any(stops_on_failure)).then(|| {
            "only the last exit code of the loop counts, so a failure for an earlier piece of the batch goes \
             unnoticed; begin the text with `set -e;`, or add `|| exit` to its commands"
                .to_owned()
        })
    }

    /// Finds an argument that is a placeholder of GNU parallel, and text here.
    fn find_foreign_placeholder(&self, word: &Word) -> Option<String> {
        if !word.slots.is_empty() {
            return None;
        }

        let text = String::from_utf8(word.text()).ok()?;
        let inner = text.strip_prefix('{')?.strip_suffix('}')?;
        let number = inner.trim_end_matches(['.', '/']);
        let is_column = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());

        let advice = match &self.kind {
            _ if inner == "#" => "the position of the piece is {index}".to_owned(),
            _ if !is_column => return None,
            PieceKind::Rows(columns) => {
                let column = columns.get(number.parse::<usize>().ok()?.wrapping_sub(1)).or(columns.first())?;
                format!("name the column, as in {{{}}}", RawText::from(&**column))
            }
            _ => "the value of the piece is {}; for several values, use --rows and the names of its columns".to_owned(),
        };

        Some(format!(
            "{text} is no placeholder, and is passed as text; {advice}"
        ))
    }
}

fn reads_arguments(text: &[u8]) -> bool {
    [b"\"$1", b"\"$@"]
        .iter()
        .any(|mark| memchr::memmem::find(text, *mark).is_some())
}

fn reads_only_first(text: &[u8]) -> bool {
    let has = |mark: &str| memchr::memmem::find(text, mark.as_bytes()).is_some();
    has("$1") && !["@", "$*", "shift", "for ", "$2"].into_iter().any(has)
}

/// Returns whether `command` can end the shell after a failure.
fn stops_on_failure(command: &SimpleCommand) -> bool {
    match &command.words[..] {
        [first, options @ ..] if first.is_one_of(&["set"]) => options.iter().any(|word| {
            let is_strict = word.source.starts_with(b"-") && word.source.contains(&b'e');
            is_strict || word.is_one_of(&["errexit"])
        }),
        words => words.iter().any(|word| word.is_one_of(&["exit"])),
    }
}

/// Finds a placeholder in inline code that also has a variable of its name, as in Python's `f"{name}"`.
fn find_replaced_variable(word: &Word) -> Option<String> {
    let source = String::from_utf8_lossy(&word.source);
    let text = String::from_utf8_lossy(&word.text()).into_owned();
    let is_code = text.contains(['(', ';']) && !word.slots.is_empty();
    let has_format = ["f\"", "f'", ".format("]
        .iter()
        .any(|mark| text.contains(mark));
    if !is_code || !has_format {
        return None;
    }

    let name = NAMES.into_iter().find(|&name| {
        let is_variable = text
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .any(|part| part == name);
        let is_replaced = source.matches(&format!("{{{name}}}")).count()
            > source.matches(&format!("{{{{{name}}}}}")).count();
        is_variable && is_replaced
    })?;

    Some(format!(
        "Marea replaces {{{name}}} in the code; for the variable of that name, write {{{{{name}}}}}"
    ))
}

/// Finds an argument that begins with a guessed placeholder, such as `{output}/a.txt`.
fn find_guessed_placeholder(word: &Word) -> Option<String> {
    let text = memchr::memmem::find(&word.source, b"{{")
        .is_none()
        .then(|| word.text())?;
    GUESSES.iter().find_map(|(guesses, advice)| {
        let guess = guesses
            .iter()
            .find(|guess| text.starts_with(guess.as_bytes()))?;
        Some(format!(
            "{guess} is no placeholder, and is passed as text; {advice}"
        ))
    })
}
