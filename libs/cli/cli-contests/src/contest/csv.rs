//! Rules for formulas that all CSV output of contests shares.

use cli_base::failure::Failure;

use crate::options::FormulaOptions;

/// Returns true if texts that look like formulas are escaped. Refuses the option for other formats than CSV, in which it
/// would have no effect.
pub fn choose_escaping(options: FormulaOptions, is_csv: bool) -> Result<bool, Failure> {
    if options.escape_formulas.is_some() && !is_csv {
        return Err(Failure::usage("--escape-formulas applies only to CSV"));
    }
    Ok(options.escape_formulas.unwrap_or(true))
}
