//! Long tables in pages.

use maud::{Html, html};

#[cfg(test)]
mod tests;

/// Page of a long table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TablePage {
    /// Number, from 0.
    number: usize,
    /// Rows per page.
    size: usize,
    /// Rows of the whole table.
    total: usize,
}

impl TablePage {
    /// Returns the page with this number, or the last one if the table is shorter.
    pub fn new(number: usize, size: usize, total: usize) -> Self {
        Self {
            number: number.min(total.saturating_sub(1) / size),
            size,
            total,
        }
    }

    /// Returns the number of the page, from 0.
    pub fn number(self) -> usize {
        self.number
    }

    /// Returns the rows of the page.
    pub fn select<T>(self, rows: &[T]) -> &[T] {
        let start = (self.number * self.size).min(rows.len());
        &rows[start..(start + self.size).min(rows.len())]
    }

    /// Describes which rows the page has, for example `the first 20 of 25`. `None` if it has all.
    pub fn describe(self) -> Option<String> {
        let start = self.number * self.size;
        let end = (self.number * self.size + self.size).min(self.total);
        let number = |rows: usize| super::format_number(rows as u64);
        let rows = if start == 0 {
            format!("the first {}", number(end))
        } else {
            format!("{} to {}", number(start + 1), number(end))
        };
        (end - start < self.total).then(|| format!("{rows} of {}", number(self.total)))
    }

    /// Renders links to the pages before and after. `rows` names the rows, and `url` returns the address of a page.
    pub fn render_links(self, rows: &str, url: impl Fn(usize) -> String) -> Html {
        let has_next = (self.number + 1) * self.size < self.total;
        html! {
            @if self.number > 0 || has_next {
                nav.actions aria-label="Pages" {
                    @if self.number > 0 { a.button href=(url(self.number - 1)) rel="prev" { "Previous " (rows) } }
                    @if has_next { a.button href=(url(self.number + 1)) rel="next" { "More " (rows) } }
                }
            }
        }
    }
}
