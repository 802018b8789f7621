//! Quotes texts in the commands that messages suggest.

use std::path::Path;

/// Quotes a text for a shell.
pub fn quote_text(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Quotes a path for a shell, if it has characters that need this.
pub fn quote_path(path: &Path) -> String {
    let path = path.display().to_string();
    if path
        .chars()
        .all(|c| c.is_alphanumeric() || "/._-+:,@%".contains(c))
    {
        path
    } else {
        quote_text(&path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_quoted_texts_and_paths_unchanged() {
        assert_eq!(quote_text("Rock 'n' Roll"), r"'Rock '\''n'\'' Roll'");
        assert_eq!(quote_path(Path::new("/tmp/day-1.csv")), "/tmp/day-1.csv");
        assert_eq!(quote_path(Path::new("votes (1).csv")), "'votes (1).csv'");
    }
}
