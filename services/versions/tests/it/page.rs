//! The board as an open web page has it: it merges the events.

use std::{collections::BTreeMap, time::Duration};

use reqwest::{Method, Response};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use crate::world::{Replica, SOON};

/// Longest time until a change is on an open page.
pub const MAX_DELAY: Duration = Duration::from_secs(2);

pub struct Page {
    response: Response,
    unread: String,
    /// Rows by name.
    rows: BTreeMap<String, Value>,
}

impl Page {
    /// Opens the page of the tenant `shop`.
    pub async fn open(replica: &Replica) -> Self {
        let request = replica
            .request(Method::GET, "/versions")
            .header("accept", "text/event-stream");
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 200);
        Self {
            response,
            unread: String::new(),
            rows: BTreeMap::new(),
        }
    }

    /// Waits until the cell of `checkout` fits, however long that takes.
    pub async fn await_cell(&mut self, environment: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let deadline = Instant::now() + SOON;
        loop {
            let cell = self
                .rows
                .get("checkout")
                .map(|row| row["cells"][environment].clone())
                .unwrap_or_default();
            if fits(&cell) {
                return cell;
            }
            let event = timeout_at(deadline, self.read_event()).await;
            event.unwrap_or_else(|_| panic!("the page still shows {cell}"));
        }
    }

    /// Waits until the cell of `checkout` fits, and compares the time with [`MAX_DELAY`].
    pub async fn await_cell_at_once(
        &mut self,
        environment: &str,
        fits: impl Fn(&Value) -> bool,
    ) -> Value {
        let began = Instant::now();
        let cell = self.await_cell(environment, fits).await;
        testkit::compare_speed("a change reaches the board", began.elapsed(), MAX_DELAY);
        cell
    }

    async fn read_event(&mut self) {
        let event = loop {
            if let Some((event, rest)) = self.unread.split_once("\n\n") {
                let (event, rest) = (event.to_owned(), rest.to_owned());
                self.unread = rest;
                break event;
            }
            let chunk = self
                .response
                .chunk()
                .await
                .unwrap()
                .expect("the stream goes on");
            self.unread.push_str(std::str::from_utf8(&chunk).unwrap());
        };
        let Some(data) = event.lines().find_map(|line| line.strip_prefix("data: ")) else {
            return;
        };
        let data: Value = serde_json::from_str(data).unwrap();
        for removed in data["removed"].as_array().into_iter().flatten() {
            self.rows.remove(removed.as_str().unwrap());
        }
        for row in data["services"].as_array().unwrap() {
            self.rows
                .insert(row["name"].as_str().unwrap().to_owned(), row.clone());
        }
    }
}
