//! The manual's page of the command line, and the names that users rely on.

use std::{collections::BTreeSet, fmt::Write as _, fs};

use clap::{Arg, Command, builder::StyledStr};
use cli_base::options::DEFAULT_SERVER;
use testkit::{
    check_released_names,
    manual::{cell, check_page},
};

/// Returns all commands, with `--help`, `--version` and global options as they are parsed.
fn build_commands() -> Command {
    let mut command = crate::cli::build_parser();
    command.build();
    command
}

fn visible_subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|sub| sub.get_name() != "help" && !sub.is_hide_set())
}

#[test]
fn every_option_keeps_working() {
    let mut names = BTreeSet::new();
    collect_names(&build_commands(), "", &mut names);
    check_released_names("command-line", &names);
}

fn collect_names(command: &Command, path: &str, names: &mut BTreeSet<String>) {
    let shown = if path.is_empty() { "-" } else { path };
    for arg in command.get_arguments().filter(|arg| !arg.is_positional()) {
        let long = arg
            .get_long_and_visible_aliases()
            .unwrap_or_default()
            .join(" --");
        let short = arg
            .get_short()
            .map(|short| format!("-{short}"))
            .unwrap_or_default();
        let value = if arg.get_action().takes_values() {
            "value"
        } else {
            "flag"
        };
        names.insert(format!("{shown} --{long} {short} {value}"));
    }

    for sub in command
        .get_subcommands()
        .filter(|sub| sub.get_name() != "help")
    {
        let path = format!("{path} {}", sub.get_name()).trim_start().to_owned();
        names.insert(path.clone());
        collect_names(sub, &path, names);
    }
}

#[test]
fn the_manual_lists_every_command() {
    let command = build_commands();
    let mut page =
        "# Command line\n\nGenerated from the code by a test of `services/marea` (`BLESS=1`); do not edit.\n\n\
         `marea help COMMAND` prints the same in a terminal.\n\n## `marea`\n\n"
            .to_owned();

    let _ = writeln!(
        page,
        "{}",
        command
            .get_about()
            .map(StyledStr::to_string)
            .unwrap_or_default()
    );
    write_notes(&command, &mut page);

    let (global, _) = option_tables(&command);
    let _ = write!(page, "\nEvery command takes these options:\n\n{global}");
    write_commands(&command, "marea", &mut page);
    write_services(&mut page);

    check_page("docs/reference/command-line.md", &page);
}

fn write_commands(command: &Command, path: &str, page: &mut String) {
    for sub in visible_subcommands(command) {
        let path = format!("{path} {}", sub.get_name());
        let about = sub
            .get_long_about()
            .or(sub.get_about())
            .map(StyledStr::to_string)
            .unwrap_or_default();
        let usage = sub.clone().render_usage().to_string();
        let usage = usage.trim_start_matches("Usage: ");
        let _ = write!(page, "\n## `{path}`\n\n{about}\n\n```text\n{usage}\n```\n");
        let (_, own) = option_tables(sub);
        if !own.is_empty() {
            let _ = write!(page, "\n{own}");
        }
        write_notes(sub, page);
        write_commands(sub, &path, page);
    }
}

/// Writes the end of a command's help: examples, exit codes, variables, and settings without a flag.
fn write_notes(command: &Command, page: &mut String) {
    if let Some(notes) = command.get_after_long_help().or(command.get_after_help()) {
        let _ = write!(page, "\n```text\n{}\n```\n", notes.to_string().trim_end());
    }
}

/// Writes what the programs of all services have in common. The page of settings lists their options.
fn write_services(page: &mut String) {
    let folders = fs::read_dir(testkit::workspace().join("services")).expect("services");
    let programs = folders
        .map(|folder| folder.expect("services"))
        .filter(|folder| folder.path().join("src/main.rs").exists());
    let names = programs.map(|folder| folder.file_name().to_string_lossy().into_owned());
    let names: BTreeSet<String> = names
        .filter(|name| name != "marea" && name != "runner")
        .map(|name| format!("`{name}`"))
        .collect();
    let names = names.into_iter().collect::<Vec<_>>().join(", ");
    let notes = bootstrap::HELP_NOTES;
    let _ = write!(
        page,
        "\n## Programs of the services\n\n{names}: each is a program whose options are its [settings](settings.md). \
         `--help` lists them and ends with:\n\n```text\n{notes}\n```\n"
    );
}

/// Returns two tables: the options that every command takes, and the command's own.
fn option_tables(command: &Command) -> (String, String) {
    let visible = command.get_arguments().filter(|arg| !arg.is_hide_set());
    let (global, own): (Vec<_>, Vec<_>) = visible.partition(|arg| {
        arg.is_global_set() || ["help", "version"].contains(&arg.get_id().as_str())
    });
    (option_table(&global), option_table(&own))
}

fn option_table(args: &[&Arg]) -> String {
    let rows: String = args
        .iter()
        .map(|arg| format!("| `{}` | {} |\n", option_name(arg), explain_option(arg)))
        .collect();
    if rows.is_empty() {
        rows
    } else {
        format!("| Option | Meaning |\n|---|---|\n{rows}")
    }
}

fn option_name(arg: &Arg) -> String {
    let values = arg
        .get_value_names()
        .unwrap_or_default()
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>();
    // A bar would end the cell, even in code.
    let value = if arg.get_action().takes_values() {
        values.join(" ").replace('|', "\\|")
    } else {
        String::new()
    };

    let Some(long) = arg.get_long() else {
        return value;
    };
    let short = arg
        .get_short()
        .map(|short| format!("-{short}, "))
        .unwrap_or_default();
    format!("{short}--{long} {value}").trim_end().to_owned()
}

fn explain_option(arg: &Arg) -> String {
    let mut text = cell(&arg.get_help().map(StyledStr::to_string).unwrap_or_default());
    if !arg.get_action().takes_values() {
        return text;
    }

    let values = if arg.is_hide_possible_values_set() {
        vec![]
    } else {
        arg.get_possible_values()
    };
    let values = values
        .iter()
        .filter(|value| !value.is_hide_set())
        .map(|value| {
            let help = value
                .get_help()
                .map(|help| format!(" ({})", cell(&help.to_string())))
                .unwrap_or_default();
            format!("`{}`{help}", value.get_name())
        });
    let values = values.collect::<Vec<_>>().join(", ");

    if !values.is_empty() {
        let _ = write!(text, "<br>Values: {values}");
    }
    if let Some(default) = default_value(arg) {
        let _ = write!(text, "<br>Default: `{default}`");
    }
    if let Some(variable) = arg.get_env() {
        let _ = write!(text, "<br>Variable: `{}`", variable.display());
    }
    text
}

fn default_value(arg: &Arg) -> Option<String> {
    // The parser takes this default from the variable MAREA_SERVER if it is set.
    if arg.get_id() == "server" {
        return Some(DEFAULT_SERVER.to_owned());
    }
    let defaults = arg
        .get_default_values()
        .iter()
        .filter_map(|value| value.to_str())
        .collect::<Vec<_>>()
        .join(",");
    (!defaults.is_empty() && !arg.is_hide_default_value_set()).then_some(defaults)
}
