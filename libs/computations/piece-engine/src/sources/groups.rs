//! `--group-by`: one piece per value of some columns of an earlier run.

use std::collections::{HashMap, HashSet};

use document::csv::normalize_name;
use pieces::{Error, Piece, PieceInput, PieceKind, PieceList, RawText, Record, Result};

/// Collects the results of each group, in the order in which the groups first appear.
pub(super) struct Grouper {
    /// Names of the columns, as the earlier run has them.
    columns: Vec<String>,
    /// Their positions in an earlier piece.
    positions: Vec<usize>,
    groups: Vec<(Piece, Vec<Record>)>,
    numbers: HashMap<Vec<RawText>, usize>,
}

impl Grouper {
    /// Finds the `wanted` columns among those of the run `name`.
    pub fn new(name: &str, kind: &PieceKind, wanted: &[String]) -> Result<Self> {
        let has_value = kind.has_value() && *kind != PieceKind::Batches;
        let names: Vec<&str> = has_value
            .then_some("value")
            .into_iter()
            .chain(kind.list_columns())
            .collect();

        let mut positions = wanted
            .iter()
            .map(|column| locate_column(name, &names, column))
            .collect::<Result<Vec<_>>>()?;
        let mut seen = HashSet::new();
        positions.retain(|position| seen.insert(*position));

        let columns = positions
            .iter()
            .map(|position| names[*position].to_owned())
            .collect();
        Ok(Self {
            columns,
            positions,
            groups: vec![],
            numbers: HashMap::new(),
        })
    }

    /// Returns what the values of the groups are.
    pub fn describe_values(&self) -> PieceKind {
        PieceKind::Rows(self.columns.clone())
    }

    pub fn add(&mut self, piece: &Piece, record: Record) {
        let values: Vec<RawText> = self
            .positions
            .iter()
            .map(|at| piece.0.get(*at).cloned().unwrap_or_default())
            .collect();
        let number = *self.numbers.entry(values).or_insert_with_key(|values| {
            self.groups.push((Piece(values.clone()), vec![]));
            self.groups.len() - 1
        });
        self.groups[number].1.push(record);
    }

    /// Adds the groups to a list.
    pub fn finish(self, list: &mut PieceList) -> Result<()> {
        list.notes.extend(self.groups.iter().find_map(|(piece, members)| {
            let mut paths = HashSet::new();
            let file = members.iter().flat_map(|record| &record.files).find(|file| !paths.insert(&file.path))?;
            Some(format!(
                "warning: several members of the group {} have written {}, so its folder has the later ones under \
                 names with `.piece-N`",
                piece.label(),
                file.path
            ))
        }));
        let mut groups = self.groups.into_iter();
        groups.try_for_each(|(piece, members)| {
            list.push_with_input(&piece, Some(&PieceInput::Group(members)))
        })
    }
}

/// Finds `column` among the column `names` of the run.
fn locate_column(run: &str, names: &[&str], column: &str) -> Result<usize> {
    names
        .iter()
        .rposition(|own| normalize_name(own) == normalize_name(column))
        .ok_or_else(|| {
            let hint = match names {
                [] => "it has none; a run with --batch loses its columns".to_owned(),
                _ if column.contains(',') => "for several columns, repeat --group-by".to_owned(),
                _ => format!(
                    "its columns are: {}",
                    RawText::from(names.join(", ").as_str())
                ),
            };
            let column = RawText::from(column);
            Error::invalid(
                format!("--group-by: the run `{run}` has no column `{column}`"),
                hint,
            )
        })
}
