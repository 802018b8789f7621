//! Requests about contests: ballots, standings, log, audit, and commands of administrators.

use std::{collections::BTreeMap, time::Duration};

use contests::{
    Audit, ContestKind, ContestRevision, Definition, Gate, Round, Standings,
    api::{ContestFiles, GateCommand, LossCommand, RevealCommand, RoundCommand, SharedAddress},
    definition::FieldType,
    file_casts::FileCast,
    gate,
    jury::Jury,
    standings::{Reveal, StandingsWithHistory},
    templates::TemplateAnswers,
    unread::{ROUND_HEADER, RoundStatus, UnreadCommand},
};
use jiff::Timestamp;
use reqwest::{Method, header};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, value::RawValue};

use crate::{
    CastAnswer, Client, Codes, Error, GateChange, Lines, LogPage, StoredContest, VerifyResult,
};

/// Number of times that an edit is tried, if others keep changing the contest.
const EDIT_ATTEMPTS: u32 = 20;
/// Pause between two of them.
const EDIT_PAUSE: Duration = Duration::from_millis(250);

/// A contest, from a list or alone. Only the fields that every server sends have types; the others are passed on.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Contest {
    /// Name.
    pub name: String,
    /// Title.
    pub title: String,
    /// Votes or scores.
    pub kind: ContestKind,
    /// State of the contest.
    pub state: gate::ContestState,
    /// All other fields of the response. Only [`Client::contest`] returns `definition`, `gate` and `installation`;
    /// [`Client::contests`] does not.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Contest {
    /// Returns the id of the installation that holds the ballots. Only [`Client::contest`] has it.
    pub fn installation(&self) -> Option<&str> {
        self.more.get("installation")?.as_str()
    }

    /// Returns the tenant that created the contest through the API; `None` for a contest from a file.
    pub fn owner(&self) -> Option<&str> {
        self.more.get("owner")?.as_str()
    }

    /// Returns true if the caller may open and close the contest and get its codes. Only [`Client::contest`] says so.
    pub fn is_manageable(&self) -> bool {
        self.more.get("manageable") == Some(&Value::Bool(true))
    }

    /// Returns the address at which phones reach Marea, if the server knows it.
    pub fn public_url(&self) -> Option<&str> {
        self.more.get("public_url")?.as_str()
    }

    /// Returns details of that address if it is that of `marea up --share`.
    pub fn shared_address(&self) -> Option<SharedAddress> {
        SharedAddress::deserialize(self.more.get("shared")?).ok()
    }

    /// Returns the commands that open and close the contest, and its round. Only [`Client::contest`] has them.
    pub fn gate(&self) -> Gate {
        self.more
            .get("gate")
            .and_then(|gate| Gate::deserialize(gate).ok())
            .unwrap_or_default()
    }

    /// Returns the names of the fields in alphabetical order. Only [`Client::contest`] has them.
    pub fn fields(&self) -> Vec<&str> {
        self.definition_fields()
            .map(|fields| fields.keys().map(String::as_str).collect())
            .unwrap_or_default()
    }

    fn definition_fields(&self) -> Option<&Map<String, Value>> {
        self.more.get("definition")?.get("fields")?.as_object()
    }
}

#[derive(Deserialize)]
struct DefinedContest {
    definition: Box<RawValue>,
    #[serde(default)]
    plain_quotes: bool,
}

/// Parameter of [`Client::ballots`] that selects a round, even if the contest has a field `round`.
pub const ROUND_PARAMETER: &str = "of.round";
/// Parameter of [`Client::ballots`] that adds hidden fields.
pub const HIDDEN_PARAMETER: &str = "with.hidden";

/// Returns the parameter of [`Client::ballots`] that filters by a field. Servers would take `limit` for the size of a
/// page, and `outcome` for a verdict.
pub fn name_field_filter<'a>(definition: &Definition, field: &'a str, value: &str) -> &'a str {
    let shown = definition
        .fields
        .iter()
        .find(|shown| shown.name == field && definition.shows_field(field));
    match (field, shown.map(|shown| &shown.field_type)) {
        ("limit", Some(_)) => "fields.limit",
        ("outcome", Some(FieldType::Text { values, .. }))
            if values.is_empty() && matches!(value, "counted" | "over_limit") =>
        {
            "fields.outcome"
        }
        _ => field,
    }
}

/// Contest to store: a file, or the answers for a template.
#[derive(Debug, Clone, Copy)]
pub enum ContestSource<'a> {
    /// Text of a contest file.
    File(&'a str),
    /// Answers for a template.
    Template(&'a TemplateAnswers),
}

/// Options of [`Client::put_contest`].
#[derive(Debug, Clone, Copy, Default)]
pub struct PutContestOptions {
    /// True to check everything and store nothing.
    pub is_dry_run: bool,
    /// True to fail with `name-taken` if the contest exists.
    pub must_be_new: bool,
}

impl Client {
    /// Creates or changes a contest of the token's tenant.
    pub async fn put_contest(
        &self,
        name: &str,
        source: ContestSource<'_>,
        options: PutContestOptions,
    ) -> Result<StoredContest, Error> {
        let query = [
            ("dry_run", options.is_dry_run),
            ("create", options.must_be_new),
        ];
        let query: Vec<_> = query
            .into_iter()
            .filter(|(_, is_set)| *is_set)
            .map(|(key, _)| (key, "true"))
            .collect();

        self.request_json(
            Method::PUT,
            self.build_url(&["contests", name], &query)?,
            |request| match source {
                ContestSource::File(text) => request
                    .header(header::CONTENT_TYPE, "application/yaml")
                    .body(text.to_owned()),
                ContestSource::Template(answers) => request.json(answers),
            },
        )
        .await
    }

    /// Changes the definition of a contest. If somebody else changes it meanwhile, `edit` runs again, so that neither
    /// change is lost. The inner error is that of `edit`.
    pub async fn edit_contest<E>(
        &self,
        name: &str,
        edit: impl Fn(&Definition) -> Result<Definition, E>,
    ) -> Result<Result<StoredContest, E>, Error> {
        let mut attempts = 0;
        loop {
            let (_, current) = self.contest_defined(name).await?;
            let changed = match edit(&current) {
                Ok(changed) => changed,
                Err(refusal) => return Ok(Err(refusal)),
            };

            let stored = self.replace_contest(&changed, current.revision());
            attempts += 1;
            match stored.await {
                Err(error) if error.has_code("contest-edited") && attempts < EDIT_ATTEMPTS => {
                    tokio::time::sleep(EDIT_PAUSE).await;
                }
                stored => return stored.map(Ok),
            }
        }
    }

    /// Stores an edit of the contest's definition as it is. Fails with `contest-edited` unless the contest still has
    /// the revision that the edit is based on.
    pub async fn replace_contest(
        &self,
        edited: &Definition,
        based_on: ContestRevision,
    ) -> Result<StoredContest, Error> {
        let url = self.build_url(&["contests", &edited.name], &[])?;
        self.request_json(Method::PUT, url, |request| {
            request
                .header(header::IF_MATCH, format!("\"{based_on}\""))
                .header(header::CONTENT_TYPE, "application/yaml")
                .body(edited.canonical_json().to_owned())
        })
        .await
    }

    /// Withdraws a contest that was created through the API. Its ballots and standings stay.
    pub async fn withdraw_contest(&self, name: &str) -> Result<(), Error> {
        self.send(
            &Method::DELETE,
            &self.build_url(&["contests", name], &[])?,
            |request| request,
        )
        .await
        .map(drop)
    }

    /// Returns `count` codes of a contest, at most 10,000, beginning with the number `from`. The first number is 1, and a
    /// number always has the same code.
    pub async fn get_codes(&self, name: &str, from: u32, count: u32) -> Result<Codes, Error> {
        let from = from.to_string();
        let count = count.to_string();
        self.get_json(self.build_url(
            &["contests", name, "codes"],
            &[("from", &from), ("count", &count)],
        )?)
        .await
    }

    /// Returns the problems of the server's contest files, by the name of the file or the contest.
    pub async fn list_file_problems(&self) -> Result<BTreeMap<String, String>, Error> {
        Ok(self
            .get_json::<ContestFiles>(self.build_url(&["contest-files"], &[])?)
            .await?
            .problems)
    }

    /// Casts ballots: a JSON object or an array. Each needs a unique `id`, so that a retry does not count twice.
    pub async fn cast(&self, contest: &str, ballots: Vec<u8>) -> Result<CastAnswer, Error> {
        let url = self.build_url(&["contests", contest, "ballots"], &[])?;
        self.request_json(Method::POST, url, |r| {
            r.header(header::CONTENT_TYPE, "application/json")
                .body(ballots.clone())
        })
        .await
    }

    /// Returns the files that the token's tenant has cast in a round, oldest first.
    pub async fn list_casts(&self, contest: &str, round: Round) -> Result<Vec<FileCast>, Error> {
        let round = round.to_string();
        self.get_json(self.build_url(&["contests", contest, "casts"], &[("round", &round)])?)
            .await
    }

    /// Records the cast of a file, or its progress. Fails with `other-cast` if its number is taken.
    pub async fn put_cast(
        &self,
        contest: &str,
        round: Round,
        cast: &FileCast,
    ) -> Result<(), Error> {
        let round = round.to_string();
        let url = self.build_url(&["contests", contest, "casts"], &[("round", &round)])?;
        self.send(&Method::PUT, &url, |request| request.json(cast))
            .await
            .map(drop)
    }

    /// Casts ballots like [`Client::cast`], but fails with `wrong-round` unless the current round has this
    /// [label](RoundStatus::label).
    pub async fn cast_in_round(
        &self,
        contest: &str,
        round: &str,
        ballots: Vec<u8>,
    ) -> Result<CastAnswer, Error> {
        let url = self.build_url(&["contests", contest, "ballots"], &[])?;
        self.request_json(Method::POST, url, |r| {
            r.header(header::CONTENT_TYPE, "application/json")
                .header(ROUND_HEADER, round)
                .body(ballots.clone())
        })
        .await
    }

    /// Reports unread records, if the command has any, and returns the times of the rounds.
    pub async fn report_unread(
        &self,
        contest: &str,
        command: &UnreadCommand,
    ) -> Result<RoundStatus, Error> {
        let url = self.build_url(&["contests", contest, "unread"], &[])?;
        self.request_json(Method::POST, url, |r| r.json(command))
            .await
    }

    /// Checks that the service that takes ballots answers. Casts none, because the path accepts ballots only by POST.
    pub async fn check_ingest(&self) -> Result<(), Error> {
        let url = self.build_url(&["votes"], &[])?;
        match self.send(&Method::GET, &url, |r| r).await {
            Err(error) if error.has_code("method-not-allowed") => Ok(()),
            Err(error) => Err(error),
            Ok(response) => {
                let reason = format!("expected status 405, not {}", response.status());
                Err(Error::Unexpected {
                    path: url.path().to_owned(),
                    reason,
                })
            }
        }
    }

    /// Returns every contest that the token may read.
    pub async fn contests(&self) -> Result<Vec<Contest>, Error> {
        self.get_json(self.build_url(&["contests"], &[])?).await
    }

    /// Returns one contest.
    pub async fn contest(&self, name: &str) -> Result<Contest, Error> {
        self.get_json(self.build_url(&["contests", name], &[])?)
            .await
    }

    /// Returns one contest with its parsed definition, which keeps the order of fields and tallies.
    pub async fn contest_defined(&self, name: &str) -> Result<(Contest, Definition), Error> {
        let url = self.build_url(&["contests", name], &[])?;
        let unexpected = |reason: String| Error::Unexpected {
            path: url.path().to_owned(),
            reason,
        };

        // Parsed twice, because a map of values loses the order.
        let whole: Box<RawValue> = self.get_json(url.clone()).await?;
        let contest = serde_json::from_str(whole.get()).map_err(|e| unexpected(e.to_string()))?;
        let DefinedContest {
            definition,
            plain_quotes,
        } = serde_json::from_str(whole.get()).map_err(|e| unexpected(e.to_string()))?;

        let definition =
            Definition::parse_canonical_json(definition.get()).map_err(|problems| {
                let first = problems.first().map(ToString::to_string);
                unexpected(first.unwrap_or_default())
            })?;
        Ok((
            contest,
            if plain_quotes {
                definition.with_plain_quotes()
            } else {
                definition
            },
        ))
    }

    /// Returns the standings. `query` may choose a `tally` and the number of rows (`top`).
    pub async fn standings(
        &self,
        contest: &str,
        query: &[(&str, &str)],
    ) -> Result<Standings, Error> {
        self.get_json(self.build_url(&["contests", contest, "standings"], query)?)
            .await
    }

    /// Returns the rows of a tally that follow those of these standings, as many as the server sends at once. `None` if
    /// there are no more.
    pub async fn read_later_rows(
        &self,
        last: &Standings,
        tally: &str,
    ) -> Result<Option<Standings>, Error> {
        let Some(ranking) = last.tallies.get(tally) else {
            return Ok(None);
        };
        if ranking.count_later_rows() == 0 {
            return Ok(None);
        }

        let offset = (ranking.offset + ranking.rows.len()).to_string();
        let round = last.round.to_string();
        let period = ranking
            .period
            .as_ref()
            .map(|period| period.from.to_string());
        let mut query = vec![("tally", tally), ("offset", &offset), ("round", &round)];
        query.extend(period.as_deref().map(|period| ("period", period)));
        self.standings(&last.contest, &query).await.map(Some)
    }

    /// Returns the standings and how they changed over time. `query` is that of [`Client::standings`].
    pub async fn standings_with_history(
        &self,
        contest: &str,
        query: &[(&str, &str)],
    ) -> Result<StandingsWithHistory, Error> {
        let query = [query, &[("history", "true")]].concat();
        self.get_json(self.build_url(&["contests", contest, "standings"], &query)?)
            .await
    }

    /// Follows the standings: returns the lines of an event stream with one event per change.
    pub async fn standings_stream(
        &self,
        contest: &str,
        query: &[(&str, &str)],
    ) -> Result<Lines, Error> {
        let url = self.build_url(&["contests", contest, "standings"], query)?;
        let response = self
            .send(&Method::GET, &url, |request| {
                request.header(header::ACCEPT, "text/event-stream")
            })
            .await?;
        Ok(Lines::new(self.clone(), response).with_whole_lines())
    }

    /// Returns a page of the log. [`name_field_filter`] returns the parameters that filter by fields.
    pub async fn ballots(&self, contest: &str, query: &[(&str, &str)]) -> Result<LogPage, Error> {
        self.get_json(self.build_url(&["contests", contest, "ballots"], query)?)
            .await
    }

    /// Returns the audit, which accounts for every accepted ballot.
    pub async fn audit(&self, contest: &str) -> Result<Audit, Error> {
        self.audit_round(contest, None).await
    }

    /// Returns the audit of a round, by default of the current one.
    pub async fn audit_round(&self, contest: &str, round: Option<Round>) -> Result<Audit, Error> {
        let round = round.map(|round| round.to_string());
        let query = Vec::from_iter(round.as_deref().map(|round| ("round", round)));
        self.get_json(self.build_url(&["contests", contest, "audit"], &query)?)
            .await
    }

    /// Accepts that ballots of a round are lost, or have no row. Returns the audit after that.
    pub async fn accept_loss(
        &self,
        contest: &str,
        round: Option<Round>,
        command: &LossCommand,
    ) -> Result<Audit, Error> {
        let round = round.map(|round| round.to_string());
        let query = Vec::from_iter(round.as_deref().map(|round| ("round", round)));
        let url = self.build_url(&["contests", contest, "loss"], &query)?;
        self.request_json(Method::PUT, url, |r| r.json(command))
            .await
    }

    /// Returns which judge has not scored which choice.
    pub async fn jury(&self, contest: &str) -> Result<Jury, Error> {
        self.get_json(self.build_url(&["contests", contest, "jury"], &[])?)
            .await
    }

    /// Clears the votes by starting the round after the current one.
    pub async fn start_round(&self, contest: &str, round: Round) -> Result<GateChange, Error> {
        let url = self.build_url(&["contests", contest, "round"], &[])?;
        self.request_json(Method::PUT, url, |r| r.json(&RoundCommand { round }))
            .await
    }

    /// Reveals a place and all worse ones.
    pub async fn reveal(&self, contest: &str, place: u64) -> Result<Reveal, Error> {
        let url = self.build_url(&["contests", contest, "reveal"], &[])?;
        self.request_json(Method::PUT, url, |r| {
            r.json(&RevealCommand { place: Some(place) })
        })
        .await
    }

    /// Opens or closes a contest at the given time, or now by the server's clock.
    pub async fn set_gate(
        &self,
        contest: &str,
        open: bool,
        at: Option<Timestamp>,
    ) -> Result<GateChange, Error> {
        let url = self.build_url(&["contests", contest, "gate"], &[])?;
        let command = GateCommand { open, at };
        self.request_json(Method::PUT, url, |r| r.json(&command))
            .await
    }

    /// Compares ledger, log and counters.
    pub async fn verify(&self, contest: &str) -> Result<VerifyResult, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["contests", contest, "verify"], &[])?,
            |r| r,
        )
        .await
    }

    /// Rebuilds the counters from the whole ledger.
    pub async fn rebuild(&self, contest: &str) -> Result<Map<String, Value>, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["contests", contest, "rebuild"], &[])?,
            |r| r,
        )
        .await
    }
}
