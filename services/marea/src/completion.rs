//! `completion`: prints a completion script. In bash, zsh and fish, it asks the server for the names of tasks.

use clap::{Arg, Command};
use clap_complete::{Shell, generate};
use cli_base::{CommandResult, ui::Ui};

use crate::cli::build_parser;

/// Lists the names of tasks that are not deleted.
const LIST_TASKS: &str = "list --limit 0 --hide-deleted -o name 2>/dev/null";

/// Completes the first argument of the commands `COMMANDS`, and every argument of `delete`.
const BASH_FUNCTION: &str = r#"
_marea_with_tasks() {
    _marea "$@"
    case "${COMP_WORDS[1]}" in
        delete) ;;
        COMMANDS) [[ ${COMP_CWORD} -eq 2 ]] || return ;;
        *) return ;;
    esac
    [[ "$2" == -* || "$3" == -* ]] && return
    COMPREPLY=( $(compgen -W "$("$1" LIST_TASKS)" -- "$2") )
}
complete -F _marea_with_tasks -o bashdefault -o default marea
"#;

const ZSH_FUNCTION: &str = r#"
_marea_tasks() {
    local -a tasks=(${(f)"$(marea LIST_TASKS)"})
    compadd -a tasks
}
"#;

/// Line of the script for zsh after which functions may be defined.
const ZSH_START: &str = "autoload -U is-at-least\n";

pub fn run(shell: Shell, ui: &mut Ui) -> CommandResult {
    let mut parser = build_parser();
    let mut script = Vec::new();
    // Complete `marea`, whichever path it was called by.
    generate(shell, &mut parser, "marea", &mut script);
    let script = String::from_utf8_lossy(&script);

    let commands: Vec<&str> = parser
        .get_subcommands()
        .filter(|sub| takes_task(sub))
        .map(Command::get_name)
        .collect();
    let script = match shell {
        Shell::Bash => format!(
            "{script}{}",
            BASH_FUNCTION.replace("COMMANDS", &commands.join("|"))
        ),
        Shell::Fish => format!(
            "{script}{}",
            commands
                .iter()
                .map(|name| complete_in_fish(name))
                .collect::<String>()
        ),
        Shell::Zsh => complete_in_zsh(&script),
        _ => script.into_owned(),
    };

    Ok(ui.print_text(&script.replace("LIST_TASKS", LIST_TASKS))?)
}

fn takes_task(command: &Command) -> bool {
    command
        .get_positionals()
        .map(Arg::get_id)
        .any(|id| id == "task" || id == "tasks")
}

fn complete_in_fish(command: &str) -> String {
    format!(
        "complete -c marea -n \"__fish_marea_using_subcommand {command}\" -f -a \"(marea LIST_TASKS)\"\n"
    )
}

/// Replaces the default completion of arguments that name a task.
fn complete_in_zsh(script: &str) -> String {
    let lines = script
        .lines()
        .map(|line| match line.strip_suffix(":_default' \\") {
            Some(argument) if names_task(argument) => format!("{argument}:_marea_tasks' \\\n"),
            _ => format!("{line}\n"),
        });
    lines
        .collect::<String>()
        .replacen(ZSH_START, &format!("{ZSH_START}{ZSH_FUNCTION}"), 1)
}

/// Returns whether an argument in zsh's completion script takes the names of tasks.
fn names_task(argument: &str) -> bool {
    let (name, _) = argument
        .trim_start_matches(['\'', '*', ':'])
        .split_once(' ')
        .unwrap_or_default();
    name == "task" || name == "tasks"
}
