//! Recognizes commands that only bash understands, and keeps values out of its arithmetic, which can run code.

use super::{
    placeholder::Slot,
    shell::ShellText,
    word::{Atom, SimpleCommand, Word, find_shell_code, list_commands, measure_name},
};
use crate::{Error, Piece, Result, pattern::expand_braces};

/// Commands that other shells lack.
const BUILTINS: [&str; 15] = [
    "source",
    "function",
    "declare",
    "typeset",
    "let",
    "mapfile",
    "readarray",
    "shopt",
    "pushd",
    "popd",
    "select",
    "coproc",
    "disown",
    "builtin",
    "compgen",
];
/// Commands, and the letters of their options that other shells lack.
const OPTIONS: [(&str, &str); 9] = [
    ("echo", "eE"),
    ("read", "adnNstu"),
    ("printf", "v"),
    ("export", "fn"),
    ("wait", "n"),
    ("local", "aAinr"),
    ("type", "aptP"),
    ("exec", "ac"),
    ("set", "E"),
];
/// Variables that only bash sets, besides those that begin with `BASH`.
const VARIABLES: [&str; 11] = [
    "RANDOM",
    "SRANDOM",
    "SECONDS",
    "PIPESTATUS",
    "UID",
    "EUID",
    "OSTYPE",
    "HOSTNAME",
    "FUNCNAME",
    "EPOCHSECONDS",
    "EPOCHREALTIME",
];
/// Commands that take names of variables, whose indexes are arithmetic.
const NAME_TAKERS: [&str; 10] = [
    "declare",
    "typeset",
    "local",
    "export",
    "readonly",
    "read",
    "unset",
    "mapfile",
    "readarray",
    "let",
];
/// Variables whose new values bash reads as arithmetic.
const NUMERIC_VARIABLES: [&str; 5] = ["RANDOM", "SRANDOM", "SECONDS", "OPTIND", "HISTCMD"];
/// Operators of `[[ … ]]` whose operands are arithmetic.
const COMPARISONS: [&str; 6] = ["-eq", "-ne", "-lt", "-le", "-gt", "-ge"];
/// Texts with which an expansion that runs code begins.
const CODE_MARKS: [&str; 6] = ["$(", "`", "${", "$[", "<(", ">("];

/// Completes what the reader has found: the need for bash, and the placeholders that must be whole numbers.
pub(super) fn inspect_commands(text: &mut ShellText) {
    let statements = std::mem::take(&mut text.statements);
    let variable = text
        .variables
        .iter()
        .find(|name| name.starts_with("BASH") || VARIABLES.contains(&name.as_str()));
    let syntax = variable
        .map(|name| format!("${name}"))
        .or_else(|| list_commands(&statements).find_map(find_syntax));
    syntax.iter().for_each(|syntax| text.require_bash(syntax));

    list_commands(&statements).for_each(|command| note_arithmetic(command, text));
    for word in list_commands(&statements)
        .flat_map(|command| command.assignments.iter().chain(&command.words))
    {
        if let Some((name, _)) = word
            .split_assignment()
            .filter(|(name, _)| NUMERIC_VARIABLES.contains(&&**name))
        {
            text.arithmetic.get_or_insert_default().insert(name);
        }

        let names = text.arithmetic.as_ref();
        if word
            .split_assignment()
            .is_some_and(|(name, _)| names.is_some_and(|names| names.contains(&name)))
        {
            require_numbers(word, &mut text.slots);
        }
    }

    text.statements = statements;
}

/// Notes arithmetic in the text of `bash -c`, which gets values as its arguments.
pub(super) fn inspect_inner_shells(text: &mut ShellText) {
    let inner_arithmetic = list_commands(&text.statements).find_map(|command| {
        let mut inner =
            ShellText::parse_plain(&command.words[find_shell_code(&command.words)?].text()).ok()?;
        inspect_commands(&mut inner);
        inner.arithmetic
    });
    if inner_arithmetic.is_some() {
        text.arithmetic.get_or_insert_default();
    }
}

fn find_syntax(command: &SimpleCommand) -> Option<String> {
    let targets = command.redirections.iter().map(|(_, word)| word);
    let in_word = command
        .words
        .iter()
        .chain(targets)
        .find_map(find_syntax_in_word);

    let (program, arguments) = command.words.split_first()?;
    let name = String::from_utf8_lossy(&program.source);
    let has = |texts: &[&str]| arguments.iter().any(|word| word.is_one_of(texts));

    let options = arguments
        .iter()
        .map(Word::text)
        .take_while(|text| text.starts_with(b"-"));
    let letters = OPTIONS
        .iter()
        .find(|(known, _)| *known == name)
        .map_or("", |(_, letters)| letters);
    let letter = options
        .filter(|text| text.len() < 6)
        .flatten()
        .find(|letter| letters.as_bytes().contains(letter));

    let has_in_format = |part| {
        arguments
            .first()
            .is_some_and(|format| contains(&format.text(), part))
    };
    let is_appending = name
        .split_once("+=")
        .is_some_and(|(name, _)| measure_name(name.as_bytes()) == name.len());

    let syntax = match &*name {
        name if BUILTINS.contains(&name) => Some(name),
        "[" | "test" if has(&["=="]) => Some("=="),
        "[" | "test" if has(&["-v"]) => Some("test -v"),
        "set" if has(&["pipefail"]) => Some("pipefail"),
        "trap" if has(&["ERR", "SIGINT", "SIGTERM"]) => Some("trap with such a name"),
        "printf" if has_in_format("%q") => Some("printf %q"),
        "printf" if has_in_format("\\x") || has_in_format("\\u") => {
            Some("printf with such an escape")
        }
        _ if is_appending => Some("+="),
        _ => None,
    };

    syntax
        .map(str::to_owned)
        .or(letter.map(|letter| format!("{name} -{}", char::from(letter))))
        .or(in_word)
}

fn find_syntax_in_word(word: &Word) -> Option<String> {
    let text: Vec<u8> = word
        .atoms
        .iter()
        .map(|atom| {
            if let Atom::Unquoted(byte) = atom {
                *byte
            } else {
                b'x'
            }
        })
        .collect();
    let is_of_bash = expand_braces(&text, 2).is_none_or(|words| words != [text.clone()])
        || contains(&text, "[^")
        || word.text().starts_with(b"/dev/tcp/");
    is_of_bash.then(|| String::from_utf8_lossy(&word.source).into_owned())
}

fn note_arithmetic(command: &SimpleCommand, text: &mut ShellText) {
    let Some((program, arguments)) = command.words.split_first() else {
        return;
    };

    let has_option = |option| arguments.iter().any(|word| word.is_one_of(&[option]));
    let takes_names = program.is_one_of(&NAME_TAKERS)
        && !arguments
            .iter()
            .all(|word| is_plain_argument(word, program));
    if takes_names || (program.is_one_of(&["printf", "test", "[", "[["]) && has_option("-v")) {
        text.arithmetic.get_or_insert_default();
    }

    let mut operands: Vec<&Word> = vec![];
    if program.is_one_of(&["let"]) || (program.is_one_of(&NAME_TAKERS) && has_option("-i")) {
        operands.extend(arguments);
    } else if program.is_one_of(&["[["]) {
        let comparisons = arguments
            .windows(3)
            .filter(|words| words[1].is_one_of(&COMPARISONS));
        operands.extend(comparisons.flat_map(|words| [&words[0], &words[2]]));
    }

    for operand in operands {
        require_numbers(operand, &mut text.slots);
        let source = String::from_utf8_lossy(&operand.source);
        let names = source
            .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .map(str::to_owned);
        text.arithmetic.get_or_insert_default().extend(names);
    }
}

fn is_plain_argument(word: &Word, program: &Word) -> bool {
    let is_name =
        measure_name(&word.source) == word.source.len() && !word.is_one_of(&NUMERIC_VARIABLES);
    is_name
        || (word.is_one_of(&["-r"]) || word.split_assignment().is_some())
            && program.is_one_of(&["read", "export"])
}

fn require_numbers(word: &Word, slots: &mut [Slot]) {
    for atom in &word.atoms {
        if let Atom::Slot(number) = atom {
            slots[*number].is_number = true;
        }
    }
}

/// Fails if a text with placeholders expands variables as prompts, which runs the code in them.
pub(super) fn refuse_prompt_expansion(text: &[u8], has_values: bool) -> Result<()> {
    if has_values && contains(text, "@P}") {
        return Err(Error::invalid(
            "`${NAME@P}` could turn values into shell code",
            "leave out `@P`",
        ));
    }
    Ok(())
}

/// Fails if arithmetic would run a part of the piece as code. A variable or a program may carry it there.
pub(super) fn refuse_code_in_values(piece: &Piece) -> Result<(), String> {
    let code = piece.0.iter().find(|value| {
        let has_mark = CODE_MARKS.iter().any(|mark| contains(&value.0, mark));
        let is_unfinished = piece.0.len() > 1 && value.0.ends_with(b"$");
        has_mark || is_unfinished
    });
    match code {
        Some(value) => Err(format!(
            "the shell's arithmetic could run `{value}` as code; compute in a program instead"
        )),
        None => Ok(()),
    }
}

fn contains(text: &[u8], part: &str) -> bool {
    text.windows(part.len())
        .any(|window| window == part.as_bytes())
}
