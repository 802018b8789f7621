//! `check`: checks manifests with the server's code on this computer.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    ui::{Tone, Ui, format_count},
};
use cli_runs::{problems::format_problem, progress::placeholder_id};
use manifests::{Defaults, render};
use serde_json::json;
use task_model::{Problem, Rendered, Tenant, access::Policy};

use crate::{options::CheckOptions, rendering::ManifestInput, revision_diff, sources::Sources};

/// Result of checking files.
pub struct CheckResult {
    /// Errors and warnings, with the paths of the files on this computer.
    pub problems: Vec<Problem>,
    /// Objects that would be applied; `None` if there is an error.
    pub rendered: Option<Rendered>,
}

/// Treatment of custom kinds that only a cluster knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnknownKinds {
    /// They are errors.
    Refuse,
    /// They count as served, and as allowed for the tenant.
    Assume,
}

impl UnknownKinds {
    fn of(tenant: &Tenant) -> Self {
        if tenant.cluster_wide {
            Self::Assume
        } else {
            Self::Refuse
        }
    }
}

impl CheckResult {
    /// Returns the number of objects that would be applied.
    pub fn count_objects(&self) -> usize {
        self.rendered.as_ref().map_or(0, |r| r.objects.len())
    }
}

/// Checks files like the server does for this tenant.
pub fn check_sources(
    sources: &Sources,
    tenant: &Tenant,
    defaults: Defaults,
    kinds: UnknownKinds,
) -> CheckResult {
    let mut problems = sources.problems.clone();
    // If no file is readable, its problem is enough; `check_syntax` would add that no files were sent.
    let mut tenant = tenant.clone();
    if !sources.files.is_empty() || problems.is_empty() {
        let outline = manifests::read_outline(&sources.files);
        if kinds == UnknownKinds::Assume {
            tenant.extra_kinds = outline.assume_kinds();
        }
        problems.extend(outline.problems);
    }

    let mut rendered = None;
    if !problems.iter().any(Problem::is_error) {
        // Also reports the warnings of `check_syntax`, so its problems replace the earlier ones.
        let rendering = render(&sources.files, &tenant, placeholder_id(), defaults);
        problems = rendering.problems;
        rendered = rendering.rendered;
    }

    let located = problems.into_iter().map(|p| sources.locate(p));
    CheckResult {
        problems: sources.warnings.iter().cloned().chain(located).collect(),
        rendered,
    }
}

/// Fails if a file is not readable as text. If `apply` left such a file out, the new revision would delete its objects.
pub fn require_text(sources: &Sources, ui: &Ui) -> Result<(), Failure> {
    if sources.problems.is_empty() {
        return Ok(());
    }
    for problem in &sources.problems {
        report!("{}", format_problem(&sources.locate(problem.clone()), ui));
    }
    Err(Failure::failed(format!(
        "nothing was sent: {}",
        format_count(sources.problems.len(), "problem")
    )))
}

/// Prints the warnings about charts, which the server cannot repeat, to stderr.
pub fn print_warnings(sources: &Sources, ui: &Ui) {
    for warning in &sources.warnings {
        report!("{}", format_problem(warning, ui));
    }
}

/// Runs the command `check`.
pub async fn run(options: &CheckOptions, ui: &mut Ui) -> CommandResult {
    let mut files = options.files.clone();
    let _pulled = options.chart.pull_into(&mut files).await?;
    let sources = ManifestInput::new(&files, options.recursive, &options.chart)?
        .read_for_check(options.cluster_wide)
        .await?;

    let tenant = options.chart.place_tenant(Tenant {
        policy: options.policy.into(),
        cluster_wide: options.cluster_wide,
        ..Tenant::local()
    });
    let defaults = if options.no_defaults {
        Defaults::Omit
    } else {
        Defaults::Add
    };

    let checked = check_sources(&sources, &tenant, defaults, UnknownKinds::of(&tenant));
    let errors = checked.problems.iter().filter(|p| p.is_error()).count();
    let added = options
        .diff
        .then(|| diff_defaults(&sources, &tenant, &checked))
        .flatten();

    if matches!(ui.format, OutputFormat::Json | OutputFormat::Yaml) {
        let objects = checked.count_objects();
        ui.print_json_or_yaml(
            &json!({ "ok": errors == 0, "objects": objects, "problems": checked.problems, "diff": added }),
        )?;
    } else {
        print_manifest_verdict(
            &checked,
            added.as_deref(),
            sources.files.len() + sources.problems.len(),
            ui,
        )?;
    }

    if errors == 0 {
        Ok(())
    } else {
        Err(Failure::reported())
    }
}

/// Returns the defaults that the server would add, as a unified diff.
fn diff_defaults(sources: &Sources, tenant: &Tenant, checked: &CheckResult) -> Option<String> {
    // Without defaults, the tenant's policy would refuse files that lack a setting that it requires.
    let unrestricted = Tenant {
        policy: Policy::Privileged,
        ..tenant.clone()
    };
    let plain = check_sources(
        sources,
        &unrestricted,
        Defaults::Omit,
        UnknownKinds::of(tenant),
    )
    .rendered?;
    Some(revision_diff::join_diffs(
        &revision_diff::compare_revisions(&plain, checked.rendered.as_ref()?),
    ))
}

/// Prints the result of `marea check`. Unlike [`print_verdict`], always gives the numbers of errors and warnings.
fn print_manifest_verdict(
    checked: &CheckResult,
    added: Option<&str>,
    files: usize,
    ui: &mut Ui,
) -> CommandResult {
    print_problems(&checked.problems, ui)?;
    if let Some(added) = added {
        revision_diff::print_diff("", added, ui)?;
    }

    let errors = checked.problems.iter().filter(|p| p.is_error()).count();
    let warnings = checked.problems.len() - errors;
    let counted = format!(
        "{}, {}",
        format_count(errors, "error"),
        format_count(warnings, "warning")
    );
    let read = format!(
        "{}, {}",
        format_count(files, "file"),
        format_count(checked.count_objects(), "object")
    );

    match errors {
        0 => ui.print_line(format_args!(
            "{}: {read}; {counted}",
            ui.paint(Tone::Good, "ok")
        ))?,
        _ => ui.print_line(format_args!(
            "{}: {}; {counted}",
            ui.paint(Tone::Bad, "refused"),
            format_count(files, "file")
        ))?,
    }
    Ok(())
}

/// Prints each problem on a line.
fn print_problems(problems: &[Problem], ui: &mut Ui) -> CommandResult {
    for problem in problems {
        let line = format_problem(problem, ui);
        ui.print_line(line)?;
    }
    Ok(())
}

/// Prints the problems of checked contests or scaling rules, and a last line with the verdict. `files` and `content`
/// describe the input.
pub fn print_verdict(
    problems: &[Problem],
    files: &str,
    content: &str,
    ui: &mut Ui,
) -> CommandResult {
    print_problems(problems, ui)?;
    let verdict = format_verdict(problems, files, content, ui);
    Ok(ui.print_line(verdict)?)
}

/// Returns for example `ok: 1 file, 2 rules; 0 errors, 1 warning`. Without warnings, their number is left out; without
/// any problem, both numbers are.
pub fn format_verdict(problems: &[Problem], files: &str, content: &str, ui: &Ui) -> String {
    let errors = problems.iter().filter(|problem| problem.is_error()).count();
    let counted = match (errors, problems.len() - errors) {
        (0, 0) => String::new(),
        (_, 0) => format!("; {}", format_count(errors, "error")),
        (_, warnings) => format!(
            "; {}, {}",
            format_count(errors, "error"),
            format_count(warnings, "warning")
        ),
    };
    match errors {
        0 => format!("{}: {files}{content}{counted}", ui.paint(Tone::Good, "ok")),
        _ => format!("{}: {files}{counted}", ui.paint(Tone::Bad, "refused")),
    }
}
