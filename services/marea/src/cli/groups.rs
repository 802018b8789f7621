//! The groups in which `marea --help` lists the commands. clap has only one heading for all of them.

use std::fmt::Write as _;

use clap::Command;

/// Headings, and their commands with the most used one first.
const GROUPS: [(&str, &str); 7] = [
    ("Common commands", "up status list logs wait delete doctor"),
    (
        "Tasks",
        "apply diff check history revert get approve promote restart rerun rotate follow notify versions",
    ),
    ("Contests", "contest vote score cast"),
    ("Computations", "run result stop explain clean queue"),
    ("Scaling", "system scaling"),
    (
        "Access and administration",
        "login logout usage token tenant audit-log dead-letter",
    ),
    ("Other commands", "version completion"),
];

/// Lets the help list the visible commands in groups.
pub fn group_commands(parser: Command) -> Command {
    let style = *parser.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();

    for (heading, names) in GROUPS {
        let commands = names
            .split(' ')
            .filter_map(|name| parser.find_subcommand(name));
        let visible: Vec<_> = commands.filter(|command| !command.is_hide_set()).collect();
        if !visible.is_empty() {
            let _ = write!(
                template,
                "{style}{heading}:{style:#}\n{}\n",
                format_commands(&visible)
            );
        }
    }

    let _ = write!(
        template,
        "{style}Options:{style:#}\n{{options}}{{after-help}}"
    );
    parser.help_template(template)
}

/// Lets clap align and wrap the commands of one group.
fn format_commands(commands: &[&Command]) -> String {
    let mut group = Command::new("group")
        .max_term_width(super::MAX_HELP_WIDTH)
        .disable_help_subcommand(true);
    for command in commands {
        let about = command.get_about().cloned().unwrap_or_default();
        group = group.subcommand(Command::new(command.get_name().to_owned()).about(about));
    }

    group
        .help_template("{subcommands}")
        .render_help()
        .ansi()
        .to_string()
}

#[cfg(test)]
mod tests {
    use crate::cli::build_parser;

    #[test]
    fn the_help_lists_every_command_once_under_a_heading() {
        let mut parser = build_parser();
        let help = parser.render_help().to_string();

        for command in build_parser()
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
        {
            let entry = format!("\n  {} ", command.get_name());
            assert_eq!(help.matches(&entry).count(), 1, "{entry} in:\n{help}");
        }
        assert!(help.contains("\n\nComputations:\n  run "), "{help}");
    }
}
