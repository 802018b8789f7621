//! Plans a start on this computer: reads the files of the run and of its pieces, and asks the planner.

use std::fs::File;

use jiff::Timestamp;
use pieces::{
    IoContext as _, Journal, JournalIndex, ListedPiece, PieceCommands, PieceList, RawText, Record, Result, Start,
    local::{Description, PlanHead, PlanWriter, PlannedPiece, RunFolder, list_landmarks},
    packages::PACKAGES_PART,
    stored::FORMAT,
};

use super::{LocalRun, memory::Memory, pool::PlannedStart, run::LocalPieces, stream::OutputStream};
use crate::{
    Tracker,
    follow::Follower,
    planner::{Decision, Planner},
};

const READ_JOURNAL: &str = "read the journal";

/// The beginning of a plan, before any piece is decided.
struct Opening {
    description: Description,
    memory: Memory,
    planner: Planner,
    start: Start,
}

impl LocalRun {
    /// Reads what all pieces share, and chooses the edition. Writes nothing.
    fn open_plan(
        &self,
        folder: &RunFolder,
        journal: Option<&JournalIndex>,
        follower: &mut Follower<'_>,
    ) -> Result<Opening> {
        let description = folder.read_description()?.unwrap_or_default();
        let start = Timestamp::now().as_millisecond().unsigned_abs().max(description.start + 1);
        let mut memory = Memory::read(folder, &description)?;
        if let Some(killed) = memory.unsettled.take()
            && let Ok(data) = folder.open_data()
        {
            follower.settle_folders(&mut memory.shared, &data, killed)?;
        }
        let mut basis = follower.read_basis(&self.inputs, &memory.history, &mut memory.shared)?;
        self.packages.iter().for_each(|packages| basis.signature.add(PACKAGES_PART, &packages.requirements));
        let with_results = journal.map(JournalIndex::list_editions).unwrap_or_default();
        let planner = Planner::new(
            std::mem::take(&mut memory.history),
            &with_results,
            &basis,
            self.description.options.reuse(),
            start,
        )
        .with_ok_exits(self.description.attempts.ok_exits);
        Ok(Opening { description, memory, planner, start })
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
        let mut follower = Follower::new(&self.description, &commands, list.kind.clone(), &self.own_outputs);
        let journal =
            File::open(folder.join("journal")).ok().map(JournalIndex::read).transpose().during(READ_JOURNAL)?;
        let mut planner = self.open_plan(folder, journal.as_ref(), &mut follower)?.planner;
        let pieces = list.read_pieces(commands.uses_index())?.map(|listed| add_records(listed?, journal.as_ref()));
        planner.decide_all(pieces, &follower, |listed, decision| visit(listed, decision != Decision::Run))?;
        let (_, notes) = planner.finish(commands.uses_index());
        Ok([notes, follower.list_notes()].concat())
    }

    /// Stores a new start and its plan, and counts the reused pieces. Also returns what continues a growing plan.
    pub(super) fn plan(
        &self,
        folder: &RunFolder,
        pieces: &mut LocalPieces,
        commands: &PieceCommands,
        index: &JournalIndex,
        follower: &mut Follower<'_>,
        stream: OutputStream,
    ) -> Result<(PlannedStart, Option<(Planner, PlanWriter)>)> {
        let is_growing = pieces.more.is_some();
        let list = &mut pieces.list;
        let Opening { description, mut memory, mut planner, start } = self.open_plan(folder, Some(index), follower)?;
        // In this order, so that a program of format 1 never takes the run for its own, and no record lacks its edition.
        folder.write_description(&self.describe_start(folder, description, start)?)?;
        memory.history = planner.history().clone();
        memory.unsettled = Some(start);
        memory.write(folder)?;
        let mut journal = Journal::resume(index).on_path("write", &folder.join("journal"))?;
        let mut tracker = Tracker::new(&self.description.name, self.description.show_command(), start);
        tracker.set_total(list.count());
        let edition = planner.edition();
        let head = PlanHead { start, total: list.count(), edition, kind: Some(list.kind.clone()), is_growing };
        let mut plan = PlanWriter::create(folder, &head)?;
        // After a stop, no file is read any more.
        let find_records =
            |listed: Result<ListedPiece>| add_records(listed?, Some(index).filter(|_| !self.executor.is_stopped()));
        planner.decide_all(
            list.read_pieces(commands.uses_index())?.map(find_records),
            &*follower,
            |listed, decision| {
                if let Decision::Refresh(record) = &decision {
                    journal.append([record]).on_path("write", &folder.join("journal"))?;
                }
                if let Some(record) = decision.record() {
                    tracker.add_piece(&listed, record);
                    stream.add(listed.index, record);
                }
                plan.append(&PlannedPiece { listed, is_reused: decision != Decision::Run })
            },
        )?;
        plan.publish()?;
        let ((writers, notes), growing) = match is_growing {
            true => ((planner.open_writers(), vec![]), Some((planner, plan))),
            false => (planner.finish(commands.uses_index()), None),
        };
        tracker.status.notes = [notes, follower.list_notes()].concat();
        Ok((PlannedStart { edition, memory, writers, tracker, journal, stream }, growing))
    }

    fn describe_start(&self, folder: &RunFolder, earlier: Description, start: Start) -> Result<Description> {
        let here = std::env::current_dir().during("read the working folder")?;
        let working_folder = RawText::from(&*here);
        let has_moved = earlier.start > 0 && earlier.working_folder != working_folder;
        let earlier_folder =
            if has_moved { Some(earlier.working_folder.clone()) } else { earlier.earlier_folder.clone() };
        // The parts of format 1 stay until the memory has them.
        let rest = if folder.join("memory").exists() { Description::default() } else { earlier };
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

fn add_records(listed: ListedPiece, journal: Option<&JournalIndex>) -> Result<(ListedPiece, Vec<Record>)> {
    match journal {
        Some(journal) => journal.add_records(listed),
        None => Ok((listed, vec![])),
    }
}
