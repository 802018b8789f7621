//! Tests with third-party manifests: each is accepted, or rejected with messages that help a user to fix it.
//! `tests/corpus.tsv` lists the results, and `docs/corpus.md` sums them up; set `BLESS=1` to rewrite both.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

use manifests::{Defaults, Rendering, render};
use task_model::{Problem, SourceFile, TaskId, Tenant};
use testkit::{corpus, workspace};
use uuid::Uuid;

/// File with one line per manifest: its path, the answer and the first problems, separated by tabs.
const RESULTS: &str = "libs/tasks/manifests/tests/corpus.tsv";

fn list_files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).expect("the corpus is readable") {
        let path = entry.expect("the corpus is readable").path();
        if path.is_dir() {
            found.extend(list_files(&path));
        } else if path
            .extension()
            .is_some_and(|e| matches!(e.to_str(), Some("yaml" | "yml" | "json")))
        {
            found.push(path);
        }
    }
    found.sort();
    found
}

fn source(path: &Path) -> SourceFile {
    let name = path
        .file_name()
        .and_then(|n| n.to_str())
        .expect("names are UTF-8")
        .to_owned();
    SourceFile {
        name,
        content: fs::read_to_string(path).expect("the corpus is UTF-8"),
    }
}

fn task() -> TaskId {
    TaskId::from(Uuid::nil())
}

fn render_file(path: &Path) -> Rendering {
    render(&[source(path)], &Tenant::local(), task(), Defaults::Add)
}

#[test]
fn every_problem_has_a_position_a_code_and_a_message() {
    let Some(folder) = corpus() else { return };
    for path in list_files(&folder) {
        let Rendering { problems, rendered } = render_file(&path);
        assert_eq!(
            rendered.is_none(),
            problems.iter().any(Problem::is_error),
            "{path:?}"
        );
        for problem in problems {
            let placed = problem.line > 0 && !problem.file.is_empty() && !problem.code.is_empty();
            assert!(placed && problem.message.len() > 15, "{path:?}: {problem}");
            let of_text = ["yaml_syntax", "yaml_key", "duplicate_key", "empty"]
                .contains(&problem.code.as_str());
            assert!(of_text || !problem.field.is_empty(), "{path:?}: {problem}");
        }
    }
}

#[test]
fn a_rendered_revision_may_be_reverted_to_while_the_tenant_is_unchanged() {
    let Some(folder) = corpus() else { return };
    for path in list_files(&folder) {
        if let Some(rendered) = render_file(&path).rendered {
            assert_eq!(
                manifests::check_rendered(&rendered, &Tenant::local()),
                [],
                "{path:?}"
            );
        }
    }
}

#[test]
fn the_voting_app_is_one_task() {
    let Some(folder) = corpus() else { return };
    let files = list_files(&folder.join("example-voting-app"))
        .iter()
        .map(|p| source(p))
        .collect::<Vec<_>>();
    let Rendering { problems, rendered } = render(&files, &Tenant::local(), task(), Defaults::Add);
    let rendered = rendered.unwrap_or_else(|| panic!("{problems:#?}"));
    assert_eq!((files.len(), rendered.objects.len()), (9, 10));
    assert_eq!(rendered.added[0], "HPA worker: 1 to 5 pods, 70 % CPU");
    assert_eq!(
        rendered.objects[9].manifest["kind"],
        "HorizontalPodAutoscaler"
    );
}

#[test]
fn the_documented_results_are_up_to_date() {
    let Some(folder) = corpus() else { return };
    let (summary, rows) = render_results(&folder);
    for (name, expected) in [(RESULTS, rows), ("docs/corpus.md", summary)] {
        let path = workspace().join(name);
        if std::env::var_os("BLESS").is_some() {
            fs::write(&path, &expected).expect("the workspace is writable");
        }
        let stored = fs::read_to_string(&path).unwrap_or_default();
        assert!(
            stored == expected,
            "{name} is out of date: run this test with BLESS=1 and review the diff"
        );
    }
}

/// Returns the page with the summary, and the lines of [`RESULTS`].
fn render_results(folder: &Path) -> (String, String) {
    let mut rows = String::new();
    let (mut accepted, mut warned, mut codes) = (0, 0, BTreeMap::<String, usize>::new());
    let all = list_files(folder);
    for path in &all {
        let Rendering { problems, rendered } = render_file(path);
        let name = path
            .strip_prefix(folder)
            .expect("the file is in the corpus")
            .display();
        let errors = problems.iter().filter(|p| p.is_error()).collect::<Vec<_>>();
        let shown = if errors.is_empty() {
            problems.iter().collect()
        } else {
            errors
        };
        let verdict = match &rendered {
            Some(rendered) => format!("accepted, {} applied", rendered.objects.len()),
            None => format!("refused, {} errors", shown.len()),
        };
        accepted += usize::from(rendered.is_some());
        warned += usize::from(rendered.is_some() && !shown.is_empty());
        let distinct = shown
            .iter()
            .map(|p| p.code.clone())
            .collect::<std::collections::BTreeSet<_>>();
        if rendered.is_none() {
            for code in distinct {
                *codes.entry(code).or_default() += 1;
            }
        }
        writeln!(rows, "{name}\t{verdict}{}", render_reasons(&shown))
            .expect("writing to a string cannot fail");
    }
    let counts = codes
        .iter()
        .map(|(code, n)| format!("| `{code}` | {n} |\n"))
        .collect::<String>();
    let summary = format!(
        "# Results for third-party manifests\n\nGenerated by a test of `libs/tasks/manifests` (`BLESS=1`); do not edit. The {} files \
        come from github.com/kubernetes/examples (279e8e4f) and github.com/dockersamples/example-voting-app (63e9150). Each \
        is checked as a separate task with the permissions of `marea up`: policy `baseline`, with NodePort and LoadBalancer \
        allowed. Each is accepted, or refused with the file, line, field and a fix.\n\n\
        The test `corpus` of `services/marea` submits each file to `marea up`, with a real Kubernetes API server (plus \
        controller-manager, scheduler and simulated nodes) and with the sandbox. It expects the same answers and numbers of \
        objects, and then deletes the tasks. The 9 files of the voting app together form one task of 10 objects, including \
        the worker's autoscaler, which reaches DONE on both.\n\n\
        **{accepted} accepted** ({warned} with warnings), **{} refused**. Reasons by problem code (a file may have several):\n\n\
        | code | files |\n|---|---|\n{counts}\n[`corpus.tsv`](../{RESULTS}) has the result and the messages for each file.\n",
        all.len(),
        all.len() - accepted,
    );
    (summary, rows)
}

/// Formats the first three problems, each after a tab.
fn render_reasons(problems: &[&Problem]) -> String {
    let one = |p: &Problem| {
        format!(
            "{}:{} {}: {} (`{}`)",
            p.line, p.column, p.field, p.message, p.code
        )
    };
    let more = problems.len().saturating_sub(3);
    let mut cells = vec![String::new()];
    cells.extend(
        problems
            .iter()
            .take(3)
            .map(|p| one(p).replace(['\n', '\t'], " ")),
    );
    if more > 0 {
        cells.push(format!("and {more} more"));
    }
    cells.join("\t")
}
