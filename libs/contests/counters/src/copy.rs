//! Keeps a copy of a set of counters up to date, by reading only what has changed.

use contests::standings::{Counters, Counts};

use crate::{CounterSet, CounterStore, Error, TOTAL_FIELDS};

/// Position of a reader. Only the store knows what its parts mean. The default is that of a reader without any field.
#[derive(Debug, Clone, Default)]
pub struct CounterCursor {
    /// The last change that the reader has.
    pub(crate) change: String,
    /// Position among the fields.
    pub(crate) field: String,
}

/// Fields with their amounts. A later one replaces an earlier one with the same name.
#[derive(Debug)]
pub struct CounterPage {
    /// True if the reader must forget its fields.
    pub(crate) is_first: bool,
    /// True if the reader now has the set as it was at one moment during the call.
    pub(crate) is_last: bool,
    pub(crate) fields: Vec<(String, i64)>,
    /// Number of counters in the set, if a fail-over can leave the reader with others.
    pub(crate) size: Option<usize>,
    pub(crate) cursor: CounterCursor,
}

/// Copy of one set.
#[derive(Debug, Default)]
pub struct CounterCopy {
    counts: Counts,
    cursor: CounterCursor,
}

impl CounterCopy {
    /// Returns the current counts. A call that fails or is cancelled keeps its progress.
    pub async fn update(
        &mut self,
        store: &(impl CounterStore + ?Sized),
        set: &CounterSet,
    ) -> Result<&Counts, Error> {
        self.update_with(store, set, |all, amounts| all.extend(amounts.iter()))
            .await
    }

    /// Like [`Self::update`], but `set_amounts` changes the counters, page by page.
    pub async fn update_with(
        &mut self,
        store: &(impl CounterStore + ?Sized),
        set: &CounterSet,
        set_amounts: impl Fn(&mut Counters, &Counters),
    ) -> Result<&Counts, Error> {
        let mut has_restarted = false;
        loop {
            let page = store.read_page(set, &self.cursor).await?;
            if page.is_first {
                self.counts = Counts::default();
            }

            let mut amounts = Counters::default();
            for (field, amount) in page.fields {
                match TOTAL_FIELDS.iter().position(|name| *name == field) {
                    Some(position) => self.set_total(position, amount),
                    None => amounts.insert(field, amount),
                }
            }
            let (known, amounts) = (&self.counts.counters, amounts.iter());
            let changed = amounts
                .filter(|(name, amount)| known.get(name) != Some(amount))
                .collect();
            set_amounts(&mut self.counts.counters, &changed);
            self.cursor = page.cursor;

            if !page.is_last {
                continue;
            }
            let size = self.counts.counters.len();
            if has_restarted || page.size.is_none_or(|expected| expected == size) {
                return Ok(&self.counts);
            }
            *self = Self::default();
            has_restarted = true;
        }
    }

    fn set_total(&mut self, position: usize, amount: i64) {
        let totals = &mut self.counts.totals;
        let total = match position {
            0 => &mut totals.batches,
            1 => &mut totals.counted,
            2 => &mut totals.duplicate,
            3 => &mut totals.conflicting,
            4 => &mut totals.over_limit,
            _ => &mut totals.dead,
        };
        *total = u64::try_from(amount).unwrap_or(0);
    }
}
