//! `explain`: lists what a piece of a local run has read and written, and what has changed since.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    ui::{Ui, escape_controls},
};
use piece_engine::{
    local::{ExplainedPath, PathUse, RunInspector},
    sources::OwnOutputs,
};
use pieces::{
    Piece, RawText, Record,
    format::{format_count, format_time},
    local::RunFolder,
    results::{LoggedStep, find_piece},
};
use serde_json::json;

use crate::{options::ExplainOptions, runs::find_local_run};

/// Maximum number of steps of `--from` that are followed back.
const MAX_STEPS: usize = 100;

/// Runs the command `explain`.
pub fn run(options: &ExplainOptions, ui: &mut Ui) -> CommandResult {
    let folder = find_local_run(&options.name).map_err(|failure| {
        failure
            .hint("only runs on this computer are observed; list them with `{marea} list --local`")
    })?;
    let (label, piece, record) = match find_piece(&folder.open_data()?, &options.piece)? {
        LoggedStep::Piece(state) => (state.listed.piece.label(), state.listed.piece, state.record),
        LoggedStep::Join(record) => ("--join".to_owned(), Piece::default(), Some(record)),
    };
    let record = record.ok_or_else(|| {
        Failure::failed(format!(
            "the piece {} has not ended",
            escape_controls(&label)
        ))
    })?;

    let inspector = RunInspector::open(&folder, OwnOutputs::find([folder.locate_state()]), &[])?;
    let paths = inspector.explain_piece(&piece, &record);
    let commit = inspector.find_commit(&record);

    let answer = json!({
        "piece": label,
        "computed": record.find_computed(),
        "commit": commit,
        "observed": record.is_fully_observed(),
        "paths": paths,
    });
    if ui.print_json_or_yaml(&answer)? {
        return Ok(());
    }

    let mut lines = vec![
        ("piece", format!("{label}: {}", record.ending)),
        (
            "computed",
            format!("{} UTC", format_time(record.find_computed())),
        ),
    ];
    lines.extend(commit.map(|commit| ("commit", commit.to_owned())));
    lines.extend(describe_limits(&record));
    lines.extend(list_paths(&paths, ui.format == OutputFormat::Wide));

    let mut last_title = "";
    for (title, text) in lines {
        let shown = if std::mem::replace(&mut last_title, title) == title {
            ""
        } else {
            title
        };
        ui.print_line(format_args!("{shown:<10}{}", escape_controls(&text)))?;
    }
    Ok(())
}

fn describe_limits(record: &Record) -> Vec<(&'static str, String)> {
    let unobserved = match &record.observed {
        None => Some(
            "it was not observed, so Marea knows only the files that its command names".to_owned(),
        ),
        Some(observed) => observed
            .blind_spot
            .as_ref()
            .map(|reason| format!("not all was observed, because {reason}")),
    };

    let kept = (record.kept_changes > 0).then(|| {
        format!(
            "--keep-results has kept it despite {}",
            format_count(record.kept_changes, "edit")
        )
    });

    let batch = record.batch.map(|batch| {
        format!(
            "these are the files of its batch of {}",
            format_count(batch.size, "piece")
        )
    });

    [unobserved, kept, batch, record.pipe_error.clone()]
        .into_iter()
        .flatten()
        .map(|note| ("note", note))
        .collect()
}

/// Returns the lines about the paths. Unless `lists_all`, installed files and searches in vain there are only counted.
fn list_paths(paths: &[ExplainedPath], lists_all: bool) -> Vec<(&'static str, String)> {
    let mut lines: Vec<_> = paths
        .iter()
        .filter(|path| lists_all || !path.is_installed())
        .map(|path| (name_use(path.usage), path.path.to_string()))
        .collect();
    if let hidden @ 1.. = paths.len() - lines.len() {
        let hidden = format_count(hidden as u64, "path");
        lines.push((
            "also",
            format!("{hidden} of installed software and the system; list them with `-o wide`"),
        ));
    }
    let mut changes: Vec<String> = paths.iter().flat_map(|path| path.changes.clone()).collect();
    changes.sort_unstable();
    changes.dedup();
    changes.extend(changes.is_empty().then(|| "nothing".to_owned()));
    lines.extend(changes.into_iter().map(|change| ("changed", change)));
    lines
}

fn name_use(usage: PathUse) -> &'static str {
    match usage {
        PathUse::Read => "read",
        PathUse::Listed => "listed",
        PathUse::Searched => "modules",
        PathUse::Found => "found",
        PathUse::Missing => "missing",
        PathUse::LookedUp => "lookup",
        PathUse::System => "system",
        PathUse::Wrote => "wrote",
        PathUse::Removed => "removed",
        PathUse::Logged => "log",
        PathUse::Named => "named",
    }
}

/// Fails if the same command would change the results of a run, or of a run that it continues.
pub(crate) fn refuse_outdated(
    name: &str,
    folder: &RunFolder,
    own: &OwnOutputs,
    ignored: &[RawText],
) -> CommandResult {
    let mut step = (name.to_owned(), folder.clone());
    let mut outdated = None;
    for _ in 0..MAX_STEPS {
        let inspector = RunInspector::open(&step.1, own.clone(), ignored)?;
        let earlier = inspector
            .find_earlier_run()
            .and_then(|name| Some((name.to_owned(), find_local_run(name).ok()?)));
        // An earlier step that cannot be read says nothing about this one.
        let behind = earlier
            .iter()
            .find(|(_, earlier)| inspector.follows(earlier).is_ok_and(|follows| !follows))
            .map(|(name, _)| format!("`{name}` has other results now"));
        // The first step of the chain is the one to repeat first.
        outdated = behind
            .or(inspector.find_change()?.map(|cause| cause.describe(false)))
            .map(|change| (step.0.clone(), change))
            .or(outdated);
        let Some(earlier) = earlier.filter(|(_, earlier)| earlier.open_data().is_ok()) else {
            break;
        };
        step = earlier;
    }

    let Some((step, change)) = outdated else {
        return Ok(());
    };
    let later = if step == name {
        String::new()
    } else {
        format!(", and then the steps up to `{name}`")
    };
    let message = format!(
        "--from: the run `{step}` is outdated, because {}",
        escape_controls(&change)
    );
    Err(Failure::failed(message).hint(format_args!(
        "repeat its command{later}, which `{{marea}} status {step}` shows; to use its results as they are, add --ignore with the file, or --keep-results"
    )))
}
