//! `logs --piece P --follow`: prints what a piece prints, until it ends.

use std::{
    io::{self, IsTerminal as _, Write},
    time::Duration,
};

use cli_base::{CommandResult, failure::Failure, report, ui::Ui};
use client::RunOutput;
use pieces::{Phase, PieceTail, StreamTail, format::format_bytes, results};

use super::{Run, TerminalText};

/// Pause between two looks at the piece.
const POLL_INTERVAL: Duration = Duration::from_millis(400);

impl Run {
    async fn read_phase(&self) -> Result<Phase, Failure> {
        Ok(match self {
            Self::Local(folder) => folder.read_status()?.phase,
            Self::Remote(client, id) => client
                .get_progress(id)
                .await?
                .map_or(Phase::Failed, |status| status.phase),
        })
    }

    async fn read_tail(&self, piece: &str) -> Result<PieceTail, Failure> {
        match self {
            Self::Remote(client, id) => client
                .get_piece_tail(id, piece)
                .await
                .map_err(|error| Failure::from(error).without_list_hint()),
            Self::Local(folder) => {
                // Saves reading the journal.
                let index = piece.strip_prefix('#').and_then(|index| index.parse().ok());
                let is_running = !folder.read_status()?.phase.has_ended();
                let live = folder
                    .read_tails()
                    .into_iter()
                    .find(|tail| is_running && index.is_some_and(|index| tail.covers(index)));

                let Some(live) = live else {
                    let data = folder.open_data()?;
                    return Ok(results::read_tail(
                        &data,
                        &results::find_piece(&data, piece)?,
                    )?);
                };
                Ok(live)
            }
        }
    }

    /// Prints both outputs of a piece as they grow. For a piece that has ended, prints its log.
    pub async fn follow_piece(&self, piece: &str, ui: &mut Ui) -> CommandResult {
        let mut phase = self.read_phase().await?;
        while phase == Phase::Starting {
            tokio::time::sleep(POLL_INTERVAL).await;
            phase = self.read_phase().await?;
        }

        let tail = self.read_tail(piece).await?;
        if phase.has_ended() || tail.ending.is_some() {
            return self.print(RunOutput::Log(Some(piece)), ui).await;
        }

        if tail.attempt == 0 {
            report!("waiting for piece #{} to begin", tail.index);
        }
        // The first piece of a batch may have ended when a later half still runs.
        let piece = if tail.pieces > 1 {
            piece.to_owned()
        } else {
            format!("#{}", tail.index)
        };

        if io::stdout().is_terminal() {
            self.print_changes(
                &piece,
                tail,
                &mut TerminalText::new(ui.writer(), usize::MAX),
            )
            .await
        } else {
            self.print_changes(&piece, tail, ui.writer()).await
        }
    }

    async fn print_changes(
        &self,
        piece: &str,
        mut tail: PieceTail,
        output: &mut dyn Write,
    ) -> CommandResult {
        let mut attempt = None;
        let mut printed = [0; 2];
        let mut is_last = false;

        loop {
            let current = (tail.index, tail.pieces, tail.attempt);
            if tail.attempt > 0 && attempt.replace(current).is_some_and(|last| last != current) {
                report!("--- next attempt");
                printed = [0; 2];
            }

            print_new_part(&tail.stderr, &mut printed[0], output)?;
            print_new_part(&tail.stdout, &mut printed[1], output)?;

            if tail.ending.is_some() || is_last {
                report!(
                    "{}",
                    tail.ending
                        .as_deref()
                        .unwrap_or("the run has ended before this piece")
                );
                return Ok(());
            }

            tokio::time::sleep(POLL_INTERVAL).await;
            // In this order, because the records are complete when the run has ended.
            is_last = self.read_phase().await?.has_ended();
            tail = self.read_tail(piece).await?;
        }
    }
}

fn print_new_part(tail: &StreamTail, printed: &mut u64, output: &mut dyn Write) -> io::Result<()> {
    if tail.offset > *printed {
        report!("[{} left out]", format_bytes(tail.offset - *printed));
        *printed = tail.offset;
    }
    let new = tail
        .text
        .0
        .get((*printed - tail.offset) as usize..)
        .unwrap_or_default();
    *printed += new.len() as u64;
    output.write_all(new).and_then(|()| output.flush())
}
