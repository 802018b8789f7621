//! Rules for formulas that all CSV output of contests shares.

use cli_base::{CommandResult, failure::Failure, report, ui::format_count};
use contests::export::CsvWriter;

/// Refuses `--escape-formulas` for other formats, in which it would have no effect.
pub fn check_escape_option(escapes_formulas: bool, is_csv: bool) -> CommandResult {
    if escapes_formulas && !is_csv {
        Err(Failure::usage("--escape-formulas applies only to CSV"))
    } else {
        Ok(())
    }
}

/// Warns if the output has texts that a spreadsheet may run.
pub fn warn_about_formulas(writer: &CsvWriter, escapes_formulas: bool) {
    if writer.formulas > 0 && !escapes_formulas {
        let texts = format_count(writer.formulas, "text");
        report!(
            "warning: a spreadsheet may run {texts} of this table as a formula; add --escape-formulas to prevent that"
        );
    }
}
