//! Codes as CSV.

use std::fmt::Write as _;

use ::document::csv::csv_line;

use crate::code_path;

/// Returns a table with the number, the code, and the address that fills it in. `heading` names the last column, which
/// the web page calls `url` and the command line `address`.
pub fn format_codes(
    heading: &str,
    base_url: &str,
    contest: &str,
    first_number: u32,
    codes: &[String],
) -> String {
    let mut table = format!("number,code,{heading}\n");
    for (number, code) in (first_number..).zip(codes) {
        let url = format!("{base_url}{}", code_path(contest, code));
        writeln!(
            table,
            "{number},{}",
            csv_line([code.as_str(), url.as_str()])
        )
        .expect("a String takes any text");
    }
    table
}
