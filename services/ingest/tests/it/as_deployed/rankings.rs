//! Recounts the rankings of the contest `limited` that depend on the time or the order of its ballots, or on other rankings.

use std::{cmp::Reverse, collections::BTreeMap};

use serde_json::Value;
use testkit::{Service, until};

use super::{platform::Platform, verdict::SETTLE_TIMEOUT};

const CHOICES: [&str; 3] = ["one", "two", "three"];

/// Keys with their values.
type Rows = Vec<(String, i64)>;

/// Checks them on every tally process. One has followed the ledger through the faults, unless it was killed last.
pub async fn check_rankings(platform: &Platform) {
    let mut log = platform
        .list_rows("limited")
        .await
        .unwrap_or_else(|error| panic!("{error}"));
    log.retain(|row| row["verdict"] == "counted");
    log.reverse();
    log.sort_by_key(|row| {
        row["time"]
            .as_str()
            .unwrap()
            .parse::<jiff::Timestamp>()
            .unwrap()
    });

    let mut expected = vec![
        ("earliest", String::new(), rank_earliest(&log)),
        ("runoff", String::new(), count_runoff(&log)),
        ("total", String::new(), add_up(&log)),
    ];
    let mut by_hour = BTreeMap::<&str, Vec<Value>>::new();
    for row in &log {
        let hour = &row["time"].as_str().unwrap()[.."2027-01-08T14".len()];
        by_hour.entry(hour).or_default().push(row.clone());
    }
    for (hour, rows) in by_hour {
        let counts = CHOICES.map(|choice| {
            rows.iter()
                .filter(|row| row["fields"]["choice"] == choice)
                .count() as i64
        });
        expected.push(("hourly", format!("&period={hour}"), sort_rows(counts)));
    }

    for tally in &platform.tally_processes {
        for (name, period, rows) in &expected {
            let compared = until(name, SETTLE_TIMEOUT, || async {
                let found = read_rows(platform, tally, name, period).await?;
                if found == *rows {
                    Ok(())
                } else {
                    Err(format!(
                        "{found:?}{period}; expected from the log: {rows:?}"
                    ))
                }
            });
            compared
                .await
                .unwrap_or_else(|error| panic!("{error}\n{}", platform.read_log_tails()));
        }
    }
}

async fn read_rows(
    platform: &Platform,
    tally: &Service,
    name: &str,
    period: &str,
) -> Result<Rows, String> {
    let standings = platform
        .get_json(tally, &format!("limited/standings?tally={name}{period}"))
        .await?;
    let rows = standings["tallies"][name]["rows"]
        .as_array()
        .ok_or("no rows")?;
    Ok(rows
        .iter()
        .map(|row| {
            (
                row["key"][0].as_str().unwrap().to_owned(),
                row["value"].as_i64().unwrap(),
            )
        })
        .collect())
}

/// Takes one value per choice, and leaves out those with 0.
fn sort_rows(values: [i64; 3]) -> Rows {
    let mut rows = Vec::from_iter(CHOICES.map(str::to_owned).into_iter().zip(values));
    rows.retain(|(_, value)| *value > 0);
    rows.sort_by_key(|(key, value)| (Reverse(*value), key.clone()));
    rows
}

fn read_order(row: &Value) -> Vec<&str> {
    row["fields"]["order"]
        .as_str()
        .unwrap()
        .split(';')
        .collect()
}

/// The best weight wins, and among equal ones the earliest.
fn rank_earliest(log: &[Value]) -> Rows {
    let fields = log.iter().map(|row| &row["fields"]);
    let mut ballots = Vec::from_iter(fields.map(|own| {
        (
            own["choice"].as_str().unwrap().to_owned(),
            own["weight"].as_i64().unwrap(),
        )
    }));
    ballots.sort_by_key(|(_, weight)| Reverse(*weight));

    let mut rows = Rows::new();
    for ballot in ballots {
        if rows.iter().all(|(choice, _)| *choice != ballot.0) {
            rows.push(ballot);
        }
    }
    rows
}

/// The clients give no choice a majority, and `three` by far the fewest first places.
fn count_runoff(log: &[Value]) -> Rows {
    let count = |choice, out| {
        let chosen = log
            .iter()
            .filter(|row| read_order(row).into_iter().find(|own| *own != out) == Some(choice));
        chosen.count() as i64
    };
    sort_rows([
        count("one", "three"),
        count("two", "three"),
        count("three", ""),
    ])
}

/// Twice the points of the orders, and the weights.
fn add_up(log: &[Value]) -> Rows {
    sort_rows(CHOICES.map(|choice| {
        let mut total = 0;
        for row in log {
            let place = read_order(row).iter().position(|own| *own == choice);
            total += 2 * place.map_or(0, |place| [3, 1][place]);
            if row["fields"]["choice"] == choice {
                total += row["fields"]["weight"].as_i64().unwrap();
            }
        }
        total
    }))
}
