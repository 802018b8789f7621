//! Finds the command that somebody meant who typed one that does not exist. The parser knows only similar spellings.

use clap::Command;

/// Words of other tools, and the command that does the same in Marea.
const SYNONYMS: [(&[&str], &str); 11] = [
    (&["rollback", "roll-back", "undo", "abort"], "revert"),
    (
        &["standings", "ranking", "leaderboard"],
        "contest standings",
    ),
    (&["deploy", "install", "sync"], "apply"),
    (&["rm", "remove", "uninstall", "destroy"], "delete"),
    (&["ls", "ps"], "list"),
    (&["runs"], "list --local"),
    (&["describe", "inspect"], "status"),
    (&["log"], "logs"),
    (&["serve", "server", "start"], "up"),
    (&["cancel", "kill"], "stop"),
    (&["validate", "lint"], "check"),
];

/// Returns the commands that a word may stand for: its synonym, or else the subcommands of that name.
pub fn find_meant_commands(parser: &Command, word: &str) -> Vec<String> {
    if let Some((_, command)) = SYNONYMS.iter().find(|(words, _)| words.contains(&word)) {
        return vec![(*command).to_owned()];
    }

    let parents = parser
        .get_subcommands()
        .filter(|parent| parent.find_subcommand(word).is_some());
    parents
        .map(|parent| format!("{} {word}", parent.get_name()))
        .collect()
}
