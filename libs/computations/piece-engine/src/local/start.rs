//! Plans a start on this computer: reads the files of the run and of its pieces, and asks the planner.

use std::fs::{self, File};

use jiff::Timestamp;
use pieces::{
    Fingerprint, IoContext as _, Journal, JournalIndex, ListedPiece, PieceCommands, PieceKind,
    PieceList, RawText, Record, Result, Source, Start, hash_value,
    local::{Description, PlanHead, PlanWriter, PlannedPiece, RunFolder, list_landmarks},
    packages::PACKAGES_PART,
    results::RunData as _,
    stored::FORMAT,
};
use rustix::fs::OFlags;

use super::{
    LocalRun,
    files::StartFiles,
    folder_files::StartBasis,
    memory::{Memory, StartSettings},
    pool::PlannedStart,
    run::LocalPieces,
    stream::OutputStream,
};
use crate::{
    Tracker,
    clock::read_clock,
    follow::{
        Follower,
        fingerprint::{read_change_time, read_path},
    },
    observe::{ObservedFiles, StartFacts, Surroundings, WriteMemory, list_lookup_variables},
    planner::{Decision, Planner},
};

const READ_JOURNAL: &str = "read the journal";
/// Maximum number of starts whose Git commits are remembered.
const MAX_COMMITS: usize = 1_000;

/// The beginning of a plan, before any piece is decided.
pub(super) struct Opening {
    description: Description,
    memory: Memory,
    planner: Planner,
    start: Start,
}

impl LocalRun {
    /// Reads what all pieces share, and chooses the edition. Writes nothing.
    pub(super) fn open_plan<'f>(
        &'f self,
        folder: &RunFolder,
        journal: Option<&JournalIndex>,
        commands: &'f PieceCommands,
        kind: &PieceKind,
        has_lock: bool,
    ) -> Result<(Opening, StartFiles<'f>)> {
        let options = &self.description.options;
        let mut follower =
            Follower::new(&self.description, commands, kind.clone(), &self.own_outputs);
        let description = folder.read_description()?.unwrap_or_default();
        let start = Timestamp::now()
            .as_millisecond()
            .unsigned_abs()
            .max(description.start + 1);
        let mut memory = Memory::read(folder, &description)?;
        let killed = memory
            .unsettled
            .take()
            .and_then(|killed| Some((killed, folder.open_data().ok()?)));
        if let Some((killed, data)) = &killed {
            follower.settle_folders(&mut memory.shared, data, *killed)?;
        }
        let mut basis = follower.read_basis(&self.inputs, &memory.history, &mut memory.shared);
        for (number, state) in read_open_files() {
            let name = format!("the file with the descriptor {number}");
            basis.signature.add(&name, &state.identify());
            basis.settings = Some(hash_value(&(basis.settings, name, state.identify())));
        }
        if let Some(packages) = &self.packages {
            basis.signature.add(PACKAGES_PART, &packages.requirements);
            basis.settings = Some(hash_value(&(basis.settings, &packages.requirements)));
        }
        self.update_memory(
            &mut memory,
            hash_value(&(&basis.signature, &options.join)),
            start,
        );
        let surroundings = Surroundings {
            folder,
            own: self.own_outputs.clone(),
            start: StartFacts {
                time: start,
                settings: basis.settings,
                ignored: self.paths.ignored.clone(),
                keeps_results: options.keep_results,
                has_lock,
            },
            command: self.description.show_command(),
            read_variable: &|name| self.executor.read_variable(name),
            given: memory.last_start.given.clone(),
            key: *memory.key.get_or_insert_with(rand::random),
        };
        let observed = ObservedFiles::open(surroundings, memory.writes.clone())?;
        let idle_since = if killed.is_some() {
            find_last_sign_of_life(folder)
        } else {
            0
        };
        if let Some((killed, data)) = killed
            && !options.again
        {
            for state in data.read_pieces() {
                if let Some(record) = state?.record.filter(|record| record.start == killed) {
                    observed.note_unsettled(&record);
                }
            }
            memory.writes = observed.settle_killed(killed, idle_since);
        }

        basis.variables = observed.hash_environment();
        let with_results = journal.map(JournalIndex::list_editions).unwrap_or_default();
        let history = std::mem::take(&mut memory.history);
        let mut planner = Planner::new(history, &with_results, &basis, options.reuse(), start)
            .for_run(&self.description, commands);
        if !options.no_observe && observer::is_observed() {
            planner = planner.within_observer();
        }

        let basis = StartBasis {
            start,
            signature: hash_value(&basis.signature),
            environment: observed.environment(),
        };
        let mut files = StartFiles::new(follower, observed, &self.own_outputs, &self.paths, basis);
        if options.no_observe {
            files.note_unobserved();
        }
        if let Some(known) = &mut memory.folder_files {
            files.find_edits(known, idle_since, folder)?;
        }
        let opening = Opening {
            description,
            memory,
            planner,
            start,
        };
        Ok((opening, files))
    }

    /// Notes the settings of a start. Obstacles count as long as the commands and scripts have this hash.
    fn update_memory(&self, memory: &mut Memory, commands: u64, start: Start) {
        let options = &self.description.options;
        // The command of `--split` has run by now.
        if matches!(self.description.source, Source::Split(..)) {
            memory.obstacles = self.policy.read_obstacles();
        }
        if std::mem::replace(&mut memory.obstacle_commands, commands) != commands {
            memory.obstacles.keep_only(self.identify_split());
        }
        self.policy.set_obstacles(memory.obstacles.clone());

        if options.again {
            memory.writes = WriteMemory::default();
        }

        memory.commits.extend(
            options
                .origin
                .iter()
                .filter_map(|origin| Some((start, origin.commit.clone()?))),
        );
        if memory.commits.len() > MAX_COMMITS {
            memory.commits.pop_first();
        }

        let known = memory.last_start.list.take().map(|(_, state)| state);
        memory.last_start = StartSettings {
            variables: list_lookup_variables()
                .filter_map(|name| {
                    let value = self
                        .executor
                        .read_variable(name)
                        .filter(|value| Some(value) != std::env::var_os(name).as_ref())?;
                    Some((name.to_owned(), RawText::from(value)))
                })
                .collect(),
            given: self
                .description
                .list_followed_variables()
                .into_keys()
                .collect(),
            ignored: self.paths.ignored.clone(),
            each: self
                .paths
                .each
                .iter()
                .map(|path| path.as_path().into())
                .collect(),
            list: self
                .paths
                .list
                .as_deref()
                .and_then(|path| Some((path.into(), read_path(path, known)?))),
            earlier_run: options.from.as_ref().map(|name| name.text().to_owned()),
        };
    }

    /// Says what a start would do, and changes nothing. `visit` gets each piece, and true if it would be reused.
    /// Returns why pieces would run.
    pub fn preview(
        &self,
        folder: &RunFolder,
        list: &mut PieceList,
        visit: &mut dyn FnMut(ListedPiece, bool) -> Result<()>,
    ) -> Result<Vec<String>> {
        let commands = self.description.check_commands(&list.kind)?;
        let journal = File::open(folder.join("journal"))
            .ok()
            .map(JournalIndex::read)
            .transpose()
            .during(READ_JOURNAL)?;
        let (Opening { mut planner, .. }, files) =
            self.open_plan(folder, journal.as_ref(), &commands, &list.kind, false)?;

        let pieces = list
            .read_pieces(commands.uses_index())?
            .map(|listed| add_records(listed?, journal.as_ref()));
        planner.decide_all(pieces, &files, |listed, decision| {
            visit(listed, decision != Decision::Run)
        })?;

        let (_, notes) = planner.finish(commands.uses_index());
        Ok(notes
            .into_iter()
            .chain(files.list_notes())
            .chain(
                files
                    .observed
                    .list_faults()
                    .iter()
                    .map(|fault| format!("warning: {fault}")),
            )
            .collect())
    }

    /// Stores a new start and its plan, and counts the reused pieces. Also returns what continues a growing plan.
    pub(super) fn plan(
        &self,
        folder: &RunFolder,
        pieces: &mut LocalPieces,
        index: &JournalIndex,
        opening: Opening,
        files: &StartFiles<'_>,
        stream: OutputStream,
    ) -> Result<(PlannedStart, Option<(Planner, PlanWriter)>)> {
        let commands = files.named.commands();
        let is_growing = pieces.more.is_some();
        let list = &mut pieces.list;
        let Opening {
            description,
            mut memory,
            mut planner,
            start,
        } = opening;

        // In this order, so that a program of format 1 never takes the run for its own, and no record lacks its edition.
        folder.write_description(&self.describe_start(folder, description, start)?)?;
        memory.history = planner.history().clone();
        memory.unsettled = Some(start);
        memory.write(folder)?;

        let mut journal = Journal::resume(index).on_path("write", &folder.join("journal"))?;
        let mut tracker = Tracker::new(
            &self.description.name,
            self.description.show_command(),
            start,
        );
        tracker.set_total(list.count());
        tracker
            .status
            .origin
            .clone_from(&self.description.options.origin);

        let edition = planner.edition();
        let head = PlanHead {
            start,
            total: list.count(),
            edition,
            kind: Some(list.kind.clone()),
            is_growing,
        };
        let mut plan = PlanWriter::create(folder, &head)?;

        planner.decide_all(
            // After a stop, no file is read any more.
            list.read_pieces(commands.uses_index())?
                .map(|listed| add_records(listed?, (!self.executor.is_stopped()).then_some(index))),
            files,
            |listed, decision| {
                if let Decision::Refresh(record) = &decision {
                    journal
                        .append([record])
                        .on_path("write", &folder.join("journal"))?;
                }
                if let Some(record) = decision.record() {
                    tracker.add_piece(&listed, record);
                    stream.add(listed.index, record);
                }
                plan.append(&PlannedPiece {
                    listed,
                    is_reused: decision != Decision::Run,
                })
            },
        )?;

        files.observed.write_sets()?;
        plan.publish()?;

        let ((writers, notes), growing) = if is_growing {
            ((planner.open_writers(), vec![]), Some((planner, plan)))
        } else {
            (planner.finish(commands.uses_index()), None)
        };
        let notes = notes.into_iter().chain(files.list_notes());
        tracker.status.notes.splice(..0, notes);

        Ok((
            PlannedStart {
                edition,
                memory,
                writers,
                tracker,
                journal,
                stream,
            },
            growing,
        ))
    }

    fn describe_start(
        &self,
        folder: &RunFolder,
        earlier: Description,
        start: Start,
    ) -> Result<Description> {
        let here = std::env::current_dir().during("read the working folder")?;
        let working_folder = RawText::from(&*here);
        let has_moved = earlier.start > 0 && earlier.working_folder != working_folder;
        let earlier_folder = if has_moved {
            Some(earlier.working_folder.clone())
        } else {
            earlier.earlier_folder.clone()
        };

        // The parts of format 1 stay until the memory has them.
        let rest = if folder.join("memory").exists() {
            Description::default()
        } else {
            earlier
        };

        let name = self.description.name.clone();
        Ok(Description {
            format: FORMAT,
            name,
            working_folder,
            earlier_folder,
            landmarks: list_landmarks(&here),
            start,
            ..rest
        })
    }
}

/// Returns the files that the pieces inherit open for reading, as after `3<file`. No call of theirs names these.
fn read_open_files() -> Vec<(u32, Fingerprint)> {
    fs::read_dir("/proc/self/fd")
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(read_open_file)
        .collect()
}

fn read_open_file(entry: fs::DirEntry) -> Option<(u32, Fingerprint)> {
    let number: u32 = entry
        .file_name()
        .to_str()?
        .parse()
        .ok()
        .filter(|number| *number > 2)?;
    let about = fs::read_to_string(format!("/proc/self/fdinfo/{number}")).ok()?;
    let flags = about.lines().find_map(|line| line.strip_prefix("flags:"))?;
    let flags = OFlags::from_bits_retain(u32::from_str_radix(flags.trim(), 8).ok()?);
    if flags.intersects(OFlags::CLOEXEC | OFlags::WRONLY | OFlags::RDWR) {
        return None;
    }
    Some((number, read_path(&entry.path(), None)?))
}

/// Returns a time after which the killed start of a run has hardly written a file, in microseconds since 1970.
fn find_last_sign_of_life(folder: &RunFolder) -> u64 {
    /// The status is written several times within this many microseconds.
    const STATUS_MICROS: u64 = 1_000_000;
    let status = folder.join("status.json").metadata();
    status
        .map_or(0, |about| read_change_time((&about).into()) + STATUS_MICROS)
        .min(read_clock())
}

fn add_records(
    listed: ListedPiece,
    journal: Option<&JournalIndex>,
) -> Result<(ListedPiece, Vec<Record>)> {
    match journal {
        Some(journal) => journal.add_records(listed),
        None => Ok((listed, vec![])),
    }
}
