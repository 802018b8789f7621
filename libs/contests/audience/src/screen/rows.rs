//! Decides which rows the big screen shows. Nothing that is hidden leaves this module.

use contests::{
    Definition, Standings,
    definition::{Measure, Order},
    standings::{Ranking, RankingRow},
};

use crate::Texts;

/// One candidate.
#[derive(Default)]
pub(super) struct Row {
    /// `None` for a place that is not revealed yet.
    pub(super) label: Option<String>,
    pub(super) place: Option<u64>,
    pub(super) value: String,
    /// Percentage of a count, or number of scores of an average.
    pub(super) detail: String,
    /// Length of the bar, from 0 to 1.
    pub(super) share: f64,
}

/// Rows in the order of the screen.
pub(super) struct Board {
    pub(super) rows: Vec<Row>,
    /// Number of further rows.
    pub(super) omitted: usize,
}

impl Board {
    /// Lists the ranked rows, then the choices without ballots. While all standings are hidden, lists only the choices, in
    /// the order of the file.
    pub(super) fn new(definition: &Definition, standings: &Standings, texts: &Texts) -> Self {
        let tally = &definition.tallies[definition.board];
        let shown_from = if standings.hidden { standings.reveal.and_then(|reveal| reveal.shown_from) } else { Some(1) };
        let Some((ranking, shown_from)) = standings.tallies.get(&tally.name).zip(shown_from) else {
            let name = |choice: &str| Row { label: Some(choice.to_owned()), ..Row::default() };
            return Self { rows: definition.list_choices(tally).into_iter().map(name).collect(), omitted: 0 };
        };
        let mut all = ranking.list_all_rows();
        all.truncate(definition.count_screen_rows());
        let best = all.first().map_or(0, |row| row.value.max(0)) as f64;
        let whole = count_whole(definition, standings, ranking);
        let to_row = |row: &RankingRow| {
            if (1..shown_from).contains(&row.rank) {
                return Row::default();
            }
            let value = row.value.max(0) as f64;
            let detail = match (row.count, tally.measure) {
                (Some(1), _) => texts.one_score.clone(),
                (Some(count), _) => texts.score_count.replace("{count}", &count.to_string()),
                (None, Measure::Count) if whole > 0.0 => format!("{:.0}\u{a0}%", (100.0 * value / whole).round()),
                _ => String::new(),
            };
            Row {
                label: Some(row.key.join(" · ")),
                place: Some(row.rank).filter(|rank| *rank > 0 && standings.totals.counted > 0),
                value: Some(texts.localize(&row.format_value())).filter(|text| !text.is_empty()).unwrap_or("–".into()),
                detail,
                // The winner has the longest bar in either order.
                share: match tally.order {
                    _ if row.rank == 0 => 0.0,
                    Order::Descending => value / best.max(1.0),
                    Order::Ascending => (best + 1.0) / (value + 1.0),
                },
            }
        };
        Self { rows: all.iter().map(to_row).collect(), omitted: ranking.size.saturating_sub(all.len()) }
    }
}

/// Returns the count that is 100 %: the sum of the rows, or all ballots if a ballot may be in several rows or some rows
/// are missing.
fn count_whole(definition: &Definition, standings: &Standings, ranking: &Ranking) -> f64 {
    let mut fields = definition.tallies[definition.board].by.iter().map(|field| &definition.fields[*field]);
    if fields.any(|field| field.max_choices.is_some()) || ranking.rows.len() < ranking.size {
        return standings.totals.counted as f64;
    }
    ranking.rows.iter().map(|row| row.value).chain(ranking.others).sum::<i64>() as f64
}
