//! Decides which rows the big screen shows. Nothing that is hidden leaves this module.

use contests::{
    Definition, Standings,
    catch_up::Progress,
    chart::BarScale,
    definition::Method,
    standings::{Ranking, RankingKind, RowValue},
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
    /// Titles of the tallies that break ties, or of the parts, with their values.
    pub(super) columns: Vec<(String, String)>,
    /// Left and right end of the bar, from 0 to 1.
    pub(super) bar: [f64; 2],
    /// True if the bar points to the left.
    pub(super) is_negative: bool,
    /// Index of its color.
    pub(super) color: usize,
}

/// Rows in the order of the screen.
pub(super) struct Board {
    pub(super) rows: Vec<Row>,
    /// Number of further rows.
    pub(super) omitted: usize,
    /// What the values are.
    pub(super) notes: Vec<String>,
    /// Why the ranking may differ from a recount.
    pub(super) warnings: Vec<String>,
}

impl Board {
    /// Lists the ranked rows, then those without a value. While all standings are hidden, lists only the choices, in
    /// the order of the file.
    pub(super) fn new(definition: &Definition, standings: &Standings, texts: &Texts) -> Self {
        let tally = &definition.tallies[definition.board];
        let shown_from = if standings.hidden {
            standings.reveal.and_then(|reveal| reveal.shown_from)
        } else {
            Some(1)
        };
        let Some((ranking, shown_from)) = standings.tallies.get(&tally.name).zip(shown_from) else {
            return Self {
                rows: definition
                    .list_choices(tally)
                    .into_iter()
                    .map(|choice| Row {
                        label: Some(choice.to_owned()),
                        ..Row::default()
                    })
                    .collect(),
                omitted: 0,
                notes: vec![],
                warnings: vec![],
            };
        };
        let shown = &ranking.rows[..ranking.rows.len().min(definition.count_screen_rows())];
        let scale = BarScale::fit(shown, tally.order);
        let whole = count_whole(definition, standings, ranking);
        let format = |value: &Option<RowValue>| {
            value.as_ref().map_or("–".into(), |value| {
                texts.localize(&value.format()).replace('-', "−")
            })
        };
        let has_ballots = standings.has_ballots_for(&tally.name);
        // The rounds of a runoff would leave no room for the names.
        let titles = if tally.method == Method::Runoff {
            vec![]
        } else {
            definition.caption_columns(tally, ranking)
        };

        let mut rows = Vec::from_iter(shown.iter().map(|row| {
            if row.place.is_some_and(|place| place < shown_from) {
                return Row::default();
            }
            let value = row.value.as_ref().map_or(0.0, RowValue::to_float);
            let detail = match (&ranking.kind, row.count_scores()) {
                _ if !tally.then.is_empty() => definition.caption_values(tally),
                (RankingKind::Average { .. }, 1) => texts.one_score.clone(),
                (RankingKind::Average { .. }, count) => {
                    texts.score_count.replace("{count}", &count.to_string())
                }
                (RankingKind::Count, _) if whole > 0.0 => {
                    format!("{:.0}\u{a0}%", (100.0 * value / whole).round())
                }
                (RankingKind::Runoff { .. }, _) if !row.columns.is_empty() => texts
                    .round
                    .replace("{round}", &row.columns.len().to_string()),
                (RankingKind::Combined(_), _) => texts.total.clone(),
                _ => String::new(),
            };
            let parts: Vec<&str> = row
                .key
                .iter()
                .map(|part| if part.is_empty() { "–" } else { part })
                .collect();
            Row {
                label: Some(if parts.is_empty() {
                    tally.caption()
                } else {
                    parts.join(" · ")
                }),
                place: if has_ballots { row.place } else { None },
                value: format(&row.value),
                detail,
                columns: titles
                    .iter()
                    .cloned()
                    .zip(row.columns.iter().map(format))
                    .collect(),
                bar: if has_ballots {
                    scale.locate_bar(row).unwrap_or_default()
                } else {
                    [0.0; 2]
                },
                is_negative: value < 0.0 && tally.order.is_descending(),
                color: definition.choose_row_color(tally, &row.key),
            }
        }));
        align_columns(&mut rows, titles.len());

        let notes = [
            if tally.then.is_empty() {
                tally.title.clone()
            } else {
                None
            },
            ranking.period.as_ref().map(|period| period.label.clone()),
            (!tally.order.is_descending()).then(|| texts.lowest_wins.clone()),
            tally.first_wins_ties.then(|| texts.first_wins.clone()),
            tally
                .min_ballots
                .map(|count| texts.min_scores.replace("{count}", &count.to_string())),
        ];
        Self {
            rows,
            omitted: ranking.total.saturating_sub(shown.len()),
            notes: notes.into_iter().flatten().collect(),
            warnings: list_warnings(ranking, texts),
        }
    }
}

/// Gives the values of each column the same length, with spaces that are as wide as a digit.
fn align_columns(rows: &mut [Row], columns: usize) {
    for column in 0..columns {
        let cells = rows.iter().filter_map(|row| row.columns.get(column));
        let width = cells
            .map(|(_, value)| value.chars().count())
            .max()
            .unwrap_or(0);

        for (_, value) in rows
            .iter_mut()
            .filter_map(|row| row.columns.get_mut(column))
        {
            *value = format!("{value:\u{2007}>width$}");
        }
    }
}

/// Returns [`Ranking::list_warnings`] in the audience's language.
fn list_warnings(ranking: &Ranking, texts: &Texts) -> Vec<String> {
    let gaps = ranking.gaps;
    let mut warnings = Vec::new();
    if let Some(Progress { done, total }) = gaps.catching_up {
        warnings.push(
            texts
                .catching_up
                .replace("{done}", &done.to_string())
                .replace("{total}", &total.to_string()),
        );
    }

    for (text, count) in [
        (&texts.left_out, gaps.left_out),
        (&texts.other_limit, gaps.other_limit),
    ] {
        if count > 0 {
            warnings.push(text.replace("{count}", &count.to_string()));
        }
    }

    if ranking.others.is_some() || gaps.has_cut_ties {
        warnings.push(texts.cut_rows.clone());
    }
    if ranking.missing_part.is_some() {
        warnings.push(texts.missing_part.clone());
    }
    warnings
}

/// Returns the count that is 100 %: the sum of the rows. If a ballot may be in several rows or some rows are missing,
/// returns all ballots, or 0 if the tally does not count all.
fn count_whole(definition: &Definition, standings: &Standings, ranking: &Ranking) -> f64 {
    let tally = &definition.tallies[definition.board];
    if definition
        .list_key_fields(tally)
        .iter()
        .any(|field| field.max_choices.is_some())
        || ranking.rows.len() < ranking.size
    {
        return if tally.conditions.is_empty() && tally.period.is_none() {
            standings.totals.counted as f64
        } else {
            0.0
        };
    }

    ranking
        .rows
        .iter()
        .filter_map(|row| Some(row.value.as_ref()?.units))
        .chain(ranking.others)
        .sum::<i64>() as f64
}
