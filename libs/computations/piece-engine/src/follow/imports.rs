//! Reads the plain imports of Python and the calls of `source()` in R. A search in the text is enough: a file too many
//! repeats work only if that file changes.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

/// What a text in Python imports.
#[derive(Debug, Default)]
pub(super) struct PythonImports {
    /// Local files.
    pub files: Vec<PathBuf>,
    /// Calls that import something which the text does not spell out.
    pub computed: Vec<&'static str>,
}

/// Finds the imports of a file in the folder `home`. Adds to `roots` what the text adds to `sys.path`.
pub(super) fn find_python_imports(
    text: &str,
    home: &Path,
    roots: &mut Vec<PathBuf>,
) -> PythonImports {
    let mut imports = PythonImports::default();
    let text = text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace("\\\n", " ");
    let mut lines = text
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default());

    while let Some(line) = lines.next() {
        let mut line = line.to_owned();
        let may_continue =
            line.contains("sys.path") || (line.contains("from ") && line.contains(" import"));
        while may_continue && line.matches('(').count() > line.matches(')').count() {
            let Some(next) = lines.next() else { break };
            line.extend([" ", next]);
        }

        for statement in line.split(';') {
            add_calls(statement, home, roots, &mut imports);
            // As in `try: import fast`.
            for module in statement.split(':').flat_map(list_modules) {
                let name = module.trim_start_matches('.');
                let parents = (1..module.len() - name.len()).map(|_| "..");
                let package =
                    [parents.fold(home.to_owned(), |path, step| leave_folder(&path, step))];
                let own_package = Some(package[0].join("__init__.py"))
                    .filter(|file| name != module && file.is_file());
                imports.files.extend(own_package);
                imports.files.extend(find_module(
                    name,
                    if module.starts_with('.') {
                        &package
                    } else {
                        roots
                    },
                ));
            }
        }
    }
    imports
}

fn leave_folder(path: &Path, step: &str) -> PathBuf {
    path.file_name()
        .and(path.parent())
        .map_or_else(|| path.join(step), Path::to_owned)
}

/// Returns the modules that a statement may import. `from a import b` may import `a.b`.
fn list_modules(statement: &str) -> Vec<String> {
    let list = |names: &str| -> Vec<String> {
        let names = names.split(',').filter_map(|name| {
            name.split(['(', ')', ' ', '\t'])
                .find(|word| !word.is_empty())
        });
        names.map(str::to_owned).collect()
    };

    let statement = statement.trim();
    if let Some(names) = statement.strip_prefix("import ") {
        return list(names);
    }

    let Some((module, names)) = statement
        .strip_prefix("from ")
        .and_then(|rest| rest.split_once(" import"))
    else {
        return vec![];
    };

    let module = module.trim();
    let dot = if module.ends_with('.') { "" } else { "." };
    list(names)
        .iter()
        .map(|name| format!("{module}{dot}{name}"))
        .collect()
}

/// Follows `sys.path.insert(…)` and `import_module(…)`, as far as their arguments are plain texts.
fn add_calls(statement: &str, home: &Path, roots: &mut Vec<PathBuf>, imports: &mut PythonImports) {
    let texts = list_quoted(statement);
    if [
        "sys.path.insert(",
        "sys.path.append(",
        "sys.path.extend(",
        "sys.path +=",
    ]
    .iter()
    .any(|call| statement.contains(call))
    {
        let steps = statement.matches("dirname(").count() + statement.matches(".parent").count();
        let index = statement
            .split("parents[")
            .nth(1)
            .and_then(|rest| rest.split(']').next()?.parse::<u8>().ok());
        let steps = steps.saturating_sub(1) + usize::from(index.unwrap_or_default());
        let of_file = (0..steps).fold(home.to_owned(), |path, _| leave_folder(&path, ".."));

        // A variable often stands for the folder of the script.
        let bases = if statement.contains("__file__") {
            vec![of_file]
        } else if statement.contains("join(") || statement.contains(" / ") {
            vec![home.to_owned(), PathBuf::new()]
        } else {
            vec![PathBuf::new()]
        };

        let is_known =
            statement.contains("__file__") || statement.contains("cwd(") || !texts.is_empty();
        let found = bases.into_iter().map(|base| {
            texts.iter().fold(base, |path, text| {
                if *text == ".." {
                    leave_folder(&path, text)
                } else {
                    path.join(text)
                }
            })
        });

        let known = roots.len();
        roots.extend(found.filter(|root| is_known && Path::new(".").join(root).is_dir()));
        imports
            .computed
            .extend((roots.len() == known).then_some("sys.path"));
    }

    for call in [
        "import_module(",
        "__import__(",
        "spec_from_file_location(",
        "run_path(",
    ] {
        let Some((_, argument)) = statement.split_once(call) else {
            continue;
        };

        let name = list_quoted(argument).into_iter().next().filter(|name| {
            call.contains("import") && argument.get(1..).is_some_and(|rest| rest.starts_with(name))
        });
        match name.filter(|name| {
            argument
                .get(name.len() + 2..)
                .is_some_and(|rest| rest.starts_with(')'))
        }) {
            Some(name) => imports.files.extend(find_module(name, roots)),
            None => imports.computed.push(call.trim_end_matches('(')),
        }
    }
}

fn list_quoted(text: &str) -> Vec<&str> {
    text.split(['"', '\'']).skip(1).step_by(2).collect()
}

/// Returns the files that Python runs to import a module: its own and those of its packages.
pub(super) fn find_module(module: &str, roots: &[PathBuf]) -> Vec<PathBuf> {
    roots
        .iter()
        .map(|root| {
            let mut path = root.clone();
            let mut files = vec![];
            let parts = module.split('.').take_while(|part| {
                !part.is_empty()
                    && part
                        .chars()
                        .all(|c| c.is_alphanumeric() || "_-".contains(c))
            });

            for part in parts {
                path.push(part);
                files.extend(
                    [path.join("__init__.py"), path.with_extension("py")]
                        .into_iter()
                        .find(|file| file.is_file()),
                );
            }
            files
        })
        .find(|files| !files.is_empty())
        .unwrap_or_default()
}

/// Returns the path in each call of `source()`; `None` if it is computed.
pub(super) fn find_r_sources(text: &str) -> Vec<Option<PathBuf>> {
    let code: Vec<&str> = text
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default())
        .collect();
    let code = code.join(" ");

    code.match_indices("source")
        .filter(|(at, _)| !code[..*at].ends_with(|c: char| c.is_alphanumeric() || c == '_'))
        .filter_map(|(at, name)| {
            let arguments = code[at + name.len()..].trim_start().strip_prefix('(')?;
            let arguments = arguments.split(')').next().unwrap_or_default();

            // As in `file.path("R", "util.R")`. Further arguments, such as an encoding, are no part of the path.
            let texts = list_quoted(arguments)
                .into_iter()
                .take(if arguments.contains('(') {
                    usize::MAX
                } else {
                    1
                });
            let path: PathBuf = texts
                .map(|text| {
                    if arguments.contains('(') {
                        text.trim_start_matches('/')
                    } else {
                        text
                    }
                })
                .collect();
            Some(Some(path).filter(|path| path != Path::new("")))
        })
        .collect()
}
