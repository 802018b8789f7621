//! `version`: prints the version.

use cli_base::{CommandResult, ui::Ui};
use serde_json::json;

pub fn run(ui: &mut Ui) -> CommandResult {
    let version = env!("CARGO_PKG_VERSION");
    if !ui.print_json_or_yaml(&json!({ "version": version }))? {
        ui.print_line(format_args!("marea {version}"))?;
    }
    Ok(())
}
