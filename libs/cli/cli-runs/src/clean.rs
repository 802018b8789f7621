//! `clean`: lists and frees the results on this computer that no current run uses.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    table::Table,
    ui::{Ui, escape_controls},
};
use pieces::{
    Phase, RawText,
    format::{format_bytes, format_count},
    local::RunFolder,
};
use serde::Serialize;

use crate::{options::CleanOptions, runs::open_local_runs};

/// Space that a run need not keep.
#[derive(Serialize)]
struct Surplus {
    name: String,
    folder: RawText,
    /// True if the working folder no longer exists, so that the whole run goes.
    is_gone: bool,
    /// Number of earlier editions.
    editions: usize,
    bytes: u64,
    #[serde(skip)]
    run: RunFolder,
}

/// Runs the command `clean`.
pub fn run(options: &CleanOptions, ui: &mut Ui) -> CommandResult {
    let mut found = vec![];
    let runs = open_local_runs()?.list()?;
    let busy: Vec<RawText> = runs
        .iter()
        .filter(|run| {
            run.read_status()
                .is_ok_and(|status| !status.phase.has_ended())
        })
        .filter_map(|run| run.read_working_folder().ok())
        .collect();

    for run in runs {
        match find_surplus(run) {
            Ok(surplus) => found.extend(surplus),
            Err(error) => report!("warning: {}", escape_controls(&error.describe())),
        }
    }

    // With `--from`, a run reads the results of another one in its folder.
    for surplus in found.extract_if(.., |surplus| busy.contains(&surplus.folder)) {
        report!(
            "skipped {}, because a run in {} is in progress",
            surplus.name,
            surplus.folder
        );
    }

    found.sort_by(|a, b| (b.bytes, &a.name).cmp(&(a.bytes, &b.name)));
    let mut failure = None;
    found.retain(|surplus| {
        let freed = if options.yes {
            surplus.free()
        } else {
            Ok(true)
        };
        freed.unwrap_or_else(|error| {
            failure
                .replace(Failure::from(error))
                .iter()
                .for_each(|earlier| _ = earlier.report(&ui.program));
            false
        })
    });

    print_surplus(&found, options.yes, ui)?;
    failure.map_or(Ok(()), Err)
}

fn find_surplus(run: RunFolder) -> pieces::Result<Option<Surplus>> {
    let status = run.read_status()?;
    let folder = run.read_working_folder()?;
    // Another error, such as a missing permission, says nothing about the folder.
    let is_gone = folder.as_path().try_exists().is_ok_and(|exists| !exists);

    if !status.phase.has_ended() {
        return Ok(None);
    } else if is_gone {
        return Ok(Some(Surplus {
            name: status.name,
            folder,
            is_gone,
            editions: 0,
            bytes: run.measure_all(),
            run,
        }));
    } else if status.total == 0 {
        return Ok(None);
    }

    let earlier = run.measure_earlier_results()?;
    if status.phase != Phase::Done && earlier.editions > 0 {
        let editions = format_count(earlier.editions as u64, "earlier edition");
        report!(
            "the run {} in {folder} is incomplete, so it keeps {editions}",
            status.name
        );
    }

    let surplus = Surplus {
        name: status.name,
        folder,
        is_gone,
        editions: earlier.editions,
        bytes: earlier.bytes,
        run,
    };
    Ok(Some(surplus).filter(|surplus| {
        status.phase == Phase::Done && (surplus.bytes > 0 || surplus.editions > 0)
    }))
}

impl Surplus {
    /// Returns false if the run has changed since it was examined, and keeps its results.
    fn free(&self) -> pieces::Result<bool> {
        if self.is_gone {
            self.run.delete(&self.name).map(|()| true)
        } else {
            self.run.free_earlier_results(&self.name)
        }
    }

    fn describe(&self) -> String {
        match self.editions {
            _ if self.is_gone => "the whole run; its folder is gone".to_owned(),
            0 => "results of earlier starts".to_owned(),
            editions => format_count(editions as u64, "earlier edition"),
        }
    }
}

fn print_surplus(found: &[Surplus], is_freed: bool, ui: &mut Ui) -> CommandResult {
    let bytes: u64 = found.iter().map(|surplus| surplus.bytes).sum();
    if ui.print_json_or_yaml(
        &serde_json::json!({"runs": found, "bytes": bytes, "freed": is_freed}),
    )? {
        return Ok(());
    } else if ui.format == OutputFormat::Name {
        return Ok(found
            .iter()
            .try_for_each(|surplus| ui.print_line(&surplus.name))?);
    } else if found.is_empty() {
        return Ok(ui.print_line("nothing to free")?);
    }

    let mut table = Table::new(&["NAME", "SIZE", "CONTENT", "FOLDER"]);
    for surplus in found {
        let cells = [
            surplus.name.clone(),
            format_bytes(surplus.bytes),
            surplus.describe(),
            surplus.folder.to_string(),
        ];
        table.row(cells.map(Into::into).into());
    }
    table.print(ui)?;

    if is_freed {
        return Ok(ui.print_line(format_args!("freed {}", format_bytes(bytes)))?);
    }
    if found.iter().any(|surplus| surplus.is_gone) {
        report!(
            "a folder that was only moved keeps a run if you start it there first; check unmounted disks, too"
        );
    }
    Ok(ui.print_line(format_args!(
        "free {}: {} clean --yes",
        format_bytes(bytes),
        ui.program.clone()
    ))?)
}
