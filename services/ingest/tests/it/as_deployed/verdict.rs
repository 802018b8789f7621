//! Final checks: recounts the log independently of Marea's own results.

use std::{
    collections::{BTreeMap, HashMap},
    sync::atomic::Ordering,
    time::Duration,
};

use contests::{
    Definition,
    definition::{ExpectedValue, Method, Tally},
};
use serde_json::Value;
use testkit::{Service, until};

use super::{
    clients::{BANDS, Clients},
    platform::COUNTED_PER_VOTER,
    watch::read_number,
};

/// Maximum time for the audit to settle after the last fault.
pub const SETTLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum response time for a whole ledger, on a busy machine with servers that have just recovered.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(300);

/// Counters by tally and key.
type Counters = BTreeMap<(String, Vec<String>), i64>;

impl Clients {
    /// Checks everything and panics with all problems.
    pub async fn check_results(&self) {
        self.expect_success(self.try_check().await);
    }

    /// Panics if a response was wrong, or the final check has failed.
    pub fn expect_success(&self, checked: Result<(), String>) {
        let violations = self.violations.lock().clone();
        let shown: Vec<_> = violations.iter().take(10).collect();
        let count = violations.len();
        assert!(
            count == 0,
            "{count} responses are wrong: {shown:#?}\n{}",
            self.platform.read_log_tails()
        );
        checked.unwrap_or_else(|e| panic!("{e}\n{}", self.platform.read_log_tails()));
    }

    async fn try_check(&self) -> Result<(), String> {
        for tally in &self.platform.tally_processes {
            tally.await_ready().await;
        }
        let tally = &self.platform.tally_processes[0];
        until("the queues are empty", SETTLE_TIMEOUT, || {
            self.platform.check_queues_empty()
        })
        .await?;
        for contest in 0..self.records.len() {
            let audit = self.wait_until_settled(tally, contest).await?;
            let log = self.read_log(contest).await?;
            self.compare_log(contest, &log, &audit)?;
            self.check_counters(tally, contest, &log).await?;
            if contest == BANDS {
                self.check_dead_letters(read_number(&audit["dead"])).await?;
            }
        }
        // Background audits may still have markers in flight.
        until("the queues are empty", SETTLE_TIMEOUT, || {
            self.platform.check_queues_empty()
        })
        .await
    }

    async fn wait_until_settled(&self, tally: &Service, contest: usize) -> Result<Value, String> {
        let path = format!("{}/audit", self.platform.contests[contest].name);
        let settled = until("the audit settles", SETTLE_TIMEOUT, || async {
            let audit = self.platform.get_json(tally, &path).await?;
            self.check_audit(contest, &audit);
            if audit["settled"] == true {
                Ok(audit)
            } else {
                Err(audit.to_string())
            }
        });
        settled.await
    }

    /// Reads all rows by id; fails if an id occurs twice.
    pub async fn read_log(&self, contest: usize) -> Result<HashMap<String, Value>, String> {
        let rows = self
            .platform
            .list_rows(&self.platform.contests[contest].name)
            .await?;
        let mut log = HashMap::new();
        for row in rows {
            let id = row["id"].as_str().ok_or("a row without an id")?;
            if log.insert(id.to_owned(), row.clone()).is_some() {
                return Err(format!("{id} is in the log twice"));
            }
        }
        Ok(log)
    }

    /// Checks that the log has every acknowledged ballot and nothing that was not cast.
    fn compare_log(
        &self,
        contest: usize,
        log: &HashMap<String, Value>,
        audit: &Value,
    ) -> Result<(), String> {
        let (records, definition) = (&self.records[contest], &self.platform.contests[contest]);
        let ballots = records.ballots.lock();
        let acknowledged = records.acknowledged.load(Ordering::Relaxed);
        println!(
            "{}: {} ballots, acknowledged {acknowledged} times; {audit}",
            definition.name,
            ballots.len()
        );
        for (id, ballot) in &*ballots {
            match log.get(id) {
                Some(row)
                    if !ballot
                        .contents
                        .iter()
                        .any(|sent| shows_content(definition, row, sent)) =>
                {
                    return Err(format!("{id} is logged as {row}, cast was {ballot:?}"));
                }
                None if !ballot.acknowledgements.is_empty() => {
                    return Err(format!("{id} is not in the log: {ballot:?}"));
                }
                _ => {}
            }
        }
        let unknown_rows = log.keys().filter(|id| !ballots.contains_key(*id)).count() as u64;
        let max_unknown_rows = records.without_id.load(Ordering::Relaxed);
        if unknown_rows > max_unknown_rows {
            return Err(format!(
                "{unknown_rows} rows have unknown ids; expected at most {max_unknown_rows}"
            ));
        }
        let counted = log
            .values()
            .filter(|row| row["verdict"] == "counted")
            .count();
        if (
            read_number(&audit["counted"]),
            read_number(&audit["over_limit"]),
        ) != (counted as u64, (log.len() - counted) as u64)
        {
            return Err(format!("{counted} of {} rows count: {audit}", log.len()));
        }
        if read_number(&audit["accepted"]) < acknowledged {
            return Err(format!("{acknowledged} ballots were acknowledged: {audit}"));
        }
        // Repeating a ballot must draw the same outcome.
        let conflicts = ballots
            .values()
            .filter(|ballot| ballot.contents.len() > 1)
            .count();
        if conflicts == 0 && audit["conflicting"] != 0 {
            return Err(format!("a repeated ballot got another outcome: {audit}"));
        }
        check_voter_limits(definition, log)
    }

    /// Checks that standings equal the recounted log, also after a rebuild, and that `verify` agrees.
    async fn check_counters(
        &self,
        tally: &Service,
        contest: usize,
        log: &HashMap<String, Value>,
    ) -> Result<(), String> {
        let definition = &self.platform.contests[contest];
        let name = &definition.name;
        let expected = count_rows(definition, log);
        let compare = async |tally: &Service, condition: &str| {
            until(condition, SETTLE_TIMEOUT, || async {
                let mut found = read_counters(
                    &self
                        .platform
                        .get_json(tally, &format!("{name}/standings"))
                        .await?,
                );
                // Other tallies, and those that were added later, have checks of their own.
                found.retain(|(tally, _), _| definition.find_tally(tally).is_some_and(is_plain));
                let differ: Vec<_> = expected
                    .iter()
                    .filter(|(key, value)| found.get(key) != Some(value))
                    .collect();
                if found == expected {
                    Ok(())
                } else {
                    Err(format!(
                        "{name}: {found:?}; expected from the log: {differ:?}"
                    ))
                }
            })
            .await?;
            let verified = until("the verification ends", RESPONSE_TIMEOUT, async || {
                self.platform
                    .post_json(tally, &format!("{name}/verify"))
                    .await
            })
            .await?;
            if verified["agrees"] == true {
                Ok(())
            } else {
                Err(verified.to_string())
            }
        };
        compare(tally, "the standings match the log").await?;
        until("the rebuild ends", RESPONSE_TIMEOUT, async || {
            self.platform
                .post_json(tally, &format!("{name}/rebuild"))
                .await
        })
        .await?;
        compare(
            &self.platform.tally_processes[1],
            "the standings match the log after a rebuild",
        )
        .await
    }
}

/// Returns true if a row shows what was sent, ignoring hidden fields and drawn outcomes.
fn shows_content(definition: &Definition, row: &Value, sent: &Value) -> bool {
    let shown = definition
        .fields
        .iter()
        .filter(|field| !definition.is_hidden(&field.name));
    shown.into_iter().all(|field| {
        let (logged, sent) = (&row["fields"][&field.name], &sent[&field.name]);
        logged == sent || (field.draw && sent.is_null() && logged.is_string())
    })
}

/// Checks that exactly as many of each voter's ballots count as allowed.
fn check_voter_limits(definition: &Definition, log: &HashMap<String, Value>) -> Result<(), String> {
    if definition.voters.max_ballots.is_none() {
        return Ok(());
    }
    let mut voters = BTreeMap::<&str, (usize, usize)>::new();
    for row in log.values() {
        let (all, counted) = voters
            .entry(row["voter"].as_str().ok_or("a row without a voter")?)
            .or_default();
        *all += 1;
        *counted += usize::from(row["verdict"] == "counted");
    }
    let wrong: BTreeMap<_, _> = voters
        .iter()
        .filter(|(_, (all, counted))| *counted != (*all).min(COUNTED_PER_VOTER))
        .collect();
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(format!("voters, their rows, and how many count: {wrong:?}"))
    }
}

fn is_plain(tally: &Tally) -> bool {
    tally.method == Method::Measured && tally.period.is_none() && !tally.first_wins_ties
}

/// Counts the rows as the plain tallies of the contest define.
fn count_rows(definition: &Definition, log: &HashMap<String, Value>) -> Counters {
    let mut counters = Counters::new();
    let field = |row: &Value, at: usize| row["fields"][&definition.fields[at].name].clone();
    for row in log.values().filter(|row| row["verdict"] == "counted") {
        for tally in definition.tallies.iter().filter(|tally| is_plain(tally)) {
            let is_counted = tally
                .conditions
                .iter()
                .all(|condition| match &condition.value {
                    ExpectedValue::Text(text) => field(row, condition.field) == text.as_str(),
                    ExpectedValue::Integer(number) => field(row, condition.field) == *number,
                });
            if is_counted {
                let key = tally
                    .by
                    .iter()
                    .map(|at| to_text(&field(row, *at)))
                    .collect();
                let amount = tally
                    .measure
                    .field()
                    .map_or(1, |at| field(row, at).as_i64().expect("a number is summed"));
                *counters.entry((tally.name.clone(), key)).or_default() += amount;
            }
        }
    }
    counters
}

/// Returns the counters shown in standings.
fn read_counters(standings: &Value) -> Counters {
    let mut counters = Counters::new();
    for (tally, ranking) in standings["tallies"].as_object().into_iter().flatten() {
        for row in ranking["rows"].as_array().into_iter().flatten() {
            let key = row["key"]
                .as_array()
                .into_iter()
                .flatten()
                .map(to_text)
                .collect();
            counters.insert(
                (tally.clone(), key),
                row["value"].as_i64().expect("a number"),
            );
        }
    }
    counters
}

fn to_text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}
