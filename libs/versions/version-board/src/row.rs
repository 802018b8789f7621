//! Computes the row of a service from its history and its workloads.

use jiff::SignedDuration;

use crate::{
    Name, PodFailure, Release, RunningWorkload, ServiceSummary,
    board::{CellState, ServiceRow, VersionCell},
    clock::BoardClock,
    history::{HistoryEntry, ReportSource},
    image::ImageRef,
    lag::find_lag,
    rollout::{RolloutState, RolloutStatus},
    summary::WantedRelease,
};

#[cfg(test)]
mod tests;

/// Smallest time after which a report counts as newer than a change in the cluster, whose times are whole seconds.
const TIME_PRECISION: SignedDuration = SignedDuration::from_secs(1);

/// A service in one environment, as the cluster has it.
#[derive(Debug, Clone)]
pub struct EnvironmentView<'a> {
    /// Name.
    pub name: &'a Name,
    /// True if the workloads of the environment are known.
    pub is_watched: bool,
    /// Workloads of the service with the worst problem of their pods, sorted by name.
    pub workloads: Vec<(&'a RunningWorkload, Option<PodFailure>)>,
}

/// All that a row is computed from.
#[derive(Debug, Clone)]
pub struct RowInput<'a> {
    /// Name of the service.
    pub name: &'a Name,
    /// History.
    pub summary: &'a ServiceSummary,
    /// Environments in the order of the board.
    pub environments: Vec<EnvironmentView<'a>>,
    /// Time for a rollout without a deadline of its own, and for the cluster to follow a report.
    pub deadline: SignedDuration,
}

/// Cell with the release that it shows.
struct ReleaseCell<'a> {
    environment: &'a Name,
    release: Release,
    cell: VersionCell,
}

/// Computes the row of a service. `None` if it is in no environment.
pub fn build_row(input: &RowInput<'_>, clock: &mut BoardClock) -> Option<ServiceRow> {
    let cells = input.environments.iter().filter_map(|view| {
        let wanted = input.summary.wanted(view.name);
        let (release, cell) = match input.find_main_workload(view, wanted) {
            Some(main) => input.build_running_cell(view, main, wanted, clock),
            None => {
                let release = input
                    .summary
                    .complete_release(wanted?.release.as_deref()?.clone());
                build_reported_cell(
                    wanted?,
                    release,
                    view.is_watched.then_some(input.deadline),
                    clock,
                )
            }
        };
        Some(ReleaseCell {
            environment: view.name,
            release,
            cell,
        })
    });

    let mut cells: Vec<_> = cells.collect();
    assign_letters(&mut cells);
    assign_lags(input.summary, &mut cells, clock);

    let cells = cells
        .into_iter()
        .map(|one| (one.environment.clone(), one.cell))
        .collect();
    Some(ServiceRow {
        name: input.name.clone(),
        cells,
    })
    .filter(|row: &ServiceRow| !row.cells.is_empty())
}

/// Lists deployments that no pipeline reported, for a complete history. Each has succeeded, and is newer than the last
/// known one.
pub fn list_unreported(input: &RowInput<'_>) -> Vec<(Name, HistoryEntry)> {
    let entries = input.environments.iter().filter_map(|view| {
        let (main, image) = input.find_main_workload(view, input.summary.wanted(view.name))?;
        let at = main.images_changed?;
        let release = Release::of_image(image);

        let is_complete = main.pods.desired > 0 && main.is_complete();
        let is_new = input
            .summary
            .last_deployment(view.name)
            .is_none_or(|(last_at, last)| {
                at > last_at && last.is_none_or(|last| last.compare(&release) == Some(false))
            });

        let entry = HistoryEntry {
            at,
            release: Some(release),
            by: None,
            link: None,
            source: ReportSource::Cluster,
        };
        (is_complete && is_new).then(|| (view.name.clone(), entry))
    });
    entries.collect()
}

impl RowInput<'_> {
    /// Returns the workload and the image whose version the cell shows: those with the repository that the pipeline
    /// named, else the main image of one workload. A workload that runs the reported release is preferred, then the one
    /// that is named after the service. One that is scaled to 0 counts only if all are. If the main container is not
    /// known, it is the one with the reported release, else with an earlier one.
    fn find_main_workload<'a>(
        &self,
        view: &EnvironmentView<'a>,
        wanted: Option<&WantedRelease>,
    ) -> Option<(&'a RunningWorkload, &'a str)> {
        let release = wanted.and_then(|wanted| wanted.release.as_deref());
        let repository = release
            .map(|release| release.image_ref().repository)
            .filter(|repository| !repository.is_empty());

        let images = |workload: &'a RunningWorkload| {
            workload
                .images
                .iter()
                .map(move |image| (workload, &**image))
        };
        let all = view
            .workloads
            .iter()
            .flat_map(|(workload, _)| images(workload));
        let reported =
            all.filter(|(_, image)| Some(ImageRef::parse(image).repository) == repository);

        // `false` is less than `true`.
        reported
            .min_by_key(|(workload, _)| workload.pods.desired == 0)
            .or_else(|| {
                let main_images = view.workloads.iter().flat_map(|(workload, _)| {
                    images(workload).take(if workload.is_main_image_known {
                        1
                    } else {
                        usize::MAX
                    })
                });
                main_images.min_by_key(|(workload, image)| {
                    let running = Release::of_image(image);
                    let runs_other =
                        release.is_none_or(|wanted| wanted.compare(&running) != Some(true));
                    let has_other = |name: &Option<Name>| name.as_ref() != Some(self.name);
                    let is_named_otherwise = (
                        has_other(&workload.own_name),
                        has_other(&workload.labeled_service),
                    );
                    let may_be_sidecar = !workload.is_main_image_known
                        && self.summary.find_release(&running).is_none();
                    (
                        workload.pods.desired == 0,
                        runs_other,
                        is_named_otherwise,
                        may_be_sidecar,
                    )
                })
            })
    }

    fn build_running_cell(
        &self,
        view: &EnvironmentView<'_>,
        (main, image): (&RunningWorkload, &str),
        wanted: Option<&WantedRelease>,
        clock: &mut BoardClock,
    ) -> (Release, VersionCell) {
        let status = self.find_worst_status(view, clock);
        let mut release = self.summary.complete_release(Release::of_image(image));
        let wanted_release = wanted.and_then(|wanted| wanted.release.as_deref());
        // A service that was reported as removed should not run at all.
        let is_other =
            wanted_release.map_or(wanted.is_some(), |wanted| wanted.differs_from(&release));

        let sum = |count: fn(&RunningWorkload) -> u32| {
            Some(view.workloads.iter().map(|(one, _)| count(one)).sum())
        };
        let mut cell = VersionCell {
            ready: sum(|one| one.pods.ready),
            desired: sum(|one| one.pods.desired),
            ..new_cell()
        };
        (cell.state, cell.text) = (to_cell_state(status.state), status.text);

        // Prefers the time in the history: a restart changes the template's time, but deploys no other release.
        let last = self.summary.last_deployment(view.name);
        let known = last.filter(|(_, last)| last.is_some_and(|last| last.is_same(&release)));
        cell.at = known.map(|(at, _)| at).or(main.images_changed);

        match wanted {
            Some(wanted) if is_other => self.set_drift(&mut cell, &release, main, wanted, clock),
            Some(wanted) => {
                wanted_release
                    .into_iter()
                    .for_each(|wanted| release.add_missing_names(wanted));
                add_details(&mut cell, wanted);
            }
            None => {}
        }

        match self.describe_trial(view, main, image) {
            Some(trial) if cell.state == CellState::Failed => {
                cell.text = format!("{}; {trial}", cell.text)
            }
            // A canary may wait for a person, so the deadline of a report does not apply.
            Some(trial) => (cell.state, cell.text) = (CellState::RollingOut, trial),
            None => {}
        }

        cell.version = release.label().to_owned();
        cell.commit.clone_from(&release.commit);
        cell.image = Some(image.to_owned());
        (release, cell)
    }

    /// Returns the version and the step of a trial. Prefers the workload and the image that the cell shows.
    fn describe_trial(
        &self,
        view: &EnvironmentView<'_>,
        main: &RunningWorkload,
        image: &str,
    ) -> Option<String> {
        let trial = main.trial.as_ref().or_else(|| {
            view.workloads
                .iter()
                .find_map(|(one, _)| one.trial.as_ref())
        })?;
        let repository = ImageRef::parse(image).repository;
        let successor = trial
            .images
            .iter()
            .find(|tried| ImageRef::parse(tried).repository == repository);
        let tried = successor.or(trial.images.first())?;
        let release = self.summary.complete_release(Release::of_image(tried));
        Some(format!("trial of {}: {}", release.label(), trial.step))
    }

    /// Returns the worst state of all workloads.
    fn find_worst_status(
        &self,
        view: &EnvironmentView<'_>,
        clock: &mut BoardClock,
    ) -> RolloutStatus {
        let all = view
            .workloads
            .iter()
            .map(|(one, problem)| one.assess_rollout(*problem, self.deadline, clock));
        let worst = all.reduce(|worst, next| {
            // Among equal states, one with an explanation is shown.
            if (next.state, !next.text.is_empty()) > (worst.state, !worst.text.is_empty()) {
                next
            } else {
                worst
            }
        });

        worst.unwrap_or(RolloutStatus {
            state: RolloutState::Complete,
            text: String::new(),
        })
    }

    /// Sets state and text of a cell whose service runs another release than the pipeline deployed.
    fn set_drift(
        &self,
        cell: &mut VersionCell,
        running: &Release,
        main: &RunningWorkload,
        wanted: &WantedRelease,
        clock: &mut BoardClock,
    ) {
        cell.wanted = Some(
            wanted
                .release
                .as_deref()
                .map_or("nothing", Release::label)
                .to_owned(),
        );

        let is_report_newer = main
            .images_changed
            .is_none_or(|changed| wanted.at.duration_since(changed) >= TIME_PRECISION);
        let difference = match wanted.release.as_deref() {
            Some(wanted) => format!(
                "{} instead of {}",
                running.label_beside(wanted),
                wanted.label_beside(running)
            ),
            None => format!("{} instead of nothing", running.label()),
        };

        match cell.state {
            CellState::Stopped => {}
            CellState::Failed => cell.text = format!("{}; {difference}", cell.text),
            CellState::RollingOut => cell.text = format!("{}: {difference}", cell.text),
            // The cluster may follow a report late, for example through GitOps.
            _ if is_report_newer && !is_overdue(wanted, self.deadline, clock) => {
                let expected = wanted
                    .release
                    .as_deref()
                    .map(|wanted| wanted.label_beside(running));
                let expected = expected.unwrap_or_else(|| "the removal".to_owned());
                (cell.state, cell.text) =
                    (CellState::RollingOut, format!("waiting for {expected}"));
            }
            _ => {
                let may_be_same = wanted
                    .release
                    .as_deref()
                    .is_some_and(|wanted| wanted.may_lack_image_of(running));
                let advice = if may_be_same {
                    "; if they are one release, also report the image (--image)"
                } else {
                    ""
                };
                (cell.state, cell.text) =
                    (CellState::Drifted, format!("runs {difference}{advice}"));
            }
        }
    }
}

/// Shows the release that a pipeline reported. With a `deadline`, a workload is expected.
fn build_reported_cell(
    wanted: &WantedRelease,
    release: Release,
    deadline: Option<SignedDuration>,
    clock: &mut BoardClock,
) -> (Release, VersionCell) {
    let label = release.label();
    let (state, text) = match deadline {
        None => (CellState::Reported, String::new()),
        Some(deadline) if is_overdue(wanted, deadline, clock) => {
            (CellState::Drifted, format!("wanted {label}, nothing runs"))
        }
        Some(_) => (CellState::RollingOut, format!("waiting for {label}")),
    };

    let version = label.to_owned();
    let commit = release.commit.clone();
    let image = release.image.clone();
    let mut cell = VersionCell {
        state,
        text,
        version,
        commit,
        image,
        ..new_cell()
    };
    if deadline.is_some() {
        cell.wanted = Some(cell.version.clone());
    }

    add_details(&mut cell, wanted);
    (release, cell)
}

/// Returns true if the cluster has had its time to follow a report.
fn is_overdue(wanted: &WantedRelease, deadline: SignedDuration, clock: &mut BoardClock) -> bool {
    wanted
        .at
        .checked_add(deadline)
        .is_ok_and(|end| clock.has_passed(end))
}

fn add_details(cell: &mut VersionCell, wanted: &WantedRelease) {
    cell.at = Some(wanted.at);
    cell.by = wanted.by.as_deref().map(str::to_owned);
    cell.link = wanted.link.as_deref().map(str::to_owned);
}

fn to_cell_state(state: RolloutState) -> CellState {
    match state {
        RolloutState::Stopped => CellState::Stopped,
        RolloutState::Complete => CellState::Ready,
        RolloutState::Rolling => CellState::RollingOut,
        RolloutState::Failed => CellState::Failed,
    }
}

fn new_cell() -> VersionCell {
    VersionCell {
        state: CellState::Ready,
        text: String::new(),
        version: String::new(),
        letter: 'A',
        wanted: None,
        commit: None,
        image: None,
        ready: None,
        desired: None,
        by: None,
        at: None,
        link: None,
        behind: None,
    }
}

/// Gives equal releases the same letter, from the left. 52 letters are enough for the 50 environments that reports can
/// add. If the settings name more, `?` marks releases for which no letter is left.
fn assign_letters(cells: &mut [ReleaseCell<'_>]) {
    let mut next = ('A'..='Z').chain('a'..='z');
    for n in 0..cells.len() {
        let (earlier, rest) = cells.split_at_mut(n);
        let own = &mut rest[0];
        let same = earlier.iter().find(|one| one.release.is_same(&own.release));
        own.cell.letter = same
            .map(|one| one.cell.letter)
            .or_else(|| next.next())
            .unwrap_or('?');
    }
}

fn assign_lags(summary: &ServiceSummary, cells: &mut [ReleaseCell<'_>], clock: &mut BoardClock) {
    let mut left = Vec::with_capacity(cells.len());
    for one in cells {
        // A release that no pipeline reported enters the history only when its rollout has succeeded. Until then, the
        // environment's last known release counts.
        let position = summary
            .find_release(&one.release)
            .or_else(|| summary.find_release(summary.last_deployment(one.environment)?.1?));
        let Some(position) = position else {
            continue;
        };
        one.cell.behind = find_lag(summary, (one.environment, position), &left, clock);
        left.push((one.environment, position));
    }
}
