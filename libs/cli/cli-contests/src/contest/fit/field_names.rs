//! Names the fields of a new contest after the headings of a file.

use contests::{definition::COMMON_FIELDS, spelling::fold_accents};
use document::csv::normalize_name;

use super::survey::FileSurvey;

/// Longest name of a field that is made from a heading. Leaves room for a number, and for `average_` in a tally's name.
const MAX_NAME_LENGTH: usize = 29;

/// Returns a name for each column, made of its heading's letters and digits. No name is the heading of another column,
/// because names come before titles when a file is read.
pub fn name_fields(survey: &FileSurvey) -> Vec<String> {
    let headings: Vec<String> = survey
        .list_headings()
        .into_iter()
        .map(normalize_name)
        .collect();
    let mut names: Vec<String> = Vec::new();
    for (column, heading) in survey.columns.iter().zip(&headings) {
        let letters: String = fold_accents(&column.heading).collect();
        let words: Vec<&str> = letters
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();
        let mut name = words.join("_");
        if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
            name.insert_str(0, "field_");
        }
        name.truncate(MAX_NAME_LENGTH);
        let name = name.trim_end_matches('_');

        let numbered = (2..).map(|number| format!("{name}_{number}"));
        let free = [name.to_owned()].into_iter().chain(numbered).find(|name| {
            !COMMON_FIELDS.contains(&name.as_str())
                && !names.contains(name)
                && (name == heading || !headings.contains(name))
        });
        names.push(free.expect("there are more numbers than fields"));
    }
    names
}
