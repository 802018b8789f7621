//! Finds the addresses in the values schemas of a chart. Helm reads them while it renders, even files of this computer.

use std::{
    fs,
    io::{self, Read},
    path::Path,
};

use serde_json::Value;

use super::dependencies::list_subcharts;
use crate::chart_files::{decompress, is_archive, open_archive};

/// File with the schema of a chart's values.
pub const FILE_NAME: &str = "values.schema.json";
/// Keywords whose value names another schema.
const KEYWORDS: [&str; 4] = ["$ref", "$dynamicRef", "$recursiveRef", "$schema"];
/// Beginnings of the addresses of the schemas that are built into Helm.
const BUILT_IN: [&str; 2] = ["http://json-schema.org/", "https://json-schema.org/"];
/// Maximum number of archives within each other.
const MAX_DEPTH: usize = 10;

/// Returns the addresses of an archive, or of a folder and the archives in it.
///
/// # Errors
/// If an archive or a schema is not valid.
pub fn list_addresses(chart: &Path) -> io::Result<Vec<String>> {
    let mut found = vec![];
    if chart.is_file() {
        add_archive(&mut open_archive(chart)?, 1, &mut found)?;
        return Ok(found);
    }

    let schema = chart.join(FILE_NAME);
    if schema.is_file() {
        add_file(fs::File::open(schema)?, &mut found)?;
    }
    for archive in list_subcharts(chart).iter().filter(|path| path.is_file()) {
        add_archive(&mut open_archive(archive)?, 1, &mut found)?;
    }
    Ok(found)
}

fn add_archive(content: &mut dyn Read, depth: usize, found: &mut Vec<String>) -> io::Result<()> {
    if depth > MAX_DEPTH {
        return Err(io::Error::other(format!(
            "more than {MAX_DEPTH} archives are within each other"
        )));
    }

    for entry in tar::Archive::new(content).entries()? {
        let entry = entry?;
        let path = entry.path()?.into_owned();
        // Helm also takes a backslash for a separator.
        if path.to_string_lossy().ends_with(FILE_NAME) {
            add_file(entry, found)?;
        } else if is_archive(&path) {
            add_archive(&mut decompress(entry), depth + 1, found)?;
        }
    }
    Ok(())
}

fn add_file(file: impl Read, found: &mut Vec<String>) -> io::Result<()> {
    let text = io::read_to_string(file)?;
    let schema = serde_json::from_str(document::encoding::strip_byte_order_mark(&text))?;
    add_schema(&schema, found);
    Ok(())
}

fn add_schema(schema: &Value, found: &mut Vec<String>) {
    for text in KEYWORDS
        .iter()
        .filter_map(|keyword| schema[keyword].as_str())
    {
        let address = text.split('#').next().unwrap_or_default();
        if !address.is_empty() && !BUILT_IN.iter().any(|start| address.starts_with(start)) {
            found.push(address.to_owned());
        }
    }

    match schema {
        Value::Array(items) => items.iter().for_each(|item| add_schema(item, found)),
        Value::Object(fields) => fields.values().for_each(|field| add_schema(field, found)),
        _ => {}
    }
}
