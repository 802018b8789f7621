use pieces::{Ending, Fingerprint, ListedPiece, PieceId, Record, Reuse, SeenPath, Signature};

use super::{Basis, Decision, FileView, History, Planner};

/// A run of two pieces that both read the file `settings`.
#[derive(Default)]
struct Run {
    history: History,
    /// The newest first.
    records: Vec<Record>,
    settings: u64,
    starts: u64,
}

impl FileView for Run {
    fn read_named(&self, _: &ListedPiece, _: &[SeenPath]) -> Vec<SeenPath> {
        let state = Some(Fingerprint {
            content: self.settings,
            ..Fingerprint::default()
        });
        vec![SeenPath {
            path: "settings".into(),
            is_shared: true,
            state,
            ..SeenPath::default()
        }]
    }

    fn stamp_format1(&self, _: &ListedPiece) -> u64 {
        0
    }
}

impl Run {
    /// Starts a command of which this many pieces succeed. Returns the number of reused pieces, and the notes.
    fn start(&mut self, command: &str, reuse: Reuse, successes: u8) -> (u8, String) {
        self.starts += 1;
        let mut basis = Basis::default();
        basis.signature.add(Signature::COMMAND, &command);
        let with_results = self
            .records
            .iter()
            .filter(|record| record.is_success())
            .map(|record| record.edition)
            .collect();
        let mut planner = Planner::new(
            self.history.clone(),
            &with_results,
            &basis,
            reuse,
            self.starts,
        );
        let edition = planner.edition();
        let mut reused = 0;
        let mut is_complete = true;
        for piece in 0..2 {
            let listed = ListedPiece {
                id: PieceId([piece + 1; 16]),
                ..ListedPiece::default()
            };
            let earlier = self
                .records
                .iter()
                .filter(|record| record.id == listed.id)
                .cloned()
                .collect();
            let record = match planner
                .add_piece(listed.clone(), earlier, self)
                .expect("decided")
                .remove(0)
                .1
            {
                Decision::Reuse(record) | Decision::Refresh(record) => record,
                Decision::Run => {
                    let ending = if piece < successes {
                        Ending::Success
                    } else {
                        Ending::Exit(1)
                    };
                    Record {
                        id: listed.id,
                        edition,
                        start: self.starts,
                        ending,
                        seen: self.read_named(&listed, &[]),
                        ..Record::default()
                    }
                }
            };
            reused += u8::from(record.start != self.starts);
            is_complete &= record.is_success();
            self.records.insert(0, record);
        }
        self.history = planner.history().clone();
        if is_complete {
            self.history.complete(edition, self.starts);
        }
        self.records
            .retain(|record| self.history.keeps(record.edition));
        (reused, planner.finish(false).1.join("; "))
    }

    fn complete(&mut self, command: &str) -> u8 {
        self.start(command, Reuse::Unchanged, 2).0
    }
}

#[test]
fn the_last_complete_result_of_another_command_stays_until_one_more_has_completed() {
    let mut run = Run::default();
    assert_eq!(
        ["a", "b", "a", "b"].map(|command| run.complete(command)),
        [0, 0, 2, 2]
    );
    for typo in 0..30 {
        run.start(&format!("typo {typo}"), Reuse::Unchanged, typo % 2);
    }
    assert_eq!(
        ["a", "b", "c", "b", "a"].map(|command| run.complete(command)),
        [2, 2, 0, 2, 0]
    );
}

#[test]
fn unfinished_work_survives_a_complete_trial_of_another_command() {
    let mut run = Run::default();
    run.start("long", Reuse::Unchanged, 1);
    run.complete("trial");
    assert_eq!(run.complete("long"), 1);
}

#[test]
fn a_failed_repetition_keeps_the_result_for_the_earlier_file() {
    let mut run = Run::default();
    run.complete("a");
    run.settings = 1;
    assert_eq!(
        run.start("a", Reuse::Unchanged, 0),
        (
            0,
            "2 pieces run again, because settings has changed".to_owned()
        )
    );
    run.settings = 0;
    assert_eq!(run.start("a", Reuse::Unchanged, 2), (2, String::new()));
}

#[test]
fn an_unfinished_start_with_again_is_continued_and_never_completed_with_old_results() {
    let mut run = Run::default();
    run.complete("a");
    assert_eq!(
        run.start("a", Reuse::Nothing, 1),
        (0, "everything runs again, because of --again".to_owned())
    );
    assert_eq!(
        run.start("a", Reuse::Unchanged, 2),
        (
            1,
            "1 piece runs again, because the last attempt failed".to_owned()
        )
    );
}

#[test]
fn results_can_be_kept_despite_a_change_even_after_a_start_with_it() {
    let mut run = Run::default();
    run.complete("a");
    run.start("a # comment", Reuse::Unchanged, 1);
    run.settings = 1;
    let (reused, notes) = run.start("a # comment", Reuse::DespiteChanges, 2);
    assert_eq!(reused, 2);
    assert!(
        notes.contains("although the command has changed")
            && notes.contains("although settings has changed"),
        "{notes}"
    );
    assert_eq!(
        run.start("a # comment", Reuse::Unchanged, 2),
        (2, String::new())
    );
}
