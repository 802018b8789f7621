//! Guesses the role of each word of a command from the programs that the command starts.

use std::path::Path;

use crate::{
    seen::Usage,
    template::word::{Atom, Word, find_shell_code, is_shell_name, to_atoms},
};

/// What a word is, if it names something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum NameKind {
    /// A file, a folder or a pattern.
    Data(Usage),
    /// A program, which is searched in `PATH` unless it has a slash.
    Program,
    /// A file that an interpreter runs.
    Script(Language),
    /// A file whose imports count, if its extension is that of a script.
    Importer,
    /// A file that a shell reads by `source`.
    Sourced,
    /// A module of Python.
    Module,
    /// Code itself, as after `python3 -c`.
    Inline(Language),
}

/// Programs that run the command in their arguments.
const WRAPPERS: [&str; 18] = [
    "env", "nice", "ionice", "nohup", "timeout", "time", "stdbuf", "taskset", "xargs", "exec",
    "command", "setsid", "flock", "sudo", "srun", "mpirun", "mpiexec", "parallel",
];
/// Programs whose arguments are text, even if they look like `.` or come from an expansion.
const TEXT_PROGRAMS: [&str; 16] = [
    "echo", "printf", "tr", "expr", "basename", "dirname", "seq", "sleep", "kill", "exit", "wait",
    "test", "[", "[[", ":", "return",
];
/// Programs whose arguments are text too, apart from files at the end, and the number of texts before those.
const FILTERS: [(&str, usize); 7] = [
    ("jq", 1),
    ("yq", 1),
    ("awk", 1),
    ("sed", 1),
    ("cut", 0),
    ("paste", 0),
    ("sort", 0),
];
/// Interpreters of languages whose imports Marea does not read. A version may follow, as in `php8`.
const OTHER_INTERPRETERS: [&str; 7] = ["node", "perl", "ruby", "php", "julia", "lua", "deno"];
/// Bytes that separate several paths in one word, or a path from an option or from code.
const SEPARATORS: &[u8] = b"=,:;@\"'() \t\n";
/// Maximum number of parts of a word that are taken for paths. Each costs a look at the disk per piece.
const MAX_FRAGMENTS: usize = 32;

/// Language of a script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Language {
    /// Python.
    Python,
    /// sh or bash.
    Shell,
    /// R.
    R,
    /// A language whose imports Marea does not read.
    Other,
}

impl Language {
    /// Returns the language that a program of this name runs.
    pub fn of_interpreter(name: &str) -> Option<Self> {
        match name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.') {
            "python" | "pypy" | "ipython" => Some(Self::Python),
            "Rscript" | "R" => Some(Self::R),
            name if is_shell_name(name) => Some(Self::Shell),
            name => OTHER_INTERPRETERS.contains(&name).then_some(Self::Other),
        }
    }

    /// Returns the language of a file by its extension, if Marea reads its imports.
    pub fn of_file(path: &Path) -> Option<Self> {
        match path.extension()?.to_str()? {
            "py" => Some(Self::Python),
            "sh" | "bash" | "zsh" => Some(Self::Shell),
            "R" | "r" => Some(Self::R),
            _ => None,
        }
    }
}

/// Purpose of a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Ignored,
    /// `NAME=VALUE` after `env`.
    Assignment,
    /// The text after `sh -c`.
    ShellCode,
    Name(NameKind),
    /// May be a path, and also each of these.
    Argument {
        also: &'static [NameKind],
    },
}

/// Returns the purpose of each word.
pub(super) fn assign_roles(words: &[Word]) -> Vec<Role> {
    let program = words[0].file_name();
    let mut roles: Vec<Role> = [Role::Name(NameKind::Program)]
        .into_iter()
        .chain(
            words[1..]
                .iter()
                .map(|word| find_usual_role(word, &program, words)),
        )
        .collect();

    if matches!(program.as_str(), "echo" | "printf") {
        return roles;
    }
    if let Some(code) = find_shell_code(words) {
        roles[code] = Role::ShellCode;
        return roles;
    }

    let found = words.iter().enumerate().find_map(|(at, word)| {
        // An `R` among the arguments is more often a letter.
        let name = Some(word.file_name())
            .filter(|name| word.slots.is_empty() && (at == 0 || name != "R"))?;
        Some((at, Language::of_interpreter(&name)?))
    });
    if let Some((interpreter, language)) = found
        && let Some((at, kind)) = find_code(&words[interpreter + 1..], language)
    {
        roles[interpreter + 1 + at] = Role::Name(kind);
    }
    roles
}

/// Returns the role of the argument `word` in the command `words`, unless it is code.
fn find_usual_role(word: &Word, program: &str, words: &[Word]) -> Role {
    let has_option = |option| words.iter().any(|word| word.is_one_of(&[option]));
    match program {
        "rm" | "rmdir" | "case" | "unset" | "set" | "trap" => Role::Ignored,
        "tee" if has_option("-a") || has_option("--append") => {
            Role::Name(NameKind::Data(Usage::Append))
        }
        "tee" => Role::Name(NameKind::Data(Usage::Write)),
        "mkdir" | "touch" => Role::Name(NameKind::Data(Usage::Create)),
        "source" | "." if word.source == words[1].source => Role::Name(NameKind::Sourced),
        "env" if word.split_assignment().is_some() => Role::Assignment,
        "echo" | "printf" => Role::Argument { also: &[] },
        // Any program may run another one, as `uv run` does.
        _ if word.slots.is_empty() => Role::Argument {
            also: &[NameKind::Program, NameKind::Importer],
        },
        name if WRAPPERS.contains(&name) => Role::Argument {
            also: &[NameKind::Program],
        },
        _ if words.iter().any(|word| word.file_name() == "pytest") => Role::Argument {
            also: &[NameKind::Importer],
        },
        _ => Role::Argument { also: &[] },
    }
}

/// Finds the script, module or code among the arguments of an interpreter.
fn find_code(arguments: &[Word], language: Language) -> Option<(usize, NameKind)> {
    let mut at = 0;
    loop {
        let text = arguments.get(at)?.text();
        let kind = match (language, &text[..]) {
            (_, b"-") => return None,
            (Language::Python, [b'-', b'B' | b'u' | b'I' | b'O', b'm'] | b"-m") => NameKind::Module,
            (Language::Python, [b'-', b'B' | b'u' | b'I' | b'O', b'c'] | b"-c") => {
                NameKind::Inline(language)
            }
            (Language::R | Language::Other, [b'-', .., b'e' | b'E']) if text[1] != b'-' => {
                NameKind::Inline(language)
            }
            (Language::Python, b"-W" | b"-X") | (Language::Shell, [b'-', .., b'o']) => {
                at += 2;
                continue;
            }
            (_, [b'-', ..] | b"CMD" | b"BATCH" | b"run") if arguments[at].slots.is_empty() => {
                at += 1;
                continue;
            }
            _ => return Some((at, NameKind::Script(language))),
        };
        return (at + 1 < arguments.len()).then_some((at + 1, kind));
    }
}

/// Returns true for an argument that is more likely text than a path, such as what `grep` searches.
pub(super) fn may_be_text(words: &[Word], at: usize) -> bool {
    let program = words[0].file_name();
    let is_option = |word: &Word| word.text().starts_with(b"-");
    let Some((_, texts)) = FILTERS.iter().find(|(name, _)| *name == program) else {
        return TEXT_PROGRAMS.contains(&&*program)
            || (program.ends_with("grep") && words[1..at].iter().all(is_option));
    };
    let is_value =
        is_option(&words[at]) || words[at - 1].is_one_of(&["-d", "-f", "-c", "-t", "-k", "-e"]);
    let is_file = at + 1 == words.len()
        && words[1..at].iter().filter(|word| !is_option(word)).count() >= *texts;
    is_value || !is_file || !words[at].atoms.contains(&Atom::Unknown)
}

/// Splits a word at the blanks that a variable outside of quotes has brought into it.
pub(super) fn split_at_blanks(word: &Word) -> Vec<Word> {
    let parts = word
        .atoms
        .split(|atom| matches!(atom, Atom::Unquoted(b' ' | b'\t' | b'\n')));
    let parts: Vec<Word> = parts
        .filter(|atoms| !atoms.is_empty())
        .map(|atoms| Word {
            atoms: atoms.to_vec(),
            ..word.clone()
        })
        .collect();
    if parts.is_empty() {
        vec![word.clone()]
    } else {
        parts
    }
}

/// Makes the here-document of an interpreter without a script its argument, as after `-c`.
pub(super) fn insert_document(words: &mut Vec<Word>, document: Option<&[u8]>) {
    let Some(document) = document else { return };
    let found = words
        .iter()
        .enumerate()
        .find_map(|(at, word)| Some((at, Language::of_interpreter(&word.file_name())?)));
    let Some((at, language)) = found else {
        return;
    };

    if find_code(&words[at + 1..], language).is_none() {
        let option = if matches!(language, Language::Python | Language::Shell) {
            b"-c"
        } else {
            b"-e"
        };
        let to_word = |text: &[u8]| Word {
            atoms: to_atoms(text),
            source: text.to_vec(),
            slots: 0..0,
        };
        words.splice(at + 1..at + 1, [to_word(option), to_word(document)]);
    }
}

/// Part of a word that may be a path.
pub(super) struct Fragment<'w> {
    pub atoms: &'w [Atom],
    /// True for all that follows the first `=`.
    pub follows_equals: bool,
}

/// Returns the parts of a word that may be paths, as in `--in=a.txt`, `-Imodel`, `a.bed,b.bed` and `open("a.json")`.
pub(super) fn split_fragments(atoms: &[Atom]) -> Vec<Fragment<'_>> {
    let is_one_of =
        |atom: &Atom, bytes: &[u8]| atom.byte().is_some_and(|byte| bytes.contains(&byte));
    let after_equals = atoms
        .iter()
        .position(|atom| is_one_of(atom, b"="))
        .map(|at| &atoms[at + 1..]);
    let after_option = match atoms {
        [dash, letter, rest @ ..]
            if is_one_of(dash, b"-") && !is_one_of(letter, b"-") && rest.len() > 1 =>
        {
            Some(rest)
        }
        _ => None,
    };

    // In code, only texts that look like the names of files count.
    let is_code = atoms.iter().any(|atom| is_one_of(atom, b"\"'() \t\n;"));
    let parts = atoms
        .split(|atom| is_one_of(atom, SEPARATORS))
        .chain(after_option)
        .filter(|part| {
            let has_letter = part
                .iter()
                .any(|atom| atom.byte().is_none_or(|byte| byte.is_ascii_alphanumeric()));
            has_letter
                && part.len() < atoms.len()
                && (!is_code || part.iter().any(|atom| is_one_of(atom, b"./")))
        });

    let parts = parts.filter(|part| {
        Some(*part) != after_equals && !part.first().is_some_and(|a| is_one_of(a, b"-"))
    });
    let parts = parts.map(|atoms| Fragment {
        atoms,
        follows_equals: false,
    });
    let after_equals = after_equals.map(|atoms| Fragment {
        atoms,
        follows_equals: true,
    });

    after_equals
        .into_iter()
        .chain(parts)
        .take(MAX_FRAGMENTS)
        .collect()
}
