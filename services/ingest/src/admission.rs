//! Decides whether a request may cast ballots in a contest now. The rules are the same for HTTP and gRPC.

use std::sync::Arc;

use bootstrap::{Caller, HttpError, http::single_header};
use contests::{
    Ballot, BallotFault, BallotId, ContestKind, api::CONTEST_CLOSED, gate::ContestState,
    ledger::MAX_VERSIONS,
};
use http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use task_model::{Problem, access::Scope};

use crate::{
    active_contests::{ActiveContest, ContestAbsence, WITHDRAWAL_REASON},
    refusal::Refusal,
    service::Ingest,
    voters::{Peer, Sender, find_client},
};

/// A caller who may cast ballots in a contest now.
pub(crate) struct AdmittedCaller {
    pub(crate) contest: Arc<ActiveContest>,
    pub(crate) sender: Sender,
}

impl Ingest {
    /// Refuses requests of foreign web pages if no token is needed.
    pub(crate) fn check_origin(&self, headers: &HeaderMap, uri: &Uri) -> Result<(), HttpError> {
        if self.0.context.access.allows_missing_tokens() {
            self.0.context.guard.check_any_method(uri, headers)
        } else {
            Ok(())
        }
    }

    /// Checks that the contest accepts ballots now, and from this caller.
    pub(crate) async fn admit_caller(
        &self,
        contest: &str,
        kind: Option<ContestKind>,
        headers: &HeaderMap,
        peer: Peer,
    ) -> Result<AdmittedCaller, Refusal> {
        let open = self.load_open_contest(contest, kind).await?;

        let tenant = self.identify_tenant(&open, headers).await?;
        if !tenant.is_empty() {
            // The contest may have closed while the token was looked up.
            self.find_open_contest(contest, kind)?;
        }

        let client = find_client(peer, headers, &self.0.trusted_proxies);
        Ok(AdmittedCaller {
            contest: open,
            sender: Sender { tenant, client },
        })
    }

    /// Returns a contest that the caller may manage.
    pub(crate) async fn find_managed_contest(
        &self,
        name: &str,
        caller: &Caller,
    ) -> Result<Arc<ActiveContest>, HttpError> {
        caller.require_organizer()?;
        let contest = self
            .load_contest(name)
            .await?
            .map_err(|absence| explain_absence(name, absence))?;

        // The caller may change its gate, and this process must then wake it.
        self.0.contests.keep_loaded(name);
        if caller.may_manage(contest.owner.as_ref()) {
            Ok(contest)
        } else {
            Err(foreign_contest(name))
        }
    }

    /// Returns a contest, or why it is not in force. Fails if it rests and cannot be loaded.
    pub(crate) async fn load_contest(
        &self,
        name: &str,
    ) -> Result<Result<Arc<ActiveContest>, ContestAbsence>, HttpError> {
        Box::pin(self.0.contests.wake_contest(name)).await;
        match self.0.contests.look_up(name) {
            Err(ContestAbsence::Resting) => Err(HttpError::unavailable(
                "blob storage does not answer; try again",
            )),
            found => Ok(found),
        }
    }

    /// Like [`Self::find_open_contest`], but waits for a contest that another process has just opened or changed.
    pub(crate) async fn load_open_contest(
        &self,
        name: &str,
        kind: Option<ContestKind>,
    ) -> Result<Arc<ActiveContest>, Refusal> {
        if let Ok(open) = self.find_open_contest(name, kind) {
            return Ok(open);
        }

        Box::pin(self.0.contests.wake_contest(name)).await;
        self.find_open_contest(name, kind)
    }

    /// Returns a contest that accepts ballots now and has this kind.
    fn find_open_contest(
        &self,
        name: &str,
        kind: Option<ContestKind>,
    ) -> Result<Arc<ActiveContest>, Refusal> {
        let contest = self.require_contest(name)?;
        let accepted = contest.definition.kind;
        if kind.is_some_and(|kind| kind != accepted) {
            let detail = format!("the contest `{name}` takes {accepted}: POST /{accepted}/{name}");
            return Err(HttpError::not_found(detail).into());
        }

        match contest.current_state() {
            // This process was probably paused, and may not know yet that the contest was closed.
            ContestState::Open if self.0.contests.may_have_missed_close(&contest) => {
                Err(Refusal::NotAccepted)
            }
            ContestState::Open if contest.is_round_full() => {
                Err(full_round(name, MAX_VERSIONS, "ballots").into())
            }
            ContestState::Open => Ok(contest),
            ContestState::Upcoming => {
                let detail = format!("the contest `{name}` is not open yet");
                Err(HttpError::conflict("contest-not-open", detail).into())
            }
            ContestState::Closed => Err(closed_contest(name).into()),
            // Does not occur here: withdrawals are stored separately from gates, and only tally combines the two.
            ContestState::Withdrawn => Err(explain_absence(name, ContestAbsence::Withdrawn).into()),
        }
    }

    /// Returns a contest in force.
    fn require_contest(&self, name: &str) -> Result<Arc<ActiveContest>, HttpError> {
        self.0
            .contests
            .look_up(name)
            .map_err(|absence| explain_absence(name, absence))
    }

    /// Returns the tenant of the caller's token, or an empty name without one.
    async fn identify_tenant(
        &self,
        contest: &ActiveContest,
        headers: &HeaderMap,
    ) -> Result<Arc<str>, Refusal> {
        let header = single_header(headers, &header::AUTHORIZATION)?;
        if header.is_none() && !contest.definition.tokens {
            return Ok(Arc::default());
        }

        let caller = self.authenticate(header).await?;
        caller.require_scope(Scope::Ballots)?;
        // A token passes the checks of voters and addresses, so it must not be that of a stranger.
        if contest
            .owner
            .as_ref()
            .is_some_and(|owner| *owner != caller.tenant.name)
        {
            return Err(foreign_contest(&contest.definition.name).into());
        }

        Ok(caller.tenant.name.to_string().into())
    }

    /// Refuses an invalid token. A valid one is then in the cache of `Access`, so later steps need not wait for object
    /// storage.
    pub(crate) async fn look_up_token(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        if let Some(header) = single_header(headers, &header::AUTHORIZATION)? {
            self.authenticate(Some(header)).await?;
        }
        Ok(())
    }

    async fn authenticate(&self, header: Option<&HeaderValue>) -> Result<Caller, Refusal> {
        // An unreadable header must fail as an invalid token, not count as a missing one.
        let header = header.map(|value| value.to_str().unwrap_or("not text"));
        let access = &self.0.context.access;
        Ok(Box::pin(access.authenticate(header))
            .await
            .map_err(HttpError::from)?)
    }

    /// Draws the missing values of a ballot.
    pub(crate) fn draw_missing_fields<'a>(
        &self,
        contest: &'a ActiveContest,
        tenant: &str,
        id: &BallotId<'_>,
        mut ballot: Ballot<'a>,
    ) -> Ballot<'a> {
        contest.definition.draw_missing_fields(
            self.0.draw_key.expose().as_bytes(),
            tenant,
            id,
            &mut ballot,
        );
        ballot
    }

    /// Counts the error that refused a request or ended its stream, except for invalid ballots:
    /// [`Ingest::count_faults`] counts their faults.
    pub(crate) fn count_refusal(&self, refusal: &Refusal) {
        if let Refusal::Other(error) | Refusal::Ended(error, _) = refusal {
            self.0.commit.meters.count_rejection(error.code());
        }
    }

    /// Counts the faults of a refused ballot.
    pub(crate) fn count_faults(&self, faults: &[BallotFault]) {
        faults
            .iter()
            .for_each(|fault| self.0.commit.meters.count_rejection(fault.code));
    }
}

/// Returns the error for a contest that is not in force.
pub(crate) fn explain_absence(name: &str, absence: ContestAbsence) -> HttpError {
    match absence {
        ContestAbsence::Loading => {
            let detail = "the contests are still loading; nothing was accepted, try again";
            HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "not-accepted", detail)
        }
        // Withdrawn contests are stored, so their names are valid and short.
        ContestAbsence::Withdrawn => HttpError::not_found(format!(
            "the contest `{name}` accepts no ballots, because {WITHDRAWAL_REASON}"
        )),
        ContestAbsence::Resting => closed_contest(name),
        ContestAbsence::Missing => {
            let shown: String = name.chars().take(40).collect();
            HttpError::not_found(format!(
                "there is no contest `{shown}`; GET /contests lists all"
            ))
        }
    }
}

pub(crate) fn foreign_contest(name: &str) -> HttpError {
    HttpError::new(
        StatusCode::FORBIDDEN,
        "foreign-contest",
        format!("the contest `{name}` does not belong to your tenant"),
    )
}

/// Returns the error for a round that has reached a limit.
pub(crate) fn full_round(name: &str, limit: usize, entries: &str) -> HttpError {
    let detail = format!(
        "this round of `{name}` has reached its limit of {limit} {entries}; those that were accepted count, and \
         `marea contest clear {name}` begins a new round"
    );
    HttpError::conflict("round-full", detail)
}

fn closed_contest(name: &str) -> HttpError {
    let detail = format!("the contest `{name}` is closed");
    HttpError::conflict("contest-not-open", &detail)
        .with_problems(vec![Problem::error(CONTEST_CLOSED, detail)])
}
