use std::{path::Path, process::Command};

use super::{CommandLine, Folders, Invocation, Template};
use crate::{ListedPiece, Piece, PieceKind, RawText};

fn words(words: &[&str]) -> CommandLine {
    CommandLine::Words(words.iter().copied().map(RawText::from).collect())
}

fn shell(text: &str) -> CommandLine {
    CommandLine::Shell(text.into())
}

fn list(value: &str) -> [ListedPiece; 1] {
    [ListedPiece {
        piece: Piece(vec![value.into()]),
        ..ListedPiece::default()
    }]
}

fn table() -> PieceKind {
    PieceKind::Rows(vec!["Rate".to_owned(), "Max Depth".to_owned()])
}

/// Returns the command of a piece with index 7.
fn fill(command: &CommandLine, kind: &PieceKind, values: &[&str]) -> Result<Invocation, String> {
    let template = Template::for_pieces(command, kind).map_err(|error| error.describe())?;
    let piece = Piece(values.iter().copied().map(RawText::from).collect());
    template.fill(
        &[ListedPiece {
            index: 7,
            piece,
            ..ListedPiece::default()
        }],
        Folders {
            out: Path::new("/out"),
            results: Path::new("/results"),
        },
    )
}

/// Returns the arguments that a program gets, separated by `|`.
fn fill_arguments(arguments: &[&str], kind: &PieceKind, values: &[&str]) -> String {
    let filled = fill(
        &words(&[&["program"][..], arguments].concat()),
        kind,
        values,
    )
    .expect("accepted");
    filled.words[1..]
        .iter()
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join("|")
}

#[test]
fn placeholders_are_filled_and_other_braces_stay() {
    let cases: [(&[&str], &str); 7] = [
        (
            &["{}", "{name}", "{stem}", "{index}"],
            "in/a b.tar.gz|a b.tar.gz|a b.tar|7",
        ),
        (&["--to={out}/{stem}.txt"], "--to=/out/a b.tar.txt"),
        (&[], "in/a b.tar.gz"),
        (&["{out}"], "/out|in/a b.tar.gz"),
        (
            &["{print $1}", "{other}", "{1,2}", "{"],
            "{print $1}|{other}|{1,2}|{|in/a b.tar.gz",
        ),
        (
            &["{{name}}", "{{}}", "${name}", "{index}"],
            "{name}|{}|${name}|7",
        ),
        (&[r#"{"file": "{name}"}"#], r#"{"file": "a b.tar.gz"}"#),
    ];
    for (arguments, expected) in cases {
        assert_eq!(
            fill_arguments(arguments, &PieceKind::Files, &["in/a b.tar.gz"]),
            expected
        );
    }
}

#[test]
fn columns_are_found_in_any_spelling_or_appended() {
    let cases: [(&[&str], &str); 3] = [
        (
            &["{rate}", "{Max Depth}", "{max_depth}", "{max-depth}"],
            "0.5|3|3|3",
        ),
        (&[], "0.5|3"),
        (
            &["{{other}}", "{print $1}", "{index}"],
            "{other}|{print $1}|7",
        ),
    ];
    for (arguments, expected) in cases {
        assert_eq!(fill_arguments(arguments, &table(), &["0.5", "3"]), expected);
    }
    for (argument, message) in [
        ("{rat}", "did you mean {Rate}?"),
        ("{other}", "{{other}}"),
        ("{}", "which column"),
    ] {
        let error =
            fill(&words(&["echo", argument]), &table(), &["0.5", "3"]).expect_err("refused");
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn a_path_never_becomes_an_option_but_other_values_may() {
    assert_eq!(
        fill_arguments(&["{}", "--in={}"], &PieceKind::Files, &["-n"]),
        "./-n|--in=-n"
    );
    assert_eq!(
        fill_arguments(&["{name}", "{out}/{name}"], &PieceKind::Files, &["in/-n"]),
        "./-n|/out/-n"
    );
    assert_eq!(fill_arguments(&[], &PieceKind::Numbers, &["-1"]), "-1");
    assert_eq!(
        fill_arguments(&[], &PieceKind::Lines, &["--fast"]),
        "--fast"
    );
}

#[test]
fn a_shell_gets_a_value_unchanged_in_any_quotes() {
    let value = "a  'b' \"c\" $(echo d) `echo e` * \\ ;\nf";
    let texts = [
        "printf %s {}",
        "printf %s '{}'",
        "printf %s \"{}\"",
        "printf %s \"$(printf %s {})\"",
        "value={}; printf %s \"$value\" # it's {}",
        "printf %s",
        "printf %s $'{}'",
        "printf %s \"${UNSET:-{}}\"",
        "printf %s \"$(case x in x) printf %s {};; esac)\"",
        "cat <<END >/dev/null\nit's\nEND\nprintf %s {}",
    ];
    for text in texts {
        let Invocation {
            words, variables, ..
        } = fill(&shell(text), &PieceKind::Lines, &[value]).expect("accepted");
        let output = Command::new(&words[0])
            .args(&words[1..])
            .envs(variables)
            .output()
            .expect("started");
        assert_eq!(String::from_utf8_lossy(&output.stdout), value, "{text}");
    }
}

#[test]
fn commands_that_would_run_a_value_or_are_incomplete_are_refused() {
    let cases = [
        (words(&["sh", "-c", "echo {}"]), "--shell"),
        (
            words(&["env", "/bin/bash", "-o", "pipefail", "-ec", "echo {name}"]),
            "--shell",
        ),
        (words(&["sh", "-c"]), "--shell"),
        (shell("cat x | sh -c 'echo {}'"), "shell code"),
        (shell("eval echo {}"), "shell code"),
        (
            shell("if true; then A=1 command eval echo {}; fi"),
            "shell code",
        ),
        (shell("echo \"$(eval echo {})\""), "shell code"),
        (shell("trap 'echo {}' EXIT"), "shell code"),
        (shell("echo $(({} + 1))"), "not a whole number"),
        (shell("cat <<END\n{}\nEND"), "here-document"),
        (shell("echo;"), "no value can be appended"),
        (shell("echo '{}"), "not closed"),
        (shell(" "), "empty"),
        (words(&[]), "empty"),
    ];
    for (command, message) in cases {
        let error = fill(&command, &PieceKind::Lines, &["text"]).expect_err("refused");
        assert!(error.contains(message), "{command}: {error}");
    }
    assert_eq!(
        fill_arguments(
            &["sh", "-c", "echo $1", "_", "{}"],
            &PieceKind::Lines,
            &["a"]
        ),
        "sh|-c|echo $1|_|a"
    );
}

#[test]
fn a_join_has_only_folders_as_placeholders_and_gets_no_value() {
    let template = Template::for_join(&words(&["merge", "{results}", "{out}/all", "{name}"]))
        .expect("accepted");
    let folders = Folders {
        out: Path::new("/out"),
        results: Path::new("/results"),
    };
    let filled = template
        .fill(&[ListedPiece::default()], folders)
        .expect("filled");
    assert_eq!(filled.words, ["merge", "/results", "/out/all", "{name}"]);
}

#[test]
fn a_command_is_shown_as_a_person_would_type_it() {
    let cases = [
        (words(&["cp", "{}", "{out}"]), "it's", r"cp 'it'\''s' {out}"),
        (words(&["cat"]), "a\nb", r"cat $'a\nb'"),
        (
            shell("gzip < {} > {out}/packed"),
            "a b",
            "gzip < 'a b' > {out}/packed",
        ),
    ];
    for (command, value, expected) in cases {
        let template = Template::for_pieces(&command, &PieceKind::Files).expect("accepted");
        assert_eq!(template.show(&list(value)), expected);
    }
}

#[test]
fn eval_is_an_ordinary_argument_of_other_programs() {
    assert!(Template::for_pieces(&shell("python3 model.py eval {}"), &PieceKind::Lines).is_ok());
}

#[test]
fn the_placeholders_of_gnu_parallel_select_the_same_parts() {
    let cases = [
        ("in/a b.tar.gz", "in/a b.tar|a b.tar.gz|in|a b.tar"),
        ("a.d/b", "a.d/b|b|a.d|b"),
        ("c.txt", "c|c.txt|.|c"),
        ("/c.txt", "/c|c.txt|/|c"),
        ("in/.rc", "in/|.rc|in|"),
        ("a/b/", "a/b/||a|"),
    ];
    for (value, expected) in cases {
        assert_eq!(
            fill_arguments(&["{.}", "{/}", "{//}", "{/.}"], &PieceKind::Lines, &[value]),
            expected
        );
    }
    assert_eq!(
        fill_arguments(&["{{.}}", "a{1}", "{{ . }}"], &PieceKind::Lines, &["x"]),
        "{{.}}|a{1}|{{ . }}|x"
    );
}

#[test]
fn no_value_leads_out_of_the_folder_for_outputs() {
    let cases = [
        (
            "{out}/{.}.jpg",
            "../photos/2026/a.png",
            "/out/photos/2026/a.jpg",
            "/out/photos/2026",
        ),
        ("--to={out}/{}", "/data/a", "--to=/out//data/a", "/out/data"),
        ("{out}/{//}/{/.}", "../../a.png", "/out/./a", "/out"),
        ("{out}/{}", "a/../../b", "/out/a/b", "/out/a"),
        ("{out}/d{}/n.txt", "1", "/out/d1/n.txt", ""),
        ("{out}/a:{}", "../b/c", "/out/a:../b/c", ""),
    ];
    for (word, value, expected, folder) in cases {
        let filled =
            fill(&words(&["convert", word]), &PieceKind::Lines, &[value]).expect("accepted");
        assert_eq!(filled.words[1], expected);
        assert_eq!(
            filled
                .folders
                .first()
                .map_or(Path::new(""), |folder| folder),
            Path::new(folder),
            "{word}"
        );
    }
    let filled = fill(
        &shell("to={out}; cp {} $to/{}"),
        &PieceKind::Lines,
        &["../a/b"],
    )
    .expect("accepted");
    assert_eq!(
        filled
            .variables
            .iter()
            .map(|(_, value)| value)
            .collect::<Vec<_>>(),
        ["/out", "../a/b", "a/b"]
    );
    for (command, value) in [
        (shell("f={}; cp $f {out}/$f"), "../a"),
        (words(&["touch", "{out}/.{}/x"]), "."),
    ] {
        assert!(
            fill(&command, &PieceKind::Lines, &[value])
                .expect_err("refused")
                .contains("outside of {out}")
        );
    }
}

#[test]
fn bash_runs_exactly_the_texts_that_have_its_syntax() {
    let of_bash = [
        "tool {} &> log",
        "tool {} |& cat",
        "tool {} >& log",
        "[[ -s {} ]]",
        "cat <<< {}",
        "diff <(sort {}) b",
        "cp {} a.{x,y}",
        "for i in {1..3}; do echo {}; done",
        "f={}; echo ${f/a/b}",
        "f={}; echo \"${f:0:2}\"",
        "a=(x {})",
        "f=a; f+={}",
        "source env.sh; tool {}",
        "[ {} == a ]",
        "echo -e {}",
        "set -eo pipefail; tool {}",
        "echo $RANDOM {}",
        "printf $'a\\t' {}",
        "((n = 1)); echo {}",
        "echo $((2 ** {}))",
        "function f { :; }; f {}",
        "rm !(keep) {}",
        "time tool {}",
        "echo \"$(cat {} 2>&1 |& cat)\"",
        "read -a x < {}",
    ];
    let of_sh = [
        "tool {} > log 2>&1 & wait",
        "awk '{print $1, $2} /a&>b/' {}",
        "grep -E 'a{1,3}[[:digit:]]' {}",
        "echo \"[[ {} ]]\"",
        "f={}; echo ${f%.*} ${f##*/} ${x:-a} ${#f}",
        "echo $(({} + 1)) >&2",
        "(cd a; (tool {}))",
        "f() { echo -n $1; }; f {}",
        "tool {} # a &> b",
        "case {} in a|b) echo a;; *) echo b;; esac",
        "! grep -e x {}",
        "tool --source {} == b",
    ];
    for (text, expected) in of_bash
        .map(|text| (text, "bash"))
        .into_iter()
        .chain(of_sh.map(|text| (text, "/bin/sh")))
    {
        assert_eq!(
            fill(&shell(text), &PieceKind::Lines, &["1"])
                .expect(text)
                .words[0],
            expected,
            "{text}"
        );
    }
}

#[test]
fn the_arithmetic_of_bash_never_runs_a_value() {
    let texts = [
        "[[ {} -eq 1 ]]",
        "(( {} ))",
        "let x={}",
        "n={}; ((n++))",
        "n={}; m=$n; [[ m -gt 0 ]]",
        "s=ab; echo ${s:{}}",
        "a=(1); echo ${a[{}]}",
        "a[{}]=1",
        "declare -i n={}",
        "echo $[{}]",
        "printf -v {} x",
        "read {} <<< x",
        "n=$(echo {}); echo $((n ** 2))",
        "n={}; echo ${!n}",
        "for n in {}; do ((n)); done",
        "[[ -v {} ]]",
    ];
    let folder = tempfile::tempdir().expect("a folder");
    for text in texts {
        assert!(
            fill(&shell(text), &PieceKind::Lines, &["1"]).is_ok(),
            "{text}"
        );
        for value in ["a[$(touch ran)]", "a[`touch ran`]"] {
            assert!(
                fill(&shell(text), &PieceKind::Lines, &[value]).is_err(),
                "{text}: {value}"
            );
        }
    }
    let filled = fill(
        &shell("[[ -n {} ]] && printf %s {}"),
        &PieceKind::Lines,
        &["a[$(touch ran)]"],
    )
    .expect("accepted");
    let mut bash = Command::new(&filled.words[0]);
    let output = bash
        .args(&filled.words[1..])
        .envs(filled.variables)
        .current_dir(&folder)
        .output()
        .expect("started");
    assert_eq!(output.stdout, b"a[$(touch ran)]");
}

#[test]
fn text_that_only_looks_like_a_placeholder_gets_a_warning() {
    let warn = |command: &[&str], kind| {
        Template::for_pieces(&words(command), &kind)
            .expect("accepted")
            .find_warnings()
            .concat()
    };
    assert!(warn(&["echo", "{2}"], table()).contains("as in {Max Depth}"));
    assert!(
        warn(
            &["python3", "-c", "name = 1; print(f'{name}')", "{}"],
            PieceKind::Files
        )
        .contains("{{name}}")
    );
    assert!(warn(&["cp", "{}", "{output}/{name}"], PieceKind::Files).contains("is {out}"));
    assert!(warn(&["wc", "{file}"], PieceKind::Files).starts_with("{file} is no placeholder"));
    assert_eq!(warn(&["echo", "{{file}}", "{}"], PieceKind::Files), "");
    assert!(warn(&["{}"], PieceKind::Lines).contains("--commands"));
    assert_eq!(
        warn(
            &["grep", "a{1}", "{out}/{name}", "print(f'{{name}}', '{}')"],
            PieceKind::Files
        ),
        ""
    );
}

#[test]
fn no_text_makes_the_reader_hang_or_panic() {
    let parts: Vec<&str> =
        "{} {out}/ $ ${ $( $(( ( ) )) } [ ] [[ ]] ' \" ` \\ << E \n < > & | ; # = a case esac cd sh -c ~ * {1..2} é"
            .split(' ')
            .chain([" ", " "])
            .collect();
    let mut state = 1u64;
    for _ in 0..20_000 {
        let mut draw = || {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            parts[(state >> 33) as usize % parts.len()]
        };
        let text: String = (0..9).map(|_| draw()).collect();
        if let Ok(template) = Template::for_pieces(&shell(&text), &PieceKind::Lines) {
            template.list_names(&|_| None);
            assert!(!template.show(&list("v")).is_empty(), "{text}");
        }
    }
}
