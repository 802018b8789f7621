//! Sums the metrics of this process by service, queue and store, and turns two such sums into rates and percentiles,
//! as the queries for Prometheus do on a cluster.

use std::collections::BTreeMap;

use messaging::topology::{find_queue, pipeline_queues};
use system_report::{
    Measure, Reading,
    parts::{
        BALLOTS, CONSUMERS, STORES, WAITING_OPERATION, WAITING_ROUTE, find_consumer, list_services,
    },
};

use super::request_owner::find_owner;

#[cfg(test)]
mod tests;

/// Observations up to each bound, in ascending order of the bounds.
type Buckets = Vec<(f64, f64)>;

/// Counts since the start of the process.
#[derive(Debug, Clone, Default)]
pub struct Totals {
    /// Counts by the measure that is their rate.
    counts: BTreeMap<(Measure, &'static str), f64>,
    durations: BTreeMap<&'static str, Buckets>,
    /// Ballots that have left the queues, whatever their verdict.
    pub finished_ballots: f64,
    /// Ballots that the ledger has as counted. Unlike the finished ones, these include no repeated delivery.
    ledger_ballots: f64,
    /// Ballots that the ledger has as duplicates.
    duplicate_ballots: f64,
    /// Ballots that the ledger has as over a limit or not valid.
    refused_ballots: f64,
    /// Ballots that the broker has confirmed, in time or late.
    pub queued_ballots: f64,
    /// Lost ballots by the log name of their contest.
    lost_ballots: BTreeMap<String, f64>,
}

/// A line of Prometheus' text format.
struct Series<'a> {
    name: &'a str,
    labels: &'a str,
    value: f64,
}

impl<'a> Series<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        if line.starts_with('#') {
            return None;
        }
        let (series, value) = line.rsplit_once(' ')?;
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        Some(Self {
            name,
            labels,
            value: value.parse().ok()?,
        })
    }

    /// Returns the value of a label. Those that matter here contain no quotes.
    fn label(&self, name: &str) -> &'a str {
        let mut pairs = self
            .labels
            .trim_end_matches("\"}")
            .split("\",")
            .filter_map(|pair| pair.split_once("=\""));
        pairs
            .find(|(key, _)| *key == name)
            .map_or("", |(_, value)| value)
    }
}

impl Totals {
    /// Reads the text of `/metrics`.
    pub fn parse(text: &str) -> Self {
        let mut totals = Self::default();
        // Most counters appear only with their first event.
        let services =
            list_services().flat_map(|name| [(Measure::Requests, name), (Measure::Errors, name)]);
        let queues = pipeline_queues().map(|queue| (Measure::Handled, queue.name));
        let stores = STORES.iter().map(|store| (Measure::Calls, store.name));
        let ballots = [
            Measure::Accepted,
            Measure::Counted,
            Measure::Batches,
            Measure::BatchedBallots,
        ];
        let all = services
            .chain(queues)
            .chain(stores)
            .chain(ballots.map(|measure| (measure, BALLOTS)));
        totals.counts.extend(all.map(|key| (key, 0.0)));

        for series in text.lines().filter_map(Series::parse) {
            match series.name.strip_suffix("_bucket") {
                Some(histogram) => totals.add_bucket(histogram, &series),
                None => totals.add_count(&series),
            };
        }

        totals
    }

    /// Returns `None` for a series that the report does not use.
    fn add_count(&mut self, series: &Series<'_>) -> Option<()> {
        match series.name {
            "ingest_ballots_total" if series.label("outcome") != "not_accepted" => {
                self.queued_ballots += series.value
            }
            "tally_lost_ballots" if series.value > 0.0 => {
                self.lost_ballots
                    .insert(series.label("contest").to_owned(), series.value);
            }
            "tally_finished_ballots_total" => self.finished_ballots += series.value,
            "tally_ballots_total" => match series.label("outcome") {
                "counted" => self.ledger_ballots += series.value,
                "duplicate" | "conflicting" => self.duplicate_ballots += series.value,
                "over_limit" | "dead" => self.refused_ballots += series.value,
                _ => {}
            },
            _ => {}
        }

        let mut add =
            |measure, part| *self.counts.entry((measure, part)).or_default() += series.value;
        match (series.name, series.label("outcome")) {
            ("http_requests_total", _) => {
                let service = find_owner(series.label("method"), series.label("path"))?;
                add(Measure::Requests, service);
                if series.label("status").starts_with('5') {
                    add(Measure::Errors, service);
                }
            }
            ("messaging_deliveries_total", outcome) => {
                let queue = find_queue(series.label("queue"))?.name;
                if outcome != "retried" {
                    add(Measure::Handled, queue);
                }
                if outcome != "handled" {
                    add(Measure::Errors, find_consumer(queue)?);
                }
            }
            ("ingest_ballots_total", "accepted") => add(Measure::Accepted, BALLOTS),
            ("tally_finished_ballots_total", "counted") => add(Measure::Counted, BALLOTS),
            ("ingest_batch_messages_total", _) => add(Measure::Batches, BALLOTS),
            ("ingest_batch_size_sum", _) => add(Measure::BatchedBallots, BALLOTS),
            (name, _) => add(Measure::Calls, find_store(name.strip_suffix("_count")?)?),
        }
        Some(())
    }

    /// Returns `None` for a series that the report does not use.
    fn add_bucket(&mut self, histogram: &str, series: &Series<'_>) -> Option<()> {
        let part = match histogram {
            "http_request_duration_seconds" => {
                let route =
                    Some(series.label("path")).filter(|route| !route.ends_with(WAITING_ROUTE))?;
                find_owner(series.label("method"), route)
                    .filter(|name| *name != "ingest" && !CONSUMERS.contains(name))?
            }
            "ingest_confirm_seconds" => "ingest",
            "messaging_handle_seconds" => find_consumer(series.label("queue"))?,
            _ if series.label("operation") == WAITING_OPERATION => return None,
            other => find_store(other)?,
        };

        let bound: f64 = series.label("le").parse().ok()?;
        let buckets = self.durations.entry(part).or_default();
        match buckets.binary_search_by(|(known, _)| known.total_cmp(&bound)) {
            Ok(position) => buckets[position].1 += series.value,
            Err(position) => buckets.insert(position, (bound, series.value)),
        }
        Some(())
    }

    /// Adds the rates since the start of the reading's window, and the totals of the ballots.
    pub fn add_rates(&self, before: &Self, reading: &mut Reading) {
        reading.set(Measure::DuplicateTotal, BALLOTS, self.duplicate_ballots);
        reading.set(Measure::RefusedTotal, BALLOTS, self.refused_ballots);
        self.lost_ballots
            .iter()
            .for_each(|(contest, lost)| reading.set(Measure::Lost, contest, *lost));
        for (&(measure, part), count) in &self.counts {
            let increase = count - before.counts.get(&(measure, part)).unwrap_or(&0.0);
            reading.set(measure, part, increase / reading.window.as_secs_f64());
            match measure {
                Measure::Accepted => reading.set(Measure::AcceptedTotal, part, *count),
                Measure::Counted => {
                    reading.set(Measure::CountedTotal, part, count.min(self.ledger_ballots))
                }
                _ => {}
            }
        }
    }

    /// Adds the 99th percentiles of the durations since `before`.
    pub fn add_percentiles(&self, before: &Self, reading: &mut Reading) {
        for (part, buckets) in &self.durations {
            let earlier = before
                .durations
                .get(part)
                .into_iter()
                .flatten()
                .map(|(_, count)| *count);
            let recent = buckets.iter().zip(earlier.chain(std::iter::repeat(0.0)));
            let recent: Buckets = recent
                .map(|((bound, count), earlier)| (*bound, count - earlier))
                .collect();
            reading.set(Measure::P99, part, find_p99(&recent).unwrap_or(f64::NAN));
        }
    }
}

fn find_store(histogram: &str) -> Option<&'static str> {
    STORES
        .iter()
        .find(|store| store.histogram == histogram)
        .map(|store| store.name)
}

/// Interpolates within a bucket, like `histogram_quantile`. `None` without observations.
fn find_p99(buckets: &[(f64, f64)]) -> Option<f64> {
    let rank = 0.99
        * buckets
            .last()
            .map(|(_, all)| *all)
            .filter(|all| *all > 0.0)?;
    let position = buckets.iter().position(|(_, count)| *count >= rank)?;
    let (low, below) = position
        .checked_sub(1)
        .map_or((0.0, 0.0), |previous| buckets[previous]);
    let (high, count) = buckets[position];
    Some(if high.is_finite() {
        low + (high - low) * (rank - below) / (count - below)
    } else {
        low
    })
}
