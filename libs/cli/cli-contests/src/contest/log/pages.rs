//! Reads a log page by page.

use cli_base::{connect::RETRY_TIME, failure::Failure};
use client::Client;
use contests::export::ExportCheck;
use serde_json::{Map, Value};

use crate::requests::check_answer;

/// Maximum number of ballots that the server returns at once.
const MAX_PAGE: usize = 1_000;

/// A ballot as the log returns it.
type LoggedBallot = Map<String, Value>;

/// Reader of a log.
pub struct Pages<'a> {
    client: &'a Client,
    contest: &'a str,
    filters: Vec<(String, String)>,
    /// Number of ballots that may still be returned.
    left: usize,
    cursor: Option<String>,
    has_ended: bool,
    /// True for a secret vote, whose log has one page of any size.
    pub is_secret: bool,
    /// True to turn the log around, so that a cast repeats the order of its ballots. All pages are read first.
    pub is_oldest_first: bool,
    /// Those pages as JSON, which needs less memory; the newest first.
    unreturned: Vec<String>,
    /// Completes and checks the ballots of an export.
    pub check: Option<ExportCheck<'a>>,
}

impl<'a> Pages<'a> {
    /// Prepares to read at most `limit` ballots.
    pub fn new(
        client: &'a Client,
        contest: &'a str,
        filters: Vec<(String, String)>,
        limit: usize,
    ) -> Self {
        Self {
            client,
            contest,
            filters,
            left: limit,
            cursor: None,
            has_ended: false,
            is_secret: false,
            is_oldest_first: false,
            unreturned: vec![],
            check: None,
        }
    }

    /// Returns the cursor of the page after those that were read.
    pub fn cursor(&self) -> Option<&str> {
        self.cursor.as_deref()
    }

    /// Returns the ballots of the next page. There is at least one page.
    pub async fn read_next(&mut self) -> Result<Option<Vec<LoggedBallot>>, Failure> {
        if !self.is_oldest_first {
            return self.read_older().await;
        }

        while let Some(mut ballots) = self.read_older().await? {
            ballots.reverse();
            self.unreturned
                .push(serde_json::to_string(&ballots).map_err(Failure::failed)?);
        }
        let page = self
            .unreturned
            .pop()
            .map(|json| serde_json::from_str(&json));
        page.transpose().map_err(Failure::failed)
    }

    async fn read_older(&mut self) -> Result<Option<Vec<LoggedBallot>>, Failure> {
        if self.has_ended || self.left == 0 {
            return Ok(None);
        }
        let mut ballots = self.request_page(self.left.min(MAX_PAGE)).await?;
        if let Some(check) = &mut self.check {
            ballots
                .iter_mut()
                .for_each(|ballot| check.complete_row(ballot));
        }
        self.left = self.left.saturating_sub(ballots.len());
        Ok(Some(ballots))
    }

    /// Retries while the server restarts, because earlier pages may have been printed already.
    async fn request_page(&mut self, size: usize) -> Result<Vec<LoggedBallot>, Failure> {
        let limit = size.to_string();
        let mut query: Vec<(&str, &str)> = self
            .filters
            .iter()
            .map(|(k, v)| (k.as_str(), v.as_str()))
            .collect();
        if !self.is_secret {
            query.push(("limit", &limit));
        }
        query.extend(self.cursor.as_deref().map(|cursor| ("cursor", cursor)));

        let answer = self
            .client
            .clone()
            .retry_for(RETRY_TIME)
            .ballots(self.contest, &query)
            .await;
        let mut page = check_answer(self.client, self.contest, answer).await?;

        page.ballots.truncate(self.left);
        self.has_ended = page.next.is_none();
        self.cursor = page.next;
        Ok(page.ballots)
    }
}
