//! `--grid`: every combination of some lists of values.

use std::{collections::HashSet, str::FromStr};

use document::csv::normalize_name;

use crate::{
    Error, MAX_PIECES, Piece, PieceKind, PieceList, RawText, Result, format::format_number,
};

/// Maximum number of names.
const MAX_AXES: usize = 100;
/// Maximum number of digits of a number in a range, so that each fits into 64 bits with the decimals of the others.
const MAX_DIGITS: usize = 9;

/// One `--grid NAME=VALUES`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GridAxis {
    name: String,
    items: Vec<GridItem>,
}

/// Text between two commas. A range is expanded only when the size of the whole grid is known to be allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
enum GridItem {
    Value(String),
    /// Numbers in units of their last decimal.
    Range {
        first: i64,
        step: i64,
        count: u64,
        decimals: usize,
        /// Minimum number of digits: `01..12` pads with zeros.
        digits: usize,
    },
}

/// Returns the digits before and after the point, if the text is a decimal number.
fn split_number(text: &str) -> Option<(&str, &str)> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = whole.strip_prefix('-').unwrap_or(whole);
    let is_number = !digits.is_empty()
        && digits
            .chars()
            .chain(fraction.chars())
            .all(|c| c.is_ascii_digit());
    is_number.then_some((whole, fraction))
}

impl GridItem {
    /// Reads `1..4` or `0..1..0.25`. Any other text is a value.
    fn parse(text: String) -> Result<Self, String> {
        let numbers: Option<Vec<_>> = text.split("..").map(split_number).collect();
        let Some(numbers) = numbers.filter(|numbers| matches!(numbers.len(), 2 | 3)) else {
            if text.contains("..") && text.split("..").all(is_finite_number) {
                return Err(format!(
                    "`{text}` is no range; expected plain numbers such as 1..4 or 0..1..0.25, or a list"
                ));
            }
            return Ok(Self::Value(text));
        };

        let decimals = numbers
            .iter()
            .map(|(_, fraction)| fraction.len())
            .max()
            .unwrap_or_default();
        if decimals > MAX_DIGITS
            || numbers
                .iter()
                .any(|(whole, _)| whole.trim_start_matches('-').len() > MAX_DIGITS)
        {
            return Err(format!(
                "`{text}`: expected at most {MAX_DIGITS} digits before and after the point"
            ));
        }

        let scaled: Vec<i64> = numbers
            .iter()
            .map(|(whole, fraction)| {
                format!("{whole}{fraction:0<decimals$}")
                    .parse()
                    .unwrap_or(0)
            })
            .collect();
        let (first, last, step): (i64, i64, i64) = match &scaled[..] {
            [first, last] if decimals == 0 => (*first, *last, 1),
            [first, last, step] if *step > 0 => (*first, *last, *step),
            _ => {
                return Err(format!(
                    "`{text}` needs a step above 0 as its third number, as in 0..1..0.25"
                ));
            }
        };

        if first > last {
            return Err(format!("`{text}`: expected the lower number first"));
        }

        let digits = if numbers[0].0.starts_with('0') && decimals == 0 {
            numbers[0].0.len()
        } else {
            1
        };
        Ok(Self::Range {
            first,
            step,
            count: last.abs_diff(first) / step.unsigned_abs() + 1,
            decimals,
            digits,
        })
    }

    fn count(&self) -> u64 {
        if let Self::Range { count, .. } = self {
            *count
        } else {
            1
        }
    }

    fn select(&self, position: u64) -> String {
        match *self {
            Self::Value(ref text) => text.clone(),
            Self::Range {
                first,
                step,
                decimals: 0,
                digits,
                ..
            } => {
                format!("{:0digits$}", first + step * position as i64)
            }
            Self::Range {
                first,
                step,
                decimals,
                ..
            } => {
                let number = first + step * position as i64;
                let unit = 10u64.pow(decimals as u32);
                let sign = if number < 0 { "-" } else { "" };
                let text = format!(
                    "{sign}{}.{:0decimals$}",
                    number.unsigned_abs() / unit,
                    number.unsigned_abs() % unit
                );

                // Without trailing zeros, a finer step keeps the results of the coarser one.
                text.trim_end_matches('0').trim_end_matches('.').to_owned()
            }
        }
    }
}

fn is_finite_number(part: &str) -> bool {
    part.trim_start_matches('.')
        .parse::<f64>()
        .is_ok_and(f64::is_finite)
}

impl FromStr for GridAxis {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, values) = text
            .split_once('=')
            .ok_or("expected NAME=VALUES, such as rate=0.1,0.01 or depth=1..4")?;
        let is_name = name.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && name
                .chars()
                .all(|c| c.is_alphanumeric() || "_-".contains(c));
        if !is_name || ["out", "index"].contains(&normalize_name(name).as_str()) {
            return Err(
                "expected a name of letters, digits, `_` and `-` before `=`, other than out and index".to_owned()
            );
        }

        let mut items = vec![];
        let mut item = String::new();
        let mut is_escaped = false;
        let mut characters = values.chars().peekable();
        // Number of further characters of a list such as `[64,32]`, whose commas end no value.
        let mut enclosed = 0usize;

        loop {
            enclosed = if item.trim().is_empty() {
                measure_list(characters.clone())
            } else {
                enclosed.saturating_sub(1)
            };

            match characters.next() {
                Some('\\') if characters.peek().is_some_and(|next| ",.\\".contains(*next)) => {
                    is_escaped = true;
                    enclosed = enclosed.saturating_sub(1);
                    item.extend(characters.next());
                }
                Some(character) if character != ',' || enclosed > 0 => item.push(character),
                end => {
                    let value = std::mem::take(&mut item).trim().to_owned();
                    if value.is_empty() {
                        return Err(format!(
                            "a value of {name} is empty; for a comma within a value, write \\,"
                        ));
                    }

                    items.push(if std::mem::take(&mut is_escaped) {
                        GridItem::Value(value)
                    } else {
                        GridItem::parse(value)?
                    });
                    if end.is_none() {
                        return Ok(Self {
                            name: name.to_owned(),
                            items,
                        });
                    }
                }
            }
        }
    }
}

/// Returns the number of characters of the list in brackets with which a text begins; 0 unless it is a whole value.
fn measure_list(mut characters: impl Iterator<Item = char>) -> usize {
    let mut open = vec![];
    let mut length = 0;
    while let Some(character) = characters.next() {
        length += 1;
        match character {
            '[' => open.push(']'),
            '(' => open.push(')'),
            '{' => open.push('}'),
            ']' | ')' | '}' if open.pop() != Some(character) => return 0,
            _ if open.is_empty() && length == 1 => return 0,
            _ if open.is_empty() => {
                return if matches!(characters.find(|next| *next != ' '), None | Some(',')) {
                    length
                } else {
                    0
                };
            }
            _ => {}
        }
    }
    0
}

impl GridAxis {
    fn count(&self) -> u64 {
        self.items
            .iter()
            .fold(0, |sum, item| item.count().saturating_add(sum))
    }

    fn select(&self, mut position: u64) -> RawText {
        for item in &self.items {
            match position.checked_sub(item.count()) {
                Some(rest) => position = rest,
                None => return RawText(item.select(position).into_bytes()),
            }
        }
        RawText::default()
    }
}

/// All `--grid` options of a run. The first changes slowest.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Grid(pub Vec<GridAxis>);

impl Grid {
    /// Returns the names of its columns.
    pub fn list_names(&self) -> Vec<String> {
        self.0.iter().map(|axis| axis.name.clone()).collect()
    }

    fn count(&self) -> u64 {
        self.0
            .iter()
            .fold(1, |product, axis| axis.count().saturating_mul(product))
    }

    /// Fails if `pieces` of another source, each with every combination, are more than `limit`.
    pub fn check_size(&self, pieces: u32, limit: u32) -> Result<()> {
        if self.0.len() > MAX_AXES {
            return Err(Error::invalid(
                format!("--grid has more than {MAX_AXES} names"),
                "use --rows",
            ));
        }

        let total = self.count().saturating_mul(pieces.into());
        if total <= limit.into() {
            return Ok(());
        }

        let factors = (pieces > 1)
            .then_some(pieces.into())
            .into_iter()
            .chain(self.0.iter().map(GridAxis::count));
        let factors: Vec<String> = factors.map(format_number).collect();

        let message = format!(
            "--grid gives {} pieces, more than {}, the limit of a run",
            factors.join(" × "),
            format_number(limit)
        );
        Err(Error::invalid(
            message,
            "use fewer values, or split the work into several runs",
        ))
    }

    /// Returns the kind of the pieces of a source after this grid was added; of the grid alone without a source.
    pub fn extend_kind(&self, base: Option<&PieceKind>) -> Result<PieceKind> {
        let kind = match base {
            Some(base) if self.0.is_empty() => return Ok(base.clone()),
            Some(base) => PieceKind::Grid(Box::new(base.clone()), self.list_names()),
            None => PieceKind::Rows(self.list_names()),
        };
        self.check_size(1, MAX_PIECES)?;

        let mut names = HashSet::new();
        match kind
            .list_columns()
            .into_iter()
            .find(|name| !names.insert(normalize_name(name)))
        {
            Some(name) => Err(Error::invalid(
                format!(
                    "--grid: there are two columns named `{}`",
                    RawText::from(name)
                ),
                "list all values of a name in one option, or choose another name",
            )),
            None => Ok(kind),
        }
    }

    /// Returns a piece once with each combination.
    pub fn combine(&self, base: Piece) -> impl Iterator<Item = Piece> {
        (0..self.count()).map(move |mut number| {
            let mut piece = base.clone();
            for axis in self.0.iter().rev() {
                piece
                    .0
                    .insert(base.0.len(), axis.select(number % axis.count()));
                number /= axis.count();
            }
            piece
        })
    }

    /// Lists each piece of a source with each combination; without a source, the combinations alone.
    pub fn list(&self, base: Option<PieceList>, limit: u32) -> Result<PieceList> {
        self.check_size(base.as_ref().map_or(1, PieceList::count), limit)?;
        let mut list = PieceList::new(
            self.extend_kind(base.as_ref().map(|base| &base.kind))?,
            limit,
        )?;

        match base {
            Some(base) if self.0.is_empty() => return Ok(base),
            Some(mut base) => {
                list.notes = std::mem::take(&mut base.notes);
                for listed in base.read_pieces(false)? {
                    let listed = listed?;
                    self.combine(listed.piece).try_for_each(|piece| {
                        list.push_with_input(&piece, listed.input.as_ref())
                    })?;
                }
            }
            None => self
                .combine(Piece::default())
                .try_for_each(|piece| list.push(&piece))?,
        }
        Ok(list)
    }
}
