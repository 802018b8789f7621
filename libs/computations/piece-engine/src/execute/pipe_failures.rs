//! Decides what the failure of a program within a pipe means for its piece.

use observer::PipeFailure;
use pieces::{Ending, Masker, RawText, find_last_lines};

use super::Finished;

/// Fails a successful attempt, or gives it a warning.
pub(super) fn apply_pipe_failures(
    failures: &[PipeFailure],
    finished: &mut Finished,
    pipefail: bool,
    masker: &Masker,
) {
    let Finished { record, stderr } = finished;
    let name =
        |failure: &PipeFailure| masker.mask_text(RawText(failure.program.clone()).to_string());

    // `--ok-exit` may allow the code that a shell has made of the signal.
    if let Some((failure, signal)) = failures.iter().find_map(|failure| {
        let signal = failure.signal?;
        (128 + signal != i32::from(record.exit_code)).then_some((failure, signal))
    }) {
        record.ending = Ending::Other(format!(
            "`{}` within a pipe was killed by {}",
            name(failure),
            Ending::Signal(signal)
        ));
    } else if let Some(failure) = failures.iter().find(|failure| failure.signal.is_none()) {
        let mut message = if failure.message.is_empty() {
            stderr.clone()
        } else {
            failure.message.clone()
        };
        masker.mask(&mut message);
        let line = find_last_lines(&message, 1)
            .pop()
            .map(|line| format!(" ({line})"))
            .unwrap_or_default();

        let error = format!(
            "`{}` within a pipe ended with exit code {}",
            name(failure),
            failure.code
        );
        if pipefail {
            record.ending = Ending::Other(error);
        } else {
            record.pipe_error = Some(error + &line);
        }
    }
}
