//! Asks the organizer before a step that cannot be undone.

use std::io::{self, IsTerminal};

/// Asks a question in the terminal. `None` if nobody is there to answer.
pub(super) fn confirm(question: &str) -> Option<bool> {
    if !(io::stdin().is_terminal() && io::stderr().is_terminal()) {
        return None;
    }
    eprint!("{question} [y/N] ");
    let answer = io::stdin().lines().next()?.ok()?;
    Some(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}
