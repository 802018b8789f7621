//! The commands that the light binary lacks. They say how to get the full binary.

use clap::{Arg, Command};

/// Commands that only the full binary has.
const MISSING_COMMANDS: [&str; 26] = [
    "up",
    "apply",
    "rotate",
    "get",
    "diff",
    "revert",
    "restart",
    "rerun",
    "approve",
    "promote",
    "history",
    "follow",
    "notify",
    "check",
    "contest",
    "vote",
    "score",
    "cast",
    "scaling",
    "versions",
    "dead-letter",
    "tenant",
    "token",
    "audit-log",
    "system",
    "doctor",
];
/// How to get the full binary.
pub const INSTALL_HINT: &str = "install the full binary; in a clone of Marea, run: cargo install --locked --git \"file://$PWD\" marea";

const EXAMPLES: &str = "\
Examples:
  marea run sums --each photos -- sha256sum {}
  marea result sums                        print the result again
  marea list --local                       list the runs on this computer

Exit codes: 0 success, 1 failed or rejected, 2 wrong usage, 3 timed out, 4 no server or not ready,
            130 ended by Ctrl-C
Variables:  MAREA_SERVER, MAREA_TOKEN, NO_COLOR";

/// Returns true for a command that only the full binary has.
pub fn is_missing(name: &str) -> bool {
    MISSING_COMMANDS.contains(&name)
}

/// Lets the parser accept the missing commands with any arguments, and names them in the help.
pub fn add_missing_commands(parser: Command) -> Command {
    let missing = MISSING_COMMANDS.join(", ");
    parser
        .about("Run one command over many inputs, here or on a cluster")
        .after_help(format!(
            "{EXAMPLES}\n\nThis is the light binary. For {missing}, {INSTALL_HINT}"
        ))
        .subcommands(MISSING_COMMANDS.map(create_placeholder))
}

/// Returns a hidden command that accepts any arguments.
fn create_placeholder(name: &'static str) -> Command {
    let arguments = Arg::new("arguments")
        .num_args(0..)
        .allow_hyphen_values(true)
        .trailing_var_arg(true);
    Command::new(name)
        .hide(true)
        .disable_help_flag(true)
        .about(INSTALL_HINT)
        .arg(arguments.hide(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_light_or_says_how_to_get_the_full_program() {
        let full = crate::cli::build_parser();
        let visible = full
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
            .map(Command::get_name);
        let light: Vec<&str> = visible.filter(|name| !is_missing(name)).collect();
        assert_eq!(
            light,
            [
                "run",
                "result",
                "stop",
                "status",
                "wait",
                "list",
                "delete",
                "logs",
                "explain",
                "clean",
                "queue",
                "usage",
                "login",
                "logout",
                "version",
                "completion"
            ]
        );

        let parser = add_missing_commands(Command::new("marea"));
        let parsed = parser
            .try_get_matches_from(["marea", "up", "--demo", "--help"])
            .expect("accepted");
        assert_eq!(parsed.subcommand_name(), Some("up"));
    }
}
