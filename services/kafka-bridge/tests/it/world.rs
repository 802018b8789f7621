//! Kafka, `marea up` and two bridges, as a user sees them: through commands, logs and metrics.

use std::{collections::BTreeSet, process::Command, time::Duration};

use serde_json::Value;
use testkit::{Folder, Kafka, Service, binary, http, until};

use crate::topics::{RecordPlace, Topics};

/// Far above the 10 s for which the group waits for a killed bridge.
pub const WITHIN: Duration = Duration::from_secs(240);

/// Every ballot has a number of its own, so a lost one cannot hide behind one that counts twice.
const CONTEST: &str = "
name: matches
title: Matches
kind: scores
fields:
  number: {type: integer, min: 0, max: 1000000}
  outcome: {type: string, values: [winner, loser]}
tallies:
  outcomes: {by: [outcome]}
";

pub struct World {
    pub bridges: [Service; 2],
    pub marea: Service,
    pub topics: Topics,
    pub kafka: Kafka,
    _contests: Folder,
}

impl World {
    /// Starts everything, before any topic exists.
    pub async fn start(has_tls: bool) -> Option<Self> {
        let kafka = Kafka::start().await?;
        let contests = Folder::new("contests");
        contests.write("matches.yaml", CONTEST);
        let marea = Service::start_command(
            "marea",
            &["up", "--contests", contests.path().to_str().unwrap()],
            &[],
        );
        marea.await_ready().await;

        let bridges =
            [(); 2].map(|()| start_bridge(&kafka, &marea, has_tls.then_some(Kafka::PASSWORD)));
        for bridge in &bridges {
            bridge.await_ready().await;
        }
        Some(Self {
            bridges,
            marea,
            topics: Topics::new(&kafka),
            kafka,
            _contests: contests,
        })
    }

    /// Runs `marea contest …`, and returns its output.
    pub fn run_contest_command(&self, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::new(binary("marea"));
        command
            .arg("contest")
            .args(arguments)
            .env("MAREA_SERVER", self.marea.url())
            .env_remove("MAREA_TOKEN");
        let output = command.output().unwrap();

        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() {
            Ok(text(output.stdout))
        } else {
            Err(text(output.stderr))
        }
    }

    /// Returns the answer of `GET /lag`.
    pub async fn read_lag(&self) -> Result<u64, String> {
        let answer = fetch_text(&self.bridges[0], "/lag").await?;
        serde_json::from_str::<Value>(&answer).unwrap()["lag"]
            .as_u64()
            .ok_or(answer)
    }

    /// Waits as the guide says, and checks that exactly the ballots of the model count.
    pub async fn await_model(&self) {
        let has_no_lag = async || match self.read_lag().await? {
            0 => Ok(()),
            lag => Err(format!("the lag is {lag}")),
        };
        self.require(until("no lag", WITHIN, has_no_lag).await);

        let is_settled = async || {
            let audit: Value =
                serde_json::from_str(&fetch_text(&self.marea, "/contests/matches/audit").await?)
                    .unwrap();
            if audit["settled"] == true {
                Ok(audit)
            } else {
                Err(audit.to_string())
            }
        };
        let audit = self.require(until("a settled audit", WITHIN, is_settled).await);

        let mut counted = BTreeSet::new();
        for line in self
            .run_contest_command(&["export", "matches"])
            .unwrap()
            .lines()
        {
            let ballot: Value = serde_json::from_str(line).unwrap();
            let (number, outcome) = (&ballot["fields"]["number"], &ballot["fields"]["outcome"]);
            assert!(
                counted.insert((
                    number.as_i64().unwrap(),
                    outcome.as_str().unwrap().to_owned()
                )),
                "twice: {line}"
            );
        }

        let wrong: Vec<_> = counted.symmetric_difference(&self.topics.ballots).collect();
        assert!(
            wrong.is_empty(),
            "{} ballots are lost or must not count, first {:?}",
            wrong.len(),
            wrong.first()
        );
        assert_eq!(audit["counted"], self.topics.ballots.len(), "{audit}");
    }

    /// Waits until the standings of a round lack this number of ballots, and are final or not.
    pub async fn await_loss(&self, round: u32, lost: u64, is_final: bool) {
        let path = format!("/contests/matches/standings?round={round}");
        let has_loss = async || {
            let text = fetch_text(&self.marea, &path).await?;
            let standings: Value = serde_json::from_str(&text).unwrap();
            if standings["lost"].as_u64().unwrap_or(0) == lost && standings["final"] == is_final {
                Ok(())
            } else {
                Err(format!("expected {lost} lost ballots: {text}"))
            }
        };
        self.require(until("the loss in the standings", WITHIN, has_loss).await);
    }

    /// Returns the number of counted ballots.
    pub async fn read_counted(&self) -> Result<usize, String> {
        let audit = fetch_text(&self.marea, "/contests/matches/audit").await?;
        serde_json::from_value(serde_json::from_str::<Value>(&audit).unwrap()["counted"].take())
            .map_err(|_| audit)
    }

    /// Returns the sum of a metric over both bridges. `series` is the start of its lines.
    pub async fn sum_metric(&self, series: &str) -> Result<usize, String> {
        let mut sum = 0;
        for bridge in &self.bridges {
            let metrics = fetch_text(bridge, "/metrics").await?;
            let lines = metrics.lines().filter(|line| line.starts_with(series));
            sum += lines
                .map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap())
                .sum::<usize>();
        }
        Ok(sum)
    }

    /// Waits until that sum has this value.
    pub async fn await_metric(&self, series: &str, expected: usize) {
        let has_value = async || match self.sum_metric(series).await? {
            sum if sum == expected => Ok(()),
            sum => Err(format!("{sum} instead of {expected}")),
        };
        self.require(until(series, WITHIN, has_value).await);
    }

    /// Returns the lines of each bridge's log whose message begins with this text.
    pub fn read_logs(&self, message: &str) -> [Vec<Value>; 2] {
        self.bridges.each_ref().map(|bridge| {
            let log = std::fs::read_to_string(bridge.process().log()).unwrap();
            // A kill may cut a line.
            let lines = log
                .lines()
                .filter_map(|line| serde_json::from_str::<Value>(line).ok());
            lines
                .filter(|line| line["message"].as_str().unwrap().starts_with(message))
                .collect()
        })
    }

    /// Returns the records that the logs report as bad.
    pub fn list_bad_records(&self) -> BTreeSet<RecordPlace> {
        let lines = self.read_logs("bad record").concat();
        let read_place = |line: &Value| {
            let partition = i32::try_from(line["partition"].as_i64()?).ok()?;
            Some((
                line["topic"].as_str()?.to_owned(),
                partition,
                line["offset"].as_i64()?,
            ))
        };
        lines.iter().map(|line| read_place(line).unwrap()).collect()
    }

    /// Unwraps the result of a wait, and shows the bridges' logs if it has failed.
    pub fn require<T>(&self, result: Result<T, String>) -> T {
        let [first, second] = &self.bridges;
        result.unwrap_or_else(|error| {
            panic!(
                "{error}\n{}\n{}",
                first.process().tail(),
                second.process().tail()
            )
        })
    }
}

/// Starts a bridge; with a password, over TLS.
pub fn start_bridge(kafka: &Kafka, marea: &Service, password: Option<&str>) -> Service {
    let (plain, secure) = (kafka.address(), kafka.tls_address());
    let authority = format!("ssl.ca.location={}", kafka.authority().display());
    let mut variables = vec![
        ("MAREA_SERVER", marea.url()),
        (
            "MAREA_TOPICS",
            "winners=matches?outcome=winner,losers=matches?outcome=loser",
        ),
        ("MAREA_IGNORE_KEYS", "sent_at"),
    ];

    match password {
        None => variables.push(("MAREA_KAFKA_BROKERS", &plain)),
        Some(password) => variables.extend([
            ("MAREA_KAFKA_BROKERS", secure.as_str()),
            ("MAREA_KAFKA_USER", Kafka::USER),
            ("MAREA_KAFKA_PASSWORD", password),
            ("MAREA_KAFKA_OPTIONS", &authority),
        ]),
    }
    Service::start_unready("kafka-bridge", &variables)
}

/// Returns the body of the answer, whatever its status.
pub async fn fetch_text(service: &Service, path: &str) -> Result<String, String> {
    let answer = http()
        .get(format!("{}{path}", service.url()))
        .send()
        .await
        .map_err(|error| error.to_string())?;
    answer.text().await.map_err(|error| error.to_string())
}
