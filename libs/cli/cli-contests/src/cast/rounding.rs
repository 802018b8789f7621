//! Reports the values of a file that fields with `round` change.

use cli_base::{CommandResult, report, text_file::TextFile};
use contests::decimal;
use document::amounts::{format_count, format_phrase};
use serde_json::Value;

use super::{columns::ExpectedColumns, records::Records, unreadable};
use crate::options::FileFormat;

/// Prints a warning per field. Reads the file only if the contest rounds at all.
pub fn report_rounding(
    file: &TextFile,
    format: FileFormat,
    expected: &ExpectedColumns<'_>,
) -> CommandResult {
    let fields = expected
        .definition()
        .map(|definition| definition.fields)
        .unwrap_or_default();
    let mut changes: Vec<_> = fields
        .iter()
        .filter(|field| field.rounds)
        .map(|field| (field, 0_u64, None))
        .collect();
    if changes.is_empty() {
        return Ok(());
    }

    let mut records = Records::open(file, format, expected)?;
    while let Some(record) = records
        .next()
        .map_err(|error| unreadable(file.path(), &error))?
    {
        let Some(Ok(ballot)) = record.ballot else {
            continue;
        };
        for (field, count, example) in &mut changes {
            let text = match ballot.get(&field.name) {
                Some(Value::String(text)) => text.trim().to_owned(),
                Some(Value::Number(number)) => number.to_string(),
                _ => continue,
            };
            if let Some(rounded) =
                decimal::round(&text, field.decimals).filter(|rounded| !rounded.is_exact)
            {
                *count += 1;
                example.get_or_insert_with(|| {
                    format!("{text} counts as {}", field.format_units(rounded.units))
                });
            }
        }
    }

    for (field, count, example) in changes {
        let Some(example) = example else { continue };
        let values = format_phrase(count, "value is", "values are");
        report!(
            "warning: {values} rounded to {} in `{}`: {example}",
            format_count(field.decimals, "decimal"),
            field.name
        );
    }
    Ok(())
}
